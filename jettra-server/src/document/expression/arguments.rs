//! What an operator sees: its arguments, worked out when it asks for them, and the variables around it.

use std::borrow::Cow;
use std::cell::Cell;

use super::{Call, Coercion, Node, Value, is_true};
use crate::document::decimal::Decimal;
use crate::document::filter::{Pattern, quoted};
use crate::document::json::push_string;
use crate::document::number::Number;
use crate::document::value::{self, Kind};
use crate::document::{date_literal, numeric_id};
use crate::error::{Error, Result};

/// Bytes that all expressions of a request may go through for one document: loops inside loops have to end in a time.
pub(super) const MOST_WORK: usize = 256 << 20;

/// An operator of a family's table.
#[derive(Debug)]
pub(super) struct Operator {
    pub name: &'static str,
    pub takes: Takes,
    pub run: Run,
}

/// Works an operator out.
pub(super) type Run = for<'a, 'w> fn(Arguments<'a, 'w>) -> Result<Value<'a>>;

/// What may stand behind an operator's name.
#[derive(Debug, Clone, Copy)]
pub(super) enum Takes {
    /// So many values, at least and at most; a single one needs no list.
    List(usize, usize),
    /// An object with these members, of which so many must be there.
    Members(&'static [&'static str], usize),
    /// Either, with the members in this order.
    Both(&'static [&'static str], usize),
    /// Members, of which `cond` and `in` see these variables; `as` gives a single one another name.
    Loop(&'static [&'static str], usize, &'static [&'static str]),
    /// Those of `$switch`: the default, then in turn a case and its value.
    Branches,
}

/// Any number of values.
pub(super) const MANY: usize = usize::MAX;

/// An operator that takes a list.
pub(super) const fn list(name: &'static str, least: usize, most: usize, run: Run) -> Operator {
    Operator { name, takes: Takes::List(least, most), run }
}

/// A variable, and those that were there before.
#[derive(Debug, Clone, Copy)]
pub(super) struct Variable<'a> {
    value: Option<&'a [u8]>,
    outer: Option<&'a Variable<'a>>,
}

/// What is worked on.
#[derive(Debug, Clone, Copy)]
pub(super) struct Scope<'a, 'w> {
    pub document: &'a [u8],
    variables: Option<&'a Variable<'a>>,
    /// Bytes gone through.
    work: &'w Cell<usize>,
}

impl<'a, 'w> Scope<'a, 'w> {
    pub fn new(document: &'a [u8], work: &'w Cell<usize>) -> Self {
        Scope { document, variables: None, work }
    }

    /// The variable that so many others came after.
    pub fn variable(&self, later: usize) -> Option<&'a [u8]> {
        let variable = (0..later).try_fold(self.variables?, |variable, _| variable.outer)?;
        variable.value
    }

    /// Notes that so many bytes were gone through.
    pub fn note(&self, bytes: usize) -> Result<()> {
        self.work.set(self.work.get().saturating_add(bytes + 1));
        if self.work.get() <= MOST_WORK {
            return Ok(());
        }
        Err(Error::too_large("the expression goes through too much for one document: let it loop over fewer elements"))
    }
}

/// The arguments of an operator.
#[derive(Debug, Clone, Copy)]
pub(super) struct Arguments<'a, 'w> {
    pub call: &'a Call,
    pub scope: Scope<'a, 'w>,
}

impl<'a, 'w> Arguments<'a, 'w> {
    pub fn count(&self) -> usize {
        self.call.arguments.len()
    }

    fn node(&self, n: usize) -> Option<&'a Node> {
        self.call.arguments.get(n)?.as_ref()
    }

    /// Whether the argument was written at all.
    pub fn is_written(&self, n: usize) -> bool {
        self.node(n).is_some()
    }

    pub fn value(&self, n: usize) -> Result<Value<'a>> {
        self.node(n).map_or(Ok(None), |node| node.evaluate(self.scope))
    }

    /// Converts an argument of a comparison to the form in which it is compared.
    pub fn comparable<'v>(&self, value: &'v [u8]) -> Cow<'v, [u8]> {
        match self.call.coercion {
            Coercion::None => Cow::Borrowed(value),
            Coercion::Dates => Cow::Owned(date_literal::canonical(value)),
            Coercion::Ids => numeric_id::of(value),
        }
    }

    /// A value that is neither missing nor null.
    pub fn given(&self, n: usize) -> Result<Value<'a>> {
        Ok(self.value(n)?.filter(|value| &**value != b"null"))
    }

    pub fn is_true(&self, n: usize) -> Result<bool> {
        Ok(is_true(self.value(n)?.as_deref()))
    }

    /// A value of one type, or none where it is missing or null.
    fn typed(&self, n: usize, kind: Kind, wanted: &str) -> Result<Value<'a>> {
        let value = self.given(n)?;
        match &value {
            Some(found) if value::kind(found) != kind => Err(self.wrong(wanted, Some(found))),
            _ => Ok(value),
        }
    }

    pub fn number(&self, n: usize) -> Result<Option<Decimal>> {
        self.typed(n, Kind::Number, "numbers")?.map(|value| Decimal::of(&value)).transpose()
    }

    /// A whole number; of more than 19 digits the nearest there is.
    pub fn whole(&self, n: usize) -> Result<Option<i64>> {
        let Some(value) = self.typed(n, Kind::Number, "whole numbers")? else { return Ok(None) };
        let number = Number::of(&value);
        if !number.is_whole() {
            return Err(self.wrong("whole numbers", Some(&value)));
        }
        Ok(Some(number.to_i64().unwrap_or(if number.is_negative() { i64::MIN } else { i64::MAX })))
    }

    pub fn text(&self, n: usize) -> Result<Option<Cow<'a, str>>> {
        Ok(self.typed(n, Kind::String, "strings")?.map(|value| match value {
            Cow::Borrowed(value) => value::text(value),
            Cow::Owned(value) => Cow::Owned(value::text(&value).into_owned()),
        }))
    }

    pub fn array(&self, n: usize) -> Result<Value<'a>> {
        self.typed(n, Kind::Array, "arrays")
    }

    /// That of `$regexMatch`.
    pub fn pattern(&self) -> Option<&'a Pattern> {
        self.call.pattern.as_ref()
    }

    /// A further variable for [`Arguments::seeing`].
    pub fn variable<'b>(&self, value: Option<&'b [u8]>) -> Variable<'b>
    where
        'a: 'b,
    {
        Variable { value, outer: self.scope.variables }
    }

    /// The same arguments, which see a further variable.
    pub fn seeing<'b>(&self, variable: &'b Variable<'b>) -> Arguments<'b, 'w>
    where
        'a: 'b,
    {
        Arguments { call: self.call, scope: Scope { variables: Some(variable), ..self.scope } }
    }

    /// `bad_request` with the operator's name before the message, and its place.
    pub fn error(&self, message: impl std::fmt::Display) -> Error {
        self.call.error(message)
    }

    /// The same for an argument of a wrong type.
    pub fn wrong(&self, wanted: &str, found: Option<&[u8]>) -> Error {
        let found = found.map_or_else(|| "what is missing".to_owned(), quoted);
        self.error(format_args!("takes {wanted}, not {found}"))
    }
}

pub(super) fn null<'a>() -> Result<Value<'a>> {
    Ok(Some(Cow::Borrowed(b"null")))
}

pub(super) fn truth<'a>(value: bool) -> Result<Value<'a>> {
    Ok(Some(Cow::Borrowed(if value { b"true" } else { b"false" })))
}

pub(super) fn number<'a>(value: impl Into<Decimal>) -> Result<Value<'a>> {
    Ok(Some(Cow::Owned(value.into().to_json())))
}

/// The number of elements or characters.
pub(super) fn count<'a>(value: usize) -> Result<Value<'a>> {
    Ok(Some(Cow::Owned(value.to_string().into_bytes())))
}

pub(super) fn text<'a>(value: &str) -> Result<Value<'a>> {
    let mut out = Vec::with_capacity(value.len() + 2);
    push_string(&mut out, value);
    Ok(Some(Cow::Owned(out)))
}
