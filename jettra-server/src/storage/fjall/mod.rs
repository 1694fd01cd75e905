//! A log-structured merge tree in the file format of fjall's `lsm-tree`. The Raft log serves as its journal.
//!
//! The library provides the tables, with their blocks, filters, checksums and cache. This module keeps the list of
//! tables and decides on compactions, because the library accepts no strategy from outside, and can replace chosen
//! tables only by opening all of them again. Older releases open the result with the library alone.
//!
//! - `block`, `cursor`: decode blocks and merge runs; `split`: cuts a range into parts for a parallel scan
//! - `table`, `run`, `tables`: one table, a run, and reads over all runs; `extents`: the runs that a read can skip
//! - `pinning`: filters and indexes that are too large for the cache; `key_index`: the index for point lookups
//! - `gather`: several point lookups together; `outlines`: blocks without their large values
//! - `reader`: reads a block without stalling an async worker; `verify`: checks the files
//! - `tree`, [`manifest`]: the current list of tables, in memory and on disk
//! - `writer`: writes tables; `checkpoint`: writes a batch
//! - `policy`: which level is due; `merge`: one step on a level; `compaction`: runs the steps
//! - `rewrite`, `garbage`: compactions that need little free disk space, and which tables they pick
//! - `survey`: estimates the garbage in each table
//! - `tombstones`: compactions of the ranges in which deleted keys slow scans
//! - `pace`: how checkpoints and merges yield to clients
//! - `failure`: what the library's errors mean; `salvage`: reads a corrupt tree
//!
//! # Invariants
//!
//! - Tables are synced before a manifest lists them, and deleted after no manifest does. A synced rename puts a
//!   manifest in use, so a batch is on disk as a whole or not at all.
//! - Of two versions of a key, the newer one is in an earlier run and has the higher sequence number.
//! - A key has at most 65,535 bytes, and a value 4 GiB. Stored keys stay below 2 KiB.

mod block;
mod checkpoint;
mod compaction;
mod cursor;
#[cfg(test)]
mod cursor_tests;
mod extents;
mod failure;
mod garbage;
mod gather;
mod key_index;
mod manifest;
mod merge;
mod outlines;
mod pace;
mod pinning;
mod policy;
mod reader;
#[cfg(test)]
mod reader_tests;
mod rewrite;
mod run;
pub(super) mod salvage;
#[cfg(test)]
mod scale_tests;
#[cfg(test)]
mod space_tests;
mod split;
#[cfg(test)]
mod stress;
mod survey;
mod table;
mod tables;
#[cfg(test)]
mod tests;
mod tombstones;
mod tree;
mod verify;
mod writer;

use std::ops::Bound;
use std::path::Path;
use std::sync::Arc;
use std::sync::atomic::{AtomicBool, Ordering};
use std::time::Instant;

use bytes::Bytes;
use parking_lot::Mutex;

use self::compaction::{Compactor, MergeThread};
use self::cursor::{KEY_BYTES, MergedCursor};
use self::policy::TableSizes;
use self::table::{Caching, Table};
use self::tombstones::DeletedRanges;
use self::tree::Tree;
use super::cold::{ColdReads, MAX_OBSERVED_PAIRS};
use super::probe::Point;
use super::{
    Backlog, Batch, ChunkLimit, Engine, FileCheck, Garbage, Gathered, MANY_TOMBSTONES, Order, Pair, Result,
    StorageError, Urgency, is_empty_range, keys,
};
use crate::sys::fd_limit;

/// The library's limit on the length of a key, in bytes. Stored keys are far shorter, but the key of a lookup can contain
/// any value of a document.
const MAX_KEY_BYTES: usize = u16::MAX as usize;
/// The maximum initial capacity of a chunk, in pairs.
const MAX_INITIAL_PAIRS: usize = 1_024;
/// The number of file descriptors that a checkpoint needs.
const FILES_PER_CHECKPOINT: usize = 8;

/// The store on disk.
pub struct FjallEngine {
    merges: MergeThread,
    compactor: Arc<Compactor>,
    tree: Arc<Tree>,
    deleted: Mutex<DeletedRanges>,
    compresses_writes: AtomicBool,
}

impl FjallEngine {
    /// Opens the store in `path`, or makes an empty one, with a cache of up to `cache_bytes` and tables that suit a
    /// write buffer of `buffer_bytes`.
    pub fn open(path: &Path, cache_bytes: usize, buffer_bytes: usize) -> Result<Self> {
        Self::start(Tree::open(path, cache_bytes as u64, TableSizes::for_buffer(buffer_bytes))?)
    }

    fn start(tree: Tree) -> Result<Self> {
        rewrite::repair_run_count(&tree)?;
        let tree = Arc::new(tree);
        let compactor = Compactor::new(&tree);
        let merges = MergeThread::start(&compactor)?;
        Ok(FjallEngine { merges, compactor, tree, deleted: Mutex::default(), compresses_writes: false.into() })
    }

    fn read_chunk(
        &self,
        from: Bound<&[u8]>,
        to: Bound<&[u8]>,
        order: Order,
        limit: ChunkLimit,
        caching: Caching,
    ) -> Result<Vec<Pair>> {
        let from = truncate_bound(from).map_or(from, Bound::Excluded);
        let to = truncate_bound(to).map_or(to, Bound::Included);
        if is_empty_range(from, to) {
            return Ok(Vec::new());
        }

        self.tree.read("scan", |tables| {
            let mut cursor = MergedCursor::seek(tables.runs_for(from, to), from, to, order, caching)?;
            // Recent keys are only in the write buffer, and the allocations below can be large.
            if cursor.is_exhausted() {
                return Ok(Vec::new());
            }

            let mut chunk = Vec::with_capacity(limit.pairs.min(MAX_INITIAL_PAIRS));
            // The keys share one allocation, which is divided at the end.
            let mut all_keys = Vec::with_capacity(chunk.capacity() * KEY_BYTES);
            let mut key_lengths = Vec::with_capacity(chunk.capacity());
            let mut bytes = 0;
            let mut skipped = 0;
            let mut skipped_ends = [Vec::new(), Vec::new()];

            while chunk.len() < limit.pairs && (bytes < limit.bytes || chunk.is_empty()) {
                let start = all_keys.len();
                let Some(version) = cursor.next_into(&mut all_keys)? else { break };
                let key = &all_keys[start..];
                if let Some(value) = version.value {
                    bytes += key.len() + value.len();
                    key_lengths.push(key.len());
                    chunk.push((Bytes::new(), value));
                    continue;
                }

                if keys::is_queried(key) {
                    key.clone_into(&mut skipped_ends[usize::from(skipped > 0)]);
                    skipped += 1;
                }
                all_keys.truncate(start);
            }

            // The scrub reads every record this way, so it checks the order of versions without further I/O.
            if matches!(caching, Caching::Uncached) && cursor.is_misordered() {
                let what = "an older version of a key is stored above a newer one";
                return Err(std::io::Error::new(std::io::ErrorKind::InvalidData, what).into());
            }

            if skipped >= MANY_TOMBSTONES.max(chunk.len()) {
                skipped_ends.sort_unstable();
                self.deleted.lock().add(skipped_ends.into(), true);
            }
            let mut all_keys = Bytes::from(all_keys);
            chunk.iter_mut().zip(key_lengths).for_each(|((key, _), length)| *key = all_keys.split_to(length));
            Ok(chunk)
        })
    }
}

fn lies_under(table: &Table, prefixes: &[Vec<u8>]) -> bool {
    prefixes.iter().any(|prefix| table.first_key().starts_with(prefix) && table.last_key().starts_with(prefix))
}

/// If the key of `bound` is longer than any stored key can be, returns the greatest possible key before it.
fn truncate_bound(bound: Bound<&[u8]>) -> Option<&[u8]> {
    match bound {
        Bound::Included(key) | Bound::Excluded(key) if key.len() > MAX_KEY_BYTES => Some(&key[..MAX_KEY_BYTES]),
        _ => None,
    }
}

impl Engine for FjallEngine {
    fn get(&self, key: &[u8]) -> Result<Option<Bytes>> {
        if key.len() > MAX_KEY_BYTES {
            return Ok(None);
        }
        self.tree.read("get", |tables| tables::value(tables.runs_for(Bound::Included(key), Bound::Included(key)), key))
    }

    fn gather(&self, keys: &[&[u8]]) -> Result<Gathered> {
        if keys.iter().any(|key| key.len() > MAX_KEY_BYTES) {
            return Ok(Gathered::none(keys.len()));
        }
        self.tree.read("get", |tables| gather::gather(tables, keys))
    }

    fn chunk(&self, from: Bound<&[u8]>, to: Bound<&[u8]>, order: Order, limit: ChunkLimit) -> Result<Vec<Pair>> {
        let caching = if limit.pairs <= MAX_OBSERVED_PAIRS { Caching::Cached } else { Caching::CachedScan };
        self.read_chunk(from, to, order, limit, caching)
    }

    fn chunk_uncached(
        &self,
        from: Bound<&[u8]>,
        to: Bound<&[u8]>,
        order: Order,
        limit: ChunkLimit,
    ) -> Result<Vec<Pair>> {
        self.read_chunk(from, to, order, limit, Caching::Uncached)
    }

    fn cold_reads(&self) -> Option<Arc<ColdReads>> {
        Some(self.tree.folder.reader.cold_reads.clone())
    }

    fn max_cache_bytes(&self) -> Option<u64> {
        Some(self.tree.max_cache_bytes)
    }

    fn split_keys(
        &self,
        from: Bound<&[u8]>,
        to: Bound<&[u8]>,
        order: Order,
        part_bytes: usize,
    ) -> Result<Vec<Vec<u8>>> {
        self.tree.read("scan", |tables| split::keys(tables, from, to, order, part_bytes))
    }

    fn check_files(&self, position: &[u8], max_bytes: usize) -> Result<FileCheck> {
        self.tree.read("verifying a table", |tables| verify::check(tables, position, max_bytes))
    }

    fn bytes_to_merge(&self) -> u64 {
        self.tree.shape().space_needed()
    }

    fn backlog(&self) -> Backlog {
        self.tree.backlog()
    }

    fn release_space(&self, urgency: Urgency) -> Result<bool> {
        let has_more = self.compactor.release_space(urgency)?;
        if urgency == Urgency::Idle && garbage::is_excessive(&self.tree.tables()) {
            self.merges.wake(0);
        }
        Ok(has_more)
    }

    fn garbage(&self) -> Option<Garbage> {
        Some(self.compactor.garbage())
    }

    fn compress_writes(&self, is_enabled: bool) -> Result<()> {
        self.compresses_writes.store(is_enabled, Ordering::Relaxed);
        Ok(())
    }

    fn fit_cache(&self, data_bytes: u64) -> Result<()> {
        self.tree.larger_cache_bytes(data_bytes).map_or(Ok(()), |bytes| self.compactor.replace_cache(bytes))
    }

    fn has_files_under(&self, prefixes: &[Vec<u8>]) -> bool {
        self.tree.tables().runs().flatten().any(|table| lies_under(table, prefixes))
    }

    fn drop_files_under(&self, prefixes: &[Vec<u8>]) -> Result<()> {
        self.compactor.drop_tables(|table| lies_under(table, prefixes))
    }

    fn drop_tombstones(&self, is_quiet: bool) -> Result<bool> {
        let Some((range, is_scanned)) = self.deleted.lock().take(is_quiet) else { return Ok(false) };
        let began = Instant::now();
        let is_dense = is_scanned || self.tree.read("scan", |tables| tombstones::is_dense(tables, &range))?;
        let rest = if is_dense { self.compactor.clear(range.clone())? } else { None };
        let has_advanced = rest.as_ref() != Some(&range);
        let mut deleted = self.deleted.lock();
        rest.into_iter().for_each(|rest| deleted.add(rest, is_scanned));
        deleted.note_step(self.tree.folder.probe.elapsed(began));
        Ok(has_advanced)
    }

    fn erase_deleted(&self, from: &[u8], to: &[u8]) -> Result<Option<Vec<u8>>> {
        Ok(self.compactor.clear((from.to_vec(), to.to_vec()))?.map(|(next, _)| next))
    }

    fn keeps_deleted_bytes(&self) -> bool {
        false
    }

    fn next_file_number(&self) -> u64 {
        self.tree.next_table_id.load(Ordering::Relaxed)
    }

    fn has_replaced_files(&self, number: u64) -> Result<bool> {
        let listed = self.tree.tables().runs().flatten().map(|table| table.id()).collect();
        let dir = &self.tree.folder.dir;
        match manifest::has_other_tables(dir, &listed, number) {
            Err(e) if fd_limit::shortage(&e).is_some() => Ok(true),
            found => found.map_err(|e| StorageError::io(dir, &e)),
        }
    }

    fn write(&self, batch: &Batch) -> Result<()> {
        self.tree.reach(Point::BeginCheckpoint)?;
        fd_limit::wait_for(FILES_PER_CHECKPOINT).map_err(|e| StorageError::io(self.path(), &e))?;
        self.compactor.limit_runs()?;
        checkpoint::write(&self.tree, batch, self.compresses_writes.load(Ordering::Relaxed))?;

        // The marker is written after the manifest, so it never refers to one that a crash could lose. The version may
        // be that of a later compaction, whose manifest is on disk too.
        self.tree.reach(Point::MarkCheckpoint)?;
        let version = self.tree.tables().version;
        let marking = Instant::now();
        manifest::mark(self.path(), version)?;
        // Writing the mark takes two syncs.
        self.tree.pace.note_checkpoint(marking.elapsed() / 2);

        DeletedRanges::add_deletes(&self.deleted, batch);
        self.merges.wake(batch.size());
        Ok(())
    }

    fn path(&self) -> &Path {
        &self.tree.path
    }

    fn can_write(&self) -> bool {
        fd_limit::has_room(FILES_PER_CHECKPOINT)
    }
}
