//! The cost of evaluating a filter inside `apply`: an upper estimate that ignores short-circuiting.

use super::{Condition, DateCondition, ElementTest, Filter, Operand, Test};
use crate::document::budget::steps::{Shape, StepBudget};
use crate::document::collation::COLLATION_SCANS;
use crate::document::path::Path;
use crate::error::Result;

/// Steps to compare one value with a short operand.
const COMPARE_STEPS: u64 = 16;

/// The cost of a condition.
#[derive(Clone, Copy, Default)]
struct Cost {
    /// How often its path is followed.
    walks: u64,
    /// How often the values at the path are scanned.
    scans: u64,
    /// Steps for each value in them.
    per_value: u64,
}

impl Cost {
    fn plus(self, other: Cost) -> Cost {
        Cost {
            walks: self.walks + other.walks,
            scans: self.scans + other.scans,
            per_value: self.per_value + other.per_value,
        }
    }

    /// A binary search among operands.
    fn of_operands(operands: &[Operand]) -> Cost {
        let comparisons = u64::from(usize::BITS - operands.len().leading_zeros());
        let is_collated = operands.iter().any(|operand| !operand.collation.is_simple());
        let comparisons = comparisons * if is_collated { COLLATION_SCANS } else { 1 };
        let longest = operands.iter().map(|operand| operand.bytes().len() as u64).max().unwrap_or(0);
        let depth = operands.iter().map(|operand| Shape::of(operand.bytes()).depth).max().unwrap_or(0);
        Cost { walks: 1, scans: 1 + comparisons * (1 + depth), per_value: comparisons * (COMPARE_STEPS + longest) }
    }

    fn of(condition: &Condition) -> Cost {
        match condition {
            Condition::Equal(operand) | Condition::Compare(_, operand) => {
                Cost::of_operands(std::slice::from_ref(operand))
            }
            Condition::In(operands) => Cost::of_operands(operands),
            Condition::Date(DateCondition::In(set)) => {
                let canonical_form = Cost { walks: 0, scans: 4, per_value: 8 * COMPARE_STEPS };
                Cost::of_operands(&set.plain).plus(Cost::of_operands(&set.dated)).plus(canonical_form)
            }
            Condition::Bits(test) => Cost { walks: 1, scans: 4, per_value: 8 * COMPARE_STEPS + test.memory() as u64 },
            Condition::Within(region) => Cost { walks: 1, scans: 16, per_value: region.steps_per_value() },
            Condition::Exists(_) => Cost { walks: 1, ..Cost::default() },
            Condition::All(conditions) => conditions.iter().map(Cost::of).fold(Cost::default(), Cost::plus),
            Condition::Not(condition) => Cost::of(condition),
            Condition::Element(test) => {
                let inner = match &**test {
                    ElementTest::Value(condition) => Cost::of(condition),
                    ElementTest::Object(test) => {
                        let nested = |(path, cost): (&Path, Cost)| Cost {
                            scans: cost.scans + cost.walks * path.names().len() as u64,
                            ..cost
                        };
                        conditions(test).into_iter().map(nested).fold(Cost::default(), Cost::plus)
                    }
                };
                Cost { walks: 1, scans: 1 + inner.scans, per_value: inner.per_value + inner.walks * COMPARE_STEPS }
            }
            // These parse each value. Regular expressions are not evaluated inside `apply`.
            _ => Cost { walks: 1, scans: 2, per_value: 8 * COMPARE_STEPS },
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

impl Filter {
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
