//! The size of append requests, adapted to the speed of the link.
//!
//! A follower's progress becomes visible only when it acknowledges a request, so a request should not take much longer
//! than a second even on a slow link.

use std::time::Duration;

use openraft::EntryPayload;

use super::log::Entry;

/// The time that a full request should take. It exceeds a round trip plus an fsync, so latency alone does not shrink
/// the limit.
const TARGET: Duration = Duration::from_secs(1);
const MIN_BYTES: usize = 128 << 10;
/// The most bytes that one read of the log returns for replication, unless a single entry is larger.
pub(super) const MAX_BYTES: usize = 4 << 20;

/// The bytes of commands that the next request to one follower may carry.
pub(super) struct BatchLimit(usize);

impl BatchLimit {
    pub(super) fn new(initial_bytes: usize) -> Self {
        BatchLimit(initial_bytes)
    }

    /// The number of leading `entries` that fit, at least one if there is any, and their size in bytes.
    pub(super) fn fit(&self, entries: &[Entry]) -> (usize, usize) {
        let (mut count, mut bytes) = (0, 0);
        for entry in entries {
            let size = match &entry.payload {
                EntryPayload::Normal(command) => command.0.len(),
                _ => 0,
            };
            if count > 0 && bytes + size > self.0 {
                break;
            }
            (count, bytes) = (count + 1, bytes + size);
        }
        (count, bytes)
    }

    /// Adapts the limit to a request of `bytes` that took `elapsed`.
    pub(super) fn record(&mut self, bytes: usize, elapsed: Duration) {
        // The time of a small request is latency and says nothing about bandwidth.
        if bytes < MIN_BYTES / 2 {
            return;
        }
        let per_target =
            (bytes as u128 * TARGET.as_micros() / elapsed.as_micros().max(1)).min(MAX_BYTES as u128) as usize;
        self.0 = if elapsed > TARGET { per_target.max(MIN_BYTES) } else { per_target.max(self.0) };
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn the_limit_follows_bandwidth_and_not_latency() {
        const INITIAL_BYTES: usize = 1 << 20;
        let mut limit = BatchLimit::new(INITIAL_BYTES);
        limit.record(100, Duration::from_secs(4));
        assert_eq!(limit.0, INITIAL_BYTES);
        limit.record(1_200_000, Duration::from_secs(4));
        assert_eq!(limit.0, 300_000);
        limit.record(300_000, Duration::from_secs(60));
        assert_eq!(limit.0, MIN_BYTES);
        for _ in 0..10 {
            limit.record(limit.0, Duration::from_millis(650));
        }
        assert_eq!(limit.0, MAX_BYTES);
    }
}
