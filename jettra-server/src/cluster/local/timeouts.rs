//! Time limits that scale with the configured Raft timing.
//!
//! The unit is a *round*: one round trip plus one fsync. A vote takes one round and must complete within the
//! election timeout, so in any cluster that can elect a leader, `ElectionMaxMs` is an upper bound for a round.

use std::time::Duration;

use crate::raft::Settings;

/// The lowest limit. Short election timeouts leave too little slack for a busy machine.
const MIN_TIMEOUT: Duration = Duration::from_secs(2);

fn rounds(raft: &Settings, count: u32) -> Duration {
    raft.election_max.saturating_mul(count).max(MIN_TIMEOUT)
}

/// The limit for catching up with the leader: open a session, confirm the read index, then store the entries.
pub fn catch_up(raft: &Settings) -> Duration {
    rounds(raft, 3)
}

/// The limit for one voter to take over: it stores the last entries and its own vote, then collects a majority.
pub fn transfer_attempt(raft: &Settings) -> Duration {
    rounds(raft, 2)
}

#[cfg(test)]
mod tests {
    use super::*;

    fn timing(heartbeat: u64, election_min: u64, election_max: u64) -> Settings {
        Settings {
            heartbeat: Duration::from_millis(heartbeat),
            election_min: Duration::from_millis(election_min),
            election_max: Duration::from_millis(election_max),
            retain_entries: 100,
            log_growth: Default::default(),
            in_flight_bytes: 1 << 20,
        }
    }

    #[test]
    fn the_default_timing_covers_150_ms_links_with_500_ms_fsyncs() {
        let raft = timing(250, 1200, 1600);
        let (round_trip, fsync) = (Duration::from_millis(150), Duration::from_millis(500));
        // A new session (3), the read index (2) and the entries (1); an fsync may have to wait for the previous one.
        assert!(catch_up(&raft) > 6 * round_trip + 2 * fsync + raft.heartbeat);
        // Sent: the last entries, the request to campaign, the votes. Stored: the entries, its vote, the other votes.
        assert!(transfer_attempt(&raft) > 3 * round_trip + 3 * fsync);
    }

    #[test]
    fn limits_grow_with_the_election_timeout_and_have_a_floor() {
        for limit in [catch_up, transfer_attempt] {
            assert_eq!(limit(&timing(50, 200, 400)), MIN_TIMEOUT);
            assert_eq!(limit(&timing(500, 2400, 3200)), 2 * limit(&timing(250, 1200, 1600)));
        }
    }
}
