//! The log-structured merge tree of fjall (the crate lsm-tree), without fjall's journal: the Raft log is one.
//!
//! - `mod`: the engine
//! - `tree`, `tables`: the open tree, and reads over its tables; `extents`: the runs that a read can skip
//! - `newest`: merges the runs of a scan; `uncached`: scans and checks that bypass the cache
//! - `compaction`: merges what was written, on a thread of its own
//! - `rewrite`, `garbage`: compactions that need little free disk space, and which tables they pick
//! - `tombstones`: compactions of the ranges in which deleted keys slow scans
//! - [`manifest`]: which files make up the tree, and whether that can be believed
//! - `pace`: how flushes and merges give way to others
//! - `failure`: what the library's errors mean; `salvage`: reads a corrupt tree
//!
//! What its source says (3.1.10), and what follows from it here:
//!
//! - An ingestion writes sorted pairs into new tables, past the memtable, syncs them and their directory, then writes a
//!   manifest that names them, syncs that, and replaces the pointer to it by a rename that is synced too. So a batch is
//!   there as a whole or not at all, and on disk when the call returns.
//! - Each block of a table has a checksum that is looked at when it is read. The manifest has one in the pointer, which
//!   nobody looks at: see [`manifest`].
//! - A key has no more than one version for us: reads ask for the newest, and a merge drops whatever is hidden.
//! - A manifest counts the runs of a level in one byte and does not check it: see [`MAX_RUNS`].
//! - A key has 65 535 bytes at most and a value 4 GiB. Stored keys stay below 2 KiB, and values near the size of a document.
//! - Dropping the tree while a merge runs elsewhere would leave two trees on one directory once it is opened again. So
//!   the merge is broken off, and waited for.

mod compaction;
mod extents;
mod failure;
mod garbage;
mod manifest;
mod newest;
mod pace;
mod rewrite;
pub(super) mod salvage;
mod tables;
#[cfg(test)]
#[allow(clippy::unwrap_used)]
mod tests;
mod tombstones;
mod tree;
mod uncached;

use std::ops::Bound;
use std::panic::{AssertUnwindSafe, catch_unwind};
use std::path::Path;
use std::sync::Arc;
use std::time::Instant;

use bytes::Bytes;
use lsm_tree::AbstractTree as _;
use parking_lot::Mutex;

use self::compaction::Compaction;
use self::tombstones::DeletedRanges;
use self::tree::{Settings, Tree};
use super::{
    Batch, ChunkLimit, Engine, FileCheck, MANY_TOMBSTONES, Order, Pair, Result, StorageError, Urgency, is_empty_range,
    keys,
};
use crate::sys::fatal::Kind;
use crate::sys::fd_limit;

/// A write fails rather than add a run to this many in level 0. The library writes an unreadable manifest from 256 on.
const MAX_RUNS: usize = 200;
/// Bytes of the longest key that the library takes. None that is stored comes near, but any value of a document may be looked for as one.
const LONGEST_KEY: usize = u16::MAX as usize;
/// Pairs that a chunk has room for at first, at most.
const ROOM: usize = 1_024;
/// Files that one write opens at once.
const FILES_A_WRITE: usize = 8;

/// The store on disk.
pub struct FjallEngine {
    compaction: Compaction,
    tree: Arc<Tree>,
    deleted: Mutex<DeletedRanges>,
}

impl FjallEngine {
    /// Opens the store in `path`, or makes an empty one, with a cache of up to `cache_bytes`.
    pub fn open(path: &Path, cache_bytes: usize) -> Result<Self> {
        let settings = Settings::new(path, cache_bytes);
        let dir = manifest::prepare(path, |dir| guarded(path, "opening", || settings.open(dir)).map(drop))?;
        rewrite::repair_run_count(path, &dir, &settings.pace)?;
        let tree = Arc::new(Tree::open(settings, dir)?);
        Ok(FjallEngine { compaction: Compaction::start(tree.clone())?, tree, deleted: Mutex::default() })
    }
}

/// Runs `call` in the library; again, where it failed for want of files that may be opened, which passes.
fn retrying<T>(path: &Path, doing: &str, call: impl Fn() -> lsm_tree::Result<T>) -> Result<T> {
    let began = Instant::now();
    loop {
        match guarded(path, doing, &call) {
            Err(e)
                if matches!(e.kind, Kind::ProcessFiles | Kind::SystemFiles) && began.elapsed() < fd_limit::PATIENCE =>
            {
                std::thread::sleep(fd_limit::PAUSE);
            }
            done => return done,
        }
    }
}

/// Runs `call` in the library: what it panics of is an error too.
fn guarded<T>(path: &Path, doing: &str, call: impl FnOnce() -> lsm_tree::Result<T>) -> Result<T> {
    match catch_unwind(AssertUnwindSafe(call)) {
        Ok(done) => done.map_err(|e| failure::of(path, doing, &e)),
        Err(panic) => Err(failure::panicked(path, doing, &*panic)),
    }
}

/// Of a bound that is longer than any key, the last key that can stand before it.
fn cut(bound: Bound<&[u8]>) -> Option<&[u8]> {
    match bound {
        Bound::Included(key) | Bound::Excluded(key) if key.len() > LONGEST_KEY => Some(&key[..LONGEST_KEY]),
        _ => None,
    }
}

impl Engine for FjallEngine {
    fn get(&self, key: &[u8]) -> Result<Option<Bytes>> {
        if key.len() > LONGEST_KEY {
            return Ok(None);
        }
        let newest = self
            .tree
            .read("get", |tables| tables::find(tables.runs_for(Bound::Included(key), Bound::Included(key)), key))?;
        Ok(newest.filter(|item| !item.is_tombstone()).map(|item| item.value.into()))
    }

    fn chunk(&self, from: Bound<&[u8]>, to: Bound<&[u8]>, order: Order, limit: ChunkLimit) -> Result<Vec<Pair>> {
        let (from, to) = (cut(from).map_or(from, Bound::Excluded), cut(to).map_or(to, Bound::Included));
        if is_empty_range(from, to) {
            return Ok(Vec::new());
        }
        self.tree.read("scan", |tables| {
            let mut range = tables::scan(&mut tables.runs_for(from, to), from, to, order);
            let (mut chunk, mut bytes) = (Vec::with_capacity(limit.pairs.min(ROOM)), 0);
            let (mut skipped, mut first, mut last) = (0, None, None);
            while chunk.len() < limit.pairs && (bytes < limit.bytes || chunk.is_empty()) {
                let Some(item) = range.next().transpose()? else { break };
                if !item.is_tombstone() {
                    bytes += item.key.user_key.len() + item.value.len();
                    chunk.push((item.key.user_key.into(), item.value.into()));
                } else if keys::is_queried(&item.key.user_key) {
                    *(if skipped == 0 { &mut first } else { &mut last }) = Some(item.key.user_key);
                    skipped += 1;
                }
            }
            if let Some((a, b)) = first.zip(last).filter(|_| skipped >= MANY_TOMBSTONES.max(chunk.len())) {
                self.deleted.lock().add((Ord::min(&a, &b).to_vec(), Ord::max(&a, &b).to_vec()), true);
            }
            Ok(chunk)
        })
    }

    fn chunk_uncached(&self, from: Bound<&[u8]>, to: Bound<&[u8]>, limit: ChunkLimit) -> Result<Vec<Pair>> {
        debug_assert!(cut(from).is_none() && cut(to).is_none() && !is_empty_range(from, to));
        self.tree.read("scan", |tables| {
            let mut chunk = Vec::new();
            let mut bytes = 0;
            for item in uncached::scan(tables, from, to) {
                let item = item?;
                if item.is_tombstone() {
                    continue;
                }

                bytes += item.key.user_key.len() + item.value.len();
                chunk.push((item.key.user_key.into(), item.value.into()));
                if chunk.len() >= limit.pairs || bytes >= limit.bytes {
                    break;
                }
            }
            Ok(chunk)
        })
    }

    fn check_files(&self, position: &[u8], max_bytes: usize) -> Result<FileCheck> {
        self.tree.read("verifying a table", |tables| uncached::check(tables, position, max_bytes))
    }

    fn bytes_to_merge(&self) -> u64 {
        self.compaction.needs()
    }

    fn unmerged_runs(&self) -> usize {
        self.tree.runs()
    }

    fn release_space(&self, urgency: Urgency) -> Result<bool> {
        self.compaction.release_space(urgency)
    }

    fn compress_writes(&self, is_enabled: bool) -> Result<()> {
        self.compaction.compress_writes(is_enabled)
    }

    fn fit_cache(&self, data_bytes: u64) -> Result<()> {
        self.tree.settings.larger_cache_bytes(data_bytes).map_or(Ok(()), |bytes| self.compaction.replace_cache(bytes))
    }

    fn drop_tombstones(&self, is_quiet: bool) -> Result<bool> {
        let Some((range, is_scanned)) = self.deleted.lock().take(is_quiet) else { return Ok(false) };
        let began = Instant::now();
        let is_dense = is_scanned || self.tree.read("scan", |tables| tombstones::is_dense(tables, &range))?;
        let rest = if is_dense { self.compaction.clear(range.clone())? } else { None };
        let has_advanced = rest.as_ref() != Some(&range);
        let mut deleted = self.deleted.lock();
        rest.into_iter().for_each(|rest| deleted.add(rest, is_scanned));
        deleted.note_step(began);
        Ok(has_advanced)
    }

    fn erase_deleted(&self, from: &[u8]) -> Result<Option<Vec<u8>>> {
        Ok(self.compaction.clear((from.to_vec(), vec![u8::MAX]))?.map(|(next, _)| next))
    }

    fn is_busy(&self) -> bool {
        self.tree.is_reopening()
    }

    fn write(&self, batch: &Batch) -> Result<()> {
        // So that a write is rarely begun in vain.
        fd_limit::wait_for(FILES_A_WRITE).map_err(|e| StorageError::io(self.path(), &e))?;
        let _writing = self.compaction.keep_up()?;
        let (tree, pace) = (self.tree.library(), &self.tree.settings.pace);
        retrying(self.path(), "write", || {
            let (mut ingestion, mut part) = (tree.ingestion()?, pace.part());
            for (key, write) in batch.iter() {
                part.add(key.len() + write.value().map_or(0, Bytes::len))?;
                match write.value() {
                    // A copy is gone at once; to share the value would take memory for each until all are written.
                    Some(value) => ingestion.write(key, &value[..])?,
                    None => ingestion.write_tombstone(key)?,
                }
            }
            // The library would write over the manifest in use: an attempt has failed behind its rename.
            if manifest::number(&self.tree.dir)? > tree.current_version().id() {
                return Err(std::io::Error::other("an earlier write failed in its last step: restart the node").into());
            }
            ingestion.finish()
        })?;
        self.tree.refresh();
        let marking = Instant::now();
        manifest::mark(self.path(), self.tree.tables().version)?;
        // Writing the mark takes two syncs.
        pace.note_sync_latency(marking.elapsed() / 2);
        DeletedRanges::add_deletes(&self.deleted, batch);
        self.compaction.wake(batch.size());
        Ok(())
    }

    fn path(&self) -> &Path {
        self.tree.path()
    }

    fn can_write(&self) -> bool {
        fd_limit::has_room(FILES_A_WRITE)
    }
}
