//! Trigonometric and hyperbolic functions with the precision of a decimal128, which decNumber lacks.
//!
//! Every function takes finite operands in its domain. `apply` runs them, so any change needs a feature level.

use dec::{Context, Decimal128};

/// A decimal with 90 digits, of which more than 34 survive any cancellation below.
pub type Wide = dec::Decimal<30>;
/// Returns `None` where only the function for doubles has a result.
pub type Function = fn(Wide) -> Option<Wide>;

const PI: &str = "3.14159265358979323846264338327950288419716939937510582097494459230781640628620899862803483";
/// The first 6,300 decimal places of 1 / 2π.
const TURNS_PER_RADIAN: &str = include_str!("turns_per_radian.txt");
/// A series ends with a term that is this many digits below its sum.
const SERIES_DIGITS: i32 = 60;
/// Larger angles would need more digits of π.
const MAX_ANGLE_DIGITS: i32 = 35;
/// Below this magnitude, an odd hyperbolic function equals its operand in 34 digits.
const LINEAR_MAGNITUDE: i32 = -20;
/// From this operand on, the hyperbolic sine and cosine overflow a decimal128.
const OVERFLOWING_OPERAND: i32 = 20_000;
/// The most that decNumber's functions allow.
pub const MAX_EXPONENT: isize = 999_999;

fn whole(value: i32) -> Wide {
    Wide::from(value)
}

fn pi() -> Option<Wide> {
    PI.parse().ok()
}

/// The number of digits before the point, or the negated number of zeros after it.
fn magnitude(x: Wide) -> i32 {
    x.exponent() + x.digits() as i32
}

fn absolute(x: Wide) -> Wide {
    signed_as(x, x)
}

/// Negates `value` if `sign` is negative.
fn signed_as(value: Wide, sign: Wide) -> Wide {
    if sign.is_negative() { -value } else { value }
}

fn library(mut x: Wide, function: impl FnOnce(&mut Context<Wide>, &mut Wide)) -> Option<Wide> {
    let mut context = Context::<Wide>::default();
    context.set_max_exponent(MAX_EXPONENT).ok()?;
    context.set_min_exponent(-MAX_EXPONENT).ok()?;

    function(&mut context, &mut x);
    x.is_finite().then_some(x)
}

fn sqrt(x: Wide) -> Option<Wide> {
    library(x, |context, x| context.sqrt(x))
}

fn ln(x: Wide) -> Option<Wide> {
    library(x, |context, x| context.ln(x))
}

/// e to the power of the absolute value.
fn growth(x: Wide) -> Option<Wide> {
    let limit = whole(OVERFLOWING_OPERAND);
    library(if absolute(x) < limit { absolute(x) } else { limit }, |context, x| context.exp(x))
}

/// Sums a series in which term `n` is the previous one times `ratio(n)`.
fn series(first: Wide, ratio: impl Fn(i32) -> Wide) -> Wide {
    const MAX_TERMS: i32 = 100;

    let mut term = first;
    let mut sum = first;
    for n in 1..MAX_TERMS {
        term *= ratio(n);
        if term.is_zero() || magnitude(term) < magnitude(sum) - SERIES_DIGITS {
            break;
        }
        sum += term;
    }
    sum
}

/// The same angle from -π to π.
fn reduced(x: Wide) -> Option<Wide> {
    if magnitude(x) > MAX_ANGLE_DIGITS {
        return None;
    }
    let turn = pi()? * whole(2);
    library(x, |context, x| context.rem_near(x, &turn))
}

/// An equivalent angle that is small enough for [`sin`], [`cos`] and [`tan`], by the method of Payne and Hanek.
pub fn without_turns(x: Wide) -> Option<Wide> {
    /// The product of this many digits and a coefficient is exact.
    const HEAD_DIGITS: usize = 50;
    const TAIL_DIGITS: usize = 80;

    if magnitude(x) <= MAX_ANGLE_DIGITS {
        return Some(x);
    }
    let mut coefficient = x;
    coefficient.set_exponent(0);

    // The exponent moves the skipped places before the point, where they only add whole turns.
    let mut places = TURNS_PER_RADIAN.lines().flat_map(str::chars).skip(usize::try_from(x.exponent()).ok()?);
    let head: String = places.by_ref().take(HEAD_DIGITS).collect();
    let tail: String = places.take(TAIL_DIGITS).collect();
    debug_assert_eq!(tail.len(), TAIL_DIGITS);
    let head: Wide = format!("0.{head}").parse().ok()?;
    let tail: Wide = format!("0.{tail}E-{HEAD_DIGITS}").parse().ok()?;

    let fraction = library(coefficient * head, |context, turns| context.rem_near(turns, &whole(1)))?;
    Some((fraction + coefficient * tail) * whole(2) * pi()?)
}

pub fn sin(x: Wide) -> Option<Wide> {
    let x = reduced(x)?;
    let square = x * x;
    Some(series(x, |n| -square / whole(2 * n * (2 * n + 1))))
}

pub fn cos(x: Wide) -> Option<Wide> {
    let x = reduced(x)?;
    let square = x * x;
    Some(series(whole(1), |n| -square / whole(2 * n * (2 * n - 1))))
}

pub fn tan(x: Wide) -> Option<Wide> {
    Some(sin(x)? / cos(x)?)
}

pub fn atan(mut x: Wide) -> Option<Wide> {
    /// Halving the angle makes the series converge quickly.
    const HALVINGS: i32 = 4;

    for _ in 0..HALVINGS {
        x /= whole(1) + sqrt(whole(1) + x * x)?;
    }
    let square = x * x;
    Some(whole(1 << HALVINGS) * series(x, |n| -square * whole(2 * n - 1) / whole(2 * n + 1)))
}

pub fn atan2(y: Wide, x: Wide) -> Option<Wide> {
    if x.is_zero() {
        return (!y.is_zero()).then_some(signed_as(pi()? / whole(2), y));
    }
    let angle = atan(y / x)?;
    Some(if x.is_negative() { angle + signed_as(pi()?, y) } else { angle })
}

pub fn asin(x: Wide) -> Option<Wide> {
    atan2(x, sqrt(whole(1) - x * x)?)
}

pub fn acos(x: Wide) -> Option<Wide> {
    atan2(sqrt(whole(1) - x * x)?, x)
}

/// Extends a function of positive numbers that leaves the origin with the slope 1.
fn odd(x: Wide, function: Function) -> Option<Wide> {
    if magnitude(x) < LINEAR_MAGNITUDE { Some(x) } else { Some(signed_as(function(absolute(x))?, x)) }
}

pub fn sinh(x: Wide) -> Option<Wide> {
    odd(x, |x| growth(x).map(|power| (power - whole(1) / power) / whole(2)))
}

pub fn cosh(x: Wide) -> Option<Wide> {
    growth(x).map(|power| (power + whole(1) / power) / whole(2))
}

pub fn tanh(x: Wide) -> Option<Wide> {
    odd(x, |x| growth(x + x).map(|power| (power - whole(1)) / (power + whole(1))))
}

pub fn asinh(x: Wide) -> Option<Wide> {
    odd(x, |x| ln(x + sqrt(x * x + whole(1))?))
}

pub fn acosh(x: Wide) -> Option<Wide> {
    ln(x + sqrt(x * x - whole(1))?)
}

pub fn atanh(x: Wide) -> Option<Wide> {
    odd(x, |x| Some(ln((whole(1) + x) / (whole(1) - x))? / whole(2)))
}

/// An operand, if it is finite.
pub fn widened(value: Decimal128) -> Option<Wide> {
    value.is_finite().then(|| Wide::from(value))
}
