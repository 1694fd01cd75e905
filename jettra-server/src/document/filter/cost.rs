//! The cost of evaluating a filter inside `apply`: an upper estimate that ignores short-circuiting.

use super::{Condition, DateCondition, ElementTest, Filter, Operand, Test};
use crate::document::budget::steps::{Shape, StepBudget};
use crate::document::collation::COLLATION_SCANS;
use crate::document::path::Path;
use crate::document::value::{Kind, Value};
use crate::error::Result;

/// Steps to compare one value with a short operand.
const COMPARE_STEPS: u64 = 16;
/// Steps to prepare one condition for the elements of an array.
const CONDITION_STEPS: u64 = 200;
/// A longer string without escapes is compared several bytes at a time.
const SHORT_TEXT_BYTES: u64 = 64;

/// The cost of a condition.
#[derive(Clone, Copy, Default)]
struct Cost {
    /// How often its path is followed.
    walks: u64,
    /// How often the values at the path are scanned.
    scans: u64,
    /// Steps for each value in them.
    per_value: u64,
    /// The part of `per_value` that long strings do not need. Only [`Cost::on_array`] subtracts it.
    discount: u64,
    /// Steps to compute this cost, which an update does for each array. Only [`Cost::on_array`] adds them.
    setup: u64,
}

impl Cost {
    fn plus(self, other: Cost) -> Cost {
        Cost {
            walks: self.walks + other.walks,
            scans: self.scans + other.scans,
            per_value: self.per_value + other.per_value,
            discount: self.discount + other.discount,
            setup: self.setup + other.setup,
        }
    }

    /// A binary search among operands.
    fn of_operands(operands: &[Operand]) -> Cost {
        let comparisons = u64::from(usize::BITS - operands.len().leading_zeros());
        let is_collated = operands.iter().any(|operand| !operand.collation.is_simple());
        let comparisons = comparisons * if is_collated { COLLATION_SCANS } else { 1 };
        let longest = operands.iter().map(|operand| operand.bytes().len() as u64).max().unwrap_or(0);
        let depth = operands.iter().map(|operand| Shape::of(operand.bytes()).depth).max().unwrap_or(0);
        let is_plain = |operand: &Operand| operand.kind() == Kind::String && !operand.bytes().contains(&b'\\');
        let is_long_text = longest > SHORT_TEXT_BYTES && !is_collated && operands.iter().all(is_plain);

        Cost {
            walks: 1,
            scans: 1 + comparisons * (1 + depth),
            per_value: comparisons * (COMPARE_STEPS + longest),
            discount: if is_long_text { comparisons * (longest - SHORT_TEXT_BYTES) / 8 * 7 } else { 0 },
            setup: operands.iter().map(|operand| COMPARE_STEPS + operand.bytes().len() as u64).sum(),
        }
    }

    /// Conditions on the members of an array element.
    fn of_members<'a>(conditions: impl IntoIterator<Item = (&'a Path, Cost)>) -> Cost {
        let nested = |(path, cost): (&Path, Cost)| Cost {
            scans: cost.scans + cost.walks * path.names().len() as u64,
            setup: cost.setup + CONDITION_STEPS,
            ..cost
        };
        conditions.into_iter().map(nested).fold(Cost::default(), Cost::plus)
    }

    fn of_element(test: &ElementTest) -> Cost {
        match test {
            ElementTest::Value(condition) => Cost::of(condition),
            ElementTest::Object(test) => Cost::of_members(conditions(test)),
        }
    }

    /// The cost of repeating it for each element of an array.
    fn for_elements(self) -> Cost {
        Cost { walks: 1, scans: 1 + self.scans, per_value: self.per_value + self.walks * COMPARE_STEPS, ..self }
    }

    /// The steps that an update takes to test each element of an array.
    fn on_array(self, array: Shape) -> u64 {
        let Cost { scans, per_value, discount, setup, .. } = self.for_elements();
        let tests = array.values.saturating_mul(per_value - discount);
        array.scan().saturating_mul(scans).saturating_add(tests).saturating_add(setup)
    }

    fn of(condition: &Condition) -> Cost {
        match condition {
            Condition::Equal(operand) | Condition::Compare(_, operand) => {
                Cost::of_operands(std::slice::from_ref(operand))
            }
            Condition::In(operands) => Cost::of_operands(operands),
            Condition::Date(DateCondition::In(set)) => {
                let canonical_form = Cost { walks: 0, scans: 4, per_value: 8 * COMPARE_STEPS, ..Cost::default() };
                Cost::of_operands(&set.plain).plus(Cost::of_operands(&set.dated)).plus(canonical_form)
            }
            Condition::Bits(test) => {
                Cost { walks: 1, scans: 4, per_value: 8 * COMPARE_STEPS + test.memory() as u64, ..Cost::default() }
            }
            Condition::Within(region) => {
                Cost { walks: 1, scans: 16, per_value: region.steps_per_value(), ..Cost::default() }
            }
            Condition::Exists(_) => Cost { walks: 1, ..Cost::default() },
            Condition::All(conditions) => conditions.iter().map(Cost::of).fold(Cost::default(), Cost::plus),
            Condition::Not(condition) => Cost::of(condition),
            Condition::Element(test) => Cost::of_element(test).for_elements(),
            // These parse each value. Regular expressions are not evaluated inside `apply`.
            _ => Cost { walks: 1, scans: 2, per_value: 8 * COMPARE_STEPS, ..Cost::default() },
        }
    }
}

/// The paths that a test reads, each with the cost of its condition. Expressions charge for themselves.
fn conditions(test: &Test) -> Vec<(&Path, Cost)> {
    match test {
        Test::All(tests) | Test::Any(tests) => tests.iter().flat_map(conditions).collect(),
        Test::Not(test) => conditions(test),
        Test::At(path, condition) => vec![(path, Cost::of(condition))],
        Test::Expression(_) | Test::Schema(_) | Test::Search(_) => Vec::new(),
    }
}

/// The cost of a filter if each condition reads the whole document.
#[derive(Debug, Clone, Copy)]
pub(super) struct Rate {
    scans: u64,
    per_value: u64,
}

impl Rate {
    pub fn of(test: &Test) -> Rate {
        let mut rate = Rate { scans: 0, per_value: 0 };

        for (path, cost) in conditions(test) {
            rate.scans += cost.walks.max(1) * path.names().len() as u64 + cost.scans;
            rate.per_value += cost.per_value;
        }
        rate
    }

    pub fn steps(self, document: Shape) -> u64 {
        self.scans.saturating_mul(document.scan()).saturating_add(self.per_value.saturating_mul(document.values))
    }
}

impl ElementTest {
    /// The steps to test each element of an array.
    pub(in crate::document) fn steps(&self, array: Shape) -> u64 {
        Cost::of_element(self).on_array(array)
    }
}

impl Operand {
    /// The steps to compare it with each element of an array, under the simple collation.
    pub(in crate::document) fn steps(self, array: Shape) -> u64 {
        Cost::of_operands(&[self]).on_array(array)
    }
}

impl Filter {
    /// The steps to test each element of an array with this array filter.
    pub(in crate::document) fn selection_steps(&self, array: Shape) -> u64 {
        Cost::of_members(conditions(&self.test)).on_array(array)
    }

    /// The steps to find the element of `array`, the value at `path`, for the positional operator `$`.
    pub(super) fn position_steps(&self, path: &str, array: Value<'_>) -> u64 {
        let is_inside = |tested: &Path| {
            tested.text().strip_prefix(path).is_some_and(|rest| rest.is_empty() || rest.starts_with('.'))
        };
        let (inside, others): (Vec<_>, Vec<_>) =
            conditions(&self.test).into_iter().partition(|(tested, _)| is_inside(tested));
        Cost::of_members(inside).on_array(Shape::of(&array)).saturating_add(Cost::of_members(others).setup)
    }

    /// Charges for evaluating the filter on a document that has this shape.
    pub(crate) fn charge(&self, budget: &StepBudget, document: &[u8], shape: Shape) -> Result<()> {
        let conditions = conditions(&self.test);
        budget.charge(
            conditions.iter().map(|(path, cost)| cost.walks.max(1) * shape.walk(path) + cost.per_value).sum(),
        )?;
        for same_path in conditions.chunk_by(|a, b| a.0 == b.0) {
            let found = Shape::at(same_path[0].0, self.model.value(document));
            let cost = same_path.iter().fold(Cost::default(), |all, (_, cost)| all.plus(*cost));
            budget.charge(found.scan() * cost.scans + found.values * cost.per_value)?;
        }
        Ok(())
    }
}
