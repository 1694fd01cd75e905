//! Shrinks a history that is not linearizable to a small counterexample.
//!
//! Removing a write could create a false violation: a read of a value that no call wrote. Calls are therefore weakened
//! instead: a read is removed, and a write becomes one that may take effect at any time or never. Weakening only removes
//! constraints, so a violation that remains is also a violation of the original history.

use std::collections::BTreeSet;

use super::search::{Act, Answer, Step, search};

/// The search budget of each attempt. Most attempts need far less, and one that exceeds it counts as not refuted.
const BUDGET: usize = 1_000;

/// Returns the indices in `steps` of the smallest counterexample found.
pub fn smallest(steps: &[Step]) -> BTreeSet<usize> {
    // Truncate the history at the earliest time at which it is no longer linearizable.
    let mut ends: Vec<u64> = steps.iter().map(|step| step.end).collect();
    ends.sort_unstable();
    ends.dedup();
    let is_refuted = |kept: &[CandidateCall]| {
        let steps: Vec<Step> = kept.iter().filter_map(|kept| kept.step).collect();
        search(&steps, BUDGET) == Answer::Not
    };
    let all: Vec<CandidateCall> = steps.iter().map(|step| CandidateCall { step: Some(*step), is_firm: true }).collect();
    let until = |end: u64| -> Vec<CandidateCall> { all.iter().map(|kept| kept.until(end)).collect() };
    let first = ends.partition_point(|end| !is_refuted(&until(*end)));
    let mut kept = ends.get(first).map_or(all.clone(), |end| until(*end));

    // Weaken halves, then quarters, and so on down to single calls. Undo each attempt that hides the violation.
    let mut size = kept.len().div_ceil(2).max(1);
    loop {
        let mut at = 0;
        while at < kept.len() {
            let end = (at + size).min(kept.len());
            if kept[at..end].iter().any(|kept| kept.is_firm) {
                let before = kept[at..end].to_vec();
                kept[at..end].iter_mut().for_each(CandidateCall::weaken);
                if !is_refuted(&kept) {
                    kept[at..end].clone_from_slice(&before);
                }
            }
            at = end;
        }
        if size == 1 {
            break;
        }
        size = size.div_ceil(2);
    }

    // Report the calls that could not be weakened, and the writes whose values they read.
    let firm = |kept: &&CandidateCall| kept.is_firm && kept.step.is_some();
    let mut seen = BTreeSet::new();
    for step in kept.iter().filter(firm).filter_map(|kept| kept.step) {
        match step.act {
            Act::See { content: Some(content), .. } | Act::Restore(content) => {
                seen.extend([content.saved, content.patched]);
            }
            _ => {}
        }
    }
    let is_shown = |(i, kept): (usize, &CandidateCall)| {
        let wrote_it = steps[i].tag().is_some_and(|tag| seen.contains(&tag));
        (kept.step.is_some() && (kept.is_firm || wrote_it)).then_some(i)
    };
    kept.iter().enumerate().filter_map(is_shown).collect()
}

/// A call in a candidate counterexample. `step` is `None` if the call was removed.
#[derive(Clone)]
struct CandidateCall {
    step: Option<Step>,
    /// Whether the call has not been weakened.
    is_firm: bool,
}

impl CandidateCall {
    /// Returns the call as it was known at time `end`. Later calls and unfinished reads are removed, and an unfinished write
    /// has an unknown outcome.
    fn until(&self, end: u64) -> CandidateCall {
        let step = self.step.filter(|step| step.start <= end);
        match step {
            Some(step) if step.end > end && step.is_read() => CandidateCall { step: None, is_firm: true },
            Some(step) if step.end > end => {
                CandidateCall { step: Some(Step { end: u64::MAX, place: None, index: None, ..step }), is_firm: true }
            }
            step => CandidateCall { step, is_firm: true },
        }
    }

    /// Removes a read, or lets a write take effect at any time or never.
    fn weaken(&mut self) {
        self.is_firm = false;
        self.step = self.step.filter(|step| !step.is_read()).map(|step| Step {
            start: 0,
            end: u64::MAX,
            place: None,
            index: None,
            ..step
        });
    }
}
