//! The log-structured merge tree of fjall (the crate lsm-tree), without fjall's journal: the Raft log is one.
//!
//! - `mod`: the engine
//! - `compaction`: merges what was written, on a thread of its own
//! - [`manifest`]: which files make up the tree, and whether that can be believed
//! - `pace`: how flushes and merges give way to others
//! - `failure`: what the library's errors mean
//!
//! What its source says (3.1.10), and what follows from it here:
//!
//! - An ingestion writes sorted pairs into new tables, past the memtable, syncs them and their directory, then writes a
//!   manifest that names them, syncs that, and replaces the pointer to it by a rename that is synced too. So a batch is
//!   there as a whole or not at all, and on disk when the call returns.
//! - Each block of a table has a checksum that is looked at when it is read. The manifest has one in the pointer, which
//!   nobody looks at: see [`manifest`].
//! - A key has no more than one version for us: reads ask for the newest, and a merge drops whatever is hidden.
//! - Dropping the tree while a merge runs elsewhere would leave two trees on one directory once it is opened again. So
//!   the merge is broken off, and waited for.

mod compaction;
mod failure;
mod manifest;
mod pace;

use std::ops::Bound;
use std::panic::{AssertUnwindSafe, catch_unwind};
use std::path::{Path, PathBuf};
use std::sync::Arc;
use std::time::Instant;

use bytes::Bytes;
use lsm_tree::config::{BlockSizePolicy, CompressionPolicy};
use lsm_tree::{
    AbstractTree as _, AnyTree, Cache, CompressionType, DescriptorTable, Guard as _, SeqNo, SequenceNumberCounter,
};

use self::compaction::Compaction;
use self::pace::Pace;
use super::{Batch, ChunkLimit, Engine, Order, Pair, Result, StorageError, is_empty_range};
use crate::descriptors;
use crate::remedy::Kind;

/// Tables that are kept open.
const OPEN_TABLES: usize = 48;
/// What was written lately is merged again soon, and packing it takes more than the rest of a merge: only what has come to the
/// second level is packed, which is most of it.
const PACKED: [CompressionType; 3] = [CompressionType::None, CompressionType::None, CompressionType::Lz4];
/// Bytes that are read, checked and cached together. Scans and merges pay by the block, a lone read by its bytes.
const BLOCK: u32 = 8 << 10;
/// Bytes of the longest key that the library takes. None that is stored comes near, but any value of a document may be looked for as one.
const LONGEST_KEY: usize = u16::MAX as usize;
/// Pairs that a chunk has room for at first, at most.
const ROOM: usize = 1_024;
/// Files that one write opens at once.
const FILES_A_WRITE: usize = 8;

/// The store on disk.
pub struct FjallEngine {
    path: PathBuf,
    tree: AnyTree,
    compaction: Compaction,
    pace: Pace,
}

impl FjallEngine {
    /// Opens the store in `path`, or makes an empty one, with a cache of `cache_bytes`.
    pub fn open(path: &Path, cache_bytes: usize) -> Result<Self> {
        let pace = Pace::new(path.join("tree/tables"));
        let dir = manifest::prepare(path, |dir| open_tree(path, dir, cache_bytes, &pace).map(drop))?;
        let (tree, next) = open_tree(path, &dir, cache_bytes, &pace)?;
        let compaction = Compaction::start(path, tree.clone(), next, pace.clone())?;
        Ok(FjallEngine { path: path.to_owned(), tree, compaction, pace })
    }

    /// Runs `call` in the library; again, where it failed for want of files that may be opened, which passes.
    fn with<T>(&self, doing: &str, call: impl Fn(&AnyTree) -> lsm_tree::Result<T>) -> Result<T> {
        let began = Instant::now();
        loop {
            match guarded(&self.path, doing, || call(&self.tree)) {
                Err(e)
                    if matches!(e.kind, Kind::ProcessFiles | Kind::SystemFiles)
                        && began.elapsed() < descriptors::PATIENCE =>
                {
                    std::thread::sleep(descriptors::PAUSE);
                }
                done => return done,
            }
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

/// The tree in `dir`, and the counter of its writes.
fn open_tree(path: &Path, dir: &Path, cache_bytes: usize, pace: &Pace) -> Result<(AnyTree, SequenceNumberCounter)> {
    let (next, visible) = (SequenceNumberCounter::default(), SequenceNumberCounter::default());
    let config = lsm_tree::Config::new(dir, next.clone(), visible.clone())
        .use_cache(Arc::new(Cache::with_capacity_bytes(cache_bytes as u64)))
        .data_block_size_policy(BlockSizePolicy::all(BLOCK))
        .data_block_compression_policy(CompressionPolicy::new(PACKED))
        .use_descriptor_table(Some(Arc::new(DescriptorTable::new(OPEN_TABLES))))
        .with_compaction_filter_factory(Some(Arc::new(pace.clone())));
    let tree = guarded(path, "opening", || config.open())?;
    if let Some(highest) = tree.get_highest_seqno() {
        next.fetch_max(highest + 1);
        visible.fetch_max(highest + 1);
    }
    Ok((tree, next))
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
        self.with("get", |tree| Ok(tree.get(key, SeqNo::MAX)?.map(Bytes::from)))
    }

    fn chunk(&self, from: Bound<&[u8]>, to: Bound<&[u8]>, order: Order, limit: ChunkLimit) -> Result<Vec<Pair>> {
        let (from, to) = (cut(from).map_or(from, Bound::Excluded), cut(to).map_or(to, Bound::Included));
        if is_empty_range(from, to) {
            return Ok(Vec::new());
        }
        self.with("scan", |tree| {
            let mut range = tree.range::<&[u8], _>((from, to), SeqNo::MAX, None);
            let (mut chunk, mut bytes) = (Vec::with_capacity(limit.pairs.min(ROOM)), 0);
            while chunk.len() < limit.pairs && (bytes < limit.bytes || chunk.is_empty()) {
                let next = if order == Order::Ascending { range.next() } else { range.next_back() };
                let Some(pair) = next else { break };
                let (key, value) = pair.into_inner()?;
                bytes += key.len() + value.len();
                chunk.push((key.into(), value.into()));
            }
            Ok(chunk)
        })
    }

    fn bytes_to_merge(&self) -> u64 {
        self.compaction.needs()
    }

    fn write(&self, batch: &Batch) -> Result<()> {
        // So that a write is rarely begun in vain.
        descriptors::wait_for(FILES_A_WRITE).map_err(|e| StorageError::io(&self.path, &e))?;
        let _writing = self.compaction.keep_up()?;
        self.with("write", |tree| {
            let (mut ingestion, mut part) = (tree.ingestion()?, self.pace.part());
            for (key, write) in batch.iter() {
                part.add(key.len() + write.value().map_or(0, Bytes::len))?;
                match write.value() {
                    // A copy is gone at once; to share the value would take memory for each until all are written.
                    Some(value) => ingestion.write(key, &value[..])?,
                    None => ingestion.write_tombstone(key)?,
                }
            }
            // The library would write over the manifest in use: an attempt has failed behind its rename.
            if manifest::number(&self.path.join("tree"))? > tree.current_version().id() {
                return Err(
                    std::io::Error::other("an earlier write broke off at its very end: start the node again").into()
                );
            }
            ingestion.finish()
        })?;
        manifest::mark(&self.path)?;
        self.compaction.wake(batch.size());
        Ok(())
    }

    fn path(&self) -> &Path {
        &self.path
    }

    fn can_write(&self) -> bool {
        descriptors::has_room(FILES_A_WRITE)
    }
}
