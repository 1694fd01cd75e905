//! Random runs: fixed seeds for every test run, the exploration of fresh seeds, and replays.

mod determinism;
mod known_defects;
mod report;
mod run;
mod shrink;
mod totals;

use std::ops::Range;

use self::report::{SHRINK_RUNS, describe_failure};
pub use self::run::Run;
use self::totals::Totals;
use crate::knobs;
use crate::runner::STUCK;

/// These take about a minute.
const FIXED_SEEDS: Range<u64> = 1..5;

/// The number of faults after which an exploration ends, unless `JETTRA_SIM_SEEDS` sets the number of runs.
const CAMPAIGN_FAULTS: u64 = 10_000;
const MAX_CAMPAIGN_SEEDS: u64 = 1000;

/// The first of these seeds that fails.
#[cfg(feature = "planted-bugs")]
pub fn first_failure(mut seeds: Range<u64>) -> Option<(u64, crate::world::Failure)> {
    seeds.find_map(|seed| Some((seed, Run::from_knobs(seed).execute().recording.failure?)))
}

#[test]
fn fixed_seeds_pass() {
    let mut totals = Totals::default();
    for run in FIXED_SEEDS.map(Run::new) {
        let outcome = totals.measure(|| run.execute());
        assert!(outcome.failure().is_none(), "{}", describe_failure(&run, outcome, SHRINK_RUNS));
    }

    // Runs that never reach these events would pass without testing much.
    for event in ["fault", "action", "election", "purge", "snapshot-installed"] {
        assert!(totals.count(event) > 0, "no run had the event {event}:\n{totals}");
    }
}

#[test]
#[ignore = "takes about an hour"]
fn soak_explore() {
    let first: u64 = knobs::get("SEED").unwrap_or(1);
    let count: Option<u64> = knobs::get("SEEDS");
    let mut totals = Totals::default();
    let mut failed = Vec::new();

    for seed in first..first + count.unwrap_or(MAX_CAMPAIGN_SEEDS) {
        let run = Run::from_knobs(seed);
        let outcome = totals.measure(|| run.execute());
        println!("seed {seed}: trace {:016x} after {:.3?}", outcome.recording.hash, outcome.elapsed);

        let failed_check = outcome.failure().map(|failure| failure.check);
        if failed_check.is_some() {
            // Later failures often have the same cause, and shrinking is costly.
            println!("{}", describe_failure(&run, outcome, if failed.is_empty() { SHRINK_RUNS } else { 0 }));
            failed.push(seed);
        }
        if failed_check == Some(STUCK) || (count.is_none() && totals.count("fault") >= CAMPAIGN_FAULTS) {
            break;
        }
    }

    println!("{totals}");
    assert!(failed.is_empty(), "failed seeds: {failed:?}");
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

/// These kinds have preconditions that other faults often prevent, so a few mixed runs may never inject them.
#[test]
fn a_cluster_survives_emptied_and_rolled_back_nodes() {
    for kind in ["emptied", "rolled-back"] {
        let run = Run::with_three_voters(kind, 8).next().unwrap();
        let outcome = run.execute();

        assert!(outcome.failure().is_none(), "{}", describe_failure(&run, outcome, SHRINK_RUNS));
        assert!(outcome.recording.counts.contains_key("fault"), "no {kind} fault took effect\n{}", outcome.timeline());
    }
}
