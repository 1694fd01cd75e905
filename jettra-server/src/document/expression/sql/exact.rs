//! Exact decimal arithmetic in a `bson` database, for `SqlExactArithmetic`.
//!
//! An operation runs as in a `json` database. The choice is part of the expression, also in the log, so replicas agree
//! whatever their configuration. `apply` evaluates exact arithmetic and negation: changing them needs a feature level.

use std::borrow::Cow;

use super::cast::text_of;
use super::operands::{Operands, Returned, unless_null};
use super::{Arithmetic, Definition, Parameter, Term, Type, date_arithmetic, numbers, unprepared};
use crate::document::expression::arguments::{Arguments, MANY};
use crate::document::expression::{Evaluated, Node};
use crate::document::json::push_string;
use crate::document::number::decimal::Decimal;
use crate::document::value::Kind;
use crate::document::{Value, ValueModel};
use crate::error::{Error, Result};

/// Requires [`Parameter::Exact`].
static EXACT: Definition = Definition::new("EXACT", 1, MANY, exact);
const NEGATION: &str = "-";

/// An operation on numbers that is computed exactly.
#[derive(Debug, Clone)]
pub(crate) struct Exact {
    /// The function or operator, for error messages.
    name: &'static str,
    operation: Parameter,
    /// Whether the result is stored, and so must keep the type of an int64 or decimal128 operand.
    keeps_types: bool,
}

impl Term {
    /// Like [`Term::call`], for arithmetic, a cast to a number, or a strict function that returns a number.
    pub fn exact(definition: &Definition, parameter: Parameter, operands: Vec<Term>, keeps_types: bool) -> Term {
        let (name, operation) = match &parameter {
            Parameter::Arithmetic(operators) | Parameter::DateArithmetic(operators) => {
                (operators.first().map_or("+", |first| first.symbol()), parameter)
            }
            _ if std::ptr::eq(definition, &numbers::NEGATE) => (NEGATION, Parameter::Strict(numbers::negate)),
            _ => (definition.operator.name, definition.strict.map_or(parameter, Parameter::Strict)),
        };
        Term::call(&EXACT, Parameter::Exact(Box::new(Exact { name, operation, keeps_types })), operands)
    }
}

fn exact<'a>(args: Arguments<'a, '_>) -> Result<Evaluated<'a>> {
    let Parameter::Exact(exact) = args.call.parameter() else { return unprepared(args) };
    let is_literal = |n| matches!(args.node(n), Some(Node::Literal(_)));
    let is_wrapped = |json: &[u8]| args.model().value(json).wrapped_kind() == Some(Kind::Number);

    unless_null(exact.name, args, |typed| {
        // In the `json` model, a date would become text.
        if matches!(exact.operation, Parameter::DateArithmetic(_)) && date_arithmetic::has_times(typed) {
            return exact.run(typed, is_literal);
        }

        if exact.keeps_types
            && typed.values.iter().any(|value| is_wrapped(value))
            && let Ok(Some(result)) = exact.run(typed, is_literal)
            && is_wrapped(&result)
        {
            return Ok(Some(result));
        }

        match (0..typed.values.len()).map(|n| plain(typed.value(n))).collect() {
            Some(values) => exact.run(&Operands { name: exact.name, values, model: ValueModel::Json }, is_literal),
            None => exact.run(typed, is_literal),
        }
    })
}

impl Exact {
    /// The operators of an operation that `apply` may evaluate. A negation has none.
    pub(super) fn replicated_operators(&self) -> Option<&[Arithmetic]> {
        match &self.operation {
            _ if !self.keeps_types => None,
            Parameter::Arithmetic(operators) => Some(operators),
            _ if self.name == NEGATION => Some(&[]),
            _ => None,
        }
    }

    /// Computes the result in the value model of the operands.
    fn run(&self, operands: &Operands<'_>, is_literal: impl Fn(usize) -> bool) -> Returned {
        match &self.operation {
            Parameter::Arithmetic(operators) => numbers::calculate(operators, operands, is_literal),
            Parameter::DateArithmetic(operators) => date_arithmetic::calculate(operators, operands, is_literal),
            Parameter::Strict(body) => body(operands),
            Parameter::Cast { to, is_lenient } => {
                let to = match to {
                    Type::Long if operands.model.is_json() => Type::Whole,
                    Type::Double if operands.model.is_json() => Type::Number,
                    other => *other,
                };
                to.convert(operands.value(0), *is_lenient)
            }
            _ => Err(Error::internal(format!("{} has no exact form", self.name))),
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
