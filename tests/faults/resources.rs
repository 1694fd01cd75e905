//! Checks for resource leaks: memory, threads and open files must return to near their initial levels, and the Raft log must
//! stay bounded.

use std::collections::HashSet;
use std::path::{Path, PathBuf};
use std::sync::Arc;
use std::sync::atomic::Ordering;
use std::time::{Duration, Instant};

use crate::world::World;

/// The resource usage of one process.
#[derive(Debug, Clone, Copy, Default)]
pub struct Usage {
    /// Resident, in KiB.
    pub memory: u64,
    pub threads: u64,
    /// See [`count_uncached`].
    pub files: u64,
}

/// The allowed growth of resident memory, in KiB. Caches fill up, and the log keeps its newest entries in memory.
const MAX_MEMORY_GROWTH_KIB: u64 = 256 << 10;

/// The allowed growth in threads and, below, open files. Blocking threads and pooled connections come and go.
const MAX_THREAD_GROWTH: u64 = 24;
const MAX_FILE_GROWTH: u64 = 64;

/// How long to wait for idle connections and threads to go away.
const SETTLE_TIMEOUT: Duration = Duration::from_secs(30);

impl Usage {
    /// Measures a process, or returns `None` if it does not exist.
    fn of(pid: u32) -> Option<Usage> {
        let status = std::fs::read_to_string(format!("/proc/{pid}/status")).ok()?;
        let number = |name: &str| {
            let line = status.lines().find_map(|line| line.strip_prefix(name))?;
            line.split_whitespace().next()?.parse().ok()
        };

        let descriptors = std::fs::read_dir(format!("/proc/{pid}/fd")).ok()?;
        let files = count_uncached(descriptors.flatten().filter_map(|entry| entry.path().read_link().ok()));
        Some(Usage { memory: number("VmRSS:")?, threads: number("Threads:")?, files })
    }

    #[must_use]
    pub fn max(self, other: Usage) -> Usage {
        Usage {
            memory: self.memory.max(other.memory),
            threads: self.threads.max(other.threads),
            files: self.files.max(other.files),
        }
    }

    fn exceeds(self, bound: Usage) -> bool {
        self.memory > bound.memory || self.threads > bound.threads || self.files > bound.files
    }
}

impl std::fmt::Display for Usage {
    fn fmt(&self, f: &mut std::fmt::Formatter<'_>) -> std::fmt::Result {
        write!(f, "{} MiB, {} threads, {} files", self.memory >> 10, self.threads, self.files)
    }
}

/// Counts open files, except for the one descriptor that a store caches for each table: those grow with the data.
fn count_uncached(targets: impl Iterator<Item = PathBuf>) -> u64 {
    let mut cached = HashSet::new();
    targets.filter(|target| !(is_existing_table(target) && cached.insert(target.clone()))).count() as u64
}

fn is_existing_table(target: &Path) -> bool {
    let is_table = target.parent().is_some_and(|folder| folder.ends_with("tree/tables"));
    is_table && !target.to_string_lossy().ends_with(" (deleted)")
}

/// Returns the highest current usage of each resource among the nodes.
pub async fn most(world: &World) -> Usage {
    let mut most = Usage::default();
    for machine in &world.machines.all {
        // Skip a locked node: a fault that holds the lock for long has frozen or stopped it.
        let Ok(node) = machine.node.try_lock() else { continue };
        most = most.max(node.pid().and_then(Usage::of).unwrap_or_default());
    }
    most
}

/// Waits until every node's usage is within the allowed growth over `beginning`.
pub async fn are_back(world: &World, beginning: Usage) -> Result<Usage, String> {
    let bound = Usage {
        memory: beginning.memory + MAX_MEMORY_GROWTH_KIB,
        threads: beginning.threads + MAX_THREAD_GROWTH,
        files: beginning.files + MAX_FILE_GROWTH,
    };
    let end = Instant::now() + SETTLE_TIMEOUT;
    loop {
        let now = most(world).await;
        if !now.exceeds(bound) {
            return Ok(now);
        }
        if Instant::now() > end {
            return Err(format!("a node takes {now} in the end, {beginning} at the beginning; allowed are {bound}"));
        }
        tokio::time::sleep(Duration::from_millis(200)).await;
    }
}

/// Records the size of the largest Raft log until the future is dropped.
pub async fn watch_logs(world: Arc<World>) {
    loop {
        for machine in &world.machines.all {
            world.largest_log.fetch_max(machine.raft_log_bytes(), Ordering::Relaxed);
        }
        tokio::time::sleep(Duration::from_millis(250)).await;
    }
}

/// Checks that no Raft log has exceeded its bound so far.
pub fn logs_are_bounded(world: &World) -> Result<(), String> {
    let (largest, bound) = (world.largest_log.load(Ordering::Relaxed), world.environment.log_bound());
    if largest <= bound {
        return Ok(());
    }
    Err(format!("a Raft log grew to {} MiB; the bound is {} MiB", largest >> 20, bound >> 20))
}

#[test]
fn only_the_first_descriptor_of_an_existing_table_is_exempt() {
    let count = |targets: &[&str]| count_uncached(targets.iter().map(PathBuf::from));

    assert_eq!(count(&["/state/1/tree/tables/7", "/state/1/tree/tables/8"]), 0);
    assert_eq!(count(&["/state/1/tree/tables/7", "/state/1/tree/tables/7"]), 1);
    assert_eq!(count(&["/state/1/tree/tables/7 (deleted)", "/log/1", "socket:[5]"]), 3);
}
