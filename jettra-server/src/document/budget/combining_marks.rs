//! The cost of collating long runs of combining marks.
//!
//! For each mark that can begin a contraction, such as U+0F71, the collator searches the rest of the run for its end
//! (UTS #10, S2.1). That is quadratic. No language needs a long run, so its price also allows for repeated comparisons.

use unicode_normalization::char::canonical_combining_class;

use super::steps::StepBudget;
use crate::document::json::{skip_string, unquote};
use crate::error::Result;
use crate::feature;

/// The ordinary price of collating covers a run of this many marks.
const FREE_MARKS: u64 = 64;
/// Steps for each pair of the further marks in a run.
const PAIR_STEPS: u64 = 1_024;
/// Characters that the collator replaces with marks.
const DECOMPOSED: [char; 5] = ['\u{f73}', '\u{f75}', '\u{f81}', '\u{ff9e}', '\u{ff9f}'];

/// Charges for the strings of checked JSON that is about to be collated, from [`feature::SCHEMA_DIALECT`] on.
pub fn charge_combining_marks(json: &[u8], budget: &StepBudget) -> Result<()> {
    if !budget.has(feature::SCHEMA_DIALECT) {
        return Ok(());
    }
    budget.charge(combining_mark_steps(json))
}

/// The steps of collating the strings of checked JSON, beyond their ordinary price.
pub fn combining_mark_steps(json: &[u8]) -> u64 {
    if json.is_ascii() && !json.contains(&b'\\') {
        return 0;
    }

    let mut steps: u64 = 0;
    let mut rest = json;
    while let Some(start) = rest.iter().position(|byte| *byte == b'"')
        && let Some(end) = skip_string(rest, start)
    {
        let mut run: u64 = 0;
        for character in unquote(&rest[start..end]).unwrap_or_default().chars() {
            let is_mark = canonical_combining_class(character) != 0 || DECOMPOSED.contains(&character);
            run = if is_mark { run + 1 } else { 0 };
            steps = steps.saturating_add(PAIR_STEPS * run.saturating_sub(FREE_MARKS));
        }
        rest = &rest[end..];
    }
    steps
}
