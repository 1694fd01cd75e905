//! Lets the next entries carry the commit index while writes follow each other closely.
//!
//! After each commit, openraft sends a *notice*: a request without entries. It wakes both nodes again, and the next entries
//! wait for its response. The next request starts at the same position and has at least the same commit index, so it can
//! replace the notice. Heartbeats have their own connection, so linearizable reads are not delayed.

use std::time::Duration;

use futures_util::stream::{FusedStream, StreamExt};
use openraft::raft::AppendEntriesRequest;
use tokio::time::{Instant, timeout};

use crate::raft::types::TypeConfig;

type Request = AppendEntriesRequest<TypeConfig>;

/// The time that a notice waits for the next request. The timer may add another millisecond.
const MAX_DELAY: Duration = Duration::from_millis(1);
/// Notices wait only after this many consecutive requests with entries have each arrived within [`MAX_DELAY`].
const MIN_STREAK: u32 = 8;
/// A request with this many entries shows that clients write concurrently.
const MIN_BUSY_ENTRIES: usize = 4;

/// The recent pace of one replication stream.
#[derive(Default)]
pub struct CommitNotices {
    streak: u32,
    /// The number of entries in the previous request.
    last_entries: usize,
}

impl CommitNotices {
    /// The next request to send, when none is in flight.
    pub async fn next(&mut self, input: &mut (impl FusedStream<Item = Request> + Unpin)) -> Option<Request> {
        // On a busy leader, the proposals that are ready to run then share this request and the follower's fsync.
        if self.last_entries >= MIN_BUSY_ENTRIES {
            tokio::task::yield_now().await;
        }

        let request = self.skip_notice(input).await?;
        self.last_entries = request.entries.len();
        Some(request)
    }

    async fn skip_notice(&mut self, input: &mut (impl FusedStream<Item = Request> + Unpin)) -> Option<Request> {
        let idle_since = Instant::now();
        let request = input.next().await?;
        if !request.entries.is_empty() {
            self.streak = if idle_since.elapsed() <= MAX_DELAY { self.streak.saturating_add(1) } else { 0 };
        } else if self.streak >= MIN_STREAK {
            match timeout(MAX_DELAY, input.next()).await {
                Ok(Some(later)) => return Some(later),
                _ => self.streak = 0,
            }
        }
        Some(request)
    }
}

#[cfg(test)]
mod tests {
    use futures_util::stream;
    use openraft::EntryPayload;

    use super::*;
    use crate::raft::log::{Entry, LogId, Vote};

    /// Requests with these numbers of entries, and then silence.
    fn requests(counts: &[usize]) -> impl FusedStream<Item = Request> + Unpin {
        let request = |count: &usize| Request {
            vote: Vote::new_committed(1, 1),
            prev_log_id: None,
            leader_commit: None,
            entries: vec![Entry { log_id: LogId::new_term_index(1, 0), payload: EntryPayload::Blank }; *count],
        };
        stream::iter(counts).map(request).chain(stream::pending()).fuse()
    }

    #[tokio::test]
    async fn the_notice_of_an_isolated_write_is_sent() {
        let (mut notices, mut input) = (CommitNotices::default(), requests(&[1, 0, 1]));
        for count in [1, 0, 1] {
            assert_eq!(notices.next(&mut input).await.unwrap().entries.len(), count);
        }
    }

    #[tokio::test]
    async fn a_burst_of_writes_sends_only_its_last_notice() {
        let (mut notices, mut input) =
            (CommitNotices { streak: MIN_STREAK, ..CommitNotices::default() }, requests(&[0, 1, 0, 2, 0]));
        for count in [1, 2, 0] {
            assert_eq!(notices.next(&mut input).await.unwrap().entries.len(), count);
        }
        assert_eq!(notices.streak, 0);
    }
}
