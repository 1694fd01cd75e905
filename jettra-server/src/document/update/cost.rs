//! The steps of update operators from [`crate::replay::UPDATE_WORK`] on. Each is charged for the values that it reads,
//! just before it reads them. These costs are replicated logic.

use super::apply::Context;
use super::{Action, Limit};
use crate::document::Collation;
use crate::document::budget::steps::{Shape, StepBudget};
use crate::document::collation::COLLATION_SCANS;
use crate::document::number::numeric::Numeric;
use crate::document::value::Value;
use crate::error::Result;

/// Steps to pass and copy one byte of an object or an array, in addition to those for each member.
pub(super) const BYTE_STEPS: u64 = 2;
/// Steps to find the end of an array element and to copy it.
pub(super) const ELEMENT_STEPS: u64 = 16;
/// Steps to prepare one element for an array filter.
pub(super) const SELECTION_STEPS: u64 = 80;
/// Steps to visit one name of a path.
pub(super) const CHANGE_STEPS: u64 = 50;
/// Steps for one byte of the paths and conditions that are cloned when two of them select the same element.
pub(super) const MERGE_BYTE_STEPS: u64 = 16;
/// Steps to parse, change and print one number or date.
const NUMBER_STEPS: u64 = 150;
/// The same for a `decimal128`.
const DECIMAL_STEPS: u64 = 2_000;
/// A value that may contain dates is converted before its key is computed.
const DATE_PASSES: u64 = 4;

/// Charges a budget inside `apply`. Elsewhere, and below the feature level, it does not even compute the steps.
#[derive(Clone, Copy)]
pub(super) struct Meter<'a>(pub Option<&'a StepBudget>);

impl Meter<'_> {
    pub const OFF: Meter<'static> = Meter(None);

    pub fn charge(self, steps: impl FnOnce() -> u64) -> Result<()> {
        self.0.map_or(Ok(()), |budget| budget.charge(steps()))
    }
}

impl Action {
    /// The steps to compute its outcome, without those to copy the result into its container.
    pub(super) fn steps(&self, old: Option<Value<'_>>, context: Context<'_>) -> u64 {
        let collation = &context.update.collation;
        let old = old.unwrap_or(context.update.model.value(b"[]"));

        match self {
            Action::Set(_) | Action::Computed(_) | Action::SetOnInsert(_) | Action::Unset | Action::MovedAway => 0,
            Action::Increase { by, .. } | Action::Multiply { by } => {
                number_steps(&old) + if matches!(by, Numeric::Decimal(_)) { DECIMAL_STEPS } else { 0 }
            }
            Action::Bits(operations) => number_steps(&old) + NUMBER_STEPS * operations.len() as u64,
            Action::Now { .. } => 2 * NUMBER_STEPS,
            Action::Least(Limit { value, has_date }) | Action::Greatest(Limit { value, has_date }) => {
                key_steps(&old, *has_date, collation) + key_steps(value, *has_date, collation)
            }
            Action::MovedFrom(path) => BYTE_STEPS * (context.document.len() * path.names().len()) as u64,
            Action::Push(push) => push.steps(old, collation),
            Action::AddToSet(addition) => addition.steps(old, collation),
            Action::Pull(removal) => removal.steps(old, collation),
            Action::Pop { .. } => section_steps(old),
        }
    }
}

fn number_steps(number: &[u8]) -> u64 {
    let fixed = if number.starts_with(br#"{"$numberDecimal""#) { DECIMAL_STEPS } else { NUMBER_STEPS };
    fixed + 8 * number.len() as u64
}

/// Steps to compute and look up the order keys of a value, or of all of its elements.
pub(super) fn key_steps(value: &[u8], has_date: bool, collation: &Collation) -> u64 {
    let shape = Shape::of(value);
    let collating = if collation.is_simple() { 0 } else { COLLATION_SCANS * shape.scan() };
    shape.traversal() * if has_date { DATE_PASSES } else { 1 } + collating
}

/// Steps to count the elements of an array and to find a few of them, if they are as short as possible.
pub(super) fn section_steps(array: Value<'_>) -> u64 {
    ELEMENT_STEPS * array.len() as u64
}
