//! Moves a frame along a partition, and keeps an aggregate up to date with it.

use std::cmp::Ordering;
use std::ops::Range;

use super::function::Function;
use super::partition::{Inputs, Partition};
use crate::document::ValueModel;
use crate::document::date::{DAY, Moment};
use crate::document::expression::Unit;
use crate::document::number::decimal::Rounding;
use crate::document::number::numeric::Numeric;
use crate::error::Result;
use crate::query::logical::{Frame, FrameBound};

/// A function of the rows in a frame. Rows are added in order, and removed in the same order.
///
/// One that reads only a few rows at the ends of the frame needs no state, and implements only `write`.
pub(super) trait Aggregate: Send {
    /// Removes all rows.
    fn clear(&mut self) {}

    fn add(&mut self, _row: usize, _inputs: &mut Inputs<'_>) -> Result<()> {
        Ok(())
    }

    fn remove(&mut self, _row: usize, _inputs: &mut Inputs<'_>) -> Result<()> {
        Ok(())
    }

    /// Whether removed rows have left such rounding errors that the state must be rebuilt from the frame.
    fn is_imprecise(&self) -> bool {
        false
    }

    /// Whether it reads earlier rows even if none is ever removed.
    fn rereads(&self) -> bool {
        true
    }

    /// Appends the result.
    fn write(&mut self, rows: Range<usize>, inputs: &mut Inputs<'_>, out: &mut Vec<u8>) -> Result<()>;
}

pub(super) struct Framed {
    aggregate: Box<dyn Aggregate>,
    start: Edge,
    end: Edge,
    /// The rows in the aggregate.
    rows: Range<usize>,
    keeps_rows: bool,
}

impl Framed {
    pub fn new(aggregate: Box<dyn Aggregate>, frame: Frame, is_descending: bool) -> Framed {
        Framed {
            keeps_rows: frame.slides() || aggregate.rereads(),
            aggregate,
            start: Edge { bound: frame.start, is_end: false, is_descending, position: 0 },
            end: Edge { bound: frame.end, is_end: true, is_descending, position: 0 },
            rows: 0..0,
        }
    }

    fn rebuild(&mut self, inputs: &mut Inputs<'_>) -> Result<()> {
        self.aggregate.clear();
        self.rows.clone().try_for_each(|row| self.aggregate.add(row, inputs))
    }
}

impl Function for Framed {
    fn clear(&mut self) {
        self.start.position = 0;
        self.end.position = 0;
        self.rows = 0..0;
    }

    fn update(&mut self, current: usize, inputs: &mut Inputs<'_>, result: &mut Vec<u8>) -> Result<()> {
        self.start.advance(current, inputs.partition)?;
        self.end.advance(current, inputs.partition)?;
        let end = self.end.position;
        let start = self.start.position.min(end);

        let old = std::mem::replace(&mut self.rows, start..end);
        debug_assert!(old.start <= start && old.end <= end);
        if current > 0 && old == self.rows {
            return Ok(());
        }

        if start >= old.end {
            self.rebuild(inputs)?;
        } else {
            (old.end..end).try_for_each(|row| self.aggregate.add(row, inputs))?;
            (old.start..start).try_for_each(|row| self.aggregate.remove(row, inputs))?;
            if old.start < start && self.aggregate.is_imprecise() {
                self.rebuild(inputs)?;
            }
        }

        result.clear();
        self.aggregate.write(start..end, inputs, result)
    }

    fn oldest_needed(&self, _current: usize) -> usize {
        if self.keeps_rows { self.rows.start } else { self.rows.end }
    }
}

/// One end of a frame. It never moves backward.
struct Edge {
    bound: FrameBound,
    is_end: bool,
    is_descending: bool,
    /// The first row of the frame, or the first row after it.
    position: usize,
}

impl Edge {
    fn advance(&mut self, current: usize, partition: &mut Partition) -> Result<()> {
        let model = partition.model();
        let is_descending = self.is_descending;

        match self.bound {
            FrameBound::Unbounded if self.is_end => self.position = partition.size()?,
            FrameBound::Unbounded => {}
            FrameBound::Rows(offset) => {
                let count = (current + usize::from(self.is_end)).saturating_add_signed(offset as isize);
                self.position = partition.fill(count)?;
            }
            FrameBound::Groups(offset) => self.seek_group(current, offset, partition)?,
            FrameBound::Range(offset) => {
                let offset = if is_descending { offset.negated() } else { offset };
                self.seek_key(current, partition, |key| key.add(offset))?;
            }
            FrameBound::Time(unit, amount) => {
                let amount = if is_descending { amount.saturating_neg() } else { amount };
                self.seek_key(current, partition, |key| later(key, unit, amount, model))?;
            }
        }
        Ok(())
    }

    fn seek_group(&mut self, current: usize, offset: i64, partition: &mut Partition) -> Result<()> {
        let target = partition.peer_group(current)?.saturating_add(offset);
        while partition.has(self.position)? && self.passes(partition.peer_group(self.position)?.cmp(&target)) {
            self.position += 1;
        }
        Ok(())
    }

    /// Moves to the sort key that `target_of` computes from the current one.
    fn seek_key(
        &mut self,
        current: usize,
        partition: &mut Partition,
        target_of: impl FnOnce(Numeric) -> Result<Numeric>,
    ) -> Result<()> {
        let Some(key) = partition.coordinate(current)? else { return self.seek_group(current, 0, partition) };
        let target = target_of(key)?;

        while partition.has(self.position)? {
            let order = match partition.coordinate(self.position)? {
                Some(key) if self.is_descending => target.compare(key),
                Some(key) => key.compare(target),
                // Other types sort before or after all numbers.
                None => self.position.cmp(&current),
            };
            if !self.passes(order) {
                break;
            }
            self.position += 1;
        }
        Ok(())
    }

    /// Whether the edge lies after a row that compares with the bound like this.
    fn passes(&self, order: Ordering) -> bool {
        if self.is_end { order.is_le() } else { order.is_lt() }
    }
}

/// Adds units to milliseconds since 1970, in UTC.
fn later(ms: Numeric, unit: Unit, amount: i64, model: ValueModel) -> Result<Numeric> {
    // The Gregorian calendar repeats after 400 years, so the first cycle stands for dates in any year.
    const CYCLE_MS: i64 = 146_097 * DAY;
    const CYCLE_MONTHS: i64 = 4_800;

    let offset = match unit {
        Unit::Milliseconds(length) => amount.saturating_mul(length),
        Unit::Days(days) => amount.saturating_mul(days * DAY),
        Unit::Months(months) => {
            let months = amount.saturating_mul(months);
            let from = ms.rounded(0, Rounding::Down).to_i64().unwrap_or(0).rem_euclid(CYCLE_MS);
            let to = Moment::of_ms(from).and_then(|from| from.plus_months(months % CYCLE_MONTHS));
            debug_assert!(to.is_some());
            (months / CYCLE_MONTHS).saturating_mul(CYCLE_MS).saturating_add(to.map_or(0, |to| to.ms() - from))
        }
    };
    ms.add(Numeric::long(offset, model))
}
