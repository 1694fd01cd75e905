//! Cluster time, with which commands are stamped.
//!
//! Request outcomes, sessions, tokens and tombstones expire by cluster time, which never goes back, so one leader with a wrong clock
//! could expire them all. The leader's clock therefore counts only while it is within [`MAX_SKEW_MS`] of the median of the voters'
//! clocks. Otherwise the median counts and the leader transfers leadership. Nodes exchange clocks when they open a session, which a
//! candidate does before it gets a vote, and every two seconds with the samples.
//!
//! With two voters the earlier clock counts, because expiring late does no harm.
//!
//! If most clocks are wrong, cluster time stays ahead after their correction: see [`crate::state::ClockErrors`].

use std::sync::Arc;
use std::time::Duration;

use parking_lot::Mutex;
use tokio::time::Instant;

use super::node::LocalNode;
use crate::raft::RaftStatus;

/// A clock that deviates by more than this many milliseconds is considered wrong. Synchronized clocks stay far closer.
pub const MAX_SKEW_MS: u64 = 10_000;

/// How long the cached median of the voters' clocks is valid.
const MEDIAN_LIFETIME: Duration = Duration::from_secs(1);

/// Readings that bound the cluster time.
#[derive(Debug, Default)]
struct Readings {
    /// A reference reading of cluster time, and when it was taken.
    seen: Mutex<Option<(u64, Instant)>>,
    /// The cached median of the voters' clocks, and when it was computed. `None` unless a majority of them is known.
    looked: Mutex<Option<(u64, Instant)>>,
}

impl Readings {
    /// An upper bound on the current time: the reference reading, plus the time elapsed since, plus the tolerated skew.
    ///
    /// `newest` is the cluster time of the newest command. It replaces the reference only if it exceeds the bound, so this
    /// node's own timestamps cannot push the bound forward.
    fn at_most(&self, newest: u64) -> u64 {
        let mut seen = self.seen.lock();
        let (time, at) = *seen.get_or_insert((newest, Instant::now()));
        let latest = time.saturating_add(millis(at.elapsed())).saturating_add(MAX_SKEW_MS);
        if newest <= latest {
            return latest;
        }
        *seen = Some((newest, Instant::now()));
        newest.saturating_add(MAX_SKEW_MS)
    }

    /// The cached median, advanced to the present; `None` if it is missing or has expired.
    fn middle(&self) -> Option<u64> {
        let (middle, at) = (*self.looked.lock())?;
        (at.elapsed() < MEDIAN_LIFETIME).then(|| middle.saturating_add(millis(at.elapsed())))
    }
}

fn millis(duration: Duration) -> u64 {
    u64::try_from(duration.as_millis()).unwrap_or(u64::MAX)
}

/// The median of `clocks`. For an even count, this is the earlier of the two middle values.
fn middle(mut clocks: Vec<u64>) -> Option<u64> {
    clocks.sort_unstable();
    clocks.get(clocks.len().checked_sub(1)? / 2).copied()
}

/// The median of this node's clock, `own`, and the known clocks of the other voters. Returns `None` unless these are a
/// majority of the `voters`.
fn majority_median(own: u64, others: &[u64], voters: usize) -> Option<u64> {
    let is_known = (others.len() + 1) * 2 > voters;
    is_known.then(|| middle(others.iter().copied().chain([own]).collect())).flatten()
}

/// Chooses the cluster time: this node's clock, `own`, or the median if the two are too far apart. While the median is
/// unknown, `at_most` caps this node's clock.
fn time(own: u64, middle: Option<u64>, at_most: impl FnOnce() -> u64) -> u64 {
    match middle {
        Some(middle) if own.abs_diff(middle) > MAX_SKEW_MS => middle,
        Some(_) => own,
        None => own.min(at_most()),
    }
}

/// Derives cluster time from the voters' clocks.
pub struct ClusterClock {
    local: Arc<LocalNode>,
    readings: Readings,
}

impl ClusterClock {
    pub fn new(local: &Arc<LocalNode>) -> Arc<Self> {
        Arc::new(ClusterClock { local: local.clone(), readings: Readings::default() })
    }

    /// The estimated current time on each other voter, with its Raft id.
    pub fn other_clocks(&self, raft_status: &RaftStatus) -> Vec<(u64, u64)> {
        let voters = raft_status.voters();
        let told = self.local.peers.clocks.now();
        told.into_iter().filter(|(id, _)| *id != raft_status.id && voters.contains(id)).collect()
    }

    /// Computes and caches the median of the voters' clocks, if a majority of them is known.
    pub fn refresh(&self, raft_status: &RaftStatus) -> Option<u64> {
        let own = self.local.environment.clock.now_ms();
        let others: Vec<u64> = self.other_clocks(raft_status).into_iter().map(|(_, clock)| clock).collect();
        let median = majority_median(own, &others, raft_status.voters().len());
        *self.readings.looked.lock() = median.map(|median| (median, Instant::now()));

        let ahead_ms = median.map_or(0.0, |median| own as f64 - median as f64);
        metrics::gauge!("jettra_clock_ahead_seconds").set(ahead_ms / 1000.0);
        median
    }

    /// The cluster time in milliseconds since 1970, which agrees with a majority of the voters' clocks.
    pub fn time_ms(&self) -> u64 {
        let clock = &self.local.environment.clock;
        let Some(consensus) = self.local.lifecycle.running() else { return clock.now_ms() };
        let median = self.readings.middle().or_else(|| self.refresh(&consensus.raft_status()));

        // Until a majority of the clocks is known, the newest command limits how far this clock can advance the time.
        let limit = || match consensus.state().time_ms() {
            0 => u64::MAX,
            newest => self.readings.at_most(newest),
        };
        time(clock.now_ms(), median, limit)
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    const NOW: u64 = 1_700_000_000_000;
    const DAY: u64 = 86_400_000;

    fn of(own: u64, others: &[u64], voters: usize) -> u64 {
        time(own, majority_median(own, others, voters), || NOW + 3_000 + MAX_SKEW_MS)
    }

    #[test]
    fn a_clock_counts_that_most_others_bear_out() {
        assert_eq!(of(NOW, &[NOW - 300, NOW + 400], 3), NOW);
        assert_eq!(of(NOW + 2 * DAY, &[NOW, NOW + 20], 3), NOW + 20);
        assert_eq!(of(NOW - 2 * DAY, &[NOW, NOW + 20], 3), NOW);
        // Another voter's clock is wrong.
        assert_eq!(of(NOW, &[NOW + 2 * DAY, NOW + 20], 3), NOW);
        // One of three voters is unreachable. Then one of five is unreachable, and this node's clock is wrong.
        assert_eq!(of(NOW + DAY, &[NOW], 3), NOW);
        assert_eq!(of(NOW, &[NOW + DAY], 3), NOW);
        assert_eq!(of(NOW + DAY, &[NOW, NOW + 1, NOW + 2], 5), NOW + 1);
        // The majority decides, even if it is wrong.
        assert_eq!(of(NOW + DAY, &[NOW, NOW + DAY + 5], 3), NOW + DAY);
    }

    #[test]
    fn who_is_alone_has_his_own_and_who_knows_no_majority_goes_on_from_what_was() {
        assert_eq!(of(NOW + DAY, &[], 1), NOW + DAY);
        assert_eq!(of(NOW + DAY, &[], 3), NOW + 3_000 + MAX_SKEW_MS);
        assert_eq!(of(NOW + 2_000, &[], 3), NOW + 2_000);
    }

    #[test]
    fn what_a_node_stamps_itself_does_not_move_the_bound() {
        let known = Readings::default();
        let first = known.at_most(NOW);
        assert_eq!(first, NOW + MAX_SKEW_MS);
        for _ in 0..10 {
            let latest = known.at_most(known.at_most(NOW));
            assert!(latest < first + 1_000, "{}", latest - first);
        }
        // A later time from another leader replaces the reference.
        assert_eq!(known.at_most(NOW + DAY), NOW + DAY + MAX_SKEW_MS);
    }
}
