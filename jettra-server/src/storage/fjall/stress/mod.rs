//! Seeded random histories on a real store, compared with a model. See docs/internals/tree-tests.md.
//!
//! - `random`, `options`: what a seed decides
//! - `model`: every version of every key; `workload`: the batches
//! - `subject`: the open store and its operations; `checks`: what must hold for it
//! - `history`: one thread; `injector`: its I/O errors, crashes and interleavings
//! - `concurrent`: a writer, readers, checkpoints and compactions on threads of their own

mod checks;
mod concurrent;
mod history;
mod injector;
mod model;
mod options;
mod random;
mod subject;
mod workload;

use std::collections::BTreeMap;
use std::ops::Range;
use std::time::{Duration, Instant};

use crate::storage::StorageError;
use crate::storage::probe::TreeBug;

const SEEDS: Range<u64> = 0..12;
const STEPS: u64 = 100;
/// Each injected bug must be found with one of these. The search ends at the first.
const BUG_SEEDS: Range<u64> = 0..100;

#[derive(Debug, thiserror::Error)]
enum Failure {
    /// An injected fault may excuse this.
    #[error(transparent)]
    Store(#[from] StorageError),
    #[error("{0}")]
    Violation(String),
}

type Checked<T = ()> = Result<T, Failure>;

/// How often each situation arose.
type Coverage = BTreeMap<String, u64>;

fn require(holds: bool, violation: impl FnOnce() -> String) -> Checked {
    if holds { Ok(()) } else { Err(Failure::Violation(violation())) }
}

/// Panics with the command that repeats a failed run.
fn expect_pass(result: Checked, seed: u64, steps: u64) {
    if let Err(failure) = result {
        panic!("{failure}\nreplay: {}", replay_command(seed, steps));
    }
}

fn replay_command(seed: u64, steps: u64) -> String {
    format!("TREE_SEED={seed} TREE_STEPS={steps} TREE_SECONDS=0 .ci/long tree")
}

#[test]
fn random_histories_with_errors_and_crashes_match_the_model() {
    let mut coverage = Coverage::new();
    for seed in SEEDS {
        expect_pass(history::run(seed, STEPS, None, &mut coverage), seed, STEPS);
    }
    println!("{coverage:#?}");

    // A changed threshold must not leave a kind of compaction untested.
    let required = [
        "checkpoint inside merge by Merge",
        "checkpoint inside rewrite by MergeSmallRuns",
        "rewrite by Erase",
        "checkpoint inside rewrite by Release",
        "checkpoint inside rewrite by RemoveExcess",
        "rewrite by DropCollection",
        // The join of small tables.
        "merge by Release",
        "downgrade",
        "compaction inside a checkpoint",
        "4 levels",
        "partitioned index",
        "fault Crash",
        "fault DiskFull",
        "fault Io",
        "restart after a failure",
    ];
    let missing: Vec<_> = required.into_iter().filter(|situation| !coverage.contains_key(*situation)).collect();
    assert_eq!(missing, [""; 0], "no history reached these situations");
}

#[test]
fn reads_are_current_during_overwrites_deletes_and_compactions() {
    for seed in SEEDS.take(3) {
        expect_pass(concurrent::run(seed, STEPS), seed, STEPS);
    }
}

fn assert_found(bug: TreeBug, symptom: &str) {
    let run = |seed, bug| history::run(seed, STEPS, bug, &mut Coverage::new());
    for seed in BUG_SEEDS {
        let Err(failure) = run(seed, Some(bug)) else { continue };
        println!("seed {seed} finds {bug:?}: {failure}");
        assert!(failure.to_string().contains(symptom), "expected {symptom:?}");

        // The same history must pass without the bug. Another test shows that for the first seeds.
        if !SEEDS.contains(&seed) {
            expect_pass(run(seed, None), seed, STEPS);
        }
        return;
    }
    panic!("no history finds {bug:?}");
}

#[test]
fn a_tombstone_that_is_dropped_early_is_found() {
    assert_found(TreeBug::DropTombstoneEarly, "is back after its deletion");
}

#[test]
fn an_ignored_reservation_is_found() {
    assert_found(TreeBug::IgnoreReservation, "would overlap");
}

#[test]
fn files_that_are_dropped_before_the_checkpoint_are_found() {
    assert_found(TreeBug::DropFilesBeforeCheckpoint, "after a restart");
}

/// Runs the seeds from `TREE_SEED` on for `TREE_SECONDS`, and at least one.
#[test]
#[ignore = "takes minutes"]
fn soak_tree_histories() {
    let setting = |name: &str, default: u64| std::env::var(name).map_or(default, |text| text.parse().unwrap());
    let steps = setting("TREE_STEPS", 500);
    let end = Instant::now() + Duration::from_secs(setting("TREE_SECONDS", 600));

    let mut coverage = Coverage::new();
    for seed in setting("TREE_SEED", SEEDS.end).. {
        // Printed first, so that a panic or a hang can be repeated too.
        println!("{}", replay_command(seed, steps));
        expect_pass(history::run(seed, steps, None, &mut coverage), seed, steps);
        expect_pass(concurrent::run(seed, steps), seed, steps);
        if Instant::now() >= end {
            break;
        }
    }
    println!("{coverage:#?}");
}
