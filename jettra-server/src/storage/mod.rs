//! The ordered key-value store below the state machine, with atomic batches, scans and checkpoints.
//!
//! # Layout
//!
//! - [`keys`]: the layout of keys; the first byte selects the key space
//! - [`Batch`]: a sorted set of writes; `sorted`, `inline_key`: its map and key types
//! - [`Engine`]: the interface that every storage engine implements
//! - `fjall`, `sled`: the on-disk engines, and the only modules that use their libraries; `memory`: an engine for tests
//! - [`Store`]: a write buffer in front of an engine; [`Scan`]: iterators over it, in bounded chunks;
//!   [`ParallelScan`]: long ones, on idle cores
//! - [`records`]: keys and values in the chunks of a snapshot or backup
//! - [`Remains`]: the readable records of a corrupt store
//! - [`Throttle`]: slows writes while compaction is behind
//! - `direct`: reads that bypass the page cache; `cold`: reads that wait for the disk
//! - `probe`: where unit tests inject faults and bugs
//! - `open`, `format`: open a store with the engine that created it
//!
//! # Guarantees
//!
//! - A [`Batch`] is atomic. A crash preserves all of its writes or none, and a reader that has seen one of them also sees
//!   the others.
//! - After a crash, the store has exactly the contents of a checkpoint: the last one that completed, or the one that was
//!   in progress. Replaying the Raft log restores the later writes.
//! - Reads and scans run concurrently with the writer, and the caller needs no lock. A scan is *not* a snapshot: readers
//!   get a consistent view by checking the revisions in the values.
//! - Every error is a [`StorageError`], which stops the node and never becomes the result of a command. After the first
//!   error, the store rejects all reads and writes.

mod batch;
mod cold;
#[allow(clippy::disallowed_methods, reason = "the engines on disk are not simulated")]
mod direct;
#[allow(clippy::disallowed_methods, reason = "the engines on disk are not simulated")]
mod fjall;
#[allow(clippy::disallowed_methods, reason = "the engines on disk are not simulated")]
mod format;
mod inline_key;
pub mod keys;
pub mod memory;
mod open;
#[allow(clippy::disallowed_methods, reason = "a simulated store has one core, so it starts no workers")]
mod parallel;
#[allow(clippy::disallowed_methods, reason = "the engines on disk are not simulated")]
mod probe;
pub mod records;
mod salvage;
mod scan;
#[allow(clippy::disallowed_methods, reason = "the engines on disk are not simulated")]
mod sled;
mod sorted;
mod store;
#[cfg(test)]
mod suite;
mod throttle;
#[cfg(test)]
mod uncached_tests;

use std::io;
use std::ops::Bound;
use std::path::{Path, PathBuf};
use std::sync::Arc;

use bytes::Bytes;

use crate::sys::fatal::Kind;
pub use batch::Batch;
use cold::ColdReads;
pub use format::{EngineKind, detect_engine, record_engine};
pub use open::Options;
pub use parallel::{CorePermit, Cores, ParallelScan, Screen, Screened};
pub use salvage::Remains;
pub use scan::{Scan, as_slice, read_ahead_bytes};
pub use store::Store;
pub use throttle::{Backlog, Throttle};

/// The result of a storage operation. An error stops the node.
pub type Result<T, E = StorageError> = std::result::Result<T, E>;

/// A key and its value.
pub type Pair = (Bytes, Bytes);

/// The result of looking up several keys together.
#[derive(Debug)]
pub struct Gathered {
    /// One for each key. `None` leaves the key to a single lookup, whether it exists or not.
    pub values: Vec<Option<Bytes>>,
    /// The number of blocks that were searched. It is small if the keys are adjacent.
    pub blocks: usize,
}

impl Gathered {
    fn none(keys: usize) -> Gathered {
        Gathered { values: vec![None; keys], blocks: 0 }
    }
}

/// A failure or corruption of the store. It stops the node and never becomes the result of a command.
#[derive(Debug, Clone, PartialEq, Eq, thiserror::Error)]
#[error("storage at {}: {what}", .path.display())]
pub struct StorageError {
    /// The affected file or directory.
    pub path: PathBuf,
    /// A description of the failure, including the message of the operating system or the library.
    pub what: String,
    /// Distinguishes corruption from other failures, such as a full disk, a denied permission or another version's format.
    pub kind: Kind,
}

impl StorageError {
    /// An unclassified failure at `path`.
    pub fn new(path: &Path, what: impl Into<String>) -> Self {
        StorageError { path: path.to_owned(), what: what.into(), kind: Kind::Other }
    }

    /// Corruption of the data at `path`.
    pub fn damage(path: &Path, what: impl Into<String>) -> Self {
        StorageError { kind: Kind::Damage, ..StorageError::new(path, what) }
    }

    /// A failure of the given kind at `path`.
    pub fn of_kind(path: &Path, kind: Kind, what: impl Into<String>) -> Self {
        StorageError { kind, ..StorageError::new(path, what) }
    }

    /// An I/O error at `path`.
    pub fn io(path: &Path, e: &io::Error) -> Self {
        StorageError::of_kind(path, Kind::of(e), e.to_string())
    }

    /// Whether disk space or file descriptors were lacking, which may pass.
    pub fn is_shortage(&self) -> bool {
        matches!(self.kind, Kind::DiskFull | Kind::ProcessFiles | Kind::SystemFiles)
    }
}

/// This many deleted keys in a row slow a scan noticeably.
const MANY_TOMBSTONES: usize = 256;

/// How much work it is worth to free disk space.
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub enum Urgency {
    /// The disk has space: free only large amounts that are cheap to free.
    Idle,
    /// Writes have paused: smaller amounts are worth freeing too.
    Quiet,
    /// The disk approaches its reserve: smaller amounts are worth freeing under load too.
    DiskTight,
    /// The disk is near its reserve: free whatever can be freed.
    DiskLow,
}

impl Urgency {
    /// Whether the disk is the reason for it.
    pub fn lacks_space(self) -> bool {
        matches!(self, Urgency::DiskTight | Urgency::DiskLow)
    }
}

/// An estimate of the deleted and overwritten data in an engine's files.
#[derive(Debug, Clone, Copy)]
pub struct Garbage {
    pub bytes: u64,
    /// The size of the files, including the garbage.
    pub file_bytes: u64,
    /// False until all files were sampled once. The estimate is too low until then.
    pub is_complete: bool,
}

impl Garbage {
    /// The size that the files would have without the garbage.
    pub fn live_bytes(self) -> u64 {
        self.file_bytes - self.bytes
    }
}

/// The path of a store's checkpoint marker. The engine records there how far the last checkpoint has written, so that the
/// next start detects lost writes.
pub fn mark_path(store: &Path) -> PathBuf {
    store.join("durable")
}

/// Limits the result of one [`Engine::chunk`]. A range that is not empty always yields at least one pair.
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub struct ChunkLimit {
    /// The maximum number of pairs.
    pub pairs: usize,
    /// The chunk ends once its keys and values reach this size, so its last pair may exceed the limit.
    pub bytes: usize,
}

impl ChunkLimit {
    /// Whether `chunk` has reached this limit, in which case more pairs may follow it.
    pub fn is_reached_by(self, chunk: &[Pair]) -> bool {
        chunk.len() >= self.pairs
            || chunk.iter().map(|(key, value)| key.len() + value.len()).sum::<usize>() >= self.bytes
    }

    /// A single pair.
    pub const ONE: ChunkLimit = ChunkLimit { pairs: 1, bytes: 0 };
}

/// The result of one step of [`Engine::check_files`].
#[derive(Debug, Default)]
pub struct FileCheck {
    /// The bytes that match their checksums.
    pub bytes: usize,
    /// The position of the next step; `None` at the end.
    pub next: Option<Vec<u8>>,
}

/// The order of a scan.
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub enum Order {
    /// Smallest key first.
    Ascending,
    /// Largest key first.
    Descending,
}

/// An ordered key-value store that receives few, large writes. Only one [`Engine::write`] runs at a time, concurrently
/// with any number of reads.
pub trait Engine: Send + Sync + 'static {
    /// The value of `key`.
    fn get(&self, key: &[u8]) -> Result<Option<Bytes>>;

    /// The values of those keys that are cheaper to look up together.
    fn gather(&self, keys: &[&[u8]]) -> Result<Gathered> {
        Ok(Gathered::none(keys.len()))
    }

    /// The first pairs between the bounds, in `order`, up to `limit`. A chunk below the limit is the end of the range.
    fn chunk(&self, from: Bound<&[u8]>, to: Bound<&[u8]>, order: Order, limit: ChunkLimit) -> Result<Vec<Pair>>;

    /// An [`Engine::chunk`] that bypasses the engine's cache. sled can do that only in ascending order.
    fn chunk_uncached(
        &self,
        from: Bound<&[u8]>,
        to: Bound<&[u8]>,
        order: Order,
        limit: ChunkLimit,
    ) -> Result<Vec<Pair>> {
        self.chunk(from, to, order, limit)
    }

    /// The record of its waits for the disk, if the engine itself keeps them off the async workers. Otherwise the store
    /// times each short read.
    fn cold_reads(&self) -> Option<Arc<ColdReads>> {
        None
    }

    /// The limit of the cache, if scans of far more data should bypass it.
    fn max_cache_bytes(&self) -> Option<u64> {
        None
    }

    /// Keys between the bounds, in `order`, that cut the start of the range into parts of about `part_bytes`. Without
    /// them, only one thread at a time can read a range.
    fn split_keys(
        &self,
        _from: Bound<&[u8]>,
        _to: Bound<&[u8]>,
        _order: Order,
        _part_bytes: usize,
    ) -> Result<Vec<Vec<u8>>> {
        Ok(Vec::new())
    }

    /// Reads about `max_bytes` of the files from the disk, and verifies their checksums. The first position is empty.
    fn check_files(&self, _position: &[u8], _max_bytes: usize) -> Result<FileCheck> {
        Ok(FileCheck::default())
    }

    /// Writes a batch and returns when it is on disk. A crash preserves all of it or nothing, but concurrent readers may
    /// see a part of it. Keys must not be empty or start with the byte 255: those are reserved for the engines.
    fn write(&self, batch: &Batch) -> Result<()>;

    /// The store's directory.
    fn path(&self) -> &Path;

    /// Whether its writes never wait for a device, so that a thread of their own would gain nothing.
    fn is_in_memory(&self) -> bool {
        false
    }

    /// Whether a read may stall now, and so must run on a blocking thread.
    fn is_busy(&self) -> bool {
        false
    }

    /// The free disk space that compaction needs, in bytes.
    fn bytes_to_merge(&self) -> u64 {
        0
    }

    /// How far compaction is behind.
    fn backlog(&self) -> Backlog {
        Backlog::default()
    }

    /// Whether [`Engine::drop_files_under`] would delete a file.
    fn has_files_under(&self, _prefixes: &[Vec<u8>]) -> bool {
        false
    }

    /// Deletes the files whose keys all start with one of the prefixes. Blocks.
    fn drop_files_under(&self, _prefixes: &[Vec<u8>]) -> Result<()> {
        Ok(())
    }

    /// Does one bounded step of returning the space of deleted data to the file system. Returns whether there may be more to do.
    fn release_space(&self, _urgency: Urgency) -> Result<bool> {
        Ok(false)
    }

    /// The estimate that [`Engine::release_space`] maintains, if the engine has one.
    fn garbage(&self) -> Option<Garbage> {
        None
    }

    /// Sets whether new data is compressed immediately instead of by a later compaction.
    fn compress_writes(&self, _is_enabled: bool) -> Result<()> {
        Ok(())
    }

    /// Lets the cache grow, within its limit, to hold this many bytes of documents and index entries. Blocks.
    fn fit_cache(&self, _data_bytes: u64) -> Result<()> {
        Ok(())
    }

    /// Does one bounded step of removing deleted keys that scans would have to pass. Returns whether there may be more to do.
    fn drop_tombstones(&self, _is_quiet: bool) -> Result<bool> {
        Ok(false)
    }

    /// Does one bounded step of removing the deleted and overwritten data of the keys `from..=to` from the files, as far as
    /// the engine can. Returns the key from which to continue, or `None` at the end.
    fn erase_deleted(&self, from: &[u8], _to: &[u8]) -> Result<Option<Vec<u8>>> {
        Ok(self.release_space(Urgency::DiskLow)?.then(|| from.to_vec()))
    }

    /// Whether deleted data may stay in the files even after [`Engine::erase_deleted`].
    fn keeps_deleted_bytes(&self) -> bool {
        true
    }

    /// A number above those of all files so far.
    fn next_file_number(&self) -> u64 {
        0
    }

    /// Whether a file below `number` is not in use and still exists, because a read or a write has it open. If there is
    /// none, their deletion is durable. Blocks.
    fn has_replaced_files(&self, _number: u64) -> Result<bool> {
        Ok(false)
    }

    /// Whether enough file descriptors are available for a write.
    fn can_write(&self) -> bool {
        true
    }
}

/// Whether the bounds exclude every key. `BTreeMap::range` panics on some of these ranges.
pub(crate) fn is_empty_range(from: Bound<&[u8]>, to: Bound<&[u8]>) -> bool {
    match (from, to) {
        (Bound::Included(from), Bound::Included(to)) => from > to,
        (Bound::Included(from) | Bound::Excluded(from), Bound::Excluded(to))
        | (Bound::Excluded(from), Bound::Included(to)) => from >= to,
        (Bound::Unbounded, Bound::Excluded(to)) => to.is_empty(),
        _ => false,
    }
}
