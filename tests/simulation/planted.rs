//! Random seeds must find each injected bug: a simulator that finds none of them proves nothing.

use std::process::Command;

use jettra_server::planted::{self, Bug};

use crate::campaign;

const TEST: &str = "planted::soak_random_seeds_find_every_planted_bug";
const MAX_SEEDS: u64 = 300;

/// The simulated disk replaces the code that has this bug. The power-loss tests find it.
const NOT_SIMULATED: [Bug; 1] = [Bug::UnsyncedEntry];

/// Prints a table row for each bug, or only for the one that `JETTRA_PLANTED_BUG` names.
#[test]
#[ignore = "takes minutes"]
fn soak_random_seeds_find_every_planted_bug() {
    if let Some(bug) = Bug::ALL.into_iter().find(|bug| planted::has(*bug)) {
        let (seed, failure) = campaign::first_failure(1..MAX_SEEDS + 1).expect("no seed found the bug");
        println!("\n| {} | {seed} | {} |\n{}", bug.name(), failure.check, failure.message);
        return;
    }

    let simulated = Bug::ALL.into_iter().filter(|bug| !NOT_SIMULATED.contains(bug));
    let missed: Vec<Bug> = simulated.filter(|bug| !is_found(*bug)).collect();
    assert!(missed.is_empty(), "not found in {MAX_SEEDS} seeds: {missed:?}");
}

/// Runs the test again in a process that has the bug.
fn is_found(bug: Bug) -> bool {
    let mut search = Command::new(std::env::current_exe().unwrap());
    search.args([TEST, "--exact", "--ignored", "--nocapture"]).env("JETTRA_PLANTED_BUG", bug.name());
    let output = String::from_utf8(search.output().unwrap().stdout).unwrap();
    let Some(row) = output.lines().find(|line| line.starts_with("| ")) else { return false };
    println!("{row}");

    // A failure counts only if the same seed passes without the bug.
    let seed: u64 = row.split('|').nth(2).unwrap().trim().parse().unwrap();
    let control = campaign::first_failure(seed..seed + 1);
    assert!(control.is_none(), "the seed also fails without {}: {control:?}", bug.name());
    true
}
