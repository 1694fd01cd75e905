//! Random seeds must find each injected bug: a simulator that finds none of them proves nothing.

use std::collections::BTreeSet;
use std::process::Command;

use jettra_server::planted::{self, Bug};

use crate::campaign::Run;
use crate::knobs;
use crate::runner::NODE_PANIC;
use crate::world::Failure;

const TEST: &str = "planted::soak_random_seeds_find_every_planted_bug";
const MAX_SEEDS: u64 = 2000;

/// The simulated disk replaces the code that has this bug. The power-loss tests find it.
const NOT_SIMULATED: [Bug; 1] = [Bug::UnsyncedEntry];

/// Prints a table row for each bug, or only for the one that `JETTRA_PLANTED_BUG` names.
#[test]
#[ignore = "takes minutes"]
fn soak_random_seeds_find_every_planted_bug() {
    if let Some(bug) = bugs().find(|bug| planted::has(*bug)) {
        let first: u64 = knobs::get("SEED").unwrap_or(1);
        let mut seeds = first..first + knobs::get("SEEDS").unwrap_or(MAX_SEEDS);
        let (seed, failure) = seeds.find_map(|seed| Some((seed, failure_of(seed)?))).expect("no seed found the bug");
        println!("\n| {} | {seed} | {} |\n{}", bug.name(), failure.check, failure.message);
        return;
    }

    let mut seeds = BTreeSet::new();
    let mut missed = Vec::new();
    for bug in bugs().filter(|bug| !NOT_SIMULATED.contains(bug)) {
        if let Some(seed) = search(bug) {
            seeds.insert(seed);
        } else {
            missed.push(bug);
        }
    }

    // A failure counts only if the same seed passes without the bug.
    for seed in seeds {
        let control = failure_of(seed);
        assert!(control.is_none(), "seed {seed} also fails without a bug: {control:?}");
    }
    assert!(missed.is_empty(), "not found: {missed:?}");
}

fn bugs() -> impl Iterator<Item = Bug> {
    Bug::ALL.into_iter().chain(Bug::OF_UPKEEP)
}

fn failure_of(seed: u64) -> Option<Failure> {
    Run::from_knobs(seed).execute().recording.failure
}

/// Runs the test again in a process that has the bug, and returns the first seed that fails.
fn search(bug: Bug) -> Option<u64> {
    let mut search = Command::new(std::env::current_exe().unwrap());
    search.args([TEST, "--exact", "--ignored", "--nocapture"]).env("JETTRA_PLANTED_BUG", bug.name());
    let output = search.output().unwrap();
    let stdout = String::from_utf8(output.stdout).unwrap();
    let stderr = String::from_utf8_lossy(&output.stderr);

    // A node's panic can abort the search before it prints its row.
    if let Some(panic) = stderr.lines().find_map(|line| line.strip_prefix(NODE_PANIC)) {
        let (seed, message) = panic.split_once(": ").unwrap();
        println!("| {} | {seed} | panic: {message} |", bug.name());
        return Some(seed.parse().unwrap());
    }
    assert!(output.status.code().is_some(), "the search for {} crashed: {stderr}", bug.name());

    let row = stdout.lines().find(|line| line.starts_with("| "))?;
    println!("{row}");
    Some(row.split('|').nth(2).unwrap().trim().parse().unwrap())
}
