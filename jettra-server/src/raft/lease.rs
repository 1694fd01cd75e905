//! The duration of the leader's read lease. `succession` explains why it is safe.

use std::time::Duration;

/// The longest lease, whatever a node's timings: while they are being raised, others may still promise no more.
const LONGEST: Duration = Duration::from_millis(100);

/// How long a leader serves reads by lease after it sent what a majority has answered.
pub(super) fn lease(heartbeat: Duration, election_min: Duration) -> Duration {
    (2 * heartbeat).min(election_min).min(LONGEST)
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
