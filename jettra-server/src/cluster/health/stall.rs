//! Measures how long pending work has made no progress.

use super::vitals::Wait;

/// A node is clearly faster than another if its waits are shorter by this factor.
pub const CLEARLY_FASTER: u64 = 4;
/// Every wait is remembered for this long, which covers the pause between two syncs of an idle node.
pub const MIN_MEMORY_MS: u64 = 5_000;

pub struct StallTimer {
    max_memory_ms: u64,
    /// The position at which work is pending, and when it was first seen there.
    pending: Option<(u64, u64)>,
    peak_ms: u64,
    peak_expires_ms: u64,
}

impl StallTimer {
    /// A timer that remembers a long wait for at most `max_memory_ms`.
    pub fn new(max_memory_ms: u64) -> Self {
        debug_assert!(max_memory_ms >= MIN_MEMORY_MS);
        StallTimer { max_memory_ms, pending: None, peak_ms: 0, peak_expires_ms: 0 }
    }

    /// `position` changes with any progress, and is `None` if no work is pending.
    pub fn observe(&mut self, now_ms: u64, position: Option<u64>) -> Wait {
        if position != self.pending.map(|(position, _)| position) {
            self.pending = position.map(|position| (position, now_ms));
        }
        let current_ms = self.pending.map_or(0, |(_, since_ms)| now_ms - since_ms);

        if current_ms >= self.peak_ms || now_ms >= self.peak_expires_ms {
            self.peak_ms = current_ms;
        }
        // The peak must outlast the same work on a node that is slower, but not clearly so. A similar wait renews it.
        if 2 * current_ms >= self.peak_ms {
            self.peak_expires_ms = now_ms + (CLEARLY_FASTER * self.peak_ms).clamp(MIN_MEMORY_MS, self.max_memory_ms);
        }
        Wait { current_ms, peak_ms: self.peak_ms }
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn progress_ends_a_wait_and_its_peak_is_remembered() {
        let mut timer = StallTimer::new(60_000);
        let steps = [
            (1_000, Some(7), 0, 0),
            (4_000, Some(7), 3_000, 3_000),
            (4_250, Some(8), 0, 3_000),
            (15_999, None, 0, 3_000),
            (16_000, Some(8), 0, 0),
        ];
        for (now_ms, position, current_ms, peak_ms) in steps {
            assert_eq!(timer.observe(now_ms, position), Wait { current_ms, peak_ms }, "at {now_ms}");
        }
    }
}
