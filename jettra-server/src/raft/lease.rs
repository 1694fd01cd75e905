//! The duration of the leader's read lease. `succession` explains why it is safe.

use std::time::Duration;

/// Independent of the configuration, because other nodes may have shorter timings during a rolling change.
const MAX_LEASE: Duration = Duration::from_millis(100);

/// How long a leader may serve lease reads after sending a request that a majority has acknowledged.
pub(super) fn lease(heartbeat: Duration, election_min: Duration) -> Duration {
    (2 * heartbeat).min(election_min).min(MAX_LEASE)
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn a_lease_is_two_heartbeats_and_no_longer_than_the_shortest_silence_that_starts_an_election() {
        let ms = Duration::from_millis;
        assert_eq!(lease(ms(50), ms(200)), ms(100));
        assert_eq!(lease(ms(30), ms(50)), ms(50));
        assert_eq!(lease(ms(500), ms(1_000)), ms(100), "others may still have shorter ones");
    }
}
