//! Comparisons and logic, with three values.

use std::cmp::Ordering;

use bytes::Bytes;

use super::{Like, Scalar};
use crate::document::ValueModel;
use crate::document::value::{Kind, Value};
use crate::error::{Error, Result};

/// What may hold for operands, or not, or be unknown.
#[derive(Debug, Clone, PartialEq)]
pub(in crate::dialect) enum Test {
    /// All of them are true.
    And,
    /// One of them is true.
    Or,
    /// The one is false.
    Not,
    /// The first one is to the second one as said.
    Compare(Relation),
    /// The first one is neither less than the second one nor greater than the third one.
    Between,
    /// The first one is one of the constants, or of the other operands.
    In(Constants),
    /// The first one, a text, fits the second one.
    Like(Like),
    IsNull,
    /// The one is known to be so, or, with `None`, to be unknown: `IS TRUE`, `IS FALSE`, `IS UNKNOWN`.
    Is(Option<bool>),
    /// The first one is so to an element of the second one, an array.
    AnyOf(Relation),
    /// The subquery with this number returns the operand (`IN`), or without an operand any row (`EXISTS`). It is replaced
    /// by its result before the statement runs.
    Subquery(usize),
}

/// How two values are to each other.
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub(in crate::dialect) enum Relation {
    Equal,
    NotEqual,
    Less,
    LessOrEqual,
    Greater,
    GreaterOrEqual,
}

/// The constants of an `IN`.
#[derive(Debug, Clone, PartialEq, Default)]
pub(in crate::dialect) struct Constants {
    /// In order, each once.
    pub values: Vec<Box<[u8]>>,
    pub has_null: bool,
}

impl Constants {
    pub fn new(constants: Vec<Option<Box<[u8]>>>, model: ValueModel) -> Constants {
        let count = constants.len();
        let mut values: Vec<Box<[u8]>> = constants.into_iter().flatten().collect();
        let has_null = values.len() < count;
        values.sort_by(|a, b| model.value(a).compare(model.value(b)));
        values.dedup_by(|a, b| model.value(a).equals(model.value(b)));
        Constants { values, has_null }
    }

    fn has(&self, value: Value<'_>) -> bool {
        self.values.binary_search_by(|constant| value.model().value(constant).compare(value)).is_ok()
    }
}

impl Relation {
    /// The relation of the second value to the first one.
    pub fn turned(self) -> Relation {
        match self {
            Relation::Equal | Relation::NotEqual => self,
            Relation::Less => Relation::Greater,
            Relation::LessOrEqual => Relation::GreaterOrEqual,
            Relation::Greater => Relation::Less,
            Relation::GreaterOrEqual => Relation::LessOrEqual,
        }
    }

    /// Whether `a` is so to `b`. Values of different types are neither equal nor in any order.
    fn holds(self, a: Value<'_>, b: Value<'_>) -> bool {
        let order = a.kind().is_comparable(b.kind()).then(|| a.compare(b));
        match self {
            Relation::Equal => order == Some(Ordering::Equal),
            Relation::NotEqual => order != Some(Ordering::Equal),
            Relation::Less => order == Some(Ordering::Less),
            Relation::LessOrEqual => order.is_some_and(Ordering::is_le),
            Relation::Greater => order == Some(Ordering::Greater),
            Relation::GreaterOrEqual => order.is_some_and(Ordering::is_ge),
        }
    }
}

impl Test {
    /// Whether it holds; `None` where that is unknown.
    pub fn holds(&self, operands: &[Scalar], row: &[Bytes], model: ValueModel) -> Result<Option<bool>> {
        match (self, operands) {
            (Test::And, operands) => decided_by(false, operands, row, model),
            (Test::Or, operands) => decided_by(true, operands, row, model),
            (Test::Not, [one]) => Ok(one.truth(row, model)?.map(|truth| !truth)),
            (Test::IsNull, [one]) => Ok(Some(one.value(row, model)?.is_none())),
            (Test::Is(wanted), [one]) => Ok(Some(one.truth(row, model)? == *wanted)),
            (Test::Compare(relation), [a, b]) => {
                let Some(a) = a.value(row, model)? else { return Ok(None) };
                Ok(b.value(row, model)?.map(|b| relation.holds(model.value(&a), model.value(&b))))
            }
            (Test::Between, [one, low, high]) => {
                let Some(one) = one.value(row, model)? else { return Ok(None) };
                let above = low
                    .value(row, model)?
                    .map(|low| Relation::GreaterOrEqual.holds(model.value(&one), model.value(&low)));
                let below = high
                    .value(row, model)?
                    .map(|high| Relation::LessOrEqual.holds(model.value(&one), model.value(&high)));
                Ok(if above == Some(false) || below == Some(false) { Some(false) } else { above.and(below) })
            }
            (Test::Like(like), [text, pattern]) => {
                let Some(text) = text.value(row, model)? else { return Ok(None) };
                like.holds(model.value(&text), pattern, row)
            }
            (Test::AnyOf(relation), [one, array]) => {
                let (Some(one), Some(array)) = (one.value(row, model)?, array.value(row, model)?) else {
                    return Ok(None);
                };
                let holds = model
                    .value(&array)
                    .elements()
                    .any(|element| element != b"null" && relation.holds(model.value(&one), element));
                let has_null = || {
                    model.value(&array).kind() == Kind::Array
                        && model.value(&array).elements().any(|element| element == b"null")
                };
                Ok(if holds || !has_null() { Some(holds) } else { None })
            }
            (Test::In(constants), [one, others @ ..]) => {
                let Some(one) = one.value(row, model)? else { return Ok(None) };
                if constants.has(model.value(&one)) {
                    return Ok(Some(true));
                }
                let mut has_null = constants.has_null;
                for other in others {
                    match other.value(row, model)? {
                        Some(other) if model.value(&one).equals(model.value(&other)) => return Ok(Some(true)),
                        Some(_) => {}
                        None => has_null = true,
                    }
                }
                Ok(if has_null { None } else { Some(false) })
            }
            _ => Err(Error::internal(format!("{self:?} has {} operands", operands.len()))),
        }
    }
}

/// `decisive` as soon as one operand is that; else unknown where one is, else the opposite.
fn decided_by(decisive: bool, operands: &[Scalar], row: &[Bytes], model: ValueModel) -> Result<Option<bool>> {
    let mut result = Some(!decisive);
    for operand in operands {
        match operand.truth(row, model)? {
            Some(truth) if truth == decisive => return Ok(Some(decisive)),
            Some(_) => {}
            None => result = None,
        }
    }
    Ok(result)
}
