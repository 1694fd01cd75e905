//! The interface of operators: their table entries, their lazily evaluated arguments, and the variables in scope.

use std::borrow::Cow;
use std::cell::Cell;

use bytes::Bytes;
use jettra_client::wire::ErrorCode;

use super::slot::Slot;
use super::{Call, Coercion, Evaluated, Node, is_true};
use crate::document::budget::combining_marks::combining_mark_steps;
use crate::document::budget::steps::StepBudget;
use crate::document::collation::COLLATION_SCANS;
use crate::document::date::literal;
use crate::document::json::push_string;
use crate::document::model::caused_by;
use crate::document::number::Number;
use crate::document::number::numeric::Numeric;
use crate::document::parsing::context::quoted;
use crate::document::parsing::numeric_id;
use crate::document::value::compose::{self, ArrayWriter};
use crate::document::value::{Kind, Value};
use crate::document::{Collation, ValueModel};
use crate::error::{Error, Result, ValueFault};
use crate::feature;
use crate::replay;

/// The bytes that all expressions of a request may process for one document. This limits the time of nested loops.
pub(super) const MAX_WORK: usize = 256 << 20;

/// A row of an operator table.
#[derive(Debug)]
pub(super) struct Operator {
    pub name: &'static str,
    /// The description in the reference page.
    #[cfg_attr(not(test), allow(dead_code))]
    pub summary: &'static str,
    pub takes: Takes,
    pub yields: Yields,
    pub run: Run,
}

/// What the parser knows about a result. A comparison with a date compares instants instead of text.
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub(super) enum Yields {
    Other,
    Date,
    /// One of the arguments or of their elements.
    Argument,
    NumberOrDate,
}

impl Operator {
    pub const fn yielding(self, yields: Yields) -> Operator {
        Operator { yields, ..self }
    }
}

/// Evaluates an operator.
pub(super) type Run = for<'a, 'w> fn(Arguments<'a, 'w>) -> Result<Evaluated<'a>>;

/// The form of an operator's arguments.
#[derive(Debug, Clone, Copy)]
pub(super) enum Takes {
    /// A list with this minimum and maximum length. A single argument needs no brackets.
    List(usize, usize),
    /// An object with these members, and the number of leading members that are required.
    Members(&'static [&'static str], usize),
    /// Like `Members`, or a list of the same arguments in this order.
    Both(&'static [&'static str], usize),
    /// Like `Members`, followed by the variables that are visible in `cond` and `in`. `as` renames a single variable.
    Loop(&'static [&'static str], usize, &'static [&'static str]),
    /// The arguments of `$switch`: the default, followed by the condition and the value of each branch.
    Branches,
    /// Those of `$let`: the value of each variable, then the body.
    Variables,
    /// `input`, `regex` and `options`. A constant pattern is compiled once.
    Pattern,
    /// `input` and `sortBy`, which is parsed once.
    Order,
}

/// Any number of values.
pub(super) const MANY: usize = usize::MAX;

pub(super) const fn operator(name: &'static str, takes: Takes, summary: &'static str, run: Run) -> Operator {
    Operator { name, summary, takes, yields: Yields::Other, run }
}

/// An operator that takes a list of `least` to `most` values.
pub(super) const fn list(name: &'static str, least: usize, most: usize, summary: &'static str, run: Run) -> Operator {
    operator(name, Takes::List(least, most), summary, run)
}

/// An operator that takes named arguments, of which the first `required` must be present.
pub(super) const fn named(
    name: &'static str,
    members: &'static [&'static str],
    required: usize,
    summary: &'static str,
    run: Run,
) -> Operator {
    operator(name, Takes::Members(members, required), summary, run)
}

/// The value of a variable, linked to the variables of the enclosing scopes.
#[derive(Debug, Clone, Copy)]
pub(super) struct Variable<'a> {
    value: Option<&'a [u8]>,
    outer: Option<&'a Variable<'a>>,
    /// The invariants of the loop whose first variable this is.
    slots: &'a [Slot],
}

impl<'a> Variable<'a> {
    pub fn outermost(value: &'a [u8]) -> Self {
        Variable { value: Some(value), outer: None, slots: &[] }
    }

    pub fn with_slots(self, slots: &'a [Slot]) -> Self {
        Variable { slots, ..self }
    }
}

/// The input of an evaluation.
#[derive(Debug, Clone, Copy)]
pub(super) struct Scope<'a, 'w> {
    pub document: Value<'a>,
    pub collation: &'a Collation,
    /// The columns of the row after `document`, which is column 0.
    other_columns: &'a [Bytes],
    variables: Option<&'a Variable<'a>>,
    /// Bytes gone through.
    work: &'w Cell<usize>,
    /// Whether a computed string is charged for its runs of combining marks.
    prices_marks: bool,
    /// Whether [`Scope::note_ignored`] counts an abandoned value.
    prices_abandoned: bool,
}

impl<'a, 'w> Scope<'a, 'w> {
    pub fn new(document: Value<'a>, collation: &'a Collation, work: &'w Cell<usize>) -> Self {
        Scope {
            document,
            collation,
            other_columns: &[],
            variables: None,
            work,
            prices_marks: false,
            prices_abandoned: false,
        }
    }

    /// The same scope inside `apply`, with the prices of that budget.
    pub fn with_prices_of(self, budget: &StepBudget) -> Self {
        let is_strict = budget.has(feature::SCHEMA_DIALECT);
        Scope { prices_marks: is_strict && !self.collation.is_simple(), prices_abandoned: is_strict, ..self }
    }

    /// Counts the work behind an `error` that the evaluation ignores. A value is counted when it is complete, so one that was
    /// abandoned at its maximum length has not been.
    pub fn note_ignored(&self, error: &Error) -> Result<()> {
        if self.prices_abandoned && error.code() == ErrorCode::TooLarge {
            // At 32 steps for a byte, this is the price of an abandoned result.
            self.note(compose::MAX_VALUE_BYTES / 4)?;
        }
        Ok(())
    }

    /// Charges for collating a computed value, which can have longer runs of combining marks than any input.
    pub fn note_computed(&self, value: &[u8]) -> Result<()> {
        let steps = if self.prices_marks { combining_mark_steps(value) } else { 0 };
        if steps == 0 {
            return Ok(());
        }
        self.note(usize::try_from(steps / COLLATION_SCANS).unwrap_or(MAX_WORK))
    }

    pub fn with_columns(self, other_columns: &'a [Bytes]) -> Self {
        Scope { other_columns, ..self }
    }

    pub fn with_variable(self, variable: &'a Variable<'a>) -> Self {
        Scope { variables: Some(variable), ..self }
    }

    pub fn column(&self, n: usize) -> Option<Value<'a>> {
        let Some(other) = n.checked_sub(1) else { return Some(self.document) };
        self.other_columns.get(other).map(|column| self.document.model().value(column))
    }

    /// The value of a variable, counted outward from the innermost one, which is 0.
    pub fn variable(&self, later: usize) -> Option<&'a [u8]> {
        self.binding(later)?.value
    }

    pub fn slot(&self, variable: usize, slot: usize) -> Option<&'a Slot> {
        self.binding(variable)?.slots.get(slot)
    }

    fn binding(&self, later: usize) -> Option<&'a Variable<'a>> {
        (0..later).try_fold(self.variables?, |variable, _| variable.outer)
    }

    /// Charges `bytes` of work, and fails beyond [`MAX_WORK`].
    pub fn note(&self, bytes: usize) -> Result<()> {
        self.work.set(self.work.get().saturating_add(bytes + 1));
        if self.work.get() <= MAX_WORK {
            return Ok(());
        }
        Err(Error::too_large("the expression exceeds the work limit for one document: loop over fewer elements"))
    }
}

/// The arguments of one operator call. Each is evaluated only when the operator requests it.
#[derive(Debug, Clone, Copy)]
pub(super) struct Arguments<'a, 'w> {
    pub call: &'a Call,
    pub scope: Scope<'a, 'w>,
}

impl<'a, 'w> Arguments<'a, 'w> {
    pub fn model(&self) -> ValueModel {
        self.scope.document.model()
    }

    /// Whether the change with this constant of [`crate::feature`] or [`replay`] applies to the operator.
    pub fn has(&self, gate: impl Into<replay::Gate>) -> bool {
        self.call.semantics.has(gate)
    }

    /// Whether a conversion accepts notations such as `6/7/2024` and `+007`. Old log entries and validators do not.
    pub fn has_common_notations(&self) -> bool {
        self.has(replay::TEXT_CONVERSIONS)
    }

    /// Whether MongoDB's results for unusual operands replace those of `json` databases and of earlier levels.
    pub fn follows_mongodb(&self) -> bool {
        self.model().is_bson() && self.has(replay::UNUSUAL_OPERANDS)
    }

    pub fn count(&self) -> usize {
        self.call.arguments.len()
    }

    pub fn node(&self, n: usize) -> Option<&'a Node> {
        self.call.arguments.get(n)?.as_ref()
    }

    /// Whether the expression specifies argument `n`.
    pub fn is_written(&self, n: usize) -> bool {
        self.node(n).is_some()
    }

    pub fn value(&self, n: usize) -> Result<Evaluated<'a>> {
        self.node(n).map_or(Ok(None), |node| node.evaluate(self.scope))
    }

    /// Converts an argument of a comparison to the form in which it is compared.
    pub fn comparable<'v>(&self, value: &'v [u8]) -> Cow<'v, [u8]> {
        match self.call.coercion {
            Coercion::None => Cow::Borrowed(value),
            Coercion::Dates if self.model().value(value).kind() == Kind::Number => Cow::Borrowed(value),
            Coercion::Dates => Cow::Owned(literal::canonical(self.model().value(value))),
            Coercion::Ids => numeric_id::of(self.model().value(value)),
        }
    }

    /// The order of two [comparable](Self::comparable) values.
    pub fn compare(&self, a: &[u8], b: &[u8]) -> std::cmp::Ordering {
        self.scope.collation.compare(self.model().value(a), self.model().value(b))
    }

    /// Evaluates argument `n`. Returns `None` if it is missing or null.
    pub fn given(&self, n: usize) -> Result<Evaluated<'a>> {
        Ok(self.value(n)?.filter(|value| &**value != b"null"))
    }

    pub fn is_true(&self, n: usize) -> Result<bool> {
        Ok(self.value(n)?.is_some_and(|value| is_true(self.model().value(&value))))
    }

    /// Like [`Self::given`], but fails unless the value is of `kind`.
    fn typed(&self, n: usize, kind: Kind, wanted: &str) -> Result<Evaluated<'a>> {
        let value = self.given(n)?;
        match &value {
            Some(found) if self.model().value(found).kind() != kind => Err(self.wrong(wanted, Some(found))),
            _ => Ok(value),
        }
    }

    pub fn number(&self, n: usize) -> Result<Option<Numeric>> {
        self.typed(n, Kind::Number, "numbers")?.map(|value| Numeric::of(self.model().value(&value))).transpose()
    }

    /// Evaluates an integer argument. A value outside the range of `i64` saturates.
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
            Cow::Borrowed(value) => self.model().value(value).text(),
            Cow::Owned(value) => Cow::Owned(self.model().value(&value).text().into_owned()),
        }))
    }

    pub fn array(&self, n: usize) -> Result<Evaluated<'a>> {
        self.typed(n, Kind::Array, "arrays")
    }

    pub fn object(&self, n: usize) -> Result<Evaluated<'a>> {
        self.typed(n, Kind::Object, "objects")
    }

    /// An array that may be neither missing nor null.
    pub fn required_array(&self, n: usize) -> Result<Cow<'a, [u8]>> {
        match self.value(n)? {
            Some(array) if self.model().value(&array).kind() == Kind::Array => Ok(array),
            other => Err(self.wrong("arrays", other.as_deref())),
        }
    }

    /// A string that may be neither missing nor null.
    pub fn required_text(&self, n: usize) -> Result<Cow<'a, str>> {
        match self.text(n)? {
            Some(text) => Ok(text),
            None => Err(self.wrong("strings", self.value(n)?.as_deref())),
        }
    }

    /// A non-negative integer, or `default` if the argument was not written.
    pub fn index(&self, n: usize, default: usize) -> Result<usize> {
        if !self.is_written(n) {
            return Ok(default);
        }
        match self.whole(n)?.map(usize::try_from) {
            Some(Ok(index)) => Ok(index),
            _ => Err(self.wrong("non-negative integers", self.value(n)?.as_deref())),
        }
    }

    /// Creates a variable inside the current scope, for [`Arguments::with_variable`].
    pub fn variable<'b>(&self, value: Option<&'b [u8]>) -> Variable<'b>
    where
        'a: 'b,
    {
        Variable { value, outer: self.scope.variables, slots: &[] }
    }

    /// The same arguments with one more variable in scope.
    pub fn with_variable<'b>(&self, variable: &'b Variable<'b>) -> Arguments<'b, 'w>
    where
        'a: 'b,
    {
        Arguments { call: self.call, scope: self.scope.with_variable(variable) }
    }

    /// A `bad_request` error at the operator's position. Its message starts with the operator's name.
    pub fn error(&self, message: impl std::fmt::Display) -> Error {
        self.call.error(message)
    }

    /// The error for an argument of the wrong type.
    pub fn wrong(&self, wanted: &str, found: Option<&[u8]>) -> Error {
        let found = found.map_or_else(|| "a missing value".to_owned(), quoted);
        caused_by(
            self.error(format_args!("takes {wanted}, not {found}")),
            ValueFault::Argument(self.call.operator.name),
            self.model(),
        )
    }
}

pub(super) fn null<'a>() -> Result<Evaluated<'a>> {
    Ok(Some(Cow::Borrowed(b"null")))
}

pub(super) fn truth<'a>(value: bool) -> Result<Evaluated<'a>> {
    Ok(Some(Cow::Borrowed(if value { b"true" } else { b"false" })))
}

pub(super) fn number<'a>(value: Numeric) -> Result<Evaluated<'a>> {
    Ok(Some(Cow::Owned(value.to_json())))
}

/// An integer of the narrowest type, which has the same text in both models.
pub(super) fn integer<'a>(value: i64) -> Result<Evaluated<'a>> {
    owned(value.to_string().into_bytes())
}

/// Returns a count, such as the length of an array or a string, as a JSON number.
pub(super) fn count<'a>(value: usize) -> Result<Evaluated<'a>> {
    Ok(Some(Cow::Owned(value.to_string().into_bytes())))
}

pub(super) fn text<'a>(value: &str) -> Result<Evaluated<'a>> {
    let mut out = Vec::with_capacity(value.len() + 2);
    push_string(&mut out, value);
    Ok(Some(Cow::Owned(out)))
}

pub(super) fn owned<'a>(json: Vec<u8>) -> Result<Evaluated<'a>> {
    Ok(Some(Cow::Owned(json)))
}

/// An array of JSON values.
pub(super) fn array<'a>(elements: impl IntoIterator<Item = impl AsRef<[u8]>>) -> Result<Evaluated<'a>> {
    let mut out = Vec::new();
    let mut writer = ArrayWriter::new(&mut out);
    for element in elements {
        writer.push(element.as_ref());
        compose::check_length(writer.bytes())?;
    }
    writer.end();
    owned(out)
}

/// The index that a search found, or -1.
pub(super) fn position<'a>(found: Option<usize>) -> Result<Evaluated<'a>> {
    found.map_or_else(|| integer(-1), count)
}
