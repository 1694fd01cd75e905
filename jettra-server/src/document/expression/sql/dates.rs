//! The date functions of SQLite (<https://sqlite.org/lang_datefunc.html>), in UTC.
//!
//! Text that is not a time gives NULL, and so does a result outside the years 0 to 9999.

use std::fmt::Write;

use super::cast::text_of;
use super::date_arithmetic::Time;
use super::numbers::json_number;
use super::operands::{Operands, Returned};
use crate::document::date::{DAY, HOUR, MINUTE, Moment, SECOND};
use crate::document::expression::arguments::{integer, number, owned, text};
use crate::document::expression::bson_casts;
use crate::document::names::quote_truncated;
use crate::document::number::decimal::{Decimal, Rounding};
use crate::document::number::numeric::Numeric;
use crate::document::value::Kind;
use crate::document::value::compose;
use crate::error::Result;

/// The start of 1970, in milliseconds since Julian day 0.
const JULIAN_EPOCH_MS: i64 = 210_866_760_000_000;

pub(super) fn date(args: &Operands<'_>) -> Returned {
    formatted(args, "%F", 0)
}

pub(super) fn time(args: &Operands<'_>) -> Returned {
    formatted(args, "%T", 0)
}

pub(super) fn date_time(args: &Operands<'_>) -> Returned {
    formatted(args, "%F %T", 0)
}

/// The argument is the time of the statement.
pub(super) fn current_date(args: &Operands<'_>) -> Returned {
    Ok(read_moment(args, 0)?.map(|now| Time::day_of(now).to_json(args.model).into()))
}

/// The argument is the time of the statement.
pub(super) fn current_timestamp(args: &Operands<'_>) -> Returned {
    if args.model.is_bson() { owned(args.value(0).to_vec()) } else { date_time(args) }
}

pub(super) fn strftime(args: &Operands<'_>) -> Returned {
    formatted(args, &args.text(0)?, 1)
}

pub(super) fn unix_epoch(args: &Operands<'_>) -> Returned {
    moment(args, 0)?.map_or(Ok(None), |time| integer(time.ms().div_euclid(SECOND)))
}

pub(super) fn julian_day(args: &Operands<'_>) -> Returned {
    let numeric = |value| Numeric::of_i64(value, args.model);
    let days = moment(args, 0)?.and_then(|time| numeric(time.ms() + JULIAN_EPOCH_MS).divide(numeric(DAY)));
    days.map_or(Ok(None), number)
}

/// The time at argument `n`, after the modifiers that follow it.
pub(super) fn moment(args: &Operands<'_>, n: usize) -> Result<Option<Moment>> {
    let is_unix = args.value(n + 1).text().eq_ignore_ascii_case("unixepoch");
    let mut time = if is_unix {
        let seconds = match args.number(n)? {
            Numeric::Exact(seconds) => Some(seconds),
            _ => Decimal::of(text_of(args.value(n)).as_bytes()).ok(),
        };
        seconds.and_then(|seconds| milliseconds(seconds, SECOND)).and_then(Moment::of_ms)
    } else if args.value(n).kind() == Kind::Number {
        return Err(
            args.error("takes a number only with the modifier 'unixepoch', as seconds: DATETIME(x, 'unixepoch')")
        );
    } else {
        read_moment(args, n)?
    };
    for n in n + 1 + usize::from(is_unix)..args.values.len() {
        let written = args.text(n)?;
        let modifier = Modifier::parse(&written.to_ascii_lowercase()).ok_or_else(|| {
            let known = "'+1 day' and other units, 'start of day', 'start of month', 'start of year' or 'weekday 0'";
            args.error(format_args!("does not support the modifier {}; use {known}", quote_truncated(&written)))
        })?;
        time = time.and_then(|time| modifier.apply(time));
    }
    Ok(time)
}

/// The time at argument `n`.
pub(super) fn read_moment(args: &Operands<'_>, n: usize) -> Result<Option<Moment>> {
    let value = args.value(n);
    match value.kind() {
        Kind::Date | Kind::ObjectId | Kind::Timestamp => Ok(bson_casts::date_ms(&value).and_then(Moment::of_ms)),
        Kind::Number => Err(args.error("takes a time, not a number; convert seconds since 1970 with TO_TIMESTAMP")),
        _ => {
            let text = args.text(n)?;
            let time_of_day =
                || text.contains(':').then(|| Moment::parse_stored(&format!("2000-01-01T{text}"))).flatten();
            Ok(Time::of(value).map(|time| time.moment).or_else(time_of_day))
        }
    }
}

fn milliseconds(amount: Decimal, unit: i64) -> Option<i64> {
    amount.multiply(unit.into()).ok()?.rounded(0, Rounding::HalfUp).to_i64()
}

enum Modifier {
    /// An amount of a unit that has so many milliseconds.
    Elapsed(Decimal, i64),
    Months(i64),
    StartOfDay,
    StartOfMonth,
    StartOfYear,
    /// Forward to this day of the week, counted from Sunday.
    Weekday(i64),
}

impl Modifier {
    fn parse(text: &str) -> Option<Modifier> {
        Some(match text.split_once(' ')? {
            ("start", "of day") => Modifier::StartOfDay,
            ("start", "of month") => Modifier::StartOfMonth,
            ("start", "of year") => Modifier::StartOfYear,
            ("weekday", day) => Modifier::Weekday(day.parse().ok().filter(|day| (0..7).contains(day))?),
            (amount, unit) => {
                let (amount, unit) = (Decimal::of(&json_number(amount)?).ok()?, unit.trim_start());
                match unit.strip_suffix('s').unwrap_or(unit) {
                    "second" => Modifier::Elapsed(amount, SECOND),
                    "minute" => Modifier::Elapsed(amount, MINUTE),
                    "hour" => Modifier::Elapsed(amount, HOUR),
                    "day" => Modifier::Elapsed(amount, DAY),
                    "month" => Modifier::Months(amount.to_i64()?),
                    "year" => Modifier::Months(amount.to_i64()?.saturating_mul(12)),
                    _ => return None,
                }
            }
        })
    }

    fn apply(&self, time: Moment) -> Option<Moment> {
        let (year, month, _) = time.date();
        match *self {
            Modifier::Elapsed(amount, unit) => time.plus(milliseconds(amount, unit)?),
            // Days that the month lacks carry over into the next one.
            Modifier::Months(months) => {
                let start = Moment::of_month(year, month)?;
                start.plus_months(months)?.plus(time.ms() - start.ms())
            }
            Modifier::StartOfDay => time.plus(-time.within(DAY, 1)),
            Modifier::StartOfMonth => Moment::of_month(year, month),
            Modifier::StartOfYear => Moment::of_month(year, 1),
            Modifier::Weekday(day) => time.plus((day - time.day_of_week()).rem_euclid(7) * DAY),
        }
    }
}

fn formatted(args: &Operands<'_>, format: &str, n: usize) -> Returned {
    let Some(time) = moment(args, n)? else { return Ok(None) };
    let (mut out, mut rest) = (String::new(), format.chars());
    while let Some(c) = rest.next() {
        if c != '%' {
            out.push(c);
            continue;
        }
        let specifier = rest.next().unwrap_or(' ');
        write_part(&mut out, time, specifier).map_err(|_| args.error(format_args!("does not support %{specifier}")))?;
        compose::check_length(out.len())?;
    }
    text(&out)
}

fn write_part(out: &mut String, time: Moment, specifier: char) -> std::fmt::Result {
    let (year, month, day) = time.date();
    let (hour, minute, second) = (time.within(DAY, HOUR), time.within(HOUR, MINUTE), time.within(MINUTE, SECOND));
    match specifier {
        'Y' => write!(out, "{year:04}"),
        'm' => write!(out, "{month:02}"),
        'd' => write!(out, "{day:02}"),
        'H' => write!(out, "{hour:02}"),
        'M' => write!(out, "{minute:02}"),
        'S' => write!(out, "{second:02}"),
        'f' => write!(out, "{second:02}.{:03}", time.within(SECOND, 1)),
        'F' => write!(out, "{year:04}-{month:02}-{day:02}"),
        'T' => write!(out, "{hour:02}:{minute:02}:{second:02}"),
        'j' => write!(out, "{:03}", time.day_of_year()),
        's' => write!(out, "{}", time.ms().div_euclid(SECOND)),
        'w' => write!(out, "{}", time.day_of_week()),
        'u' => write!(out, "{}", time.iso_day_of_week()),
        'U' => write!(out, "{:02}", time.sunday_week()),
        'W' => write!(out, "{:02}", (time.day_of_year() + 7 - time.iso_day_of_week()) / 7),
        'V' => write!(out, "{:02}", time.week().1),
        'G' => write!(out, "{:04}", time.week().0),
        '%' => out.write_str("%"),
        _ => Err(std::fmt::Error),
    }
}
