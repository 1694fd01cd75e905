//! Enumerates the crash states of a recording, and collects the failures found in them.

use std::collections::BTreeMap;
use std::path::{Path, PathBuf};
use std::sync::Arc;
use std::time::{Duration, Instant};

use crate::model::DiskModel;
use crate::seed::Seed;
use crate::tree::{Op, Tree};

/// A crash state: the contents of the disk after a power cut.
pub struct CrashState {
    /// The cut point: the number of operations before the power was cut.
    pub at: usize,
    /// Which of the possible states at that point this is.
    pub which: Which,
    pub tree: Tree,
}

#[derive(Debug, Clone, Copy)]
pub enum Which {
    /// Only what was synced.
    Synced,
    /// Every operation, synced or not.
    Everything,
    /// The synced operations and a random part of the others, drawn from this seed.
    Some(#[allow(dead_code, reason = "people read it")] u64),
}

/// Calls `look` with crash states at each cut point that `is_chosen` selects: the synced state, the complete state, and
/// `drawn` random states between them.
///
/// To avoid duplicates, the synced state is visited only at the first chosen point after it changed, and the complete
/// state is skipped directly after an effective sync.
pub fn each(
    recording: &[Op],
    seed: &mut Seed,
    drawn: usize,
    mut is_chosen: impl FnMut(usize) -> bool,
    mut look: impl FnMut(CrashState),
) {
    let mut platter = DiskModel::new();
    let mut was_looked_at = false;
    for (n, op) in recording.iter().enumerate() {
        let settled = platter.play(op);
        was_looked_at &= !settled;
        let at = n + 1;
        if !is_chosen(at) {
            continue;
        }
        if !was_looked_at {
            look(CrashState { at, which: Which::Synced, tree: platter.synced() });
            was_looked_at = true;
        }
        if platter.is_settled() {
            continue;
        }
        if !settled {
            look(CrashState { at, which: Which::Everything, tree: platter.everything() });
        }
        for _ in 0..drawn {
            let seed = seed.next();
            look(CrashState { at, which: Which::Some(seed), tree: platter.some(&mut Seed::new(seed)) });
        }
    }
}

impl CrashState {
    /// Writes the state to a new temporary directory.
    pub fn store(&self) -> tempfile::TempDir {
        let dir = tempfile::Builder::new().prefix("jettra-cut-").tempdir_in(fast()).unwrap();
        self.tree.store(dir.path());
        dir
    }

    /// Writes the state to a directory that outlives the test, for debugging, and returns its path.
    pub fn keep(&self) -> PathBuf {
        let kept = tempfile::Builder::new().prefix("jettra-power-failure-").tempdir().unwrap().keep();
        self.tree.store(&kept);
        kept
    }

    /// Describes the cut and the operations just before it, and saves the state with [`CrashState::keep`].
    pub fn shown(&self, recording: &[Op]) -> String {
        let from = self.at.saturating_sub(8);
        let tree = self.tree.clone();
        let last: Vec<String> =
            (from..self.at).map(|n| format!("    {:6} {}", n + 1, recording[n].shown(&tree))).collect();
        format!(
            "power cut behind operation {} of {}, {:?}\n{}\n  what was left is in {}",
            self.at,
            recording.len(),
            self.which,
            last.join("\n"),
            self.keep().display()
        )
    }
}

/// The failures found in the crash states of a recording.
pub struct Findings {
    recording: Arc<[Op]>,
    states: usize,
    began: Instant,
    told: Instant,
    /// For each kind of failure (its message without digits), the count and the first report.
    found: BTreeMap<String, (usize, String)>,
}

/// The interval between progress reports.
const PROGRESS: Duration = Duration::from_secs(10);

impl Findings {
    pub fn new(recording: &Arc<[Op]>) -> Findings {
        let now = Instant::now();
        Findings { recording: recording.clone(), states: 0, began: now, told: now, found: BTreeMap::new() }
    }

    /// The number of checks recorded so far.
    pub fn states(&self) -> usize {
        self.states
    }

    /// Records the result of checking the state `left`.
    pub fn add(&mut self, left: &CrashState, outcome: Result<(), String>) {
        self.states += 1;
        if let Err(why) = outcome {
            let kind: String = why.chars().filter(|c| !c.is_ascii_digit()).collect();
            let first = || (0, format!("{why}\n  {}", left.shown(&self.recording)));
            self.found.entry(kind).or_insert_with(first).0 += 1;
        }
        if self.told.elapsed() >= PROGRESS {
            self.told = Instant::now();
            let (all, found) = (self.recording.len(), self.found.len());
            println!(
                "operation {} of {all}: {} states, {found} kinds of findings, {:?}",
                left.at,
                self.states,
                self.began.elapsed()
            );
        }
    }

    /// The number of failed checks.
    pub fn count(&self) -> usize {
        self.found.values().map(|(count, _)| count).sum()
    }

    /// The report of one failure, or an empty string if there is none.
    #[cfg(feature = "planted-bugs")]
    pub fn first(&self) -> &str {
        self.found.values().next().map_or("", |(_, why)| why)
    }

    /// Prints a summary, and panics if any check failed.
    pub fn none(self) {
        println!("{} operations, {} states in {:?}", self.recording.len(), self.states, self.began.elapsed());
        let found: Vec<String> = self.found.values().map(|(count, why)| format!("{count} times: {why}")).collect();
        assert!(found.is_empty(), "after a power cut:\n{}", found.join("\n"));
    }
}

/// Chooses and prints the seed: `POWER_SEED` if it is set, otherwise `fixed`, otherwise one from the clock.
pub fn seed(fixed: Option<u64>) -> Seed {
    let given = std::env::var("POWER_SEED").ok().map(|seed| seed.parse().expect("POWER_SEED is a number"));
    let now = || u64::from(std::time::SystemTime::UNIX_EPOCH.elapsed().unwrap().subsec_nanos());
    let seed = given.or(fixed).unwrap_or_else(now);
    println!("POWER_SEED={seed}");
    Seed::new(seed)
}

/// Selects one cut point in `POWER_EVERY`, or all of them if that is not set.
pub fn each_nth() -> impl FnMut(usize) -> bool {
    let nth = std::env::var("POWER_EVERY").map_or(1, |nth| nth.parse().expect("POWER_EVERY is a number"));
    move |at: usize| at.is_multiple_of(nth)
}

/// The free space, in bytes, that a crash state and its copy need.
const MIN_FREE_BYTES: u64 = 1 << 30;

/// Returns the parent directory for crash states. They need no durability, so it is in memory if there is enough space.
pub fn fast() -> PathBuf {
    let shm = Path::new("/dev/shm");
    let free = nix::sys::statvfs::statvfs(shm).map_or(0, |shm| shm.blocks_available() * shm.fragment_size());
    if free > MIN_FREE_BYTES { shm.to_owned() } else { std::env::temp_dir() }
}
