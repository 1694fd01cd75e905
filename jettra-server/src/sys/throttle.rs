//! How long work in the background gives way to clients who write: it rests between its steps, the longer the more they
//! write, and not at all while they do not.

use std::time::Duration;

/// The rest that one write of somebody else earns. From about a thousand writes a second on, the work has only its share.
const REST_A_WRITE: Duration = Duration::from_millis(1);
/// The longest rest: a step may have taken long because the machine stood still.
const LONGEST: Duration = Duration::from_millis(250);

/// The rests of one piece of work.
#[derive(Debug)]
pub struct Throttle {
    /// Beside many writes it works one part in so many of the time.
    share: u32,
    /// The revision after the last step.
    rev: u64,
}

impl Throttle {
    /// For work that begins at revision `rev`, and takes one part in `share` of the time while others write much.
    pub fn new(share: u32, rev: u64) -> Self {
        Throttle { share, rev }
    }

    /// How long to rest at revision `rev`, after a step that took `worked` and wrote `own` revisions itself.
    pub fn rest(&mut self, worked: Duration, rev: u64, own: u64) -> Duration {
        let others = rev.saturating_sub(std::mem::replace(&mut self.rev, rev)).saturating_sub(own);
        let earned = REST_A_WRITE * u32::try_from(others).unwrap_or(u32::MAX);
        earned.min(worked * (self.share - 1)).min(LONGEST)
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn work_rests_as_much_as_others_write_and_keeps_its_share() {
        let (mut courtesy, step) = (Throttle::new(4, 100), Duration::from_millis(10));
        assert_eq!(courtesy.rest(step, 101, 1), Duration::ZERO, "nobody else writes");
        assert_eq!(courtesy.rest(step, 104, 1), 2 * REST_A_WRITE);
        assert_eq!(courtesy.rest(step, 5_000, 1), 3 * step);
        assert_eq!(courtesy.rest(Duration::from_secs(9), 10_000, 0), LONGEST);
        assert_eq!(courtesy.rest(step, 10_000, 1), Duration::ZERO, "its own write is not applied here yet");
    }
}
