//! Reports the garbage in this node's store: always as a metric, and to the doctor if it matters.

use parking_lot::Mutex;
use serde::{Deserialize, Serialize};

use crate::storage::Garbage;

/// Garbage matters from this size on if it is also a third of the store, which is more than compaction tolerates.
const LARGE_BYTES: u64 = 128 << 20;
/// It matters from this size on if the disk is almost full.
const SMALL_BYTES: u64 = 1 << 20;

/// A period in which a store has notable garbage, with its latest figures.
#[derive(Debug, Clone, Copy, PartialEq, Eq, Serialize, Deserialize)]
#[serde(rename_all = "camelCase")]
pub struct GarbageReport {
    /// Its start, in milliseconds since 1970.
    pub since_ms: u64,
    pub bytes: u64,
    /// The size of the store, including the garbage.
    pub file_bytes: u64,
}

#[derive(Default)]
pub struct GarbageMonitor(Mutex<Option<GarbageReport>>);

impl GarbageMonitor {
    pub fn observe(&self, garbage: Option<Garbage>, is_almost_full: bool, now_ms: u64) {
        let bytes = garbage.map_or(0, |garbage| garbage.bytes);
        let file_bytes = garbage.map_or(0, |garbage| garbage.file_bytes);
        metrics::gauge!("jettra_store_garbage_bytes").set(bytes as f64);

        let threshold = if is_almost_full { SMALL_BYTES } else { LARGE_BYTES.max(file_bytes / 3) };
        let mut report = self.0.lock();
        let since_ms = report.map_or(now_ms, |report| report.since_ms);
        *report = (bytes >= threshold).then_some(GarbageReport { since_ms, bytes, file_bytes });
    }

    pub fn report(&self) -> Option<GarbageReport> {
        *self.0.lock()
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn garbage_is_reported_while_it_is_large_or_the_disk_is_almost_full() {
        let monitor = GarbageMonitor::default();
        let since = |mib: u64, file_mib: u64, is_almost_full, now_ms| {
            let garbage = Garbage { bytes: mib << 20, file_bytes: file_mib << 20, is_complete: true };
            monitor.observe(Some(garbage), is_almost_full, now_ms);
            monitor.report().map(|report| report.since_ms)
        };

        assert_eq!(since(90, 100, false, 1), None);
        assert_eq!(since(400, 1_000, false, 2), Some(2));
        assert_eq!(since(5, 1_000, true, 3), Some(2));
        assert_eq!(since(250, 1_000, false, 4), None);
    }
}
