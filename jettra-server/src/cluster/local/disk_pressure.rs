//! Decides when a node must give up data that cannot be recovered: the recovery window, and unarchived redo records.
//!
//! Freeing garbage and shortening the log lose nothing, so they start earlier, and count as if they were done. The
//! decision reads no clock and no disk.

use std::time::Duration;

use tokio::time::Instant;

/// The head start of the harmless remedies. It covers a checkpoint, and the purge of the log that follows.
const HEAD_START: Duration = Duration::from_secs(6);
/// A deficit must last this long, because the estimate of garbage lags behind a checkpoint.
const CONFIRMATION: Duration = Duration::from_millis(1_500);
/// The harmless remedies have failed if they gain no space in this time, whatever they promise.
const PROGRESS_INTERVAL: Duration = Duration::from_secs(15);

/// One observation of the disk.
#[derive(Debug, Clone, Copy)]
pub struct DiskState {
    /// Whether the harmless remedies are active.
    pub is_tight: bool,
    /// The bytes to free until the disk is no longer low.
    pub missing_bytes: u64,
    /// The garbage, and the part of the log that may be purged.
    pub reclaimable_bytes: u64,
}

/// The recent history of the disk.
#[derive(Debug, Default)]
pub struct DiskPressure {
    tight_since: Option<Instant>,
    /// Since when more is missing than can be reclaimed.
    deficit_since: Option<Instant>,
    progress: Option<Progress>,
}

/// The last check of the progress on a low disk.
#[derive(Debug)]
struct Progress {
    checked: Instant,
    missing_bytes: u64,
    is_stalled: bool,
}

impl DiskPressure {
    /// Returns whether the harmless remedies are not enough.
    pub fn observe(&mut self, now: Instant, disk: DiskState) -> bool {
        let DiskState { is_tight, missing_bytes, reclaimable_bytes } = disk;
        self.tight_since = is_tight.then(|| self.tight_since.unwrap_or(now));
        self.deficit_since = (missing_bytes > reclaimable_bytes).then(|| self.deficit_since.unwrap_or(now));
        if missing_bytes == 0 {
            self.progress = None;
            return false;
        }

        let progress = self.progress.get_or_insert(Progress { checked: now, missing_bytes, is_stalled: false });
        if now - progress.checked >= PROGRESS_INTERVAL {
            *progress = Progress { checked: now, missing_bytes, is_stalled: missing_bytes >= progress.missing_bytes };
        }
        progress.is_stalled &= missing_bytes >= progress.missing_bytes;

        let has_lasted = |since: Option<Instant>, time: Duration| since.is_some_and(|since| now - since >= time);
        progress.is_stalled
            || (has_lasted(self.tight_since, HEAD_START) && has_lasted(self.deficit_since, CONFIRMATION))
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    /// The second at which a tight disk first requires a loss, given the missing bytes at each second.
    fn first_loss(reclaimable_bytes: u64, missing: impl Fn(u64) -> u64) -> Option<u64> {
        let start = Instant::now();
        let mut pressure = DiskPressure::default();
        (0..100).find(|second| {
            let disk = DiskState { is_tight: true, missing_bytes: missing(*second), reclaimable_bytes };
            pressure.observe(start + Duration::from_secs(*second), disk)
        })
    }

    #[test]
    fn nothing_is_lost_while_harmless_remedies_suffice() {
        assert_eq!(first_loss(0, |_| 0), None);
        assert_eq!(first_loss(500, |second| 200 - second), None);
        assert_eq!(first_loss(500, |second| second % 10), None);
        assert_eq!(first_loss(0, |second| u64::from(second == 50)), None);
    }

    #[test]
    fn a_deficit_waits_only_for_the_head_start_and_its_confirmation() {
        assert_eq!(first_loss(10, |_| 100), Some(6));
        assert_eq!(first_loss(10, |second| if second < 50 { 0 } else { 100 }), Some(52));
    }

    #[test]
    fn space_that_is_never_freed_stops_counting() {
        assert_eq!(first_loss(500, |_| 100), Some(15));
    }
}
