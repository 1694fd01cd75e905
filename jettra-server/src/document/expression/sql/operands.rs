//! The evaluated arguments of a strict function, which yields NULL if one of them is NULL.

use std::borrow::Cow;

use crate::document::ValueModel;
use crate::document::expression::Evaluated;
use crate::document::expression::arguments::{Arguments, truth};
use crate::document::number::numeric::Numeric;
use crate::document::parsing::context::quoted;
use crate::document::value::{Kind, Value};
use crate::error::{Error, Result};

/// The result of a strict function.
pub(super) type Returned = Result<Evaluated<'static>>;

/// The body of a strict function.
pub(super) type Strict = fn(&Operands<'_>) -> Returned;

/// Arguments of which none is NULL.
pub(crate) struct Operands<'a> {
    /// The function or operator, for error messages.
    pub name: &'static str,
    pub values: Vec<Cow<'a, [u8]>>,
    pub model: ValueModel,
}

/// Evaluates the arguments up to the first NULL, and calls `run` if there is none.
pub(super) fn unless_null(
    name: &'static str,
    args: Arguments<'_, '_>,
    run: impl FnOnce(&Operands<'_>) -> Returned,
) -> Returned {
    let mut values = Vec::with_capacity(args.count());
    for n in 0..args.count() {
        let Some(value) = args.value(n)? else { return Ok(None) };
        values.push(value);
    }
    run(&Operands { name, values, model: args.model() })
}

impl Operands<'_> {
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

    pub fn number(&self, n: usize) -> Result<Numeric> {
        let json = self.value(n);
        if json.kind() == Kind::Number { Numeric::of(json) } else { Err(self.wrong_type("numbers", n)) }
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

/// True, false or NULL as a result.
pub(super) fn ternary<'a>(value: Option<bool>) -> Result<Evaluated<'a>> {
    value.map_or(Ok(None), truth)
}
