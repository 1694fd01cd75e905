//! Comparisons and logic, with three values.

use std::cmp::Ordering;

use bytes::Bytes;

use super::{Like, Scalar};
use crate::document::value::{self, Kind};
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
    pub fn new(constants: Vec<Option<Box<[u8]>>>) -> Constants {
        let count = constants.len();
        let mut values: Vec<Box<[u8]>> = constants.into_iter().flatten().collect();
        let has_null = values.len() < count;
        values.sort_by(|a, b| value::compare(a, b));
        values.dedup_by(|a, b| value::equal(a, b));
        Constants { values, has_null }
    }

    fn has(&self, value: &[u8]) -> bool {
        self.values.binary_search_by(|constant| value::compare(constant, value)).is_ok()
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
    fn holds(self, a: &[u8], b: &[u8]) -> bool {
        let order = value::kind(a).is_comparable(value::kind(b)).then(|| value::compare(a, b));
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
    pub fn holds(&self, operands: &[Scalar], row: &[Bytes]) -> Result<Option<bool>> {
        match (self, operands) {
            (Test::And, operands) => decided_by(false, operands, row),
            (Test::Or, operands) => decided_by(true, operands, row),
            (Test::Not, [one]) => Ok(one.truth(row)?.map(|truth| !truth)),
            (Test::IsNull, [one]) => Ok(Some(one.value(row)?.is_none())),
            (Test::Is(wanted), [one]) => Ok(Some(one.truth(row)? == *wanted)),
            (Test::Compare(relation), [a, b]) => {
                let Some(a) = a.value(row)? else { return Ok(None) };
                Ok(b.value(row)?.map(|b| relation.holds(&a, &b)))
            }
            (Test::Between, [one, low, high]) => {
                let Some(one) = one.value(row)? else { return Ok(None) };
                let above = low.value(row)?.map(|low| Relation::GreaterOrEqual.holds(&one, &low));
                let below = high.value(row)?.map(|high| Relation::LessOrEqual.holds(&one, &high));
                Ok(if above == Some(false) || below == Some(false) { Some(false) } else { above.and(below) })
            }
            (Test::Like(like), [text, pattern]) => {
                let Some(text) = text.value(row)? else { return Ok(None) };
                like.holds(&text, pattern, row)
            }
            (Test::AnyOf(relation), [one, array]) => {
                let (Some(one), Some(array)) = (one.value(row)?, array.value(row)?) else { return Ok(None) };
                let holds = value::elements(&array).any(|element| element != b"null" && relation.holds(&one, element));
                let has_null =
                    || value::kind(&array) == Kind::Array && value::elements(&array).any(|element| element == b"null");
                Ok(if holds || !has_null() { Some(holds) } else { None })
            }
            (Test::In(constants), [one, others @ ..]) => {
                let Some(one) = one.value(row)? else { return Ok(None) };
                if constants.has(&one) {
                    return Ok(Some(true));
                }
                let mut has_null = constants.has_null;
                for other in others {
                    match other.value(row)? {
                        Some(other) if value::equal(&one, &other) => return Ok(Some(true)),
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
fn decided_by(decisive: bool, operands: &[Scalar], row: &[Bytes]) -> Result<Option<bool>> {
    let mut result = Some(!decisive);
    for operand in operands {
        match operand.truth(row)? {
            Some(truth) if truth == decisive => return Ok(Some(decisive)),
            Some(_) => {}
            None => result = None,
        }
    }
    Ok(result)
}
