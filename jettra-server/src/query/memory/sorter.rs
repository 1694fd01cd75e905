//! A stable external merge sort.

use std::cmp::{Ordering, Reverse};
use std::collections::BinaryHeap;
use std::collections::binary_heap::PeekMut;
use std::sync::Arc;

use super::budget::Reservation;
use super::record::Record;
use super::row::RowMemory;
use super::spill::{Run, RunRecords};
use crate::error::Result;

const READ_BUFFER_BYTES: usize = 16 << 10;

/// Sorts records by their keys. Records with equal keys keep their order.
pub struct Sorter {
    buffer: Vec<Record>,
    runs: Vec<Arc<Run>>,
    /// Only this many of the first records are needed.
    limit: usize,
    /// A key at or below which `limit` records have been seen.
    cutoff: Option<Vec<u8>>,
    largest_record: usize,
    memory: Reservation,
}

impl Sorter {
    pub fn new(memory: Reservation, limit: Option<usize>) -> Sorter {
        let limit = limit.unwrap_or(usize::MAX);
        Sorter { buffer: Vec::new(), runs: Vec::new(), limit, cutoff: None, largest_record: 0, memory }
    }

    /// The key from which on no record is wanted any more.
    pub fn cutoff(&self) -> Option<&[u8]> {
        self.cutoff.as_deref()
    }

    /// Whether a record with this key can be among the first.
    pub fn wants(&self, key: &[u8]) -> bool {
        self.limit > 0 && self.cutoff.as_deref().is_none_or(|cutoff| key < cutoff)
    }

    /// Adds a record, and spills if memory is short.
    pub fn push(&mut self, key: &[u8], payload: &[u8]) -> Result<()> {
        if self.try_push(key, payload)? {
            return Ok(());
        }
        self.insert(key, payload);
        self.spill()
    }

    /// Adds a record, unless that needs a spill.
    pub fn try_push(&mut self, key: &[u8], payload: &[u8]) -> Result<bool> {
        if !self.wants(key) {
            return Ok(true);
        }
        if !self.memory.try_grow(key.len() + payload.len() + Record::OVERHEAD)? {
            return Ok(false);
        }
        self.insert(key, payload);
        if self.buffer.len() / 2 >= self.limit {
            self.sort_buffer();
        }
        Ok(true)
    }

    fn insert(&mut self, key: &[u8], payload: &[u8]) {
        self.largest_record = self.largest_record.max(key.len() + payload.len());
        self.buffer.push(Record::new(key, payload));
    }

    fn sort_buffer(&mut self) {
        self.buffer.sort_by(|a, b| a.key().cmp(b.key()));
        if self.buffer.len() >= self.limit {
            self.memory.shrink(self.buffer.drain(self.limit..).map(|record| record.memory()).sum());
            self.cutoff = self.buffer.last().map(|record| record.key().to_vec());
        }
    }

    fn spill(&mut self) -> Result<()> {
        self.sort_buffer();
        let records = std::mem::take(&mut self.buffer);
        self.runs.push(self.write_run(records.into_iter().map(Ok))?);
        self.memory.clear();
        Ok(())
    }

    fn write_run(&self, records: impl Iterator<Item = Result<Record>>) -> Result<Arc<Run>> {
        let mut run = self.memory.spill()?;
        for record in records {
            let record = record?;
            run.push(record.key(), record.payload())?;
        }
        run.finish()
    }

    /// Removes the records in the order in which they were added, unless they have spilled or have a limit.
    pub(super) fn take_unsorted(&mut self) -> Vec<Record> {
        if self.runs.is_empty() && self.limit == usize::MAX { std::mem::take(&mut self.buffer) } else { Vec::new() }
    }

    /// The first `limit` records, in order.
    pub fn finish(mut self) -> Result<Sorted> {
        if self.runs.is_empty() {
            self.sort_buffer();
            return Ok(Sorted::Memory { records: self.buffer.into_iter(), memory: self.memory, last_bytes: 0 });
        }
        self.spill()?;
        // A merge holds one buffer and one record for each run.
        let (max_bytes, run_bytes) =
            (self.memory.budget().max_required_bytes(), READ_BUFFER_BYTES + self.largest_record);
        let fan_in = (max_bytes / 8 / run_bytes).max(2);
        let mut runs = std::mem::take(&mut self.runs);
        let merge = |runs: Vec<Arc<Run>>| {
            let mut memory = self.memory.sibling();
            memory.grow((runs.len() * run_bytes).min(max_bytes / 4))?;
            let row = RowMemory::new(memory.budget());
            row.hold(self.largest_record)?;
            Merge::new(runs, self.limit, memory, row)
        };
        while runs.len() > fan_in {
            let mut pending = std::mem::take(&mut runs).into_iter();
            while pending.len() > 1 && runs.len() + pending.len() > fan_in {
                runs.push(self.write_run(merge(pending.by_ref().take(fan_in).collect())?)?);
            }
            runs.extend(pending);
        }
        merge(runs).map(Sorted::Disk)
    }
}

/// The output of a [`Sorter`].
pub enum Sorted {
    /// The last record stays reserved while the next operator works on it.
    Memory {
        records: std::vec::IntoIter<Record>,
        memory: Reservation,
        last_bytes: usize,
    },
    Disk(Merge),
}

impl Iterator for Sorted {
    type Item = Result<Record>;

    fn next(&mut self) -> Option<Self::Item> {
        match self {
            Sorted::Memory { records, memory, last_bytes } => {
                memory.shrink(std::mem::take(last_bytes));
                let record = records.next()?;
                *last_bytes = record.memory();
                Some(memory.budget().step().map(|()| record))
            }
            Sorted::Disk(merge) => merge.next(),
        }
    }
}

/// Merges sorted runs.
pub struct Merge {
    runs: Vec<RunRecords>,
    heads: BinaryHeap<Reverse<Head>>,
    left: usize,
    pub(super) memory: Reservation,
    /// Covers the largest record.
    pub(super) row: RowMemory,
}

/// The next record of a run. Earlier runs win ties.
struct Head {
    record: Record,
    run: usize,
}

impl Ord for Head {
    fn cmp(&self, other: &Self) -> Ordering {
        (self.record.key(), self.run).cmp(&(other.record.key(), other.run))
    }
}

impl PartialOrd for Head {
    fn partial_cmp(&self, other: &Self) -> Option<Ordering> {
        Some(self.cmp(other))
    }
}

impl PartialEq for Head {
    fn eq(&self, other: &Self) -> bool {
        self.cmp(other).is_eq()
    }
}

impl Eq for Head {}

impl Merge {
    fn new(runs: Vec<Arc<Run>>, limit: usize, memory: Reservation, row: RowMemory) -> Result<Merge> {
        let mut runs: Vec<_> = runs.into_iter().map(|run| run.records(0, READ_BUFFER_BYTES)).collect();
        let mut heads = BinaryHeap::new();
        for (run, records) in runs.iter_mut().enumerate() {
            heads.extend(records.next().transpose()?.map(|record| Reverse(Head { record, run })));
        }
        Ok(Merge { runs, heads, left: limit, memory, row })
    }

    fn pop(&mut self) -> Result<Option<Record>> {
        self.memory.budget().step()?;
        let Some(mut least) = self.heads.peek_mut().filter(|_| self.left > 0) else { return Ok(None) };
        self.left -= 1;
        Ok(Some(match self.runs[least.0.run].next().transpose()? {
            Some(next) => std::mem::replace(&mut least.0.record, next),
            None => PeekMut::pop(least).0.record,
        }))
    }
}

impl Iterator for Merge {
    type Item = Result<Record>;

    fn next(&mut self) -> Option<Self::Item> {
        self.pop().transpose()
    }
}
