//! Records that can be looked up by key: hashed in memory, or sorted on disk.

use std::sync::Arc;

use bytes::Bytes;

use super::budget::Reservation;
use super::record::Record;
use super::row::RowMemory;
use super::sorter::{Sorted, Sorter};
use super::spill::Run;
use crate::error::Result;
use crate::query::source::Items;

/// On disk, one key is kept in memory for this many bytes of records.
const PAGE_BYTES: usize = 8 << 10;

/// A read-only multimap whose keys are hashes.
pub struct Table {
    storage: Storage,
    _memory: Reservation,
    /// Covers a record that is read from the disk.
    _row: Option<RowMemory>,
}

enum Storage {
    Memory(Chains),
    /// With the first key and the position of each page.
    Disk(Arc<Run>, Vec<(Box<[u8]>, u64)>),
}

/// A hash table with separate chaining. The links take the memory that a sort would have needed.
struct Chains {
    records: Vec<Record>,
    /// The first record of each bucket.
    heads: Vec<usize>,
    /// For each record, its key and the next record of its bucket.
    links: Vec<([u8; 8], usize)>,
}

impl Chains {
    /// The position of no record.
    const END: usize = usize::MAX;

    fn new(records: Vec<Record>) -> Chains {
        let heads = vec![Self::END; records.len().next_power_of_two()];
        let mut chains = Chains { heads, links: vec![(Table::LIST, Self::END); records.len()], records };

        // Each record becomes the head of its chain, so the last one is linked first.
        for (position, record) in chains.records.iter().enumerate().rev() {
            debug_assert_eq!(record.key().len(), Table::LIST.len());
            let key = record.key().first_chunk().copied().unwrap_or_default();
            let bucket = chains.bucket(key);
            chains.links[position] = (key, std::mem::replace(&mut chains.heads[bucket], position));
        }
        chains
    }

    fn bucket(&self, key: [u8; 8]) -> usize {
        u64::from_be_bytes(key) as usize & (self.heads.len() - 1)
    }

    /// The next payload with this key in a chain. Moves `position` past it.
    fn find(&self, key: [u8; 8], position: &mut usize) -> Option<Bytes> {
        loop {
            let (found, next) = *self.links.get(*position)?;
            let current = std::mem::replace(position, next);
            if found == key {
                return Some(self.records[current].clone().into_payload());
            }
        }
    }
}

impl std::fmt::Debug for Table {
    fn fmt(&self, formatter: &mut std::fmt::Formatter<'_>) -> std::fmt::Result {
        formatter.debug_struct("Table").finish_non_exhaustive()
    }
}

impl Table {
    /// The key for records that are read as one list.
    pub const LIST: [u8; 8] = [0; 8];

    pub fn new(mut sorter: Sorter) -> Result<Arc<Table>> {
        let mut resident = sorter.take_unsorted();
        let mut merge = match sorter.finish()? {
            Sorted::Memory { records, memory: _memory, .. } => {
                resident.extend(records);
                return Ok(Arc::new(Table { storage: Storage::Memory(Chains::new(resident)), _memory, _row: None }));
            }
            Sorted::Disk(merge) => merge,
        };
        let mut memory = merge.memory.sibling();
        let (mut run, mut pages, mut page_end) = (memory.spill()?, Vec::new(), 0);
        for record in &mut merge {
            let record = record?;
            if run.position() >= page_end {
                memory.grow(record.key().len() + size_of::<(Box<[u8]>, u64)>())?;
                pages.push((record.key().into(), run.position()));
                page_end = run.position() + PAGE_BYTES as u64;
            }
            run.push(record.key(), record.payload())?;
        }
        Ok(Arc::new(Table { storage: Storage::Disk(run.finish()?, pages), _memory: memory, _row: Some(merge.row) }))
    }

    /// The payloads with this key, in the order in which they were added.
    pub fn get(self: &Arc<Self>, key: [u8; 8]) -> Items<Bytes> {
        let (run, pages) = match &self.storage {
            Storage::Disk(run, pages) => (run, pages),
            Storage::Memory(chains) => {
                let table = self.clone();
                let mut position = chains.heads[chains.bucket(key)];
                return Box::new(std::iter::from_fn(move || match &table.storage {
                    Storage::Memory(chains) => chains.find(key, &mut position).map(Ok),
                    Storage::Disk(..) => None,
                }));
            }
        };

        let before = &pages[..pages.partition_point(|(first, _)| **first < key[..])];
        let records = run.clone().records(before.last().map_or(0, |(_, position)| *position), PAGE_BYTES);
        let records = records.skip_while(move |record| record.as_ref().is_ok_and(|record| *record.key() < key[..]));
        let matching = records.take_while(move |record| !record.as_ref().is_ok_and(|record| record.key() != key));
        Box::new(matching.map(|record| record.map(Record::into_payload)))
    }
}
