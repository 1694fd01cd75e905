//! The report of a failed run.

use super::run::Run;
use super::shrink::shrink;
use crate::knobs;
use crate::runner::{Outcome, STUCK};
use crate::world::Failure;

/// The default number of runs that shrinking may take.
pub const SHRINK_RUNS: usize = 20;

const MAX_SUMMARY_CHARS: usize = 400;

/// Two lines: the start of the failure's message, and the command that replays it.
pub fn summarize_failure(run: &Run, failure: &Failure) -> String {
    let message = failure.to_string().replace('\n', " ");
    format!("FAILED seed {}: {message:.MAX_SUMMARY_CHARS$}\n    {}", run.seed, run.replay_command())
}

/// Shrinks a failed run, and describes the shortest variant that fails the same check.
pub fn describe_failure(run: &Run, outcome: Outcome, default_shrink_runs: usize) -> String {
    describe_with(Run::execute, run, outcome, default_shrink_runs)
}

fn describe_with(execute: fn(&Run) -> Outcome, run: &Run, mut outcome: Outcome, default_shrink_runs: usize) -> String {
    let check = outcome.failure().unwrap().check;
    let planned: Vec<usize> = run.plan().faults.iter().map(|fault| fault.number).collect();
    let planned_count = planned.len();

    // A stuck run keeps its thread, and perhaps a core.
    let max_runs = if check == STUCK { 0 } else { knobs::get("SHRINK").unwrap_or(default_shrink_runs) };
    let mut shortest = run.clone();
    let kept = shrink(planned, max_runs, |numbers| {
        let candidate = Run { only: Some(numbers.to_vec()), ..run.clone() };
        let result = execute(&candidate);
        let fails = result.failure().is_some_and(|failure| failure.check == check);
        if fails {
            shortest = candidate;
            outcome = result;
        }
        fails
    });

    let mut lines = vec![
        format!("FAILED seed {}: {}", run.seed, outcome.failure().unwrap()),
        format!("replay: {}", shortest.replay_command()),
        format!("settings: {}", run.settings()),
        format!("faults that took effect, with {} of the {planned_count} planned:", kept.len()),
    ];
    let faults = outcome.recording.events.iter().filter(|event| matches!(event.kind, "fault" | "action"));
    lines.extend(faults.map(ToString::to_string));
    lines.push(outcome.timeline());
    lines.join("\n")
}

#[test]
fn a_report_lists_only_the_faults_that_the_failure_needs() {
    let fail_on_kill = |run: &Run| {
        let mut outcome = run.execute();
        if outcome.recording.events.iter().any(|event| event.detail.starts_with("#0 lasting-kill")) {
            outcome.recording.failure = Some(Failure { check: "no kill", message: "a node was killed".to_owned() });
        }
        outcome
    };
    let run = Run::with_three_voters("lasting-kill", 1).next().unwrap();

    let report = describe_with(fail_on_kill, &run, fail_on_kill(&run), SHRINK_RUNS);
    for part in ["JETTRA_SIM_ONLY=0 cargo test", "with 1 of the 2 planned", "fault #0 lasting-kill", "election term="] {
        assert!(report.contains(part), "{part:?} is missing from:\n{report}");
    }
}
