//! `$median` and `$percentile`.

use std::cmp::Ordering;
use std::collections::BTreeSet;
use std::ops::Range;

use super::frame::Aggregate;
use super::partition::Inputs;
use crate::document::number;
use crate::document::number::percentile::{self, Fractions};
use crate::error::Result;
use crate::query::logical::Accumulator;
use crate::query::memory::Reservation;

/// The memory of a number in the tree, beyond its text.
const ENTRY_BYTES: usize = 2 * size_of::<Entry>();

/// The percentiles of a whole partition are computed once, like those of a group, and can spill.
pub(super) struct PartitionPercentiles {
    pub accumulator: Accumulator,
    pub memory: Reservation,
}

impl Aggregate for PartitionPercentiles {
    fn write(&mut self, rows: Range<usize>, inputs: &mut Inputs<'_>, out: &mut Vec<u8>) -> Result<()> {
        let mut state = self.accumulator.start();
        state.allow_spilling(&self.memory);

        for row in rows {
            let unreserved = self.accumulator.add(&mut state, &[], inputs.value(row)?.as_deref())?;
            debug_assert_eq!(unreserved, 0);
        }
        self.accumulator.write(state, out)
    }
}

/// A number, ordered by its value and then by its row.
#[derive(Clone)]
struct Entry {
    float: f64,
    text: Box<[u8]>,
    row: usize,
}

impl Entry {
    fn of(row: usize, inputs: &mut Inputs<'_>) -> Result<Option<Entry>> {
        let Some(value) = inputs.value(row)? else { return Ok(None) };
        Ok(percentile::to_float(value).map(|float| Entry { float, text: value.into(), row }))
    }
}

impl Ord for Entry {
    fn cmp(&self, other: &Entry) -> Ordering {
        if self.float != other.float {
            return self.float.total_cmp(&other.float);
        }

        let exact = if self.text == other.text { Ordering::Equal } else { number::compare(&self.text, &other.text) };
        exact.then(self.row.cmp(&other.row))
    }
}

impl PartialOrd for Entry {
    fn partial_cmp(&self, other: &Entry) -> Option<Ordering> {
        Some(self.cmp(other))
    }
}

impl PartialEq for Entry {
    fn eq(&self, other: &Entry) -> bool {
        self.cmp(other).is_eq()
    }
}

impl Eq for Entry {}

/// The latest result for one percentile. The next one is at most a step away for each row that was added or removed.
struct Cursor {
    /// It may have left the frame.
    entry: Entry,
    /// The number of smaller entries in the frame.
    rank: usize,
}

pub(super) struct MovingPercentiles {
    fractions: Fractions,
    entries: BTreeSet<Entry>,
    /// Empty until the first result.
    cursors: Vec<Cursor>,
    bytes: usize,
    memory: Reservation,
}

impl MovingPercentiles {
    pub fn new(fractions: Fractions, memory: Reservation) -> MovingPercentiles {
        MovingPercentiles { fractions, entries: BTreeSet::new(), cursors: Vec::new(), bytes: 0, memory }
    }
}

impl Aggregate for MovingPercentiles {
    fn clear(&mut self) {
        self.entries.clear();
        self.cursors.clear();
        self.bytes = 0;
    }

    fn add(&mut self, row: usize, inputs: &mut Inputs<'_>) -> Result<()> {
        let Some(entry) = Entry::of(row, inputs)? else { return Ok(()) };
        self.bytes += entry.text.len() + ENTRY_BYTES;
        self.memory.grow_to(self.bytes + self.fractions.ranks(0).len() * (entry.text.len() + ENTRY_BYTES))?;

        self.cursors.iter_mut().for_each(|cursor| cursor.rank += usize::from(entry < cursor.entry));
        self.entries.insert(entry);
        Ok(())
    }

    fn remove(&mut self, row: usize, inputs: &mut Inputs<'_>) -> Result<()> {
        let Some(entry) = Entry::of(row, inputs)? else { return Ok(()) };
        self.bytes -= entry.text.len() + ENTRY_BYTES;

        self.cursors.iter_mut().for_each(|cursor| cursor.rank -= usize::from(entry < cursor.entry));
        self.entries.remove(&entry);
        Ok(())
    }

    fn rereads(&self) -> bool {
        false
    }

    fn write(&mut self, _rows: Range<usize>, inputs: &mut Inputs<'_>, out: &mut Vec<u8>) -> Result<()> {
        let Some(least) = self.entries.first() else { return self.fractions.write(0, [], out) };
        self.cursors.resize_with(self.fractions.ranks(0).len(), || Cursor { entry: least.clone(), rank: 0 });

        for (cursor, rank) in self.cursors.iter_mut().zip(self.fractions.ranks(self.entries.len())) {
            self.memory.budget().step()?;
            let found = match rank.checked_sub(cursor.rank) {
                Some(steps) => self.entries.range::<Entry, _>(&cursor.entry..).nth(steps),
                None => self.entries.range::<Entry, _>(..&cursor.entry).nth_back(cursor.rank - rank - 1),
            };
            debug_assert!(found.is_some());
            *cursor = Cursor { entry: found.unwrap_or(least).clone(), rank };
        }

        let model = inputs.model();
        self.fractions.write(self.entries.len(), self.cursors.iter().map(|cursor| model.value(&cursor.entry.text)), out)
    }
}
