//! How often somebody may do what leaves a record each time.

use std::collections::HashMap;
use std::time::Instant;

use parking_lot::Mutex;

use crate::error::{Error, Result};

/// So many users are looked through before those are forgotten who did nothing lately.
const KNOWN: usize = 10_000;

/// A bound on how often each user does something: so many at once, and then so many a second.
pub(super) struct Often {
    what: &'static str,
    at_once: f64,
    a_second: f64,
    users: Mutex<HashMap<String, (f64, Instant)>>,
}

impl Often {
    pub fn new(what: &'static str, at_once: f64, a_second: f64) -> Self {
        Often { what, at_once, a_second, users: Mutex::default() }
    }

    /// Notes that a user does it once more.
    ///
    /// # Errors
    /// `busy`, with what would help.
    pub fn note(&self, user: &str) -> Result<()> {
        let (now, mut users) = (Instant::now(), self.users.lock());
        let left = |(left, since): &(f64, Instant)| {
            (left + now.duration_since(*since).as_secs_f64() * self.a_second).min(self.at_once)
        };
        if users.len() >= KNOWN {
            users.retain(|_, known| left(known) < self.at_once);
        }
        let known = users.get(user).map_or(self.at_once, left);
        if known < 1.0 {
            return Err(Error::busy(self.what).with_retry_after((1.0 / self.a_second).ceil() as u64));
        }
        users.insert(user.to_owned(), (known - 1.0, now));
        Ok(())
    }
}

#[cfg(test)]
#[allow(clippy::unwrap_used)]
mod tests {
    use super::*;

    #[test]
    fn who_does_it_too_often_waits_and_nobody_else() {
        let often = Often::new("too often", 2.0, 0.001);
        often.note("ann").unwrap();
        often.note("ann").unwrap();
        assert!(often.note("ann").is_err());
        often.note("bob").unwrap();
    }
}
