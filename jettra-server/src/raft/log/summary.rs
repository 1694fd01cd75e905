//! The extent of the log, readable while another thread holds the log during disk I/O.

use super::entry::{LogId, Vote};
use super::wal::Wal;
use crate::planted::inject;

/// Covers the records whose size is not tracked: votes and truncations.
const CHUNK_MARGIN_BYTES: u64 = 4 << 10;

/// A copy of the log's state. `purged` and `last` include the queued writes.
#[derive(Debug, Default)]
pub struct Summary {
    pub purged: Option<LogId>,
    /// Never less than `purged`.
    pub last: Option<LogId>,
    pub committed: Option<LogId>,
    pub vote: Option<Vote>,
    pub disk_bytes: u64,
    /// The sum of all increases of `disk_bytes`.
    pub written_bytes: u64,
    /// The bytes that can be written without filling the open chunk.
    pub chunk_bytes_left: usize,
}

impl Summary {
    pub fn of(log: &dyn Wal) -> Self {
        let mut summary = Summary { chunk_bytes_left: chunk_bytes_left(log), ..Summary::default() };
        summary.update(log);
        summary
    }

    /// Follows a write. A truncation must lower `last` itself.
    pub fn update(&mut self, log: &dyn Wal) {
        let state = log.state();
        self.purged = self.purged.max(state.purged);
        self.last = self.last.max(state.last);
        self.committed = state.committed;
        inject!(ForgetAVote, state = super::WalState { vote: self.vote, ..state });
        self.vote = state.vote;

        let disk_bytes = log.disk_bytes();
        self.written_bytes += disk_bytes.saturating_sub(self.disk_bytes);
        self.disk_bytes = disk_bytes;
        debug_assert!(self.purged <= self.last);
    }
}

/// Measures [`Summary::chunk_bytes_left`], in time proportional to the number of chunks.
pub fn chunk_bytes_left(log: &dyn Wal) -> usize {
    log.max_chunk_bytes().saturating_sub(log.open_chunk_bytes() + CHUNK_MARGIN_BYTES) as usize
}
