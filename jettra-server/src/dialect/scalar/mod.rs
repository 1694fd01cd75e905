//! Scalar expressions of SQL: what they are worth for one row.
//!
//! A value is compact JSON, as it stands in a document or as it was worked out. NULL is no value: neither JSON's `null`
//! nor what is missing is one. Logic has three values: true, false, and unknown, which is NULL.
//!
//! - `test`: comparisons and logic; `like`: patterns
//! - `function`: arithmetic and calls; `library`, `dates`: the named functions, with their `arguments`; `cast`: types
//! - `superset`: the filter that every document passes for which an expression is true, for the sake of indexes

mod arguments;
mod cast;
mod dates;
mod function;
mod library;
mod like;
mod superset;
mod test;

use std::borrow::Cow;

use bytes::Bytes;

pub(super) use cast::{Type, number};
pub(super) use function::{Function, Operator};
pub(super) use library::FUNCTIONS;
pub(super) use like::Like;
pub(super) use superset::superset;
pub(super) use test::{Constants, Relation, Test};

use crate::document::path::Path;
use crate::document::{Value, ValueModel};
use crate::error::Result;

/// What an expression is worth; `None` is NULL.
pub(super) type Evaluated<'a> = Option<Cow<'a, [u8]>>;

/// An expression whose names are resolved. A row has a value for each place: a document, or what was worked out for a
/// group; an empty one is NULL.
#[derive(Debug, Clone, PartialEq)]
pub(super) enum Scalar {
    Literal(Option<Box<[u8]>>),
    /// What stands at a path of the document at this place, without a look into arrays.
    Field {
        place: usize,
        path: Path,
    },
    /// What stands at this place, as a whole.
    Whole(usize),
    Call(Function, Vec<Scalar>),
    Test(Test, Vec<Scalar>),
}

impl Scalar {
    /// A text as a constant.
    pub fn text(text: &str) -> Scalar {
        let mut json = Vec::with_capacity(text.len() + 2);
        crate::document::json::push_string(&mut json, text);
        Scalar::Literal(Some(json.into()))
    }

    /// A constant, given as checked, compact JSON.
    pub fn literal(json: Vec<u8>) -> Scalar {
        Scalar::Literal((json != b"null").then(|| json.into()))
    }

    /// What it is worth for a row.
    ///
    /// # Errors
    /// `bad_request` where it cannot be worked out: a text where a number is wanted, a division by 0, too many digits.
    pub fn value<'a>(&'a self, row: &'a [Bytes], model: ValueModel) -> Result<Evaluated<'a>> {
        let found = match self {
            Scalar::Literal(value) => value.as_deref(),
            Scalar::Field { place, path } => {
                row.get(*place).and_then(|document| path.value(model.value(document))).map(Value::bytes)
            }
            Scalar::Whole(place) => row.get(*place).map(|value| &**value).filter(|value| !value.is_empty()),
            Scalar::Call(function, operands) => return function.apply(operands, row, model),
            Scalar::Test(test, operands) => {
                test.holds(operands, row, model)?.map(|truth| if truth { &b"true"[..] } else { b"false" })
            }
        };
        Ok(found.filter(|value| *value != b"null").map(Cow::Borrowed))
    }

    /// Whether it is true for a row; `None` where that is unknown. A value that is neither true nor false says nothing: so
    /// that `NOT deleted` does not mean documents in which that is a number.
    pub fn truth(&self, row: &[Bytes], model: ValueModel) -> Result<Option<bool>> {
        match self {
            Scalar::Test(test, operands) => test.holds(operands, row, model),
            other => Ok(other.value(row, model)?.and_then(|value| match &*value {
                b"true" => Some(true),
                b"false" => Some(false),
                _ => None,
            })),
        }
    }

    /// Whether it is true for a row, and neither false nor unknown.
    pub fn is_true(&self, row: &[Bytes], model: ValueModel) -> Result<bool> {
        Ok(self.truth(row, model)? == Some(true))
    }

    fn operands(&self) -> &[Scalar] {
        match self {
            Scalar::Call(_, operands) | Scalar::Test(_, operands) => operands,
            Scalar::Literal(_) | Scalar::Field { .. } | Scalar::Whole(_) => &[],
        }
    }

    /// What it is made of, one level below.
    pub fn operands_mut(&mut self) -> &mut [Scalar] {
        match self {
            Scalar::Call(_, operands) | Scalar::Test(_, operands) => operands,
            Scalar::Literal(_) | Scalar::Field { .. } | Scalar::Whole(_) => &mut [],
        }
    }

    /// Whether `wanted` says yes to it or to a part of it.
    pub fn has(&self, wanted: &dyn Fn(&Scalar) -> bool) -> bool {
        wanted(self) || self.operands().iter().any(|part| part.has(wanted))
    }

    /// Bytes that it takes, about.
    pub fn size(&self) -> usize {
        let own = if let Scalar::Literal(Some(json)) = self { json.len() } else { 0 };
        size_of::<Scalar>() + own + self.operands().iter().map(Scalar::size).sum::<usize>()
    }

    /// Whether it is the `_id` of a document.
    pub fn is_id(&self) -> bool {
        matches!(self, Scalar::Field { path, .. } if path.is_id())
    }

    /// Whether its value depends on the row or on a subquery.
    pub fn reads_row(&self) -> bool {
        self.has(&|part| matches!(part, Scalar::Field { .. } | Scalar::Whole(_) | Scalar::Test(Test::Subquery(_), _)))
    }

    /// The same, worked out already where it does not depend on the row.
    ///
    /// # Errors
    /// As [`Scalar::value`].
    pub fn folded(self, model: ValueModel) -> Result<Scalar> {
        if matches!(self, Scalar::Literal(_)) || self.reads_row() {
            return Ok(self);
        }
        let value = self.value(&[], model)?.map(|value| value.into_owned().into());
        Ok(Scalar::Literal(value))
    }
}
