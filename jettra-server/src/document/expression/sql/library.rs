//! The named SQL functions. To add one, add a row to the table and write its function.

use std::cmp::Ordering;

use super::logic::{coalesce, extreme, null_if};
use super::numbers::{rounded, unary};
use super::operands::{Operands, Returned, Strict, unless_null};
use super::{
    Definition, Parameter, arrays, calendar, date_arithmetic, dates, logic, mathematics, strings, templates,
    unprepared, vectors,
};
use crate::document::date::Moment;
use crate::document::expression::arguments::{MANY, Run, integer, number, owned};
use crate::document::number::decimal::Rounding;
use crate::document::number::numeric::Numeric;
use crate::document::parsing::table::{Entry, entry};

/// The function whose second and third arguments are a regular expression and its options.
pub(crate) const REGEXP_LIKE: &str = "REGEXP_LIKE";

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

/// `TIMEZONE` of a local time. Only the binder can name it. Calls are compared by name, so it needs its own.
pub(crate) static FROM_TIMEZONE: Entry<Definition> =
    Entry { name: "FROM_TIMEZONE", ..function("TIMEZONE", "", strict(2, 2, calendar::from_zone)) };

pub(crate) static FUNCTIONS: &[Entry<Definition>] = &[
    function("LOWER", "`(text)`: lowercase", strict(1, 1, strings::lower)),
    function("LCASE", "The same as `LOWER`", strict(1, 1, strings::lower)),
    function("UPPER", "`(text)`: uppercase", strict(1, 1, strings::upper)),
    function("UCASE", "The same as `UPPER`", strict(1, 1, strings::upper)),
    function("LENGTH", "`(text)`: the number of characters", strict(1, 1, strings::length)),
    function("CHAR_LENGTH", "The same as `LENGTH`", strict(1, 1, strings::length)),
    function("CHARACTER_LENGTH", "The same as `LENGTH`", strict(1, 1, strings::length)),
    function(
        "SUBSTRING",
        "`(text, start, length?)`, counted from 1. Also `SUBSTR`, and `(text FROM start FOR length)`",
        strict(2, 3, strings::substring),
    ),
    function(
        "TRIM",
        "`(text)` or `([BOTH, LEADING or TRAILING] characters FROM text)`",
        strict(1, 2, |args| strings::trim(args, true, true)),
    ),
    function(
        "LTRIM",
        "`(text, characters?)`: removes spaces, or the characters, at the start",
        strict(1, 2, |args| strings::trim(args, true, false)),
    ),
    function(
        "RTRIM",
        "`(text, characters?)`: the same at the end",
        strict(1, 2, |args| strings::trim(args, false, true)),
    ),
    function("CONCAT", "`(value, …)`: joins text, numbers and booleans", strict(1, MANY, strings::concat)),
    function("REPLACE", "`(text, old, new)`: replaces every occurrence", strict(3, 3, strings::replace)),
    function(
        "CONCAT_WS",
        "`(separator, value, …)`: joins the values that are not NULL",
        lazy(2, MANY, strings::concat_separated),
    ),
    function(
        "BTRIM",
        "`(text, characters?)`: `LTRIM` and `RTRIM` together",
        strict(1, 2, |args| strings::trim(args, true, true)),
    ),
    function(
        "STRPOS",
        "`(text, part)`: the first position from 1, or 0. Also `POSITION(part IN text)`",
        strict(2, 2, strings::position),
    ),
    function("INSTR", "The same as `STRPOS`", strict(2, 2, strings::position)),
    function("STARTS_WITH", "`(text, prefix)`", strict(2, 2, strings::starts_with)),
    function(
        "LEFT",
        "`(text, n)`: the first `n` characters, or all but the last `-n`",
        strict(2, 2, |args| strings::end(args, true)),
    ),
    function(
        "RIGHT",
        "`(text, n)`: the last `n` characters, or all but the first `-n`",
        strict(2, 2, |args| strings::end(args, false)),
    ),
    function(
        "LPAD",
        "`(text, length, fill?)`: fills at the start, or truncates",
        strict(2, 3, |args| strings::pad(args, true)),
    ),
    function(
        "RPAD",
        "`(text, length, fill?)`: fills at the end, or truncates",
        strict(2, 3, |args| strings::pad(args, false)),
    ),
    function("REPEAT", "`(text, n)`", strict(2, 2, strings::repeat)),
    function("REVERSE", "`(text)`", strict(1, 1, strings::reverse)),
    function("INITCAP", "`(text)`: capitalizes each word", strict(1, 1, strings::capitalize)),
    function(
        "TRANSLATE",
        "`(text, from, to)`: replaces characters, and removes those that `to` lacks",
        strict(3, 3, strings::translate),
    ),
    function(
        "SPLIT_PART",
        "`(text, separator, n)`: part `n` from 1, or from -1 at the end",
        strict(3, 3, strings::split_part),
    ),
    function(
        REGEXP_LIKE,
        "`(text, pattern, options?)`: whether a pattern of `$regex` matches. Also `~`, `~*`, `!~` and `!~*`",
        lazy(2, 3, strings::matches),
    ),
    function("STRING_TO_ARRAY", "`(text, separator)`: the array of the parts", strict(2, 2, strings::to_array)),
    function(
        "ARRAY_TO_STRING",
        "`(array, separator)`: joins the elements that are not NULL",
        strict(2, 2, arrays::to_text),
    ),
    function(
        "GENERATE_SERIES",
        "`(start, end, step?)`: a [row for each](#arrays-and-series) number or time up to `end`",
        strict(2, 3, date_arithmetic::series),
    ),
    function(
        "CARDINALITY",
        "`(array)`: the number of elements, or NULL for another type",
        strict(1, 1, arrays::length),
    ),
    function(
        "ARRAY_LENGTH",
        "`(array)` is `CARDINALITY`. `(array, 1)` is NULL for an empty array, as in PostgreSQL",
        strict(1, 2, arrays::length),
    ),
    function("JSON_ARRAY_LENGTH", "The same as `CARDINALITY`", strict(1, 1, arrays::length)),
    function("JSONB_ARRAY_LENGTH", "The same as `CARDINALITY`", strict(1, 1, arrays::length)),
    function(
        "ROUND",
        "`(number, places?)`: rounds half away from zero",
        strict(1, 2, |args| mathematics::round(args, Rounding::HalfUp)),
    ),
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
        "TRUNC",
        "`(number, places?)`: rounds toward zero",
        strict(1, 2, |args| mathematics::round(args, Rounding::ToZero)),
    ),
    function("SIGN", "`(number)`: -1, 0 or 1", strict(1, 1, mathematics::sign)),
    function("MOD", "`(a, b)`: `a % b`", strict(2, 2, mathematics::remainder)),
    function("DIV", "`(a, b)`: `a / b`, rounded toward zero", strict(2, 2, mathematics::quotient)),
    function(
        "POWER",
        "`(base, exponent)`, with the precision of a 64-bit float like the next five",
        strict(2, 2, mathematics::power),
    ),
    function("POW", "The same as `POWER`", strict(2, 2, mathematics::power)),
    function("SQRT", "`(number)`: the square root", strict(1, 1, |args| mathematics::float(args, f64::sqrt))),
    function("EXP", "`(number)`: e to that power", strict(1, 1, |args| mathematics::float(args, libm::exp))),
    function("LN", "`(number)`: the natural logarithm", strict(1, 1, |args| mathematics::float(args, libm::log))),
    function("LOG", "`(base?, number)`: the logarithm, by default to base 10", strict(1, 2, mathematics::logarithm)),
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
    function(
        "GREATEST",
        "`(value, …)`: the greatest value that is not NULL",
        lazy(1, MANY, |args| extreme(args, Ordering::Greater)),
    ),
    function(
        "LEAST",
        "`(value, …)`: the least value that is not NULL",
        lazy(1, MANY, |args| extreme(args, Ordering::Less)),
    ),
    function("IIF", "`(condition, a, b)`: `a` if the condition is true, otherwise `b`", lazy(3, 3, logic::case)),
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
    function(
        "CURRENT_DATE",
        "Today, written without parentheses: `DATE('now')`, or a date in a `bson` database",
        timed(0, 0, dates::current_date),
    ),
    function("CURRENT_TIME", "`TIME('now')`, written without parentheses", timed(0, 0, dates::time)),
    function(
        "CURRENT_TIMESTAMP",
        "Written without parentheses: `DATETIME('now')`, or `NOW()` in a `bson` database",
        timed(0, 0, dates::current_timestamp),
    ),
    function("YEAR", "`(time)`, or `EXTRACT(YEAR FROM time)`", strict(1, 1, |args| part(args, |time| time.date().0))),
    function("MONTH", "Like `YEAR`: 1 to 12", strict(1, 1, |args| part(args, |time| time.date().1))),
    function("DAY", "Like `YEAR`: 1 to 31", strict(1, 1, calendar::whole_part)),
    function("HOUR", "Like `YEAR`: 0 to 23", strict(1, 1, calendar::whole_part)),
    function("MINUTE", "Like `YEAR`: 0 to 59", strict(1, 1, calendar::whole_part)),
    function("SECOND", "Like `YEAR`: 0 to 59, without a fraction", strict(1, 1, calendar::whole_part)),
    function(
        "DATE_PART",
        "`('field', time or interval)`, or `EXTRACT(field FROM …)`: one [field](#date-arithmetic)",
        strict(2, 2, calendar::part),
    ),
    function(
        "DATE_TRUNC",
        "`('unit', time, zone?)`: the start of that unit. A week starts on Monday",
        strict(2, 3, calendar::truncate),
    ),
    function(
        "TIMEZONE",
        "`(zone, time)`, or `time AT TIME ZONE zone`: converts [to or from](#time-zones) a zone's local time",
        strict(2, 2, calendar::in_zone),
    ),
    function(
        "AGE",
        "`(end?, start)`: the interval in years, months and days, by default until today",
        strict(2, 2, calendar::age),
    ),
    function("MAKE_DATE", "`(year, month, day)`", strict(3, 3, calendar::make_date)),
    function(
        "TO_CHAR",
        "`(time or number, template)`: text by a [template](#templates)",
        strict(2, 2, templates::to_char),
    ),
    function("TO_DATE", "`(text, template)`", strict(2, 2, templates::to_date)),
    function("TO_TIMESTAMP", "`(text, template)`, or `(seconds since 1970)`", strict(1, 2, templates::to_timestamp)),
];

fn part(args: &Operands<'_>, part: fn(Moment) -> i64) -> Returned {
    dates::moment(args, 0)?.map_or(Ok(None), |time| integer(part(time)))
}
