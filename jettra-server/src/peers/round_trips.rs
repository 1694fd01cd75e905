//! Measured round-trip times to the other members.

use std::collections::{HashMap, VecDeque};
use std::time::Duration;

use parking_lot::Mutex;

/// The samples that are kept per member.
const MAX_SAMPLES: usize = 8;
/// The samples that an estimate needs. The first ones include opening a connection and a session.
const MIN_SAMPLES: usize = 3;

/// The latest round-trip times, by Raft id.
#[derive(Debug, Default)]
pub(crate) struct RoundTrips(Mutex<HashMap<u64, VecDeque<Duration>>>);

impl RoundTrips {
    /// Records a call to the member `raft_id` that took `elapsed`.
    pub(crate) fn record(&self, raft_id: u64, elapsed: Duration) {
        let mut all = self.0.lock();
        let samples = all.entry(raft_id).or_default();
        if samples.len() == MAX_SAMPLES {
            samples.pop_front();
        }
        samples.push_back(elapsed);
    }

    /// Forgets the members that are not measured any more.
    pub(crate) fn retain(&self, is_measured: impl Fn(u64) -> bool) {
        self.0.lock().retain(|id, _| is_measured(*id));
    }

    /// The round-trip time to the member `raft_id`: the shortest recent sample, since load only adds to it.
    pub(crate) fn get(&self, raft_id: u64) -> Option<Duration> {
        self.0.lock().get(&raft_id).filter(|samples| samples.len() >= MIN_SAMPLES)?.iter().min().copied()
    }

    /// A timeout for a call to the member `raft_id`: `work`, plus the round trips of a new TLS connection and a request.
    pub(crate) fn timeout(&self, raft_id: u64, work: Duration) -> Duration {
        work + 3 * self.get(raft_id).unwrap_or_default()
    }
}
