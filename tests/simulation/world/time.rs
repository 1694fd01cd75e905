//! The true time of a run. Each process has its own tokio clock, so `Instant`s cannot be shared between processes.

use std::sync::Arc;
use std::sync::atomic::{AtomicU64, Ordering};
use std::time::Duration;

/// The step in which time advances. It equals the resolution of tokio's timers.
pub const TICK: Duration = Duration::from_millis(1);

/// Every run starts on 2030-01-01.
const START_UNIX_MS: u64 = 1_893_456_000_000;

/// A count of ticks that clones share.
#[derive(Debug, Clone, Default)]
pub struct Time(Arc<AtomicU64>);

impl Time {
    /// The time since the start of the run.
    pub fn now(&self) -> Duration {
        Duration::from_millis(self.0.load(Ordering::Relaxed))
    }

    /// The reading of a correct wall clock.
    pub fn unix_ms(&self) -> u64 {
        START_UNIX_MS + self.0.load(Ordering::Relaxed)
    }

    pub fn tick(&self) {
        self.0.fetch_add(1, Ordering::Relaxed);
    }
}
