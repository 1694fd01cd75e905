//! Slows writes while compaction is behind.

use std::time::Duration;

use parking_lot::Mutex;
use tokio::time::Instant;

/// Shorter waits are added up, because a timer cannot keep them.
const MIN_WAIT: Duration = Duration::from_millis(2);

/// The state of an engine's compaction.
#[derive(Debug, Default, Clone, Copy)]
pub struct Backlog {
    /// The sorted runs that wait for a compaction. A read may have to search each of them.
    pub runs: usize,
    /// The bytes that wait for a compaction.
    pub bytes: u64,
    /// The size of all tables.
    pub stored_bytes: u64,
    /// The time that one MiB of writes should take; zero while compaction keeps up.
    pub delay_per_mib: Duration,
}

/// Spaces writes in the order of their arrival.
#[derive(Debug, Default)]
pub struct Throttle {
    /// When the admitted writes have used up their time.
    free_at: Mutex<Option<Instant>>,
}

impl Throttle {
    /// How long a write of `bytes` should wait from `now` on: at most `max_wait`.
    pub fn admit(&self, now: Instant, bytes: usize, delay_per_mib: Duration, max_wait: Duration) -> Duration {
        if delay_per_mib.is_zero() {
            return Duration::ZERO;
        }

        let mut free_at = self.free_at.lock();
        let queued = free_at.map_or(Duration::ZERO, |at| at.saturating_duration_since(now));
        let wait = (queued + delay_per_mib.mul_f64(bytes as f64 / f64::from(1 << 20))).min(max_wait);
        *free_at = Some(now + wait.max(queued));

        if wait < MIN_WAIT {
            return Duration::ZERO;
        }
        metrics::histogram!("jettra_write_throttle_seconds").record(wait.as_secs_f64());
        wait
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    const DELAY: Duration = Duration::from_millis(100);

    #[test]
    fn concurrent_writes_share_one_rate_and_no_wait_exceeds_its_limit() {
        let throttle = Throttle::default();
        let now = Instant::now();
        let waits = [(); 5].map(|()| throttle.admit(now, 1 << 20, DELAY, 3 * DELAY).as_millis());
        assert_eq!(waits, [100, 200, 300, 300, 300]);

        assert_eq!(throttle.admit(now, 1 << 20, Duration::ZERO, DELAY), Duration::ZERO);
        assert_eq!(throttle.admit(now + 3 * DELAY, 1 << 19, DELAY, DELAY), DELAY / 2);
    }

    #[test]
    fn small_writes_add_up() {
        let throttle = Throttle::default();
        let began = Instant::now();
        let end = (0..1024).fold(began, |now, _| now + throttle.admit(now, 1 << 10, DELAY, DELAY));
        assert!((DELAY - MIN_WAIT..=DELAY).contains(&(end - began)));
    }
}
