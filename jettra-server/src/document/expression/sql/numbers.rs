//! Number literals and arithmetic. A result that cannot be represented is an error.

use super::operands::{Operands, Returned, unless_null};
use super::{Definition, Parameter, unprepared};
use crate::document::expression::arguments::{Arguments, MANY, number};
use crate::document::expression::{Evaluated, Node};
use crate::document::extended::Typed;
use crate::document::number::Number;
use crate::document::number::decimal::Rounding;
use crate::document::number::numeric::Numeric;
use crate::document::{ValueModel, json};
use crate::error::{Error, Result};

/// Requires [`Parameter::Arithmetic`].
pub(crate) static ARITHMETIC: Definition = Definition::new("ARITHMETIC", 2, MANY, arithmetic);
pub(crate) static NEGATE: Definition = Definition::new("NEGATE", 1, 1, |args| unless_null("-", args, negate));

/// A binary operator on numbers.
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub(crate) enum Arithmetic {
    Add,
    Subtract,
    Multiply,
    Divide,
    Remainder,
}

impl Arithmetic {
    pub(crate) fn symbol(self) -> &'static str {
        match self {
            Arithmetic::Add => "+",
            Arithmetic::Subtract => "-",
            Arithmetic::Multiply => "*",
            Arithmetic::Divide => "/",
            Arithmetic::Remainder => "%",
        }
    }

    pub(super) fn apply(self, a: Numeric, b: Numeric) -> Result<Numeric> {
        let by_zero = || Error::bad_request("division by 0; NULLIF(x, 0) gives NULL instead");
        let result = match self {
            Arithmetic::Add => a.add(b)?,
            Arithmetic::Subtract => a.subtract(b)?,
            Arithmetic::Multiply => a.multiply(b)?,
            Arithmetic::Divide => return integer_quotient(a, b).or_else(|| a.divide(b)).ok_or_else(by_zero),
            Arithmetic::Remainder => a.remainder(b)?.ok_or_else(by_zero)?,
        };
        check_overflow(a.is_integer_type() && b.is_integer_type(), result)
    }
}

fn arithmetic<'a>(args: Arguments<'a, '_>) -> Result<Evaluated<'a>> {
    let Parameter::Arithmetic(operators) = args.call.parameter() else { return unprepared(args) };
    unless_null(operators.first().map_or("+", |first| first.symbol()), args, |operands| {
        calculate(operators, operands, |n| matches!(args.node(n), Some(Node::Literal(_))))
    })
}

/// Applies the operators from left to right. `is_literal` tests the operand at a position.
pub(super) fn calculate(
    operators: &[Arithmetic],
    operands: &Operands<'_>,
    is_literal: impl Fn(usize) -> bool,
) -> Returned {
    let mut result = operands.number(0)?;
    for (operator, n) in operators.iter().zip(1..) {
        let next = operands.number(n)?;
        result =
            operator.apply(widened(result, next, n == 1 && is_literal(0)), widened(next, result, is_literal(n)))?;
    }
    number(result)
}

pub(super) fn negate(operands: &Operands<'_>) -> Returned {
    number(unary(operands.number(0)?, Numeric::negated)?)
}

/// Converts a double that meets a decimal128. A literal keeps all of its digits, and another double keeps 15, as in
/// MongoDB. Neither is padded with zeros, so `19.99 + 0.1` has two places.
fn widened(value: Numeric, other: Numeric, is_literal: bool) -> Numeric {
    match (value, other) {
        (Numeric::Double(_), Numeric::Decimal(_)) if is_literal => as_decimal(value),
        (Numeric::Double(_), Numeric::Decimal(_)) => {
            let rounded = Numeric::Decimal(value.to_decimal());
            if rounded.to_f64().is_finite() { as_decimal(Numeric::Double(rounded.to_f64())) } else { rounded }
        }
        _ => value,
    }
}

/// A BSON number as a decimal128. A double contributes the digits with which it is printed.
pub(super) fn as_decimal(value: Numeric) -> Numeric {
    let printed = if let Numeric::Double(double) = value { double.to_string().parse().ok() } else { None };
    Numeric::Decimal(printed.unwrap_or_else(|| value.to_decimal()))
}

/// The quotient of two BSON integers, if it is an integer. A double could lose digits of it.
fn integer_quotient(a: Numeric, b: Numeric) -> Option<Numeric> {
    let integer = |value: Numeric| value.is_integer_type().then(|| value.to_i64()).flatten();
    let (dividend, divisor) = (integer(a)?, integer(b)?);
    let quotient = (dividend.checked_rem(divisor)? == 0).then(|| dividend / divisor)?;
    Some(match (a, b) {
        (Numeric::Int(_), Numeric::Int(_)) => Numeric::of_i64(quotient, ValueModel::Bson),
        _ => Numeric::Long(quotient),
    })
}

/// Applies an operation that keeps the type of its operand.
pub(super) fn unary(value: Numeric, operation: impl FnOnce(Numeric) -> Numeric) -> Result<Numeric> {
    check_overflow(value.is_integer_type(), operation(value))
}

fn check_overflow(is_of_integers: bool, result: Numeric) -> Result<Numeric> {
    if is_of_integers && !result.is_integer_type() {
        return Err(Error::bad_request("the result overflows an int64; CAST an operand to DECIMAL or DOUBLE"));
    }
    Ok(result)
}

/// Rounds a number as it is printed, so that `ROUND(2.675, 2)` is 2.68 in both models.
pub(super) fn rounded(value: Numeric, places: i32, how: Rounding) -> Result<Numeric> {
    unary(value, |value| match value {
        // Adding 0 removes the sign of a zero.
        Numeric::Double(_) => Numeric::Double(as_decimal(value).rounded(places, how).to_f64() + 0.0),
        _ => value.rounded(places, how),
    })
}

/// The stored form of a number literal. In a `bson` database it is a decimal128 if only that type holds all of its digits.
pub(crate) fn literal(text: &str, model: ValueModel) -> Option<Vec<u8>> {
    let written = json_number(text)?;
    if model.is_json() {
        return Some(written);
    }
    let plain = Typed::parse(&written).map(|typed| typed.to_json());
    if plain.as_ref().is_some_and(|plain| Number::of(plain) == Number::of(&written)) {
        return plain;
    }
    decimal_literal(&written).or(plain)
}

/// A JSON number as a stored decimal128, if it fits without rounding.
pub(super) fn decimal_literal(written: &[u8]) -> Option<Vec<u8>> {
    let stored = Numeric::Decimal(std::str::from_utf8(written).ok()?.parse().ok()?).to_json();
    (Number::of(&stored) == Number::of(written)).then_some(stored)
}

/// Rewrites a number in JSON's syntax: `.5`, `5.`, `007` and `+1` become `0.5`, `5`, `7` and `1`.
pub(crate) fn json_number(text: &str) -> Option<Vec<u8>> {
    let (sign, digits) = match text.strip_prefix('-') {
        Some(digits) => ("-", digits),
        None => ("", text.strip_prefix('+').unwrap_or(text)),
    };
    let (mantissa, exponent) = digits.split_at(digits.find(['e', 'E']).unwrap_or(digits.len()));
    let (whole, fraction) = mantissa.split_once('.').unwrap_or((mantissa, ""));
    if whole.is_empty() && fraction.is_empty() {
        return None;
    }
    let whole = whole.trim_start_matches('0');
    let (whole, point) = (if whole.is_empty() { "0" } else { whole }, if fraction.is_empty() { "" } else { "." });
    let number = format!("{sign}{whole}{point}{fraction}{exponent}").into_bytes();
    let is_number = matches!(number.first(), Some(b'-' | b'0'..=b'9'))
        && json::compact(&number, ValueModel::Json).is_ok_and(|json| *json == *number);
    is_number.then_some(number)
}
