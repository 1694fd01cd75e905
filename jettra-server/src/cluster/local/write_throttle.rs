//! Delays large commands on the leader while its compaction is behind, and reports on any node that writes are slowed.

use std::time::Duration;

use parking_lot::Mutex;
use serde::{Deserialize, Serialize};
use tokio::time::Instant;

use crate::storage::{Backlog, Throttle};

/// Smaller commands do not queue behind a load.
pub const MIN_DELAYED_BYTES: usize = 32 << 10;
/// A slowdown ends after this long without a delay, so that a load at the limit is reported once.
const RECOVERY_MS: u64 = 30_000;

/// A period in which a node slows writes, with its latest figures.
#[derive(Debug, Clone, Copy, PartialEq, Eq, Serialize, Deserialize)]
#[serde(rename_all = "camelCase")]
pub struct Slowdown {
    /// Its start and its latest observation, in milliseconds since 1970.
    pub since_ms: u64,
    pub latest_ms: u64,
    pub runs: usize,
    pub backlog_bytes: u64,
    pub mib_per_second: u64,
}

#[derive(Default)]
pub struct WriteThrottle {
    throttle: Throttle,
    slowdown: Mutex<Option<Slowdown>>,
}

impl WriteThrottle {
    /// How long a command of `bytes` should wait. It keeps most of its `time_left`, so the wait does not make it fail.
    pub fn delay(&self, backlog: Backlog, bytes: usize, time_left: Duration) -> Duration {
        self.throttle.admit(Instant::now(), bytes, backlog.delay_per_mib, time_left / 3)
    }

    /// Updates the metrics, and logs the start and the end of a slowdown.
    pub fn observe(&self, backlog: Backlog, now_ms: u64) {
        metrics::gauge!("jettra_store_unmerged_runs").set(backlog.runs as f64);
        metrics::gauge!("jettra_store_compaction_backlog_bytes").set(backlog.bytes as f64);

        let mut slowdown = self.slowdown.lock();
        // A delay below a millisecond allows more than a node can write.
        let Some(mib_per_second) = 1_000_u64.checked_div(backlog.delay_per_mib.as_millis() as u64) else {
            if let Some(ended) = slowdown.take_if(|slowdown| now_ms >= slowdown.latest_ms + RECOVERY_MS) {
                let seconds = ended.latest_ms.saturating_sub(ended.since_ms) / 1_000;
                tracing::info!(seconds, "compaction has caught up: writes are no longer slowed");
            }
            return;
        };

        let Backlog { runs, bytes: backlog_bytes, .. } = backlog;
        if slowdown.is_none() {
            tracing::warn!(runs, backlog_bytes, mib_per_second, "writes are slowed because compaction is behind");
        }
        let since_ms = slowdown.map_or(now_ms, |slowdown| slowdown.since_ms);
        *slowdown = Some(Slowdown { since_ms, latest_ms: now_ms, runs, backlog_bytes, mib_per_second });
    }

    pub fn slowdown(&self) -> Option<Slowdown> {
        *self.slowdown.lock()
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    const BEHIND: Backlog = Backlog { runs: 20, bytes: 1, stored_bytes: 1, delay_per_mib: Duration::from_millis(50) };

    #[test]
    fn a_slowdown_outlasts_short_recoveries() {
        let throttle = WriteThrottle::default();
        let observe = |backlog, now_ms| {
            throttle.observe(backlog, now_ms);
            throttle.slowdown().map(|slowdown| (slowdown.since_ms, slowdown.mib_per_second))
        };

        assert_eq!(observe(Backlog::default(), 0), None);
        assert_eq!(observe(BEHIND, 1_000), Some((1_000, 20)));
        assert_eq!(observe(Backlog::default(), 2_000), Some((1_000, 20)));
        assert_eq!(observe(BEHIND, 3_000), Some((1_000, 20)));
        assert_eq!(observe(Backlog::default(), 3_000 + RECOVERY_MS), None);
    }

    #[test]
    fn a_command_keeps_most_of_its_time() {
        let delay = WriteThrottle::default().delay(BEHIND, 1 << 30, Duration::from_secs(9));
        assert_eq!(delay, Duration::from_secs(3));
    }
}
