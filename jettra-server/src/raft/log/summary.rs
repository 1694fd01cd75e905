//! The extent of the log, readable while another thread holds the log during disk I/O.

use raft_log::RaftLog;

use super::{LogId, LogTypes, Vote, last_of};

/// Covers the records whose size is not tracked: votes and truncations.
const CHUNK_MARGIN_BYTES: usize = 4 << 10;

/// A copy of the log's state. `purged` and `last` include the queued writes.
#[derive(Debug, Default)]
pub struct Summary {
    pub purged: Option<LogId>,
    /// Never less than `purged`.
    pub last: Option<LogId>,
    pub vote: Option<Vote>,
    pub disk_bytes: u64,
    /// The bytes that can be written without filling the open chunk.
    pub chunk_bytes_left: usize,
}

impl Summary {
    pub fn of(log: &RaftLog<LogTypes>) -> Self {
        let mut summary = Summary { chunk_bytes_left: chunk_bytes_left(log), ..Summary::default() };
        summary.update(log);
        summary
    }

    /// Follows a write. A truncation must lower `last` itself.
    pub fn update(&mut self, log: &RaftLog<LogTypes>) {
        self.purged = self.purged.max(log.log_state().purged().map(|id| id.0));
        self.last = self.last.max(last_of(log));
        self.vote = log.log_state().vote().map(|vote| vote.0);
        self.disk_bytes = log.on_disk_size();
        debug_assert!(self.purged <= self.last);
    }
}

/// Measures [`Summary::chunk_bytes_left`], in time proportional to the number of chunks.
pub fn chunk_bytes_left(log: &RaftLog<LogTypes>) -> usize {
    log.config().wal.chunk_max_size().saturating_sub(log.stat().open_chunk.size as usize + CHUNK_MARGIN_BYTES)
}
