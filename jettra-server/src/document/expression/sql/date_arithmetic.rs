//! Arithmetic and comparisons with times and [intervals](super::interval). `apply` evaluates none of this.

use super::interval::Interval;
use super::operands::{Operands, Returned, unless_null};
use super::{Arithmetic, Definition, Parameter, numbers, unprepared};
use crate::document::ValueModel;
use crate::document::date::{DAY, Moment};
use crate::document::expression::arguments::{MANY, owned};
use crate::document::expression::{Node, bson_casts};
use crate::document::number::numeric::Numeric;
use crate::document::number::statistics::to_float;
use crate::document::parsing::context::quoted;
use crate::document::value::compose::{self, ArrayWriter};
use crate::document::value::{Kind, Value};
use crate::error::{Error, Result};

/// The most elements of `GENERATE_SERIES`.
const MAX_SERIES: usize = 100_000;

/// Requires [`Parameter::DateArithmetic`].
pub(crate) static DATE_ARITHMETIC: Definition = Definition::new("DATE ARITHMETIC", 2, MANY, |args| {
    let Parameter::DateArithmetic(operators) = args.call.parameter() else { return unprepared(args) };
    unless_null(operators.first().map_or("+", |first| first.symbol()), args, |operands| {
        calculate(operators, operands, |n| matches!(args.node(n), Some(Node::Literal(_))))
    })
});

/// A time, and whether it was written as a date only.
#[derive(Clone, Copy)]
pub(super) struct Time {
    pub moment: Moment,
    pub is_date: bool,
}

impl Time {
    /// Reads a date or ISO 8601 text.
    pub fn of(value: Value<'_>) -> Option<Time> {
        if value.kind() == Kind::Date {
            return Some(Time { moment: Moment::of_ms(bson_casts::date_ms(&value)?)?, is_date: false });
        }

        let text = value.text();
        if text.len() != "YYYY-MM-DD".len() {
            return Some(Time { moment: parse_time(&text)?, is_date: false });
        }

        // The general parser would allocate.
        let mut canonical = *b"0000-00-00T00:00:00.000Z";
        canonical[..text.len()].copy_from_slice(text.as_bytes());
        Some(Time { moment: Moment::parse_canonical(&canonical)?, is_date: true })
    }

    /// The day that contains a moment.
    pub fn day_of(moment: Moment) -> Time {
        Time { moment: moment.plus(-moment.within(DAY, 1)).unwrap_or(moment), is_date: true }
    }

    fn plus(self, interval: Interval) -> Option<Time> {
        Some(Time { moment: interval.after(self.moment)?, is_date: self.is_date && interval.ms % DAY == 0 })
    }

    pub fn to_json(self, model: ValueModel) -> Vec<u8> {
        if model.is_bson() {
            return self.moment.to_json(model);
        }

        let canonical = self.moment.canonical();
        let length = if self.is_date { "YYYY-MM-DD".len() } else { canonical.len() };
        [b"\"", &canonical[..length], b"\""].concat()
    }
}

/// Reads ISO 8601, also with a space before its offset or before `UTC`. The text must begin with `YYYY-MM-DD`.
pub(super) fn parse_time(text: &str) -> Option<Moment> {
    if let Some(moment) = Moment::parse_stored(text) {
        return Some(moment);
    }

    let (local, zone) = text.rsplit_once(' ').filter(|(local, _)| local.contains(':'))?;
    match zone {
        "UTC" => Moment::parse_stored(local),
        offset if offset.starts_with(['+', '-']) => Moment::parse_stored(&format!("{local}{offset}")),
        _ => None,
    }
}

/// Like [`numbers::calculate`], but operands may also be times and intervals.
pub(super) fn calculate(operators: &[Arithmetic], args: &Operands<'_>, is_literal: impl Fn(usize) -> bool) -> Returned {
    let error = match numbers::calculate(operators, args, is_literal) {
        Err(error) if has_times(args) => error,
        result => return result,
    };

    let mut result = args.value(0).to_vec();
    for (operator, n) in operators.iter().zip(1..) {
        match apply(*operator, args.model.value(&result), args.value(n))? {
            Some(next) => result = next,
            None => return Err(error),
        }
    }
    owned(result)
}

pub(crate) fn is_time(value: Value<'_>) -> bool {
    value.kind() != Kind::Number && Time::of(value).is_some()
}

pub(crate) fn is_interval_text(value: Value<'_>) -> bool {
    value.kind() == Kind::String && Interval::of(value).is_some()
}

fn has_times(args: &Operands<'_>) -> bool {
    (0..args.values.len()).any(|n| is_time(args.value(n)) || is_interval_text(args.value(n)))
}

/// `None` if the operator takes only numbers there.
fn apply(operator: Arithmetic, left: Value<'_>, right: Value<'_>) -> Result<Option<Vec<u8>>> {
    use Arithmetic::{Add, Divide, Multiply, Subtract};

    let model = left.model();
    let is_number = |value: Value<'_>| value.kind() == Kind::Number;
    if is_number(left) && is_number(right) {
        return Ok(Some(operator.apply(Numeric::of(left)?, Numeric::of(right)?)?.to_json()));
    }

    let sign = if operator == Subtract { -1.0 } else { 1.0 };
    let shifted = |time: Time, by: Value<'_>| Some(time.plus(Interval::of(by)?.times(sign)?)?.to_json(model));
    let scaled = |value: Value<'_>, factor: f64| Some(Interval::of(value)?.times(factor)?.to_json(model));
    let sum = || Some(Interval::of(left)?.plus(Interval::of(right)?.times(sign)?)?.to_json(model));

    let result = match (Time::of(left), operator, Time::of(right)) {
        (Some(a), Subtract, Some(b)) => Some(Interval::elapsed(a.moment.ms() - b.moment.ms()).to_json(model)),
        (Some(time), Add | Subtract, None) => shifted(time, right),
        (None, Add, Some(time)) => shifted(time, left),
        (None, Add | Subtract, None) => sum(),
        (None, Multiply, None) if is_number(left) => scaled(right, to_float(&left)),
        (None, Multiply, None) if is_number(right) => scaled(left, to_float(&right)),
        (None, Divide, None) if is_number(right) => scaled(left, to_float(&right).recip()),
        _ => return Ok(None),
    };
    result.map(Some).ok_or_else(|| {
        Error::bad_request(format!(
            "cannot compute {} {} {}: expected a time and an interval, and a result in the years 0 to 9999",
            quoted(left),
            operator.symbol(),
            quoted(right)
        ))
    })
}

/// The array of the numbers or times from the first argument to the second, in steps of the third.
pub(super) fn series(args: &Operands<'_>) -> Returned {
    let model = args.model;
    let step = if args.has(2) { args.value(2) } else { model.value(b"1") };

    if let Some((start, end)) = Time::of(args.value(0)).zip(Time::of(args.value(1))) {
        let step = Interval::of(step).filter(|step| step.flattened().ms != 0);
        let step = step.ok_or_else(|| args.error("takes an interval other than 0 as its step"))?;
        let beyond = step.flattened().ms.cmp(&0);

        let start = Time { is_date: start.is_date && step.ms % DAY == 0, ..start };
        let times = std::iter::successors(Some(start), |time| time.plus(step));
        let times = times.take_while(|time| time.moment.cmp(&end.moment) != beyond);
        return limited_array(args, times.map(|time| time.to_json(model)));
    }

    let end = args.number(1)?;
    let step = if args.has(2) { args.number(2)? } else { Numeric::of(step)? };
    let beyond = step.compare(Numeric::of_i64(0, model));
    if beyond.is_eq() {
        return Err(args.error("takes a step other than 0"));
    }

    let numbers = std::iter::successors(Some(args.number(0)?), |number| Arithmetic::Add.apply(*number, step).ok());
    limited_array(args, numbers.take_while(|number| number.compare(end) != beyond).map(Numeric::to_json))
}

fn limited_array(args: &Operands<'_>, elements: impl Iterator<Item = Vec<u8>>) -> Returned {
    let mut out = Vec::new();
    let mut array = ArrayWriter::new(&mut out);
    for (n, element) in elements.enumerate() {
        if n == MAX_SERIES {
            let message = format!("{} has more than {MAX_SERIES} elements: use a larger step", args.name);
            return Err(Error::too_large(message).with("limit", MAX_SERIES as u64));
        }
        array.push(&element);
        compose::check_length(array.bytes())?;
    }
    array.end();
    owned(out)
}
