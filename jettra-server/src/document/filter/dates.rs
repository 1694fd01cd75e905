//! Conditions that contain date literals. They compare instants, however the stored string is spelled.

use super::operand::{Comparison, Operand, is_in};
use crate::document::Value;
use crate::document::date::Moment;
use crate::document::date::literal;

/// A condition with at least one date literal.
#[derive(Debug, Clone)]
pub(crate) enum DateCondition {
    /// The value is a date string that compares so with the instant.
    Compare(Comparison, Moment),
    /// The value equals one of the operands.
    In(DateOperands),
}

/// The operands of an equality or `$in`, some of which are or contain date literals.
#[derive(Debug, Clone)]
pub(crate) struct DateOperands {
    /// All operands as they were written.
    pub written: Vec<Operand>,
    /// The operands without a literal, sorted.
    pub plain: Vec<Operand>,
    /// The other operands in canonical form, sorted.
    pub dated: Vec<Operand>,
}

impl DateCondition {
    /// Whether one value satisfies the condition.
    pub(super) fn is_met_by(&self, value: Value<'_>) -> bool {
        match self {
            DateCondition::Compare(comparison, bound) => {
                literal::instant(value).is_some_and(|instant| comparison.accepts(instant.cmp(bound)))
            }
            DateCondition::In(set) => {
                is_in(&set.plain, value) || is_in(&set.dated, value.model().value(&literal::canonical(value)))
            }
        }
    }

    /// Whether null, and therefore a missing value, satisfies the condition.
    pub fn accepts_null(&self) -> bool {
        matches!(self, DateCondition::In(set) if set.plain.first().is_some_and(Operand::is_null))
    }

    /// Whether every value that satisfies this condition certainly satisfies `wanted`.
    pub(super) fn implies(&self, wanted: &DateCondition) -> bool {
        match (self, wanted) {
            (DateCondition::Compare(own, instant), DateCondition::Compare(wanted, bound)) => {
                let is_inside = wanted.accepts(instant.cmp(bound)) || (instant == bound && !own.takes_equal());
                own.is_below() == wanted.is_below() && is_inside
            }
            (DateCondition::In(own), DateCondition::In(wanted)) => {
                own.plain.iter().all(|operand| is_in(&wanted.plain, operand.value()))
                    && own.dated.iter().all(|operand| is_in(&wanted.dated, operand.value()))
            }
            (DateCondition::In(own), wanted) => {
                own.plain.iter().chain(&own.dated).all(|operand| wanted.is_met_by(operand.value()))
            }
            (DateCondition::Compare(..), DateCondition::In(_)) => false,
        }
    }
}

/// Sorts operands and removes duplicates.
pub(crate) fn sorted(mut operands: Vec<Operand>) -> Vec<Operand> {
    operands.sort_by(|a, b| a.compare(b.value()));
    operands.dedup_by(|a, b| a.equals(b.value()));
    operands
}
