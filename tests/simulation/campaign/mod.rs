//! Random runs: fixed seeds for every test run, the exploration of fresh seeds, and replays.

mod determinism;
mod report;
mod run;
mod shrink;
mod single_kinds;
mod totals;

use std::ops::Range;

use self::report::{SHRINK_RUNS, describe_failure, summarize_failure};
pub use self::run::Run;
use self::totals::Totals;
use crate::knobs;
use crate::runner::STUCK;

/// Together, these take about a minute.
const LONG_SEEDS: Range<u64> = 1..3;
const SHORT_SEEDS: Range<u64> = 1..15;

/// An exploration lengthens each seed that is a multiple of this, for the states that take long to build up.
const LONG_SEED_INTERVAL: u64 = 32;

/// The number of faults after which an exploration ends, unless `JETTRA_SIM_SEEDS` sets the number of runs.
const CAMPAIGN_FAULTS: u64 = 10_000;
const MAX_CAMPAIGN_SEEDS: u64 = 5000;
/// Each stuck run keeps its thread, and perhaps a core.
const MAX_STUCK_RUNS: usize = 2;

#[test]
fn fixed_seeds_pass() {
    let mut totals = Totals::default();
    for run in SHORT_SEEDS.map(Run::short).chain(LONG_SEEDS.map(|seed| Run::short(seed).lengthened())) {
        let outcome = totals.measure(|| run.execute());
        assert!(outcome.failure().is_none(), "{}", describe_failure(&run, outcome, SHRINK_RUNS));
    }

    // Runs that never reach these events would pass without testing much.
    for event in ["fault", "action", "election", "purge", "snapshot-installed", "lease-checked", "chore-done", "audit"]
    {
        assert!(totals.count(event) > 0, "no run had the event {event}:\n{totals}");
    }
}

#[test]
#[ignore = "takes about a quarter of an hour"]
fn soak_explore() {
    let first: u64 = knobs::get("SEED").unwrap_or(1);
    let count: Option<u64> = knobs::get("SEEDS");
    let mut totals = Totals::default();
    let mut failures = Vec::new();
    let mut first_failed = None;
    let mut stuck_runs = 0;

    for seed in first..first + count.unwrap_or(MAX_CAMPAIGN_SEEDS) {
        let run = Run::from_knobs(seed);
        let run = if seed.is_multiple_of(LONG_SEED_INTERVAL) { run.lengthened() } else { run };
        let outcome = totals.measure(|| run.execute());
        println!("seed {seed}: trace {:016x}; so far {}", outcome.recording.hash, totals.summary());

        if let Some(failure) = outcome.failure() {
            let summary = summarize_failure(&run, failure);
            println!("{summary}");
            failures.push(summary);
            stuck_runs += usize::from(failure.check == STUCK);
            first_failed.get_or_insert((run, outcome));
        }
        if stuck_runs == MAX_STUCK_RUNS || (count.is_none() && totals.count("fault") >= CAMPAIGN_FAULTS) {
            break;
        }
    }
    println!("{totals}");

    // Later failures often have the same cause, and shrinking is costly.
    if let Some((run, outcome)) = first_failed {
        println!("{}", describe_failure(&run, outcome, SHRINK_RUNS));
    }
    assert!(failures.is_empty(), "{} seeds failed:\n{}", failures.len(), failures.join("\n"));

    // Fewer runs, or fewer kinds of fault, may miss a rare branch. A release build has no probes.
    if cfg!(debug_assertions) && totals.count("fault") >= CAMPAIGN_FAULTS && Run::from_knobs(first).is_complete() {
        let unreached = totals.unreached_probes();
        assert!(unreached.is_empty(), "no run reached the probes {unreached:?}");
    }
}

#[test]
#[ignore = "runs until a seed fails"]
fn manual_search() {
    let first: u64 = knobs::get("SEED").unwrap_or(1);
    let mut totals = Totals::default();

    for seed in first..first + knobs::get("SEEDS").unwrap_or(MAX_CAMPAIGN_SEEDS) {
        let run = Run::from_knobs(seed);
        let outcome = totals.measure(|| run.execute());
        println!("seed {seed}: so far {}", totals.summary());
        if let Some(failure) = outcome.failure() {
            panic!("{}", summarize_failure(&run, failure));
        }
    }
    println!("{totals}");
}

#[test]
#[ignore = "replays the run that JETTRA_SIM_SEED names"]
fn manual_replay() {
    let run = Run::from_knobs(knobs::get("SEED").expect("set JETTRA_SIM_SEED"));
    let outcome = run.execute();
    println!("seed {}: trace {:016x} after {:.3?}", run.seed, outcome.recording.hash, outcome.elapsed);

    assert!(outcome.failure().is_none(), "{}", describe_failure(&run, outcome, 0));
    println!("settings: {}\n{}", run.settings(), outcome.timeline());
}
