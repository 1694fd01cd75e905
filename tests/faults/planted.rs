//! Injects known bugs one at a time, to show that the fault runs can detect them.
//!
//! They need the server of `tests/run`, which has the feature `planted-bugs`. The power tests find the bugs that only a
//! power cut shows.

use std::time::{Duration, Instant};

use jettra_server::planted::Bug;

use crate::run::{self, Options};
use crate::{apart, restarted_voter, setting};

/// The length of each run that searches for a bug.
const RUN: Duration = Duration::from_secs(60);
/// The maximum number of runs per bug. Each uses the next seed.
const RUNS: u64 = 10;

/// Bugs that fault runs cannot show. The power tests find the first, a test below the second, and the simulator the others,
/// which need long links.
const FOUND_ELSEWHERE: [Bug; 5] = [
    Bug::UnsyncedEntry,
    Bug::VoteTooEarly,
    Bug::UseAnEarlierConfirmation,
    Bug::SkipBarrierWithoutMatch,
    Bug::ProposeInAnyTerm,
];

/// Returns the options of a run that should detect `bug`.
fn options(bug: Bug, seed: u64) -> Options {
    let mut options = Options { seed, bug: Some(bug), length: RUN, ..Options::default() };
    if bug == Bug::ForgetAVote {
        options.election = Duration::from_millis(300);
    }
    options
}

/// Runs each bug until a check finds it, and prints a table row for it. `FAULTS_BUG` selects a single bug, and
/// `FAULTS_SEED` sets the first seed.
#[test]
#[ignore = "takes half an hour"]
fn soak_every_planted_bug_is_found() {
    apart::run("planted::soak_every_planted_bug_is_found", async || {
        let chosen = std::env::var("FAULTS_BUG").ok();
        let bugs = Bug::ALL.into_iter().filter(|bug| !FOUND_ELSEWHERE.contains(bug));
        let bugs = bugs.filter(|bug| chosen.as_ref().is_none_or(|name| bug.name() == name));
        let mut missed = Vec::new();
        for bug in bugs {
            let began = Instant::now();
            let Some((seed, found)) = find(bug).await else {
                println!("| {} | not found | | {} |", bug.name(), began.elapsed().as_secs());
                missed.push(bug.name());
                continue;
            };
            println!("| {} | {found} | {seed} | {} |", bug.name(), began.elapsed().as_secs());
        }
        assert!(missed.is_empty(), "not found: {missed:?}");
    });
}

#[tokio::test(flavor = "multi_thread")]
#[ignore = "a busy machine can hide the bug"]
async fn soak_an_early_vote_is_found() {
    let inject = |node: &mut crate::common::Node| node.set_env("JETTRA_PLANTED_BUG", Bug::VoteTooEarly.name());
    for _ in 0..RUNS {
        if restarted_voter::votes_early(inject).await {
            return;
        }
    }
    panic!("vote-too-early was not found in {RUNS} runs");
}

async fn find(bug: Bug) -> Option<(u64, String)> {
    let first: u64 = setting("FAULTS_SEED", 1);
    for seed in first..first + RUNS {
        let verdict = run::run(&options(bug, seed)).await;
        if !verdict.holds() {
            let found: Vec<String> = verdict.failures.iter().map(|failure| headline(failure)).collect();
            println!("{verdict}");
            return Some((seed, found.join("; ")));
        }
        println!("{}: seed {seed}: nothing after {} faults", bug.name(), verdict.fault_count());
    }
    None
}

/// Returns the first line of a failure, truncated to fit a table row.
fn headline(failure: &str) -> String {
    failure.lines().next().unwrap_or_default().chars().take(160).collect()
}
