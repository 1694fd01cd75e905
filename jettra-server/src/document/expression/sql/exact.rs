//! Exact decimal arithmetic in a `bson` database, which only the log entries of releases up to 0.7.0 contain.
//!
//! An operation runs as in a `json` database, but keeps the type of an int64 or decimal128 operand. `apply` replays these
//! entries, so their results, errors and costs must not change.

use std::borrow::Cow;

use super::cast::text_of;
use super::operands::{Operands, Returned, unless_null};
use super::{Arithmetic, Definition, Parameter, Term, numbers, unprepared};
use crate::document::expression::arguments::{Arguments, MANY};
use crate::document::expression::{Evaluated, Node};
use crate::document::json::push_string;
use crate::document::number::decimal::Decimal;
use crate::document::value::Kind;
use crate::document::{Value, ValueModel};
use crate::error::Result;

/// Requires [`Parameter::Exact`].
static EXACT: Definition = Definition::new("EXACT", 1, MANY, exact);

/// An operation on numbers that is computed exactly.
#[derive(Debug, Clone)]
pub(crate) enum Exact {
    Arithmetic(Vec<Arithmetic>),
    Negation,
}

impl Term {
    /// Like [`Term::call`], for arithmetic with its operators as the parameter, or else for a negation.
    pub(super) fn exact(parameter: Parameter, operands: Vec<Term>) -> Term {
        let exact = match parameter {
            Parameter::Arithmetic(operators) => Exact::Arithmetic(operators),
            _ => Exact::Negation,
        };
        Term::call(&EXACT, Parameter::Exact(exact), operands)
    }
}

fn exact<'a>(args: Arguments<'a, '_>) -> Result<Evaluated<'a>> {
    let Parameter::Exact(exact) = args.call.parameter() else { return unprepared(args) };
    let is_literal = |n| matches!(args.node(n), Some(Node::Literal(_)));
    let is_wrapped = |json: &[u8]| args.model().value(json).wrapped_kind() == Some(Kind::Number);

    unless_null(exact.name(), args, |typed| {
        if typed.values.iter().any(|value| is_wrapped(value))
            && let Ok(Some(result)) = exact.run(typed, is_literal)
            && is_wrapped(&result)
        {
            return Ok(Some(result));
        }

        match (0..typed.values.len()).map(|n| plain(typed.value(n))).collect() {
            Some(values) => exact.run(&Operands { name: exact.name(), values, model: ValueModel::Json }, is_literal),
            None => exact.run(typed, is_literal),
        }
    })
}

impl Exact {
    /// A negation has no operators.
    pub(super) fn operators(&self) -> &[Arithmetic] {
        match self {
            Exact::Arithmetic(operators) => operators,
            Exact::Negation => &[],
        }
    }

    /// The operator that error messages name.
    fn name(&self) -> &'static str {
        match self {
            Exact::Arithmetic(operators) => operators.first().map_or("+", |first| first.symbol()),
            Exact::Negation => "-",
        }
    }

    /// Computes the result in the value model of the operands.
    fn run(&self, operands: &Operands<'_>, is_literal: impl Fn(usize) -> bool) -> Returned {
        match self {
            Exact::Arithmetic(operators) => numbers::calculate(operators, operands, is_literal),
            Exact::Negation => numbers::negate(operands),
        }
    }
}

/// The value in the `json` model; `None` if that model lacks it, as it lacks NaN.
fn plain(value: Value<'_>) -> Option<Cow<'_, [u8]>> {
    match value.wrapped_kind() {
        None => Some(value.bytes().into()),
        Some(Kind::Number) => Some(Decimal::of(&value).ok()?.to_json().into()),
        Some(Kind::Date) => {
            let mut json = Vec::new();
            push_string(&mut json, &text_of(value));
            Some(json.into())
        }
        Some(_) => None,
    }
}
