//! What a leader knows about its followers in addition to openraft's metrics.

use std::collections::{BTreeMap, VecDeque};
use std::sync::Arc;
use std::time::Duration;

use parking_lot::Mutex;
use tokio::sync::watch;
use tokio::time::Instant;

use super::log::{LeaderId, LogId};

/// The samples of the log's end that are kept, about one per second.
const MAX_SAMPLES: usize = 3600;

/// The replication state of all other members, shared by the connections to them.
#[derive(Default)]
pub(super) struct Followers {
    all: Mutex<BTreeMap<u64, Arc<Follower>>>,
    /// The index up to which a purge of the log was requested.
    purge_point: watch::Sender<u64>,
    /// When the log of this leader reached each index, oldest first.
    samples: Mutex<VecDeque<(u64, Instant)>>,
}

impl Followers {
    /// The state of the member `id`.
    pub(super) fn get(&self, id: u64) -> Arc<Follower> {
        self.all.lock().entry(id).or_default().clone()
    }

    /// Forgets nodes that are not members and have no connection.
    pub(super) fn retain(&self, is_member: impl Fn(u64) -> bool) {
        self.all.lock().retain(|id, follower| is_member(*id) || Arc::strong_count(follower) > 1);
    }

    /// Announces that the log is to be purged up to `index`.
    pub(super) fn set_purge_point(&self, index: u64) {
        self.purge_point.send_replace(index);
    }

    /// Completes when the entry at `index` is to be purged.
    pub(super) async fn purged(&self, index: u64) {
        // 0 is the initial value; the first entry is never purged alone. The sender lives as long as `self`.
        drop(self.purge_point.subscribe().wait_for(|upto| *upto >= index.max(1)).await);
    }

    /// Records the last index of the log, or `None` if this node does not lead.
    pub(super) fn sample(&self, last: Option<u64>) {
        let mut samples = self.samples.lock();
        let Some(last) = last else { return samples.clear() };
        if samples.back().is_none_or(|(index, _)| *index < last) {
            if samples.len() == MAX_SAMPLES {
                samples.pop_front();
            }
            samples.push_back((last, Instant::now()));
        }
    }

    /// The age of the oldest entry after `matched`, rounded down to a sample.
    pub(super) fn delay(&self, matched: Option<u64>) -> Duration {
        let samples = self.samples.lock();
        samples.iter().find(|(index, _)| Some(*index) > matched).map_or(Duration::ZERO, |(_, at)| at.elapsed())
    }
}

/// The replication state of one member.
#[derive(Default)]
pub(super) struct Follower(Mutex<Progress>);

#[derive(Default)]
struct Progress {
    responded: Option<Instant>,
    /// The last entry that the follower confirmed having on disk, and the leader it confirmed that to.
    matched: Option<(LeaderId, LogId)>,
    /// The end of the follower's log when it responded to that candidate, until replication has found a match.
    log_end: Option<(LeaderId, LogId)>,
    reverted: Option<Instant>,
}

impl Follower {
    /// Records a response on a replication stream.
    pub(super) fn note_response(&self) {
        self.0.lock().responded = Some(Instant::now());
    }

    /// The time since the last response on a replication stream.
    pub(super) fn silence(&self) -> Option<Duration> {
        self.0.lock().responded.map(|at| at.elapsed())
    }

    /// Records that the follower's log matches that of `leader` up to `last`.
    pub(super) fn note_match(&self, leader: LeaderId, last: Option<LogId>) {
        let mut progress = self.0.lock();
        let Some(last) = last else { return };
        if progress.matched.is_none_or(|(known, id)| (known.term, id) < (leader.term, last)) {
            progress.matched = Some((leader, last));
            progress.log_end = None;
        }
    }

    /// Records the end of the follower's log from its response to `candidate`.
    pub(super) fn note_log_end(&self, candidate: LeaderId, last: Option<LogId>) {
        self.0.lock().log_end = last.map(|last| (candidate, last));
    }

    /// Returns the end of the follower's log at the election of `leader`, at most once.
    pub(super) fn take_log_end(&self, leader: LeaderId) -> Option<LogId> {
        self.0.lock().log_end.take_if(|(candidate, _)| *candidate == leader).map(|(_, last)| last)
    }

    /// The last entry that the follower confirmed to `leader`.
    pub(super) fn matched(&self, leader: LeaderId) -> Option<LogId> {
        self.0.lock().matched.filter(|(known, _)| *known == leader).map(|(_, id)| id)
    }

    /// Records that the follower lacks an entry that it had confirmed.
    pub(super) fn note_reversion(&self) {
        let mut progress = self.0.lock();
        (progress.matched, progress.reverted) = (None, Some(Instant::now()));
    }

    /// The time since the follower was last found to have lost confirmed entries.
    pub(super) fn reverted(&self) -> Option<Duration> {
        self.0.lock().reverted.map(|at| at.elapsed())
    }

    /// Completes, with the idle time, when a transfer has made no `progress` for `idle` while the follower was also
    /// silent, or for `max_idle` in any case.
    pub(super) async fn stalled(&self, progress: &Mutex<Instant>, idle: Duration, max_idle: Duration) -> Duration {
        loop {
            tokio::time::sleep(Duration::from_millis(500)).await;
            let elapsed = progress.lock().elapsed();
            if elapsed >= max_idle || (elapsed >= idle && self.silence().is_none_or(|silence| silence >= idle)) {
                return elapsed;
            }
        }
    }
}
