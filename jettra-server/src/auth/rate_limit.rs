//! A per-user rate limit for actions that each store a record.

use std::collections::HashMap;

use parking_lot::Mutex;
use tokio::time::Instant;

use crate::error::{Error, Result};

/// With this many users, those whose bucket is full again are forgotten.
const PRUNE_THRESHOLD: usize = 10_000;

/// A token bucket for each user.
pub(super) struct UserRateLimit {
    message: &'static str,
    burst: f64,
    per_second: f64,
    users: Mutex<HashMap<String, (f64, Instant)>>,
}

impl UserRateLimit {
    pub fn new(message: &'static str, burst: f64, per_second: f64) -> Self {
        UserRateLimit { message, burst, per_second, users: Mutex::default() }
    }

    /// Counts one action of `user`.
    ///
    /// # Errors
    /// `busy`, with the time to wait.
    pub fn note(&self, user: &str) -> Result<()> {
        let (now, mut users) = (Instant::now(), self.users.lock());
        let left = |(left, since): &(f64, Instant)| {
            (left + now.duration_since(*since).as_secs_f64() * self.per_second).min(self.burst)
        };
        if users.len() >= PRUNE_THRESHOLD {
            users.retain(|_, known| left(known) < self.burst);
        }
        let known = users.get(user).map_or(self.burst, left);
        if known < 1.0 {
            return Err(Error::busy(self.message).with_retry_after((1.0 / self.per_second).ceil() as u64));
        }
        users.insert(user.to_owned(), (known - 1.0, now));
        Ok(())
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn who_does_it_too_often_waits_and_nobody_else() {
        let rate_limit = UserRateLimit::new("too often", 2.0, 0.001);
        rate_limit.note("ann").unwrap();
        rate_limit.note("ann").unwrap();
        assert!(rate_limit.note("ann").is_err());
        rate_limit.note("bob").unwrap();
    }
}
