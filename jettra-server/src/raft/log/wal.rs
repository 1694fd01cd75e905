//! The write-ahead log below [`LogStore`](super::LogStore): a sequence of records, split into chunks.

use std::io;
use std::ops::Range;
use std::path::{Path, PathBuf};

use super::codec::content_bytes;
use super::entry::{Entry, LogId, Vote};

/// An upper limit on the size of a record without its payload.
pub const RECORD_BYTES: usize = 40;

/// One change of the log.
#[derive(Debug, Clone)]
pub enum WalRecord {
    /// Replaces the vote with one that is not lower.
    Vote(Vote),
    /// Adds the next entry.
    Append(Entry),
    /// Marks the entries up to this one as committed.
    Commit(LogId),
    /// Removes the entries from this index on. None of them may be committed.
    Truncate(u64),
    /// Removes the entries up to this one, which may lie beyond the end of the log.
    Purge(LogId),
}

impl WalRecord {
    /// The approximate size of the record on disk.
    pub fn bytes(&self) -> usize {
        match self {
            WalRecord::Append(entry) => entry_bytes(entry),
            _ => RECORD_BYTES,
        }
    }
}

/// The approximate size of the record that appends `entry`.
pub fn entry_bytes(entry: &Entry) -> usize {
    content_bytes(&entry.payload) + RECORD_BYTES
}

/// The result of all records so far, whether they are synced or not.
#[derive(Debug, Clone, Copy, Default, PartialEq, Eq)]
pub struct WalState {
    pub vote: Option<Vote>,
    pub purged: Option<LogId>,
    pub committed: Option<LogId>,
    /// Never less than `purged`.
    pub last: Option<LogId>,
}

/// The writes that wait for one sync.
pub trait SyncWaiters: Send {
    /// Reports the result of the sync. This may start the next one.
    fn complete(self: Box<Self>, result: io::Result<()>);

    /// Calls [`Wal::why_stopped`], if the log is still open.
    fn why_stopped(&self) -> Option<io::Error>;
}

/// Completes all requested syncs of a log on the calling thread.
pub type SyncDriver = Box<dyn Fn() + Send + Sync>;

/// Opens write-ahead logs.
pub trait WalBackend {
    /// Opens the log in the existing directory `dir`, and makes its content durable. A torn tail is discarded unless it
    /// begins at or before `acknowledged`. `retain_bytes` is a hint for the chunk size. Blocks.
    fn open_wal(&self, dir: &Path, retain_bytes: u64, acknowledged: Option<LogId>) -> io::Result<Box<dyn Wal>>;
}

/// An open write-ahead log. A crash leaves a prefix of its records that includes all synced ones.
pub trait Wal: Send {
    /// Adds a record to the buffer. Blocks only if the record fills a chunk.
    ///
    /// An error for a lack of file descriptors means that the record was added, but the next chunk was not created.
    fn write(&mut self, record: WalRecord) -> io::Result<()>;

    /// Starts to sync all records so far. Syncs complete in order, and never within this call: the caller holds a lock
    /// that `waiters` needs.
    fn sync(&mut self, waiters: Box<dyn SyncWaiters>) -> io::Result<()>;

    /// The entries that the log has within `indexes`. Blocks.
    fn read(&self, indexes: Range<u64>) -> Box<dyn Iterator<Item = io::Result<Entry>> + '_>;

    /// The vote and the extent of the log.
    fn state(&self) -> WalState;

    /// The size of all chunks.
    fn disk_bytes(&self) -> u64;

    /// The size at which a chunk is closed.
    fn max_chunk_bytes(&self) -> u64;

    /// The size of the chunk that is being written.
    fn open_chunk_bytes(&self) -> u64;

    /// The file of the chunk that is being written, if [`Wal::read`] can miss entries of it.
    fn open_chunk_path(&self) -> Option<PathBuf> {
        None
    }

    /// The position of the open chunk in the whole log; `None` if this log cannot close a chunk early.
    fn open_chunk_start(&self) -> Option<u64> {
        None
    }

    /// Adds records that change nothing, until they take `max_bytes` or have filled the open chunk. Errors are those of
    /// [`Wal::write`].
    fn fill_chunk(&mut self, _max_bytes: u64) -> io::Result<()> {
        Err(io::ErrorKind::Unsupported.into())
    }

    /// The error that stopped the writer thread. It waits for that thread, so call it only after a rejected or dropped
    /// sync, and never on that thread.
    fn why_stopped(&self) -> Option<io::Error> {
        None
    }

    /// A log without a writer thread must provide a driver, or a thread that blocks for a sync would wait forever.
    fn sync_driver(&self) -> Option<SyncDriver> {
        None
    }
}
