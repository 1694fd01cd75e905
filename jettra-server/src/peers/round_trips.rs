//! Measured round-trip times to the other members, and which of them respond.

use std::collections::{BTreeSet, HashMap, VecDeque};
use std::time::Duration;

use parking_lot::Mutex;
use tokio::time::Instant;

/// The samples that are kept per member.
const MAX_SAMPLES: usize = 8;
/// The samples that an estimate needs. The first ones include opening a connection and a session.
const MIN_SAMPLES: usize = 3;

/// The latest round-trip times, by Raft id.
#[derive(Debug, Default)]
pub(crate) struct RoundTrips {
    samples: Mutex<HashMap<u64, VecDeque<Duration>>>,
    /// When each member last answered a probe.
    answered: Mutex<HashMap<u64, Instant>>,
    responders: Mutex<BTreeSet<u64>>,
}

impl RoundTrips {
    /// Records a call to the member `raft_id` that took `elapsed`.
    pub(crate) fn record(&self, raft_id: u64, elapsed: Duration) {
        self.answered.lock().insert(raft_id, Instant::now());

        let mut all = self.samples.lock();
        let samples = all.entry(raft_id).or_default();
        if samples.len() == MAX_SAMPLES {
            samples.pop_front();
        }
        samples.push_back(elapsed);
    }

    /// Whether the member `raft_id` has answered a probe within `period`.
    pub(crate) fn has_answered_within(&self, raft_id: u64, period: Duration) -> bool {
        self.answered.lock().get(&raft_id).is_some_and(|at| at.elapsed() < period)
    }

    /// Records a response of the member `raft_id` to any call.
    pub(crate) fn note_response(&self, raft_id: u64) {
        self.responders.lock().insert(raft_id);
    }

    /// The members that have responded since the previous call of this method.
    pub(crate) fn take_responders(&self) -> BTreeSet<u64> {
        std::mem::take(&mut *self.responders.lock())
    }

    /// Forgets the members that are not measured any more.
    pub(crate) fn retain(&self, is_measured: impl Fn(u64) -> bool) {
        self.samples.lock().retain(|id, _| is_measured(*id));
        self.answered.lock().retain(|id, _| is_measured(*id));
    }

    /// The round-trip time to the member `raft_id`: the shortest recent sample, since load only adds to it.
    pub(crate) fn get(&self, raft_id: u64) -> Option<Duration> {
        self.samples.lock().get(&raft_id).filter(|samples| samples.len() >= MIN_SAMPLES)?.iter().min().copied()
    }

    /// A timeout for a call to the member `raft_id`: `work`, plus the round trips of a new TLS connection and a request.
    pub(crate) fn timeout(&self, raft_id: u64, work: Duration) -> Duration {
        work + 3 * self.get(raft_id).unwrap_or_default()
    }
}
