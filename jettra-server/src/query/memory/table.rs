//! Sorted records that can be looked up by key, in memory or on disk.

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

/// A read-only multimap with short keys.
pub struct Table {
    storage: Storage,
    _memory: Reservation,
    /// Covers a record that is read from the disk.
    _row: Option<RowMemory>,
}

enum Storage {
    Memory(Vec<Record>),
    /// With the first key and the position of each page.
    Disk(Arc<Run>, Vec<(Box<[u8]>, u64)>),
}

impl Table {
    pub fn new(sorter: Sorter) -> Result<Arc<Table>> {
        let mut merge = match sorter.finish()? {
            Sorted::Memory { records, memory: _memory, .. } => {
                return Ok(Arc::new(Table { storage: Storage::Memory(records.collect()), _memory, _row: None }));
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
        let records: Items<Record> = match &self.storage {
            Storage::Memory(records) => {
                let (table, first) = (self.clone(), records.partition_point(|record| *record.key() < key[..]));
                Box::new((first..).map_while(move |n| match &table.storage {
                    Storage::Memory(records) => records.get(n).cloned().map(Ok),
                    Storage::Disk(..) => None,
                }))
            }
            Storage::Disk(run, pages) => {
                let before = &pages[..pages.partition_point(|(first, _)| **first < key[..])];
                let records = run.clone().records(before.last().map_or(0, |(_, position)| *position), PAGE_BYTES);
                Box::new(records.skip_while(move |record| record.as_ref().is_ok_and(|record| *record.key() < key[..])))
            }
        };
        let matching = records.take_while(move |record| !record.as_ref().is_ok_and(|record| record.key() != key));
        Box::new(matching.map(|record| record.map(Record::into_payload)))
    }
}
