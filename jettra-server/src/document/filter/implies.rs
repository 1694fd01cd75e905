//! Implication between filters. A partial index can serve a query only if the query's filter implies the index's filter.
//! The test is conservative: it returns false unless it can prove the implication.

use std::cmp::Ordering;

use super::{Comparison, Condition, ElementTest, Filter, Operand, Test};
use crate::document::ValueModel;
use crate::document::path::Path;
use crate::document::sort::SortPart;
use crate::document::value;

impl Filter {
    /// Whether every document that matches this filter provably matches `other`.
    pub fn implies(&self, other: &Filter) -> bool {
        self.model == other.model && implies(&self.conjuncts(), other)
    }
}

/// Whether every document that satisfies all `conjuncts` is sure to match `filter`.
pub(crate) fn implies(conjuncts: &[&Test], filter: &Filter) -> bool {
    filter.conjuncts().into_iter().all(|wanted| implied(conjuncts, wanted, filter.model))
}

/// Whether every document that satisfies all `conjuncts` has a value at one of the paths of `keys`. `is_scalar` says
/// that no document has an array on them.
pub(crate) fn needs_one_of(conjuncts: &[&Test], keys: &[SortPart], model: ValueModel, is_scalar: bool) -> bool {
    conjuncts.iter().any(|test| keys.iter().any(|key| test.needs(key.path.text(), model, is_scalar)))
}

impl Test {
    /// Whether every match has a value at `path`.
    fn needs(&self, path: &str, model: ValueModel, is_scalar: bool) -> bool {
        let Test::At(at, condition) = self else { return false };
        match path.strip_prefix(at.text()) {
            Some("") => condition.excludes_missing(model, is_scalar || at.names().len() == 1),
            Some(rest) => rest.strip_prefix('.').is_some_and(|rest| condition.needs_in_element(rest, model)),
            None => false,
        }
    }
}

fn implied(own: &[&Test], wanted: &Test, model: ValueModel) -> bool {
    match wanted {
        Test::At(path, Condition::All(conditions)) => {
            conditions.iter().all(|condition| is_narrower(own, path, condition, model))
        }
        Test::At(path, condition) => is_narrower(own, path, condition, model),
        Test::Any(tests) => {
            tests.iter().any(|test| test.conjuncts().into_iter().all(|test| implied(own, test, model)))
                || is_there(own, wanted)
        }
        other => is_there(own, other),
    }
}

fn is_there(own: &[&Test], wanted: &Test) -> bool {
    let wanted = wanted.to_json();
    own.iter().any(|test| test.to_json() == wanted)
}

fn is_narrower(own: &[&Test], path: &Path, wanted: &Condition, model: ValueModel) -> bool {
    own.iter().any(|test| match test {
        Test::At(at, Condition::All(conditions)) if at == path => {
            conditions.iter().any(|own| own.implies(wanted, path, model))
        }
        Test::At(at, condition) => at == path && condition.implies(wanted, path, model),
        _ => false,
    })
}

impl Condition {
    /// Whether every matching array has an element with a value at `path`.
    fn needs_in_element(&self, path: &str, model: ValueModel) -> bool {
        match self {
            // A number may select from a nested array, which an index does not enter.
            _ if path.starts_with(|first: char| first.is_ascii_digit()) => false,
            Condition::All(parts) => parts.iter().any(|part| part.needs_in_element(path, model)),
            Condition::Element(test) if let ElementTest::Object(test) = &**test => {
                test.conjuncts().iter().any(|test| test.needs(path, model, false))
            }
            _ => false,
        }
    }

    fn implies(&self, wanted: &Condition, path: &Path, model: ValueModel) -> bool {
        let json = |condition: &Condition| Test::At(path.clone(), condition.clone()).to_json();
        match (self, wanted) {
            (_, Condition::Exists(true)) => self.excludes_missing(model, path.names().len() == 1),
            (Condition::Equal(value), Condition::Equal(wanted)) => value.equals(wanted.value()),
            (Condition::Equal(value), Condition::In(wanted)) => contains(wanted, value),
            (Condition::In(values), Condition::In(wanted)) => values.iter().all(|value| contains(wanted, value)),
            (Condition::In(values), Condition::Equal(wanted)) => {
                !values.is_empty() && values.iter().all(|value| value.equals(wanted.value()))
            }
            // Both conditions test the same values and elements, so equality with a value in a range implies the range.
            (Condition::Equal(value), Condition::Compare(comparison, bound)) if !value.is_null() => {
                comparison.holds(value.value(), bound)
            }
            (Condition::In(values), Condition::Compare(comparison, bound)) => {
                values.iter().all(|value| !value.is_null() && comparison.holds(value.value(), bound))
            }
            (Condition::Compare(own, value), Condition::Compare(wanted, bound))
                if !value.is_null() && !bound.is_null() =>
            {
                own.is_below() == wanted.is_below() && is_inside(*own, value, *wanted, bound)
            }
            (Condition::Date(own), Condition::Date(wanted)) => own.implies(wanted),
            _ => json(self) == json(wanted),
        }
    }

    /// Whether a missing field fails it. `is_direct` says that the path passes through no array.
    fn excludes_missing(&self, model: ValueModel, is_direct: bool) -> bool {
        match self {
            Condition::Equal(value) => !value.is_null(),
            Condition::In(values) => !values.iter().any(Operand::is_null),
            Condition::Compare(comparison, value) => !comparison.holds(model.value(b"null"), value),
            Condition::Date(date) => !date.accepts_null(),
            Condition::Exists(wanted) => *wanted,
            Condition::All(conditions) => {
                conditions.iter().any(|condition| condition.excludes_missing(model, is_direct))
            }
            Condition::Any(conditions) => {
                conditions.iter().all(|condition| condition.excludes_missing(model, is_direct))
            }
            Condition::Not(condition) => match &**condition {
                Condition::Exists(wanted) => !wanted,
                // A path through an empty array has no value and is not null either.
                _ if model.is_bson() && !is_direct => false,
                Condition::Equal(value) => value.is_null(),
                Condition::In(values) => values.iter().any(Operand::is_null),
                _ => false,
            },
            Condition::Bits(_)
            | Condition::Type(_)
            | Condition::Within(_)
            | Condition::Regex(_)
            | Condition::Size(_)
            | Condition::Remainder { .. }
            | Condition::Element(_) => true,
        }
    }
}

fn contains(values: &[Operand], value: &Operand) -> bool {
    values.iter().any(|one| one.equals(value.value()))
}

/// Whether the comparison `own` with `value` implies `wanted` with `bound`. Both must have the same direction.
fn is_inside(own: Comparison, value: &Operand, wanted: Comparison, bound: &Operand) -> bool {
    let is_nan = |operand: &Operand| operand.kind() == value::Kind::Number && super::is_nan(operand.bytes());
    if !value.kind().is_comparable(bound.kind()) || is_nan(value) != is_nan(bound) {
        return false;
    }
    match value.compare(bound.value()) {
        Ordering::Equal => wanted.takes_equal() || !own.takes_equal(),
        order => order.is_lt() == own.is_below(),
    }
}

impl Filter {
    /// The paths on which an index could serve this filter, each with a rank: 0 for equality and 2 for a range.
    pub(crate) fn useful_paths(&self) -> Vec<(&str, u8)> {
        fn rank(condition: &Condition) -> Option<u8> {
            match condition {
                Condition::Equal(_) | Condition::In(_) => Some(0),
                Condition::Compare(..) | Condition::Date(_) | Condition::Regex(_) => Some(2),
                Condition::All(conditions) => conditions.iter().filter_map(rank).min(),
                Condition::Not(negated) if matches!(**negated, Condition::Compare(..)) => Some(2),
                _ => None,
            }
        }
        let paths = self.conjuncts().into_iter().filter_map(|test| match test {
            Test::At(path, condition) if !path.is_id() => Some((path.text(), rank(condition)?)),
            _ => None,
        });
        paths.collect()
    }
}
