//! Keeps checkpoints and merges from delaying small writes, which use the same disk and processors.
//!
//! - A table is synced in small parts. The log's fsyncs would otherwise wait for all of it.
//! - A merge rests while clients write, unless the backlog would soon slow them.
//! - A merge gives up before it takes the last free bytes of the disk, which the log needs.

use std::path::{Path, PathBuf};
use std::sync::atomic::{AtomicBool, AtomicU32, AtomicU64, Ordering};
use std::time::{Duration, Instant};

use parking_lot::Mutex;

use crate::sys::host_metrics::disk_space;

/// Bytes that are synced at once on a disk with fast syncs.
const PART: u64 = 2 << 20;
/// A part grows by [`PART`] for each such time that a sync of a few bytes takes. Otherwise slow syncs would limit throughput.
const SYNC_PER_PART: Duration = Duration::from_millis(20);
/// Bytes that a merge writes between two checks of the free disk space.
const SPACE_CHECK_BYTES: usize = 256 << 10;
/// A merge leaves a tenth of the disk space that was free when it started, up to this many bytes.
const MAX_SPACE_LEFT: u64 = 64 << 20;
/// A merge works for this long between two pauses.
const WORK: Duration = Duration::from_millis(4);
/// Bytes that a merge reads between two looks at the clock.
const CLOCK_BYTES: usize = 32 << 10;
/// Clients count as writing for this long after a checkpoint.
const WRITING: Duration = Duration::from_secs(10);

/// The signals that checkpoints and merges share.
pub(super) struct Pace {
    /// Whether the store is being closed.
    is_stopped: AtomicBool,
    rest_factor: AtomicU32,
    last_checkpoint: Mutex<Option<Instant>>,
    sync_bytes: AtomicU64,
}

impl Pace {
    pub fn new() -> Pace {
        Pace {
            is_stopped: false.into(),
            rest_factor: 0.into(),
            last_checkpoint: Mutex::default(),
            sync_bytes: PART.into(),
        }
    }

    /// Aborts the running merge and all later ones.
    pub fn stop(&self) {
        self.is_stopped.store(true, Ordering::Relaxed);
    }

    pub fn has_stopped(&self) -> bool {
        self.is_stopped.load(Ordering::Relaxed)
    }

    /// Sets how long a merge rests while clients write, as a multiple of the time that it works.
    pub fn set_rest_factor(&self, factor: u32) {
        self.rest_factor.store(factor, Ordering::Relaxed);
    }

    /// Records a checkpoint, in which a sync of a few bytes took `sync_latency`.
    pub fn note_checkpoint(&self, sync_latency: Duration) {
        let parts = (sync_latency.as_millis() / SYNC_PER_PART.as_millis()).clamp(1, 32) as u64;
        self.sync_bytes.store(parts * PART, Ordering::Relaxed);
        *self.last_checkpoint.lock() = Some(Instant::now());
    }

    /// The bytes of a table that are synced at once.
    pub fn sync_bytes(&self) -> u64 {
        self.sync_bytes.load(Ordering::Relaxed)
    }

    /// Whether no checkpoint was written recently.
    pub fn is_calm(&self) -> bool {
        self.last_checkpoint.lock().is_none_or(|at| at.elapsed() > WRITING)
    }

    pub fn rests(&self) -> Rests<'_> {
        Rests { pace: self, bytes: 0, since: Instant::now() }
    }

    fn rest_factor(&self) -> u32 {
        if self.is_calm() { 0 } else { self.rest_factor.load(Ordering::Relaxed) }
    }
}

/// The rests of one merge.
pub(super) struct Rests<'a> {
    pace: &'a Pace,
    bytes: usize,
    /// The end of the last rest.
    since: Instant,
}

impl Rests<'_> {
    /// Accounts for `bytes` of input, and sleeps if a rest is due.
    ///
    /// # Errors
    /// `Interrupted` if the store is being closed.
    pub fn add(&mut self, bytes: usize) -> std::io::Result<()> {
        self.bytes += bytes;
        if self.bytes < CLOCK_BYTES {
            return Ok(());
        }
        self.bytes = 0;
        if self.pace.has_stopped() {
            return Err(std::io::ErrorKind::Interrupted.into());
        }

        let worked = self.since.elapsed();
        if worked >= WORK {
            std::thread::sleep(worked.min(8 * WORK) * self.pace.rest_factor());
            self.since = Instant::now();
        }
        Ok(())
    }
}

/// Free bytes on the disk of `dir`; unlimited if the system does not report them.
pub(super) fn free_bytes(dir: &Path) -> u64 {
    disk_space(dir).map_or(u64::MAX, |(_, free)| free)
}

/// Stops a merge before it fills the disk.
pub(super) struct SpaceGuard {
    dir: PathBuf,
    /// Free bytes below which the merge fails.
    floor: u64,
    unchecked: usize,
}

impl SpaceGuard {
    pub fn new(dir: &Path) -> SpaceGuard {
        let floor = disk_space(dir).map_or(0, |(_, free)| (free / 10).min(MAX_SPACE_LEFT));
        SpaceGuard { dir: dir.to_owned(), floor, unchecked: 0 }
    }

    /// Accounts for `bytes` that are about to be written.
    ///
    /// # Errors
    /// `StorageFull` if they would leave too little free space.
    pub fn add(&mut self, bytes: usize) -> std::io::Result<()> {
        self.unchecked += bytes;
        if self.unchecked < SPACE_CHECK_BYTES {
            return Ok(());
        }
        self.unchecked = 0;
        match disk_space(&self.dir) {
            Some((_, free)) if free < self.floor + bytes as u64 => Err(std::io::ErrorKind::StorageFull.into()),
            _ => Ok(()),
        }
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn slow_syncs_make_larger_parts() {
        let pace = Pace::new();
        assert_eq!(pace.sync_bytes(), PART);
        pace.note_checkpoint(Duration::from_millis(500));
        assert_eq!(pace.sync_bytes(), 25 * PART);
    }

    #[test]
    fn merges_rest_only_while_clients_write() {
        let pace = Pace::new();
        pace.set_rest_factor(3);
        assert_eq!(pace.rest_factor(), 0);
        pace.note_checkpoint(Duration::ZERO);
        assert_eq!(pace.rest_factor(), 3);
    }
}
