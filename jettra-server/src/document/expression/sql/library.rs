//! The named SQL functions. To add one, add a row to the table and write its function.

use std::collections::HashSet;

use super::cast::text_of;
use super::logic::{coalesce, null_if};
use super::numbers::{rounded, unary};
use super::operands::{Operands, Returned, Strict, unless_null};
use super::{Definition, Parameter, dates, unprepared, vectors};
use crate::document::compose;
use crate::document::date::{DAY, HOUR, MINUTE, Moment, SECOND};
use crate::document::decimal::Rounding;
use crate::document::expression::arguments::{MANY, Run, count, integer, number, owned, text};
use crate::document::expression::strings::trim_ends;
use crate::document::numeric::Numeric;
use crate::document::table::{Entry, entry};
use crate::document::value::Kind;

const fn function(name: &'static str, summary: &'static str, mut definition: Definition) -> Entry<Definition> {
    definition.operator.name = name;
    entry(name, summary, definition)
}

/// A function that evaluates its arguments itself.
const fn lazy(min: usize, max: usize, run: Run) -> Definition {
    Definition::new("", min, max, run)
}

/// A function that yields NULL if an argument is NULL.
const fn strict(min: usize, max: usize, body: Strict) -> Definition {
    let run: Run = |args| match args.call.parameter() {
        Parameter::Strict(body) => unless_null(args.call.operator.name, args, body),
        _ => unprepared(args),
    };
    Definition { strict: Some(body), ..lazy(min, max, run) }
}

/// A function whose argument at `position` defaults to the current time.
const fn timed(position: usize, max: usize, body: Strict) -> Definition {
    Definition { time_argument: Some(position), ..strict(position, max, body) }
}

pub(crate) static FUNCTIONS: &[Entry<Definition>] = &[
    function("LOWER", "`(text)`: lowercase", strict(1, 1, lower)),
    function("LCASE", "The same as `LOWER`", strict(1, 1, lower)),
    function("UPPER", "`(text)`: uppercase", strict(1, 1, upper)),
    function("UCASE", "The same as `UPPER`", strict(1, 1, upper)),
    function("LENGTH", "`(text)`: the number of characters", strict(1, 1, length)),
    function("CHAR_LENGTH", "The same as `LENGTH`", strict(1, 1, length)),
    function("CHARACTER_LENGTH", "The same as `LENGTH`", strict(1, 1, length)),
    function(
        "SUBSTRING",
        "`(text, start, length?)`, counted from 1. Also `SUBSTR`, and `(text FROM start FOR length)`",
        strict(2, 3, substring),
    ),
    function(
        "TRIM",
        "`(text)` or `([BOTH, LEADING or TRAILING] characters FROM text)`",
        strict(1, 2, |args| trim(args, true, true)),
    ),
    function(
        "LTRIM",
        "`(text, characters?)`: removes spaces, or the characters, at the start",
        strict(1, 2, |args| trim(args, true, false)),
    ),
    function("RTRIM", "`(text, characters?)`: the same at the end", strict(1, 2, |args| trim(args, false, true))),
    function("CONCAT", "`(value, …)`: joins text, numbers and booleans", strict(1, MANY, concat)),
    function("REPLACE", "`(text, old, new)`: replaces every occurrence", strict(3, 3, replace)),
    function("ROUND", "`(number, places?)`: rounds half away from zero", strict(1, 2, round)),
    function(
        "FLOOR",
        "`(number)`: rounds down",
        strict(1, 1, |args| number(rounded(args.number(0)?, 0, Rounding::Down)?)),
    ),
    function(
        "CEILING",
        "`(number)`: rounds up. Also `CEIL`",
        strict(1, 1, |args| number(rounded(args.number(0)?, 0, Rounding::Up)?)),
    ),
    function(
        "ABS",
        "`(number)`: the absolute value",
        strict(1, 1, |args| number(unary(args.number(0)?, Numeric::absolute)?)),
    ),
    function(
        "COSINE_DISTANCE",
        "`(vector, vector)`: 1 minus the cosine. See [vector search](../guide/vector-search.md#sql)",
        strict(2, 2, vectors::compare),
    ),
    function("L2_DISTANCE", "`(vector, vector)`: the Euclidean distance", strict(2, 2, vectors::compare)),
    function("INNER_PRODUCT", "`(vector, vector)`: the dot product", strict(2, 2, vectors::compare)),
    function("COALESCE", "`(value, …)`: the first value that is not NULL", lazy(1, MANY, coalesce)),
    function("IFNULL", "`(value, fallback)`", lazy(2, 2, coalesce)),
    function("NULLIF", "`(a, b)`: NULL if they are equal, otherwise `a`", lazy(2, 2, null_if)),
    function("DATE", "`(time?, modifier, …)`: `YYYY-MM-DD`", timed(0, MANY, dates::date)),
    function("TIME", "`(time?, modifier, …)`: `HH:MM:SS`", timed(0, MANY, dates::time)),
    function("DATETIME", "`(time?, modifier, …)`: `YYYY-MM-DD HH:MM:SS`", timed(0, MANY, dates::date_time)),
    function("UNIXEPOCH", "`(time?, modifier, …)`: whole seconds since 1970", timed(0, MANY, dates::unix_epoch)),
    function("JULIANDAY", "`(time?, modifier, …)`: the Julian day, with a fraction", timed(0, MANY, dates::julian_day)),
    function(
        "STRFTIME",
        "`(format, time?, modifier, …)`, with `%Y %m %d %H %M %S %f %F %T %j %s %w %u %U %W %V %G %%`",
        timed(1, MANY, dates::strftime),
    ),
    function(
        "NOW",
        "`()`: the time of the statement in the stored form, `2024-05-01T10:00:00.000Z`",
        timed(0, 0, |args| owned(args.value(0).to_vec())),
    ),
    function("CURRENT_DATE", "`DATE('now')`, written without parentheses", timed(0, 0, dates::date)),
    function("CURRENT_TIME", "`TIME('now')`, written without parentheses", timed(0, 0, dates::time)),
    function("CURRENT_TIMESTAMP", "`DATETIME('now')`, written without parentheses", timed(0, 0, dates::date_time)),
    function("YEAR", "`(time)`, or `EXTRACT(YEAR FROM time)`", strict(1, 1, |args| part(args, |time| time.date().0))),
    function("MONTH", "Like `YEAR`: 1 to 12", strict(1, 1, |args| part(args, |time| time.date().1))),
    function("DAY", "Like `YEAR`: 1 to 31", strict(1, 1, |args| part(args, |time| time.date().2))),
    function("HOUR", "Like `YEAR`: 0 to 23", strict(1, 1, |args| part(args, |time| time.within(DAY, HOUR)))),
    function("MINUTE", "Like `YEAR`: 0 to 59", strict(1, 1, |args| part(args, |time| time.within(HOUR, MINUTE)))),
    function(
        "SECOND",
        "Like `YEAR`: 0 to 59, without a fraction",
        strict(1, 1, |args| part(args, |time| time.within(MINUTE, SECOND))),
    ),
];

fn lower(args: &Operands<'_>) -> Returned {
    text(&args.text(0)?.to_lowercase())
}

fn upper(args: &Operands<'_>) -> Returned {
    text(&args.text(0)?.to_uppercase())
}

fn length(args: &Operands<'_>) -> Returned {
    count(args.text(0)?.chars().count())
}

fn substring(args: &Operands<'_>) -> Returned {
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

fn trim(args: &Operands<'_>, at_start: bool, at_end: bool) -> Returned {
    let characters: HashSet<char> = if args.has(1) { args.text(1)?.chars().collect() } else { [' '].into() };
    text(trim_ends(&args.text(0)?, at_start, at_end, |c| characters.contains(&c)))
}

fn concat(args: &Operands<'_>) -> Returned {
    let mut joined = String::new();
    for n in 0..args.values.len() {
        match args.value(n).kind() {
            Kind::Number | Kind::False | Kind::True | Kind::Date | Kind::ObjectId => {
                joined.push_str(&text_of(args.value(n)))
            }
            _ => joined.push_str(&args.text(n)?),
        }
        compose::check_length(joined.len())?;
    }
    text(&joined)
}

fn replace(args: &Operands<'_>) -> Returned {
    let (whole, old, new) = (args.text(0)?, args.text(1)?, args.text(2)?);
    if old.is_empty() {
        return text(&whole);
    }
    let count = whole.matches(&*old).count();
    compose::check_length((whole.len() - count * old.len()).saturating_add(count.saturating_mul(new.len())))?;
    text(&whole.replace(&*old, &new))
}

fn round(args: &Operands<'_>) -> Returned {
    let places = if args.has(1) { args.integer(1)?.clamp(-100, 100) } else { 0 };
    number(rounded(args.number(0)?, places as i32, Rounding::HalfUp)?)
}

fn part(args: &Operands<'_>, part: fn(Moment) -> i64) -> Returned {
    dates::moment(args, 0)?.map_or(Ok(None), |time| integer(part(time)))
}
