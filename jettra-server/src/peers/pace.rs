//! A rate limiter for unauthenticated calls.

use std::time::Duration;

use parking_lot::Mutex;
use tokio::time::Instant;

/// A leaky bucket: a burst, then one call per interval in order of arrival. A call that would wait too long is rejected.
#[derive(Debug)]
pub struct Pace {
    began: Instant,
    interval: Duration,
    burst: Duration,
    max_wait: Duration,
    /// When the bucket will be empty, measured from `began`.
    drained_at: Mutex<Duration>,
}

impl Pace {
    /// Allows `burst` calls, then one per `interval`, with a wait of at most `max_wait`.
    pub fn new(burst: u32, interval: Duration, max_wait: Duration) -> Self {
        Pace { began: Instant::now(), interval, burst: interval * burst, max_wait, drained_at: Mutex::default() }
    }

    /// Waits for a permit. Returns false immediately if the wait would be too long.
    pub async fn take(&self) -> bool {
        let Some(wait) = self.reserve(self.began.elapsed()) else { return false };
        if !wait.is_zero() {
            tokio::time::sleep(wait).await;
        }
        true
    }

    /// Refunds one permit.
    pub fn give_back(&self) {
        let mut drained_at = self.drained_at.lock();
        *drained_at = drained_at.saturating_sub(self.interval);
    }

    fn reserve(&self, now: Duration) -> Option<Duration> {
        let mut drained_at = self.drained_at.lock();
        let at = (*drained_at).max(now);
        let wait = at.saturating_sub(now + self.burst);
        if wait > self.max_wait {
            return None;
        }
        *drained_at = at + self.interval;
        Some(wait)
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn a_few_at_once_then_one_after_the_other_and_no_long_queue() {
        let ms = Duration::from_millis;
        let pace = Pace::new(3, ms(10), ms(25));
        let waits: Vec<_> = (0..8).map(|_| pace.reserve(ms(100))).collect();
        let zero = Some(ms(0));
        assert_eq!(waits, [zero, zero, zero, zero, Some(ms(10)), Some(ms(20)), None, None]);
        // A returned permit can be reused, and permits refill over time.
        pace.give_back();
        assert_eq!(pace.reserve(ms(100)), Some(ms(20)));
        assert_eq!(pace.reserve(ms(100)), None);
        assert_eq!(pace.reserve(ms(1000)), zero);
    }
}
