//! The definition of a SQL function, and typed access to its arguments.

use std::borrow::Cow;

use bytes::Bytes;

use super::{Evaluated, Scalar};
use crate::document::ValueModel;
use crate::document::decimal::Decimal;
use crate::document::json::push_string;
use crate::document::place::quoted;
use crate::document::table::Entry;
use crate::document::value::{Kind, Value};
use crate::error::{Error, Result};

/// The result of a strict function, as JSON; `None` is NULL.
pub(super) type Returned = Result<Option<Vec<u8>>>;

/// How a function is called.
#[derive(Debug)]
pub(in crate::dialect) struct Definition {
    pub min_arguments: usize,
    pub max_arguments: usize,
    /// The position of the argument that is the statement's time if it is `'now'` or omitted.
    pub time_argument: Option<usize>,
    pub body: Body,
}

#[derive(Debug, Clone, Copy)]
pub(in crate::dialect) enum Body {
    /// Called only if no argument is NULL.
    Strict(fn(&Arguments<'_>) -> Returned),
    /// Evaluates its arguments itself.
    Lazy(for<'a> fn(&'a [Scalar], &'a [Bytes], ValueModel) -> Result<Evaluated<'a>>),
}

impl PartialEq for Entry<Definition> {
    fn eq(&self, other: &Self) -> bool {
        self.name == other.name
    }
}

/// The arguments of a strict function.
pub(in crate::dialect) struct Arguments<'a> {
    /// The function or operator, for error messages.
    pub name: &'static str,
    pub values: Vec<Cow<'a, [u8]>>,
    pub model: ValueModel,
}

impl Arguments<'_> {
    pub fn has(&self, n: usize) -> bool {
        n < self.values.len()
    }

    pub fn value(&self, n: usize) -> Value<'_> {
        self.model.value(self.values.get(n).map_or(b"null", |value| value))
    }

    pub fn text(&self, n: usize) -> Result<Cow<'_, str>> {
        let json = self.value(n);
        if json.kind() == Kind::String { Ok(json.text()) } else { Err(self.wrong_type("text", n)) }
    }

    pub fn number(&self, n: usize) -> Result<Decimal> {
        let json = self.value(n);
        if json.kind() == Kind::Number { Decimal::of(&json) } else { Err(self.wrong_type("numbers", n)) }
    }

    pub fn integer(&self, n: usize) -> Result<i64> {
        self.value(n).integer().ok_or_else(|| self.wrong_type("an integer here", n))
    }

    pub fn error(&self, message: impl std::fmt::Display) -> Error {
        Error::bad_request(format!("{} {message}", self.name))
    }

    fn wrong_type(&self, wanted: &str, n: usize) -> Error {
        self.error(format_args!("takes {wanted}, not {}; convert it with CAST", quoted(self.value(n))))
    }
}

/// Text as the result of a function.
pub(super) fn text(text: &str) -> Returned {
    let mut json = Vec::with_capacity(text.len() + 2);
    push_string(&mut json, text);
    Ok(Some(json))
}

/// A number as the result of a function.
pub(super) fn number(number: impl Into<Decimal>) -> Returned {
    Ok(Some(number.into().to_json()))
}
