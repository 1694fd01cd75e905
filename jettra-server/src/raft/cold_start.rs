//! Lets the voter with the longest log win the first election after all nodes have started.
//!
//! Any majority has every committed entry, so Raft needs no such rule. But disks that were restored from snapshots of different
//! moments break that assumption, and the newest one would be fenced. The rule only discards granted pre-votes, which is
//! always safe, and it ends with the first leader.

use std::sync::atomic::{AtomicBool, Ordering};
use std::time::Duration;

use parking_lot::Mutex;
use tokio::sync::watch;
use tokio::time::{Instant, timeout};

use super::log::LogId;
use super::messages::VoteResponse;
use crate::sys::supervise::DropGuard;

/// The election timeouts that the better voter gets. It needs two to campaign, and one more if it is paused.
const YIELD_TIMEOUTS: u32 = 4;

pub(super) struct ColdStart {
    election_max: Duration,
    has_ended: AtomicBool,
    /// The number of this node's pre-votes without a response.
    unanswered: watch::Sender<usize>,
    /// When a voter with a longer log first and last responded.
    longer_log: Mutex<Option<(Instant, Instant)>>,
}

impl ColdStart {
    pub fn new(election_max: Duration) -> Self {
        let unanswered = watch::Sender::new(0);
        ColdStart { election_max, has_ended: AtomicBool::new(false), unanswered, longer_log: Mutex::default() }
    }

    /// Records that this node has led or heard a leader.
    pub fn end(&self) {
        self.has_ended.store(true, Ordering::Relaxed);
    }

    /// Runs one `pre_vote` of this node, whose log ends at `own`. Turns a grant into a denial while this node yields.
    pub async fn review<E>(
        &self,
        own: Option<LogId>,
        pre_vote: impl Future<Output = Result<VoteResponse, E>>,
    ) -> Result<VoteResponse, E> {
        if self.has_ended.load(Ordering::Relaxed) {
            return pre_vote.await;
        }

        self.unanswered.send_modify(|count| *count += 1);
        let answered = DropGuard::new(|| self.unanswered.send_modify(|count| *count -= 1));
        let mut response = pre_vote.await?;
        if response.last_log_id > own {
            let now = Instant::now();
            self.longer_log.lock().get_or_insert((now, now)).1 = now;
        }
        drop(answered);

        if response.vote_granted {
            // The better voter may be the last one to respond.
            timeout(self.election_max / 8, self.unanswered.subscribe().wait_for(|count| *count == 0)).await.ok();
            response.vote_granted = !self.is_yielding();
        }
        Ok(response)
    }

    /// The time is limited, because the better voter may be unable to call the others.
    fn is_yielding(&self) -> bool {
        self.longer_log.lock().is_some_and(|(first, last)| {
            last.elapsed() < self.election_max / 2 && first.elapsed() < YIELD_TIMEOUTS * self.election_max
        })
    }
}
