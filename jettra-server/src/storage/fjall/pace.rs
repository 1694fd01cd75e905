//! How large writes let small ones pass: a put waits for a disk and processors that merges use, too.
//!
//! - What is written to a table is synced in small parts, and not only as a whole at its end: the log's flushes would wait for all
//!   of that.
//! - A merge rests in between while others write, unless there is so much to merge that they would soon have to wait for it.
//! - A merge gives up before it takes the last free bytes of the disk, which the log needs.

use std::fs::File;
use std::path::{Path, PathBuf};
use std::sync::Arc;
use std::sync::atomic::{AtomicBool, AtomicU64, AtomicUsize, Ordering};
use std::time::{Duration, Instant};

use lsm_tree::compaction::filter::Context;
use lsm_tree::compaction::{CompactionFilter, Factory, ItemAccessor, Verdict};

use crate::sys::host_metrics::disk_space;

/// Bytes that are synced at once on a disk with fast syncs.
const PART: usize = 2 << 20;
/// A part grows by [`PART`] for each such time that a sync of a few bytes takes. Otherwise slow syncs would limit throughput.
const SYNC_PER_PART: Duration = Duration::from_millis(20);
/// Bytes that a merge writes between two checks of the free disk space.
const SPACE_CHECK_BYTES: usize = 256 << 10;
/// A merge leaves a tenth of the disk space that was free when it started, up to this many bytes.
const MAX_SPACE_LEFT: u64 = 64 << 20;
/// How long a merge works before it rests.
const WORK: Duration = Duration::from_millis(4);
/// Others write if they did so within this time.
const WRITES_MS: u64 = 10_000;
/// Up to so many runs there is time: a merge rests three times as long as it works; with one more, as long.
const CALM_RUNS: usize = 8;
/// Items of a merge between two looks at the clock.
const ITEMS: usize = 64;

/// What merges are told meanwhile.
#[derive(Debug, Clone)]
pub(super) struct Pace(Arc<Told>);

#[derive(Debug)]
struct Told {
    /// The folder of the tables.
    tables: PathBuf,
    /// Whether they are to be broken off, since the store is being closed.
    stops: AtomicBool,
    /// Runs that are not merged yet.
    runs: AtomicUsize,
    /// When somebody wrote last, in milliseconds since `opened`; 0: nobody has.
    written: AtomicU64,
    /// Bytes that are synced at once.
    part_bytes: AtomicUsize,
    opened: Instant,
}

impl Pace {
    /// For the store whose tables lie in `tables`.
    pub fn new(tables: PathBuf) -> Pace {
        let (stops, runs, written) = (AtomicBool::new(false), AtomicUsize::new(0), AtomicU64::new(0));
        Pace(Arc::new(Told {
            tables,
            stops,
            runs,
            written,
            part_bytes: AtomicUsize::new(PART),
            opened: Instant::now(),
        }))
    }

    /// Breaks merges off.
    pub fn stop(&self) {
        self.0.stops.store(true, Ordering::Relaxed);
    }

    /// Whether they are broken off.
    pub fn has_stopped(&self) -> bool {
        self.0.stops.load(Ordering::Relaxed)
    }

    /// Somebody has written, and there are so many runs now.
    pub fn note_write(&self, runs: usize) {
        self.0.runs.store(runs, Ordering::Relaxed);
        self.0.written.store(self.now() + 1, Ordering::Relaxed);
    }

    /// Notes how long a sync of a few bytes took.
    pub fn note_sync_latency(&self, latency: Duration) {
        let parts = (latency.as_millis() / SYNC_PER_PART.as_millis()).clamp(1, 32) as usize;
        self.0.part_bytes.store(parts * PART, Ordering::Relaxed);
    }

    /// Whether no checkpoint was written recently.
    pub fn is_calm(&self) -> bool {
        let written = self.0.written.load(Ordering::Relaxed);
        written == 0 || self.now() > written + WRITES_MS
    }

    /// A part of a table.
    pub fn part(&self) -> Part {
        Part { pace: self.clone(), bytes: 0 }
    }

    fn now(&self) -> u64 {
        self.0.opened.elapsed().as_millis() as u64
    }

    /// How many times as long as it has worked a merge rests.
    fn rest(&self) -> u32 {
        match self.0.runs.load(Ordering::Relaxed) {
            _ if self.is_calm() => 0,
            runs if runs <= CALM_RUNS => 3,
            runs if runs == CALM_RUNS + 1 => 1,
            _ => 0,
        }
    }
}

/// What was written to a table since it was last synced.
pub(super) struct Part {
    pace: Pace,
    bytes: usize,
}

impl Part {
    /// So many bytes more were written. Says whether they were synced.
    ///
    /// # Errors
    /// Where they cannot be synced: what was written may be lost.
    pub fn add(&mut self, bytes: usize) -> std::io::Result<bool> {
        self.bytes += bytes;
        if self.bytes < self.pace.0.part_bytes.load(Ordering::Relaxed) {
            return Ok(false);
        }
        self.bytes = 0;
        // The newest tables are those that are being written, here and by a merge. Where they cannot be looked at now, they are only
        // synced later.
        let names = std::fs::read_dir(&self.pace.0.tables).into_iter().flatten().flatten();
        let mut names: Vec<u64> = names.filter_map(|entry| entry.file_name().to_str()?.parse().ok()).collect();
        names.sort_unstable();
        for name in names.iter().rev().take(2) {
            if let Ok(table) = File::open(self.pace.0.tables.join(name.to_string())) {
                table.sync_data()?;
            }
        }
        Ok(true)
    }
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

impl Factory for Pace {
    fn name(&self) -> &str {
        "pace"
    }

    fn make_filter(&self, _: &Context) -> Box<dyn CompactionFilter> {
        Box::new(Merge { part: self.part(), space: SpaceGuard::new(&self.0.tables), items: 0, began: Instant::now() })
    }
}

/// A merge under way. It changes nothing in it.
struct Merge {
    part: Part,
    space: SpaceGuard,
    items: usize,
    /// When it has last rested.
    began: Instant,
}

impl CompactionFilter for Merge {
    fn filter_item(&mut self, item: ItemAccessor<'_>, _: &Context) -> lsm_tree::Result<Verdict> {
        if self.part.pace.has_stopped() {
            return Err(std::io::Error::from(std::io::ErrorKind::Interrupted).into());
        }
        self.items += 1;
        let bytes = item.key().len() + item.value()?.len();
        self.space.add(bytes)?;
        if self.part.add(bytes)? || self.items.is_multiple_of(ITEMS) {
            let worked = self.began.elapsed();
            if worked >= WORK {
                std::thread::sleep(worked.min(8 * WORK) * self.part.pace.rest());
                self.began = Instant::now();
            }
        }
        Ok(Verdict::Keep)
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    #[allow(clippy::unwrap_used)]
    fn slow_syncs_make_larger_parts() {
        let pace = Pace::new(PathBuf::new());
        let syncs = |pace: &Pace| {
            let mut part = pace.part();
            (0..64).filter(|_| part.add(1 << 20).unwrap()).count()
        };
        assert_eq!(syncs(&pace), 32);
        pace.note_sync_latency(Duration::from_millis(500));
        assert_eq!(syncs(&pace), 1);
    }

    #[test]
    fn merges_rest_while_others_write_and_there_is_time() {
        let pace = Pace::new(PathBuf::new());
        assert_eq!(pace.rest(), 0, "nobody writes");
        for (runs, rest) in [(1, 3), (CALM_RUNS, 3), (CALM_RUNS + 1, 1), (CALM_RUNS + 2, 0), (CALM_RUNS + 9, 0)] {
            pace.note_write(runs);
            assert_eq!(pace.rest(), rest, "{runs} runs");
        }
    }
}
