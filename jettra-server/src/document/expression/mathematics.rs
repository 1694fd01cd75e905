//! Powers, logarithms and trigonometry. They use `libm` and decNumber, so results do not depend on the platform.

use std::cmp::Ordering;
use std::f64::consts::PI;

use dec::{Context, Decimal128};

use super::arguments::{Arguments, Operator, list, named, null, number};
use super::decimal_trigonometry::{self as precise, MAX_EXPONENT};
use super::{Evaluated, Prepared};
use crate::document::model::caused_by;
use crate::document::number::numeric::Numeric;
use crate::document::parsing::context::quoted;
use crate::document::value::Kind;
use crate::error::{Result, ValueFault};
use crate::replay;

pub(super) static OPERATORS: &[Operator] = &[
    list("$sqrt", 1, 1, "The square root", |args| unary(args, NOT_NEGATIVE, libm::sqrt, |cx, x| cx.sqrt(x))),
    list("$pow", 2, 2, "`[base, exponent]`", power),
    list("$exp", 1, 1, "e to this power", |args| unary(args, ANY, libm::exp, |cx, x| cx.exp(x))),
    list("$ln", 1, 1, "The natural logarithm", |args| unary(args, positive("$ln:domain"), libm::log, |cx, x| cx.ln(x))),
    list("$log10", 1, 1, "The logarithm to base 10", |args| {
        unary(args, positive("$log10:domain"), libm::log10, |cx, x| cx.log10(x))
    }),
    list("$log", 2, 2, "`[number, base]`: the logarithm", logarithm),
    list("$sin", 1, 1, "The sine of an angle in radians", |args| periodic(args, libm::sin, precise::sin)),
    list("$cos", 1, 1, "The cosine", |args| periodic(args, libm::cos, precise::cos)),
    list("$tan", 1, 1, "The tangent", |args| periodic(args, libm::tan, precise::tan)),
    list("$asin", 1, 1, "The inverse sine, in radians", |args| trigonometric(args, UNIT, libm::asin, precise::asin)),
    list("$acos", 1, 1, "The inverse cosine", |args| trigonometric(args, UNIT, libm::acos, precise::acos)),
    list("$atan", 1, 1, "The inverse tangent", inverse_tangent),
    list("$atan2", 2, 2, "`[y, x]`: the angle of a point", angle),
    list("$sinh", 1, 1, "The hyperbolic sine", |args| trigonometric(args, ANY, libm::sinh, precise::sinh)),
    list("$cosh", 1, 1, "The hyperbolic cosine", |args| trigonometric(args, ANY, libm::cosh, precise::cosh)),
    list("$tanh", 1, 1, "The hyperbolic tangent", |args| trigonometric(args, ANY, libm::tanh, precise::tanh)),
    list("$asinh", 1, 1, "The inverse hyperbolic sine", |args| trigonometric(args, ANY, libm::asinh, precise::asinh)),
    list("$acosh", 1, 1, "The inverse hyperbolic cosine", |args| {
        trigonometric(args, FROM_ONE, libm::acosh, precise::acosh)
    }),
    list("$atanh", 1, 1, "The inverse hyperbolic tangent", |args| {
        trigonometric(args, UNIT, libm::atanh, precise::atanh)
    }),
    list("$degreesToRadians", 1, 1, "Converts an angle to radians", |args| {
        scaled(args, PI / 180.0, "0.01745329251994329576923690768488613")
    }),
    list("$radiansToDegrees", 1, 1, "Converts an angle to degrees", |args| {
        scaled(args, 180.0 / PI, "57.29577951308232087679815481410517")
    }),
    named("$rand", &[], 0, "A new random number from 0 to below 1", |args| {
        let Prepared::Random(source) = &args.call.prepared else { return Err(args.error("has no source")) };
        float(args, (source.random() >> 11) as f64 / (1_u64 << 53) as f64, &[])
    }),
];

/// A function of a decimal takes about as long as reading this many bytes.
const DECIMAL_COST: usize = 16 << 10;

/// A decimal with 45 digits, for intermediate results.
type Wide = dec::Decimal<15>;
type DecimalFunction = fn(&mut Context<Wide>, &mut Wide);

/// The numbers for which a function is defined, apart from NaN.
#[derive(Clone, Copy)]
struct Domain {
    description: &'static str,
    contains: fn(f64) -> bool,
    fault: &'static str,
}

const ANY: Domain = Domain { description: "a number", contains: |_| true, fault: "trigonometry:domain" };
const FINITE: Domain = Domain { description: "a finite number", contains: f64::is_finite, ..ANY };
const UNIT: Domain = Domain { description: "a number from -1 to 1", contains: |x| x.abs() <= 1.0, ..ANY };
const FROM_ONE: Domain = Domain { description: "a number of at least 1", contains: |x| x >= 1.0, ..ANY };
const NOT_NEGATIVE: Domain =
    Domain { description: "a non-negative number", contains: |x| x >= 0.0, fault: "$sqrt:domain" };
const BASE: Domain =
    Domain { description: "a positive base other than 1", contains: |x| x > 0.0 && x != 1.0, fault: "$log:base" };
const EXPONENT_OF_ZERO: Domain =
    Domain { description: "a non-negative exponent for the base 0", fault: "$pow:domain", ..NOT_NEGATIVE };

const fn positive(fault: &'static str) -> Domain {
    Domain { description: "a positive number", contains: |x| x > 0.0, fault }
}

impl Domain {
    fn check(self, args: Arguments<'_, '_>, value: Numeric) -> Result<f64> {
        let nearest = value.to_f64();
        if nearest.is_nan() || (self.contains)(representative(args, value, nearest)) {
            return Ok(nearest);
        }
        let error = args.error(format_args!("takes {}, not {}", self.description, quoted(value.to_json())));
        Err(caused_by(error, ValueFault::Argument(self.fault), args.model()))
    }
}

/// A double on the same side of 0, ±1 and ±∞ as `value`. Those are the boundaries of all domains.
fn representative(args: Arguments<'_, '_>, value: Numeric, nearest: f64) -> f64 {
    if nearest == 0.0 && !value.to_decimal().is_zero() {
        return f64::MIN_POSITIVE.copysign(nearest);
    }
    if !keeps_decimals(args, &[value]) || !value.to_decimal().is_finite() {
        return nearest;
    }

    let magnitude = match value.absolute().compare(Numeric::Int(1)) {
        Ordering::Less => nearest.abs().min(1.0 - f64::EPSILON),
        Ordering::Equal => 1.0,
        Ordering::Greater => nearest.abs().clamp(1.0 + f64::EPSILON, f64::MAX),
    };
    magnitude.copysign(nearest)
}

/// Whether an operand is a decimal128 that must not be replaced with the nearest double.
fn keeps_decimals(args: Arguments<'_, '_>, operands: &[Numeric]) -> bool {
    has_decimal(operands) && args.has(replay::DECIMAL_OPERANDS)
}

fn has_decimal(operands: &[Numeric]) -> bool {
    operands.iter().any(|operand| matches!(operand, Numeric::Decimal(_)))
}

/// A result with the precision of a double. It is a decimal128 if an operand is.
fn float<'a>(args: Arguments<'a, '_>, value: f64, operands: &[Numeric]) -> Result<Evaluated<'a>> {
    if has_decimal(operands) {
        return number(Numeric::Decimal(format!("{value:e}").parse().unwrap_or(Decimal128::NAN)));
    }
    number(Numeric::of_f64(value, args.model()).ok_or_else(|| args.error("has no finite result"))?)
}

fn decimal(
    args: Arguments<'_, '_>,
    value: Numeric,
    function: impl FnOnce(&mut Context<Wide>, &mut Wide),
) -> Result<Numeric> {
    args.scope.note(DECIMAL_COST)?;
    let (mut context, mut value) = (Context::<Wide>::default(), Wide::from(value.to_decimal()));
    let limited = context.set_max_exponent(MAX_EXPONENT).and_then(|()| context.set_min_exponent(-MAX_EXPONENT));
    limited.map_err(|error| args.error(error))?;
    function(&mut context, &mut value);
    Ok(Numeric::Decimal(value.to_decimal128()))
}

fn unary<'a>(
    args: Arguments<'a, '_>,
    domain: Domain,
    of_double: fn(f64) -> f64,
    of_decimal: DecimalFunction,
) -> Result<Evaluated<'a>> {
    let Some(value) = args.number(0)? else { return null() };
    let nearest = domain.check(args, value)?;

    // In MongoDB the logarithm of any NaN is a double.
    if !has_decimal(&[value]) || (nearest.is_nan() && matches!(args.call.operator.name, "$ln" | "$log10")) {
        return float(args, of_double(nearest), &[]);
    }
    number(decimal(args, value, of_decimal)?)
}

fn trigonometric<'a>(
    args: Arguments<'a, '_>,
    domain: Domain,
    of_double: fn(f64) -> f64,
    of_decimal: impl FnOnce(precise::Wide) -> Option<precise::Wide>,
) -> Result<Evaluated<'a>> {
    let Some(value) = args.number(0)? else { return null() };
    let nearest = domain.check(args, value)?;
    refined(args, of_double(nearest), &[value], || of_decimal(precise::widened(value.to_decimal())?))
}

fn periodic<'a>(
    args: Arguments<'a, '_>,
    of_double: fn(f64) -> f64,
    of_decimal: precise::Function,
) -> Result<Evaluated<'a>> {
    trigonometric(args, FINITE, of_double, |angle| {
        of_decimal(if args.has(replay::DECIMAL_OPERANDS) { precise::without_turns(angle)? } else { angle })
    })
}

fn inverse_tangent<'a>(args: Arguments<'a, '_>) -> Result<Evaluated<'a>> {
    let Some(value) = args.number(0)? else { return null() };
    if keeps_decimals(args, &[value]) && value.to_decimal().is_infinite() {
        return angle_of(args, [value, Numeric::Int(1)]);
    }
    refined(args, libm::atan(value.to_f64()), &[value], || precise::atan(precise::widened(value.to_decimal())?))
}

/// Like [`float`], but a decimal128 gets its digits from `compute` if that has a result.
fn refined<'a>(
    args: Arguments<'a, '_>,
    nearest: f64,
    operands: &[Numeric],
    compute: impl FnOnce() -> Option<precise::Wide>,
) -> Result<Evaluated<'a>> {
    if has_decimal(operands) && args.follows_mongodb() {
        args.scope.note(2 * DECIMAL_COST)?;
        if let Some(result) = compute().filter(|result| !result.is_zero()) {
            return number(Numeric::Decimal(result.to_decimal128()));
        }
    }
    float(args, nearest, operands)
}

fn scaled<'a>(args: Arguments<'a, '_>, factor: f64, decimal_factor: &str) -> Result<Evaluated<'a>> {
    match args.number(0)? {
        None => null(),
        Some(Numeric::Decimal(value)) => {
            number(Numeric::Decimal(value * decimal_factor.parse().unwrap_or(Decimal128::NAN)))
        }
        Some(value) => float(args, value.to_f64() * factor, &[]),
    }
}

/// Both operands, unless one is null. `second_fault` names a wrong type of the second.
fn pair(args: Arguments<'_, '_>, second_fault: &'static str) -> Result<Option<[Numeric; 2]>> {
    let (Some(first), Some(second)) = (args.given(0)?, args.given(1)?) else { return Ok(None) };
    let operand = |json: &[u8], fault| match args.model().value(json) {
        value if value.kind() == Kind::Number => Numeric::of(value),
        _ => Err(caused_by(args.wrong("numbers", Some(json)), ValueFault::Argument(fault), args.model())),
    };
    Ok(Some([operand(&first, args.call.operator.name)?, operand(&second, second_fault)?]))
}

fn angle<'a>(args: Arguments<'a, '_>) -> Result<Evaluated<'a>> {
    // Unlike in `$pow` and `$log`, an invalid first operand fails beside a null.
    if let Some(y) = args.given(0)?.filter(|y| args.model().value(y).kind() != Kind::Number) {
        return Err(caused_by(args.wrong("numbers", Some(&y)), ValueFault::Argument("$atan2"), args.model()));
    }
    pair(args, "$atan2:second")?.map_or_else(null, |point| angle_of(args, point))
}

fn angle_of<'a>(args: Arguments<'a, '_>, point: [Numeric; 2]) -> Result<Evaluated<'a>> {
    let [y, x] = if keeps_decimals(args, &point) { finite_direction(point) } else { point };
    refined(args, libm::atan2(y.to_f64(), x.to_f64()), &[y, x], || {
        precise::atan2(precise::widened(y.to_decimal())?, precise::widened(x.to_decimal())?)
    })
}

/// Replaces the origin, or a point at infinity, with a point that has the same angle in IEEE 754.
fn finite_direction(point: [Numeric; 2]) -> [Numeric; 2] {
    let [y, x] = point.map(Numeric::to_decimal);
    let with_sign = |magnitude: f64, sign: Decimal128| {
        Numeric::Decimal(Numeric::Double(if sign.is_signed() { -magnitude } else { magnitude }).to_decimal())
    };

    if y.is_zero() && x.is_zero() {
        return [with_sign(0.0, y), with_sign(1.0, x)];
    }
    if y.is_nan() || x.is_nan() || (y.is_finite() && x.is_finite()) {
        return point;
    }
    [y, x].map(|part| with_sign(if part.is_infinite() { 1.0 } else { 0.0 }, part))
}

fn logarithm<'a>(args: Arguments<'a, '_>) -> Result<Evaluated<'a>> {
    let Some([value, base]) = pair(args, "$log:second")? else { return null() };
    let (x, b) = (positive("$log:domain").check(args, value)?, BASE.check(args, base)?);
    if !has_decimal(&[value, base]) || x.is_nan() || b.is_nan() {
        return float(args, libm::log(x) / libm::log(b), &[]);
    }
    number(decimal(args, value, |context, value| {
        let mut base = Wide::from(base.to_decimal());
        context.ln(value);
        context.ln(&mut base);
        context.div(value, &base);
    })?)
}

fn power<'a>(args: Arguments<'a, '_>) -> Result<Evaluated<'a>> {
    let Some([base, exponent]) = pair(args, "$pow:second")? else { return null() };
    let is_zero = if keeps_decimals(args, &[base]) { base.to_decimal().is_zero() } else { base.to_f64() == 0.0 };
    if is_zero {
        // MongoDB takes the decimal -0 for negative.
        let is_signed = matches!(exponent, Numeric::Decimal(_)) && exponent.to_f64().is_sign_negative();
        let domain = if is_signed { Domain { contains: |_| false, ..EXPONENT_OF_ZERO } } else { EXPONENT_OF_ZERO };
        domain.check(args, exponent)?;
    }
    if let Some(exact) = exact_power(base, exponent, args) {
        return number(exact);
    }
    let nearest = libm::pow(base.to_f64(), exponent.to_f64());
    if !has_decimal(&[base, exponent]) {
        return float(args, nearest, &[]);
    }
    match decimal(args, base, |context, base| context.pow(base, &Wide::from(exponent.to_decimal())))? {
        // decNumber leaves cases such as 0⁰ undefined that IEEE 754 defines.
        Numeric::Decimal(result) if result.is_nan() && args.has(replay::DECIMAL_OPERANDS) => {
            number(special_power(args, base.to_decimal(), exponent.to_decimal())?)
        }
        Numeric::Decimal(result) if result.is_nan() => float(args, nearest, &[base, exponent]),
        result if args.follows_mongodb() => number(result.padded()),
        result => number(result),
    }
}

/// The power by the rules of IEEE 754, for operands that decNumber rejects.
fn special_power(args: Arguments<'_, '_>, base: Decimal128, exponent: Decimal128) -> Result<Numeric> {
    if exponent.is_zero() || base == Decimal128::ONE {
        return Ok(Numeric::Decimal(Decimal128::ONE));
    }

    // Without trailing zeros, a fraction has a negative scale, and a multiple of ten a positive one.
    let shortest = Context::<Decimal128>::default().reduce(exponent);
    let is_fraction = shortest.is_finite() && shortest.exponent() < 0;
    let is_odd = shortest.is_finite() && shortest.exponent() == 0 && shortest.coefficient() % 2 != 0;
    if base.is_nan() || exponent.is_nan() || (base.is_finite() && base.is_negative() && is_fraction) {
        return Ok(Numeric::Decimal(Decimal128::NAN));
    }

    let mut magnitude = Numeric::Decimal(Decimal128::ONE);
    if base != -Decimal128::ONE {
        let positive = Numeric::Decimal(base).absolute();
        magnitude = decimal(args, positive, |context, base| context.pow(base, &Wide::from(exponent)))?.padded();
    }
    Ok(if base.is_negative() && is_odd { magnitude.negated() } else { magnitude })
}

/// An integer power of an integer, or of a number of a `json` database, if it needs no rounding.
fn exact_power(base: Numeric, exponent: Numeric, args: Arguments<'_, '_>) -> Option<Numeric> {
    let is_exact = |value: &Numeric| value.is_integer_type() || matches!(value, Numeric::Exact(_));
    let count = exponent.to_i64().filter(|_| is_exact(&base) && is_exact(&exponent))?;
    let count = match base.to_i64() {
        Some(1 | -1) => count & 1,
        Some(0) => count.min(1),
        _ => Some(count).filter(|count| (0..128).contains(count))?,
    };
    let is_long = [base, exponent].iter().any(|operand| matches!(operand, Numeric::Long(_)));
    let one = if is_long { Numeric::Long(1) } else { Numeric::of_i64(1, args.model()) };
    (0..count).try_fold(one, |product, _| product.multiply(base).ok().filter(is_exact))
}
