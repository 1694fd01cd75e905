//! The named SQL functions. To add one, add a row to the table and write its function.

use std::collections::HashSet;

use bytes::Bytes;

use super::arguments::{Arguments, Body, Definition, Returned, number, text};
use super::{Evaluated, Scalar, dates};
use crate::document::ValueModel;
use crate::document::compose;
use crate::document::date::{DAY, HOUR, MINUTE, Moment, SECOND};
use crate::document::decimal::Rounding;
use crate::document::table::{Entry, entry};
use crate::document::value::Kind;
use crate::error::Result;

const MANY: usize = usize::MAX;

type Run = fn(&Arguments<'_>) -> Returned;

const fn strict(min_arguments: usize, max_arguments: usize, run: Run) -> Definition {
    Definition { min_arguments, max_arguments, time_argument: None, body: Body::Strict(run) }
}

const fn lazy(
    min_arguments: usize,
    max_arguments: usize,
    run: for<'a> fn(&'a [Scalar], &'a [Bytes], ValueModel) -> Result<Evaluated<'a>>,
) -> Definition {
    Definition { min_arguments, max_arguments, time_argument: None, body: Body::Lazy(run) }
}

/// A function whose argument at `position` defaults to the current time.
const fn timed(position: usize, max_arguments: usize, run: Run) -> Definition {
    Definition { time_argument: Some(position), ..strict(position, max_arguments, run) }
}

pub(in crate::dialect) static FUNCTIONS: &[Entry<Definition>] = &[
    entry("LOWER", "`(text)`: lowercase", strict(1, 1, lower)),
    entry("LCASE", "The same as `LOWER`", strict(1, 1, lower)),
    entry("UPPER", "`(text)`: uppercase", strict(1, 1, upper)),
    entry("UCASE", "The same as `UPPER`", strict(1, 1, upper)),
    entry("LENGTH", "`(text)`: the number of characters", strict(1, 1, length)),
    entry("CHAR_LENGTH", "The same as `LENGTH`", strict(1, 1, length)),
    entry("CHARACTER_LENGTH", "The same as `LENGTH`", strict(1, 1, length)),
    entry(
        "SUBSTRING",
        "`(text, start, length?)`, counted from 1. Also `SUBSTR`, and `(text FROM start FOR length)`",
        strict(2, 3, substring),
    ),
    entry(
        "TRIM",
        "`(text)` or `([BOTH, LEADING or TRAILING] characters FROM text)`",
        strict(1, 2, |args| trim(args, true, true)),
    ),
    entry(
        "LTRIM",
        "`(text, characters?)`: removes spaces, or the characters, at the start",
        strict(1, 2, |args| trim(args, true, false)),
    ),
    entry("RTRIM", "`(text, characters?)`: the same at the end", strict(1, 2, |args| trim(args, false, true))),
    entry("CONCAT", "`(value, …)`: joins text, numbers and booleans", strict(1, MANY, concat)),
    entry("REPLACE", "`(text, old, new)`: replaces every occurrence", strict(3, 3, replace)),
    entry("ROUND", "`(number, places?)`: rounds half away from zero", strict(1, 2, round)),
    entry("FLOOR", "`(number)`: rounds down", strict(1, 1, |args| number(args.number(0)?.rounded(0, Rounding::Down)))),
    entry(
        "CEILING",
        "`(number)`: rounds up. Also `CEIL`",
        strict(1, 1, |args| number(args.number(0)?.rounded(0, Rounding::Up))),
    ),
    entry("ABS", "`(number)`: the absolute value", strict(1, 1, |args| number(args.number(0)?.absolute()))),
    entry("COALESCE", "`(value, …)`: the first value that is not NULL", lazy(1, MANY, coalesce)),
    entry("IFNULL", "`(value, fallback)`", lazy(2, 2, coalesce)),
    entry("NULLIF", "`(a, b)`: NULL if they are equal, otherwise `a`", lazy(2, 2, null_if)),
    entry("DATE", "`(time?, modifier, …)`: `YYYY-MM-DD`", timed(0, MANY, dates::date)),
    entry("TIME", "`(time?, modifier, …)`: `HH:MM:SS`", timed(0, MANY, dates::time)),
    entry("DATETIME", "`(time?, modifier, …)`: `YYYY-MM-DD HH:MM:SS`", timed(0, MANY, dates::date_time)),
    entry("UNIXEPOCH", "`(time?, modifier, …)`: whole seconds since 1970", timed(0, MANY, dates::unix_epoch)),
    entry("JULIANDAY", "`(time?, modifier, …)`: the Julian day, with a fraction", timed(0, MANY, dates::julian_day)),
    entry(
        "STRFTIME",
        "`(format, time?, modifier, …)`, with `%Y %m %d %H %M %S %f %F %T %j %s %w %u %U %W %V %G %%`",
        timed(1, MANY, dates::strftime),
    ),
    entry(
        "NOW",
        "`()`: the time of the statement in the stored form, `2024-05-01T10:00:00.000Z`",
        timed(0, 0, |args| Ok(Some(args.value(0).to_vec()))),
    ),
    entry("CURRENT_DATE", "`DATE('now')`, written without parentheses", timed(0, 0, dates::date)),
    entry("CURRENT_TIME", "`TIME('now')`, written without parentheses", timed(0, 0, dates::time)),
    entry("CURRENT_TIMESTAMP", "`DATETIME('now')`, written without parentheses", timed(0, 0, dates::date_time)),
    entry("YEAR", "`(time)`, or `EXTRACT(YEAR FROM time)`", strict(1, 1, |args| part(args, |time| time.date().0))),
    entry("MONTH", "Like `YEAR`: 1 to 12", strict(1, 1, |args| part(args, |time| time.date().1))),
    entry("DAY", "Like `YEAR`: 1 to 31", strict(1, 1, |args| part(args, |time| time.date().2))),
    entry("HOUR", "Like `YEAR`: 0 to 23", strict(1, 1, |args| part(args, |time| time.within(DAY, HOUR)))),
    entry("MINUTE", "Like `YEAR`: 0 to 59", strict(1, 1, |args| part(args, |time| time.within(HOUR, MINUTE)))),
    entry(
        "SECOND",
        "Like `YEAR`: 0 to 59, without a fraction",
        strict(1, 1, |args| part(args, |time| time.within(MINUTE, SECOND))),
    ),
];

fn lower(args: &Arguments<'_>) -> Returned {
    text(&args.text(0)?.to_lowercase())
}

fn upper(args: &Arguments<'_>) -> Returned {
    text(&args.text(0)?.to_uppercase())
}

fn length(args: &Arguments<'_>) -> Returned {
    number(args.text(0)?.chars().count() as i64)
}

fn substring(args: &Arguments<'_>) -> Returned {
    let (whole, start) = (args.text(0)?, args.integer(1)?);
    let end = match args.has(2).then(|| args.integer(2)).transpose()? {
        Some(..0) => return Err(args.error("does not take a negative length")),
        Some(count) => start.saturating_add(count),
        None => i64::MAX,
    };
    let skipped = start.max(1) - 1;
    let taken = (end.max(1) - 1).saturating_sub(skipped).max(0);
    text(&whole.chars().skip(skipped as usize).take(taken as usize).collect::<String>())
}

fn trim(args: &Arguments<'_>, at_start: bool, at_end: bool) -> Returned {
    let characters: HashSet<char> = if args.has(1) { args.text(1)?.chars().collect() } else { [' '].into() };
    let (whole, is_removed) = (args.text(0)?, |c: char| characters.contains(&c));
    let rest = if at_start { whole.trim_start_matches(is_removed) } else { &whole };
    text(if at_end { rest.trim_end_matches(is_removed) } else { rest })
}

fn concat(args: &Arguments<'_>) -> Returned {
    let mut joined = String::new();
    for (n, value) in args.values.iter().enumerate() {
        match args.model.value(value).kind() {
            Kind::Number | Kind::False | Kind::True => joined.push_str(&String::from_utf8_lossy(value)),
            _ => joined.push_str(&args.text(n)?),
        }
        compose::check_length(joined.len())?;
    }
    text(&joined)
}

fn replace(args: &Arguments<'_>) -> Returned {
    let (whole, old, new) = (args.text(0)?, args.text(1)?, args.text(2)?);
    if old.is_empty() {
        return text(&whole);
    }
    let count = whole.matches(&*old).count();
    compose::check_length((whole.len() - count * old.len()).saturating_add(count.saturating_mul(new.len())))?;
    text(&whole.replace(&*old, &new))
}

fn round(args: &Arguments<'_>) -> Returned {
    let places = if args.has(1) { args.integer(1)?.clamp(-100, 100) } else { 0 };
    number(args.number(0)?.rounded(places as i32, Rounding::HalfUp))
}

fn part(args: &Arguments<'_>, part: fn(Moment) -> i64) -> Returned {
    dates::moment(args, 0)?.map_or(Ok(None), |time| number(part(time)))
}

fn coalesce<'a>(operands: &'a [Scalar], row: &'a [Bytes], model: ValueModel) -> Result<Evaluated<'a>> {
    operands.iter().find_map(|operand| operand.value(row, model).transpose()).transpose()
}

fn null_if<'a>(operands: &'a [Scalar], row: &'a [Bytes], model: ValueModel) -> Result<Evaluated<'a>> {
    let [one, other] = operands else { return Ok(None) };
    let (one, other) = (one.value(row, model)?, other.value(row, model)?);
    Ok(one.filter(|one| !other.is_some_and(|other| model.value(one).equals(model.value(&other)))))
}
