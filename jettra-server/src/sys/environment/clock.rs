//! A node's wall clock.

use std::sync::Arc;

use crate::sys::clock;

/// The time of day, which can be wrong and can jump. Use `tokio::time::Instant` to measure durations.
#[derive(Clone)]
pub struct WallClock(Arc<dyn Fn() -> u64 + Send + Sync>);

impl WallClock {
    /// The operating system's clock.
    pub fn system() -> Self {
        WallClock::new(clock::now_ms)
    }

    /// A clock that calls `now_ms` for each reading.
    pub fn new(now_ms: impl Fn() -> u64 + Send + Sync + 'static) -> Self {
        WallClock(Arc::new(now_ms))
    }

    /// Milliseconds since the Unix epoch.
    pub fn now_ms(&self) -> u64 {
        (self.0)()
    }
}

impl std::fmt::Debug for WallClock {
    fn fmt(&self, formatter: &mut std::fmt::Formatter<'_>) -> std::fmt::Result {
        formatter.debug_struct("WallClock").finish_non_exhaustive()
    }
}
