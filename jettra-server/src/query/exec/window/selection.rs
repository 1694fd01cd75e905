//! The aggregates that select rows by position or by an extreme key. Their values stay in the partition.

use std::collections::VecDeque;
use std::ops::Range;

use super::frame::Aggregate;
use super::partition::Inputs;
use crate::document::Collation;
use crate::document::value::compose::{self, ArrayWriter};
use crate::error::Result;
use crate::query::memory::Reservation;

#[derive(Clone, Copy)]
pub(super) enum Positions {
    /// Counted from 0.
    Nth(usize),
    Last,
    FirstN(usize),
    LastN(usize),
}

impl Aggregate for Positions {
    fn write(&mut self, mut rows: Range<usize>, inputs: &mut Inputs<'_>, out: &mut Vec<u8>) -> Result<()> {
        let selected = match *self {
            Positions::Nth(n) => return write_row(rows.nth(n), inputs, out),
            Positions::Last => return write_row(rows.next_back(), inputs, out),
            Positions::FirstN(count) => rows.start..rows.start + count.min(rows.len()),
            Positions::LastN(count) => rows.end - count.min(rows.len())..rows.end,
        };

        let mut array = ArrayWriter::new(out);
        for row in selected {
            array.push(inputs.value_or_null(row)?);
            compose::check_length(array.bytes())?;
        }
        array.end();
        Ok(())
    }
}

fn write_row(row: Option<usize>, inputs: &mut Inputs<'_>, out: &mut Vec<u8>) -> Result<()> {
    match row {
        Some(row) => out.extend_from_slice(inputs.value_or_null(row)?),
        None => out.extend_from_slice(b"null"),
    }
    Ok(())
}

/// `$min`, `$max`, `$top` and `$bottom`, with a monotonic queue.
pub(super) struct Extreme {
    /// The collation if values are compared, and `None` for the keys of `sortBy`.
    collation: Option<Collation>,
    is_greatest: bool,
    slides: bool,
    /// The rows that no later row beats. The first is the result.
    candidates: VecDeque<usize>,
    newest: Vec<u8>,
    memory: Reservation,
}

impl Extreme {
    pub fn new(collation: Option<Collation>, is_greatest: bool, slides: bool, memory: Reservation) -> Extreme {
        Extreme { collation, is_greatest, slides, candidates: VecDeque::new(), newest: Vec::new(), memory }
    }

    /// Whether the newest row beats an earlier one. Ties are decided as in MongoDB.
    fn beats(&self, row: usize, inputs: &mut Inputs<'_>) -> Result<bool> {
        let model = inputs.model();
        let order = match &self.collation {
            Some(collation) => collation.compare(model.value(&self.newest), model.value(inputs.value_or_null(row)?)),
            None => self.newest.as_slice().cmp(inputs.key(row)?),
        };
        Ok(if self.is_greatest { order.is_gt() || (order.is_eq() && self.slides) } else { order.is_lt() })
    }
}

impl Aggregate for Extreme {
    fn clear(&mut self) {
        self.candidates.clear();
    }

    fn add(&mut self, row: usize, inputs: &mut Inputs<'_>) -> Result<()> {
        if self.collation.is_some() {
            let Some(value) = inputs.non_null(row)? else { return Ok(()) };
            value.bytes().clone_into(&mut self.newest);
        } else {
            inputs.key(row)?.clone_into(&mut self.newest);
        }

        while let Some(&last) = self.candidates.back()
            && self.beats(last, inputs)?
        {
            self.candidates.pop_back();
        }
        if self.slides || self.candidates.is_empty() {
            self.candidates.push_back(row);
        }

        self.memory.grow_to(self.candidates.capacity() * size_of::<usize>())
    }

    fn remove(&mut self, row: usize, _inputs: &mut Inputs<'_>) -> Result<()> {
        if self.candidates.front() == Some(&row) {
            self.candidates.pop_front();
        }
        Ok(())
    }

    fn write(&mut self, _rows: Range<usize>, inputs: &mut Inputs<'_>, out: &mut Vec<u8>) -> Result<()> {
        write_row(self.candidates.front().copied(), inputs, out)
    }
}
