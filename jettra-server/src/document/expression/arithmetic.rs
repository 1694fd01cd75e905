//! Arithmetic operators. A null or missing operand makes the result null.

use super::Evaluated;
use super::arguments::{Arguments, MANY, Operator, Yields, list, null, number, owned};
use super::dates::{in_range, unlimited_ms};
use crate::document::date::Moment;
use crate::document::date::literal;
use crate::document::extended::Typed;
use crate::document::model::caused_by;
use crate::document::number::decimal::Rounding;
use crate::document::number::numeric::Numeric;
use crate::document::value::Kind;
use crate::error::{Result, ValueFault};
use crate::replay;

/// The valid numbers of decimal places for `$round` and `$trunc`.
const PLACES: std::ops::RangeInclusive<i64> = -100..=100;

pub(super) static OPERATORS: &[Operator] = &[
    list("$add", 0, MANY, "The sum. With one date, the date that many milliseconds later", add)
        .yielding(Yields::NumberOrDate),
    list(
        "$subtract",
        2,
        2,
        "The difference of numbers, of dates in milliseconds, or of a date and milliseconds",
        subtract,
    )
    .yielding(Yields::NumberOrDate),
    list("$multiply", 0, MANY, "The product", |args| joined(args, 1, Numeric::multiply)),
    list("$divide", 2, 2, "The quotient", |args| both(args, |a, b| Ok(a.divide(b)))),
    list("$mod", 2, 2, "The remainder, with the sign of the dividend", |args| both(args, Numeric::remainder)),
    list("$abs", 1, 1, "The absolute value", |args| one(args, Numeric::absolute)),
    list("$ceil", 1, 1, "Rounds up", |args| one(args, |value| value.rounded(0, Rounding::Up))),
    list("$floor", 1, 1, "Rounds down", |args| one(args, |value| value.rounded(0, Rounding::Down))),
    list("$round", 1, 2, "`[number, places]`: rounds half to even", |args| rounded(args, Rounding::HalfEven)),
    list("$trunc", 1, 2, "`[number, places]`: rounds toward zero", |args| rounded(args, Rounding::ToZero)),
];

/// A number, or a date string as milliseconds since 1970, and whether it is a date.
fn term(args: Arguments<'_, '_>, value: &[u8]) -> Result<(Numeric, bool)> {
    if args.model().value(value).kind() == Kind::Number {
        return Ok((Numeric::of(args.model().value(value))?, false));
    }
    if let Some(ms) = unlimited_ms(args, value) {
        return Ok((Numeric::Long(ms), true));
    }
    let date =
        literal::instant(args.model().value(value)).ok_or_else(|| args.wrong("numbers or dates", Some(value)))?;
    Ok((Numeric::long(date.ms(), args.model()), true))
}

fn whole_ms(ms: Numeric) -> Numeric {
    ms.rounded(0, if matches!(ms, Numeric::Decimal(_)) { Rounding::HalfEven } else { Rounding::HalfUp })
}

/// Whether dates move in integer arithmetic. A [`Numeric`] turns into a double, which rounds beyond 2^53.
fn has_exact_dates(args: Arguments<'_, '_>) -> bool {
    args.model().is_bson() && args.has(replay::EXACT_DATE_SUMS)
}

/// The whole milliseconds of a number, if they fit an int64.
fn exact_ms(ms: Numeric) -> Option<i128> {
    match whole_ms(ms) {
        // The shortest text of a large double is not its exact value.
        Numeric::Double(ms) => (i64::MIN as f64..i64::MAX as f64).contains(&ms).then_some(ms as i128),
        ms => ms.to_i64().map(i128::from),
    }
}

/// Like [`later`], for [`has_exact_dates`]. `None` is an offset that is out of range.
fn exactly_later<'a>(args: Arguments<'a, '_>, date: Numeric, offset: Option<i128>) -> Result<Evaluated<'a>> {
    let sum = exact_ms(date).zip(offset).and_then(|(date, offset)| i64::try_from(date + offset).ok());
    owned(Typed::Date(in_range(args, sum)?).to_json())
}

/// The date that is `ms` after `date`, both in milliseconds.
fn later<'a>(args: Arguments<'a, '_>, date: Numeric, ms: Numeric) -> Result<Evaluated<'a>> {
    match date.add(whole_ms(ms))?.to_i64() {
        Some(ms) if args.follows_mongodb() => owned(Typed::Date(ms).to_json()),
        ms => owned(in_range(args, ms.and_then(Moment::of_ms))?.to_json(args.model())),
    }
}

fn add<'a>(args: Arguments<'a, '_>) -> Result<Evaluated<'a>> {
    let mut total = Numeric::of_i64(0, args.model());
    // The same sum without overflow, while all numbers are BSON integers.
    let mut integer_total = Some(0_i128);
    let mut date = None;

    for n in 0..args.count() {
        match args.given(n)?.map(|value| term(args, &value)).transpose()? {
            None => return null(),
            Some((value, false)) => {
                total = total.add(value)?;
                integer_total = match value {
                    Numeric::Int(value) => integer_total.map(|sum| sum + i128::from(value)),
                    Numeric::Long(value) => integer_total.map(|sum| sum + i128::from(value)),
                    _ => None,
                };
            }
            Some(_) if date.is_some() => return Err(args.error("takes at most one date")),
            Some((value, true)) => date = Some(value),
        }
    }

    match date {
        None => number(total),
        Some(date) if has_exact_dates(args) => exactly_later(args, date, integer_total.or_else(|| exact_ms(total))),
        Some(date) => later(args, date, total),
    }
}

fn subtract<'a>(args: Arguments<'a, '_>) -> Result<Evaluated<'a>> {
    let (Some(a), Some(b)) = (args.given(0)?, args.given(1)?) else { return null() };
    match (term(args, &a)?, term(args, &b)?) {
        ((_, false), (_, true)) => {
            Err(caused_by(args.error("cannot subtract a date from a number"), ValueFault::TypeMismatch, args.model()))
        }
        ((date, true), (ms, false)) if has_exact_dates(args) => exactly_later(args, date, exact_ms(ms).map(|ms| -ms)),
        ((date, true), (ms, false)) => later(args, date, ms.negated()),
        ((a, _), (b, _)) => number(a.subtract(b)?),
    }
}

fn joined<'a>(
    args: Arguments<'a, '_>,
    start: i64,
    step: fn(Numeric, Numeric) -> Result<Numeric>,
) -> Result<Evaluated<'a>> {
    let mut total = Numeric::of_i64(start, args.model());
    for n in 0..args.count() {
        let Some(value) = args.number(n)? else { return null() };
        total = step(total, value)?;
    }
    number(total)
}

/// Evaluates `$divide` or `$mod`. `work_out` returns `None` if the divisor is 0.
fn both<'a>(
    args: Arguments<'a, '_>,
    work_out: impl Fn(Numeric, Numeric) -> Result<Option<Numeric>>,
) -> Result<Evaluated<'a>> {
    let (Some(a), Some(b)) = (args.given(0)?, args.given(1)?) else { return null() };
    let operand = |json: &[u8]| match args.model().value(json).kind() {
        Kind::Number => Numeric::of(args.model().value(json)),
        _ => Err(args.wrong("numbers", Some(json))),
    };
    let (a, b) = (operand(&a)?, operand(&b)?);
    let cause = match (args.call.operator.name, a, b) {
        ("$mod", Numeric::Decimal(_), _) | ("$mod", _, Numeric::Decimal(_)) => ValueFault::DecimalModuloZero,
        ("$mod", ..) => ValueFault::ModuloZero,
        _ => ValueFault::BadValue,
    };
    if matches!(cause, ValueFault::DecimalModuloZero) && args.has(replay::EXTENDED_MODIFY) {
        args.scope.note(remainder_work(a, b))?;
    }
    number(work_out(a, b)?.ok_or_else(|| caused_by(args.error("cannot divide by 0"), cause, args.model()))?)
}

/// A decimal remainder takes time for each digit by which the exponents differ.
fn remainder_work(a: Numeric, b: Numeric) -> usize {
    let [a, b] = [a, b].map(Numeric::to_decimal);
    if a.is_finite() && b.is_finite() { a.exponent().abs_diff(b.exponent()) as usize } else { 0 }
}

fn one<'a>(args: Arguments<'a, '_>, work_out: impl Fn(Numeric) -> Numeric) -> Result<Evaluated<'a>> {
    args.number(0)?.map_or_else(null, |value| number(work_out(value)))
}

fn rounded<'a>(args: Arguments<'a, '_>, how: Rounding) -> Result<Evaluated<'a>> {
    let places = if args.is_written(1) { args.whole(1)? } else { Some(0) };
    let (Some(value), Some(places)) = (args.number(0)?, places) else { return null() };
    if !PLACES.contains(&places) {
        return Err(args.error(format_args!("takes from {} to {} places", PLACES.start(), PLACES.end())));
    }
    number(value.rounded(places as i32, how))
}
