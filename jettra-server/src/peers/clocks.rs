//! Estimates of the other members' wall clocks.

use std::collections::BTreeMap;
use std::time::Duration;

use parking_lot::Mutex;
use tokio::time::Instant;

/// Clocks drift by a few milliseconds a minute at most, so a sample stays useful for a long time.
const SAMPLE_LIFETIME: Duration = Duration::from_secs(600);
const MAX_CLOCKS: usize = 256;

/// The last sample of each clock, by Raft id. Samples advance with monotonic time, so a step of this node's wall clock shows
/// immediately.
#[derive(Debug, Default)]
pub struct Clocks(Mutex<BTreeMap<u64, (u64, Instant)>>);

impl Clocks {
    /// Records that the clock of member `raft_id` read `ms` milliseconds since 1970 at the instant `then`.
    pub fn note(&self, raft_id: u64, ms: u64, then: impl Into<Instant>) {
        let mut samples = self.0.lock();
        if raft_id != 0 && ms != 0 && (samples.len() < MAX_CLOCKS || samples.contains_key(&raft_id)) {
            samples.insert(raft_id, (ms, then.into()));
        }
    }

    /// The estimated time on each member, by Raft id.
    pub fn now(&self) -> BTreeMap<u64, u64> {
        let mut samples = self.0.lock();
        samples.retain(|_, (_, then)| then.elapsed() < SAMPLE_LIFETIME);
        let on = |then: &Instant| u64::try_from(then.elapsed().as_millis()).unwrap_or(u64::MAX);
        samples.iter().map(|(id, (ms, then))| (*id, ms.saturating_add(on(then)))).collect()
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn a_clock_goes_on_after_it_was_told() {
        let clocks = Clocks::default();
        let then = Instant::now().checked_sub(Duration::from_secs(5)).unwrap();
        clocks.note(2, 1_000, then);
        clocks.note(0, 1_000, then);
        let now = clocks.now();
        assert!(now.len() == 1 && (6_000..7_000).contains(&now[&2]), "{now:?}");
        if let Some(long_ago) = Instant::now().checked_sub(SAMPLE_LIFETIME) {
            clocks.note(2, 1_000, long_ago);
            assert!(clocks.now().is_empty());
        }
    }
}
