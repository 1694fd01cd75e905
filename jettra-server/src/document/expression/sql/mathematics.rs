//! Mathematical functions. Roots, powers and logarithms are computed as 64-bit floats.

use super::Arithmetic;
use super::numbers::{calculate, rounded};
use super::operands::{Operands, Returned};
use crate::document::expression::arguments::{integer, number};
use crate::document::number::decimal::Rounding;
use crate::document::number::numeric::Numeric;
use crate::document::parsing::context::quoted;

/// Rounds to the number of places in the second argument, or to an integer.
pub(super) fn round(args: &Operands<'_>, how: Rounding) -> Returned {
    let places = if args.has(1) { args.integer(1)?.clamp(-100, 100) } else { 0 };
    number(rounded(args.number(0)?, places as i32, how)?)
}

pub(super) fn remainder(args: &Operands<'_>) -> Returned {
    calculate(&[Arithmetic::Remainder], args, |_| false)
}

pub(super) fn quotient(args: &Operands<'_>) -> Returned {
    let dividend = args.number(0)?;
    let divisor = args.number(1)?;

    // Without its remainder, an integer is divided exactly.
    let multiple = dividend.subtract(Arithmetic::Remainder.apply(dividend, divisor)?)?;
    number(rounded(Arithmetic::Divide.apply(multiple, divisor)?, 0, Rounding::HalfUp)?)
}

pub(super) fn sign(args: &Operands<'_>) -> Returned {
    integer(args.number(0)?.compare(Numeric::of_i64(0, args.model)) as i64)
}

pub(super) fn power(args: &Operands<'_>) -> Returned {
    let exponent = args.number(1)?.to_f64();
    float(args, |base| libm::pow(base, exponent))
}

pub(super) fn logarithm(args: &Operands<'_>) -> Returned {
    if !args.has(1) {
        return float(args, libm::log10);
    }
    let value = args.number(1)?.to_f64();
    float(args, |base| if base > 0.0 { libm::log10(value) / libm::log10(base) } else { f64::NAN })
}

/// Applies a function to the first argument.
pub(super) fn float(args: &Operands<'_>, function: impl FnOnce(f64) -> f64) -> Returned {
    let result = function(args.number(0)?.to_f64());
    match Numeric::of_f64(result, args.model) {
        Some(numeric) if result.is_finite() => number(numeric),
        _ => Err(args.error(format_args!("is undefined or out of range for {}", quoted(args.value(0))))),
    }
}
