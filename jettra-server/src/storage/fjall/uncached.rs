//! Reads of the tables that neither use nor fill the block cache.

use std::fs::File;
use std::io::{BufReader, Read, Seek as _, SeekFrom};
use std::ops::Bound;
use std::sync::Arc;

use lsm_tree::coding::Decode as _;
use lsm_tree::table::block::Header;
use lsm_tree::{Cache, Checksum, DescriptorTable, InternalValue, Slice, Table};
use xxhash_rust::xxh3::xxh3_128;

use super::manifest::check_section_count;
use super::newest::Newest;
use super::tables::{Tables, overlapping};
use crate::storage::direct::DirectFile;
use crate::storage::{FileCheck, Order, keys};

/// The sections of a table that consist of checksummed blocks.
const BLOCK_SECTIONS: [&[u8]; 6] = [b"data", b"index", b"tli", b"filter", b"filter_tli", b"meta"];
const READ_BYTES: usize = 256 << 10;
/// The files that a scan keeps open.
const OPEN_FILES: usize = 4;

type Item = lsm_tree::Result<InternalValue>;

/// The newest version of each key between the bounds, ascending and with tombstones. The library binds a table to its
/// cache, so each table is opened a second time, with a cache that holds nothing.
pub(super) fn scan<'a>(
    tables: &'a Tables,
    from: Bound<&[u8]>,
    to: Bound<&[u8]>,
) -> impl Iterator<Item = Item> + use<'a> {
    let range = (from.map(Slice::from), to.map(Slice::from));
    let cache = Arc::new(Cache::with_capacity_bytes(0));
    let files = Arc::new(DescriptorTable::new(OPEN_FILES));
    let read = move |table: &Table| -> Box<dyn DoubleEndedIterator<Item = Item>> {
        match reopen(table, cache.clone(), files.clone()) {
            Ok(table) => Box::new(table.range(range.clone())),
            Err(error) => Box::new(std::iter::once(Err(error))),
        }
    };

    let runs = tables.runs().map(|run| overlapping(run, from, to).iter().flat_map(read.clone()));
    Newest::new(runs.collect(), Order::Ascending)
}

fn reopen(table: &Table, cache: Arc<Cache>, files: Arc<DescriptorTable>) -> lsm_tree::Result<Table> {
    let path = table.path.to_path_buf();
    check_section_count(&mut File::open(&path)?)?;
    Table::recover(path, table.checksum(), table.global_seqno(), 0, cache, Some(files), false, false)
}

/// Verifies about `max_bytes` of one table. A position is a table's id and an offset in it. Tables are visited by
/// descending id, so new ones cannot prolong the check.
pub(super) fn check(tables: &Tables, position: &[u8], max_bytes: usize) -> lsm_tree::Result<FileCheck> {
    let (id, offset) = keys::number(position, 0).zip(keys::number(position, 8)).unwrap_or((u64::MAX, 0));
    let remaining = tables.runs().flatten().filter(|table| table.id() <= id);
    let Some(table) = remaining.max_by_key(|table| table.id()) else { return Ok(FileCheck::default()) };
    let start = if table.id() == id { offset } else { 0 };
    let encode = |id: u64, offset: u64| [id.to_be_bytes(), offset.to_be_bytes()].concat();

    let mut file = BufReader::with_capacity(READ_BYTES, DirectFile::open(&table.path)?);
    check_section_count(&mut file)?;
    let sections = sfa::Reader::from_reader(&mut file)?;

    let mut bytes = 0;
    for section in sections.toc().iter().filter(|section| BLOCK_SECTIONS.contains(&section.name())) {
        let mut offset = file.seek(SeekFrom::Start(start.max(section.pos())))?;
        while offset < section.pos() + section.len() {
            let length = check_block(&mut file)?;
            offset += length as u64;
            bytes += length;
            if bytes >= max_bytes {
                return Ok(FileCheck { bytes, next: Some(encode(table.id(), offset)) });
            }
        }
    }
    Ok(FileCheck { bytes, next: table.id().checked_sub(1).map(|id| encode(id, 0)) })
}

/// Verifies the next block, and returns its length.
fn check_block(file: &mut impl Read) -> lsm_tree::Result<usize> {
    // The header has its own checksum, so the length can be trusted.
    let header = Header::decode_from(file)?;
    let mut data = vec![0; header.data_length as usize];
    file.read_exact(&mut data)?;

    let got = Checksum::from_raw(xxh3_128(&data));
    if got != header.checksum {
        return Err(lsm_tree::Error::ChecksumMismatch { got, expected: header.checksum });
    }
    Ok(Header::serialized_len() + data.len())
}

#[cfg(test)]
mod tests {
    use super::super::FjallEngine;
    use super::*;
    use crate::storage::{Batch, ChunkLimit, Engine as _};

    #[test]
    fn uncached_reads_do_not_touch_the_cache() {
        let dir = tempfile::tempdir().unwrap();
        let engine = FjallEngine::open(dir.path(), 16 << 20).unwrap();
        let mut batch = Batch::default();
        (1..200_u8).for_each(|n| batch.put(vec![n], vec![n; 1_000].into()));
        engine.write(&batch).unwrap();
        let cached_bytes = || engine.tree.settings.cache.lock().size();

        let before = cached_bytes();
        let limit = ChunkLimit { pairs: 1_000, bytes: usize::MAX };
        assert_eq!(engine.chunk_uncached(Bound::Unbounded, Bound::Unbounded, limit).unwrap().len(), 199);
        assert!(engine.check_files(&[], usize::MAX).unwrap().bytes > 199_000);
        assert_eq!(cached_bytes(), before);

        engine.get(&[1]).unwrap();
        assert!(cached_bytes() > before);
    }
}
