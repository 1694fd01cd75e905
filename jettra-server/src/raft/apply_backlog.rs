//! Back-pressure from a follower that applies entries more slowly than it receives them.
//!
//! Unapplied entries cannot be purged, and they delay reads and a failover. Such a follower therefore delays the next
//! append. Clients notice this only if a majority needs that follower. Heartbeats are never delayed.

use std::collections::VecDeque;
use std::time::Duration;

use openraft::raft::AppendEntriesRequest;

use super::log::content_bytes;
use super::types::TypeConfig;

const MAX_BACKLOG_BYTES: usize = 64 << 20;
/// The least size that a request counts for, which limits their number.
const MIN_REQUEST_BYTES: usize = 8 << 10;
/// The longest delay of a request, well below the leader's timeout.
pub(super) const MAX_DELAY: Duration = Duration::from_secs(2);

/// The latest requests of one replication stream.
#[derive(Default)]
pub(super) struct ApplyBacklog {
    /// For each request, its size and the index up to which it allowed entries to be applied.
    requests: VecDeque<(usize, u64)>,
    bytes: usize,
}

impl ApplyBacklog {
    /// Records a request, and returns the index that should be applied before it is appended.
    pub(super) fn admit(&mut self, request: &AppendEntriesRequest<TypeConfig>) -> Option<u64> {
        let last = request.entries.last()?.log_id.index;
        let bytes = request.entries.iter().map(|entry| content_bytes(&entry.payload)).sum();
        self.push(bytes, last.min(request.leader_commit.map_or(0, |id| id.index)))
    }

    fn push(&mut self, bytes: usize, committed: u64) -> Option<u64> {
        let mut due = None;
        while self.bytes >= MAX_BACKLOG_BYTES
            && let Some((bytes, index)) = self.requests.pop_front()
        {
            self.bytes -= bytes;
            due = Some(index);
        }

        let bytes = bytes.max(MIN_REQUEST_BYTES);
        self.bytes += bytes;
        self.requests.push_back((bytes, committed));
        due
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn a_request_waits_only_for_entries_beyond_the_backlog_limit() {
        for (bytes, allowed) in [(1 << 20, 64), (1, 8_192), (100 << 20, 1)] {
            let mut backlog = ApplyBacklog::default();
            for index in 0..10_000 {
                assert_eq!(backlog.push(bytes, index), index.checked_sub(allowed));
            }
        }
    }
}
