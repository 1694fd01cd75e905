//! Arithmetic and functions. Numbers are decimals and exact; what cannot be worked out is an error, not a wrong value.

use std::borrow::Cow;

use bytes::Bytes;

use super::arguments::{Arguments, Body, Definition};
use super::{Evaluated, Scalar, Type};
use crate::document::decimal::Decimal;
use crate::document::table::Entry;
use crate::document::{ValueModel, numeric_id};
use crate::error::{Error, Result};

/// Computes a value from operands. Except for `CASE` and lazy functions, the result is NULL if an operand is.
#[derive(Debug, Clone, PartialEq)]
pub(in crate::dialect) enum Function {
    /// Operators from left to right, one less than operands.
    Arithmetic(Vec<Operator>),
    Negated,
    /// Conditions, each followed by its result; then the result if none is true.
    Case,
    /// Values, each followed by its result; then the result if none equals the last operand; then that operand.
    Switch,
    /// A function of the library.
    Named(&'static Entry<Definition>),
    /// The operand as it is compared with `_id`. The binder inserts it; it has no name in SQL.
    AsId,
    Cast {
        to: Type,
        /// Whether the result is NULL if the conversion fails.
        is_lenient: bool,
    },
}

#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub(in crate::dialect) enum Operator {
    Add,
    Subtract,
    Multiply,
    Divide,
    Remainder,
}

impl Function {
    /// The result for a row.
    pub fn apply<'a>(&'a self, operands: &'a [Scalar], row: &'a [Bytes], model: ValueModel) -> Result<Evaluated<'a>> {
        match (self, operands) {
            (Function::Case, branches) => first_result(branches, row, model, |condition| condition.is_true(row, model)),
            (Function::Switch, [branches @ .., operand]) => {
                let operand = operand.value(row, model)?;
                let is_equal = |case: Evaluated<'_>| {
                    operand.as_ref().zip(case).is_some_and(|(a, b)| model.value(a).equals(model.value(&b)))
                };
                first_result(branches, row, model, |case| case.value(row, model).map(is_equal))
            }
            (Function::Switch, []) => Ok(None),
            (Function::Named(function), _) => match function.value.body {
                Body::Lazy(run) => run(operands, row, model),
                Body::Strict(run) => strict(function.name, operands, row, model, run),
            },
            (Function::Negated, _) => {
                strict("-", operands, row, model, |args| Ok(Some(args.number(0)?.negated().to_json())))
            }
            (Function::AsId, _) => {
                strict("=", operands, row, model, |args| Ok(Some(numeric_id::of_each(args.value(0)).into())))
            }
            (Function::Cast { to, is_lenient }, _) => {
                strict("CAST", operands, row, model, |args| match to.of(args.value(0)) {
                    Err(_) if *is_lenient => Ok(None),
                    cast => cast.map(Some),
                })
            }
            (Function::Arithmetic(operators), _) => {
                strict(operators.first().map_or("+", |first| first.symbol()), operands, row, model, |args| {
                    let mut steps = operators.iter().zip(1..);
                    let result =
                        steps.try_fold(args.number(0)?, |result, (step, n)| step.apply(result, args.number(n)?))?;
                    Ok(Some(result.to_json()))
                })
            }
        }
    }
}

/// Evaluates all operands, and calls `run` unless one of them is NULL.
fn strict<'a>(
    name: &'static str,
    operands: &'a [Scalar],
    row: &'a [Bytes],
    model: ValueModel,
    run: impl FnOnce(&Arguments<'_>) -> Result<Option<Vec<u8>>>,
) -> Result<Evaluated<'a>> {
    let mut values = Vec::with_capacity(operands.len());
    for operand in operands {
        let Some(value) = operand.value(row, model)? else { return Ok(None) };
        values.push(value);
    }
    Ok(run(&Arguments { name, values, model })?.map(Cow::Owned))
}

/// The result behind the first operand that `is_it`, or the last one.
fn first_result<'a>(
    branches: &'a [Scalar],
    row: &'a [Bytes],
    model: ValueModel,
    is_it: impl Fn(&'a Scalar) -> Result<bool>,
) -> Result<Evaluated<'a>> {
    let pairs = branches.chunks_exact(2);
    let otherwise = pairs.remainder().first();
    for pair in pairs {
        if let [case, result] = pair
            && is_it(case)?
        {
            return result.value(row, model);
        }
    }
    otherwise.map_or(Ok(None), |otherwise| otherwise.value(row, model))
}

impl Operator {
    fn symbol(self) -> &'static str {
        match self {
            Operator::Add => "+",
            Operator::Subtract => "-",
            Operator::Multiply => "*",
            Operator::Divide => "/",
            Operator::Remainder => "%",
        }
    }

    fn apply(self, a: Decimal, b: Decimal) -> Result<Decimal> {
        let by_zero = || Error::bad_request("division by 0; NULLIF(x, 0) gives NULL instead");
        match self {
            Operator::Add => a.add(b),
            Operator::Subtract => a.subtract(b),
            Operator::Multiply => a.multiply(b),
            Operator::Divide => a.divide(b).ok_or_else(by_zero),
            Operator::Remainder => a.remainder(b)?.ok_or_else(by_zero),
        }
    }
}
