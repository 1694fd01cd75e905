//! The report of a failed run.

use super::run::Run;
use super::shrink::shrink;
use crate::knobs;
use crate::runner::{Outcome, STUCK};

/// The default number of runs that shrinking may take.
pub const SHRINK_RUNS: usize = 20;

/// Shrinks a failed run, and describes the shortest variant that fails the same check.
pub fn describe_failure(run: &Run, mut outcome: Outcome, default_shrink_runs: usize) -> String {
    let check = outcome.failure().unwrap().check;
    let planned: Vec<usize> = run.plan().iter().map(|fault| fault.number).collect();
    let planned_count = planned.len();

    // A stuck run keeps its thread, and perhaps a core.
    let max_runs = if check == STUCK { 0 } else { knobs::get("SHRINK").unwrap_or(default_shrink_runs) };
    let mut shortest = run.clone();
    let kept = shrink(planned, max_runs, |numbers| {
        let candidate = Run { only: Some(numbers.to_vec()), ..run.clone() };
        let result = candidate.execute();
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
    let mut runs = Run::with_three_voters("copied-cluster", 2).map(|run| (run.execute(), run));
    let (outcome, run) = runs.find(|(outcome, _)| outcome.failure().is_some()).unwrap();

    // Three voters tolerate only the first of the two lasting faults, so the second has no effect.
    let report = describe_failure(&run, outcome, SHRINK_RUNS);
    for part in ["JETTRA_SIM_ONLY=0 cargo test", "with 1 of the 2 planned", "fault #0 copied-cluster", "election term="]
    {
        assert!(report.contains(part), "{part:?} is missing from:\n{report}");
    }
}
