//! The date functions of PostgreSQL (<https://www.postgresql.org/docs/current/functions-datetime.html>).
//!
//! As in `dates`, text that is not a time gives NULL.

use super::date_arithmetic::Time;
use super::dates::{moment, read_moment};
use super::interval::{Interval, MONTH, ratio};
use super::operands::{Operands, Returned};
use crate::document::date::zone::Zone;
use crate::document::date::{DAY, HOUR, MINUTE, Moment, SECOND};
use crate::document::expression::arguments::{integer, number, owned};
use crate::document::names::quote_truncated;
use crate::document::value::Kind;
use crate::error::Result;

const WEEK: i64 = 7 * DAY;
/// The length of a year in the epoch of an interval.
const YEAR: i64 = 365 * DAY + 6 * HOUR;

pub(super) fn truncate(args: &Operands<'_>) -> Returned {
    let name = args.text(0)?.to_ascii_lowercase();
    let unit = Interval::unit(&name).ok_or_else(|| {
        let known = "second, minute, hour, day, week, month, quarter, year or decade";
        args.error(format_args!("does not support the unit {}; use {known}", quote_truncated(&name)))
    })?;
    let zone = if args.has(2) { zone(args, 2)? } else { Zone::UTC };

    let truncated = |time: Moment| zone.instant_from(time, start_of(unit, zone.local(time)?)?);
    returned(read_moment(args, 1)?.and_then(truncated), args)
}

fn start_of(unit: Interval, time: Moment) -> Option<Moment> {
    match unit {
        Interval { months: 0, ms: WEEK } => time.plus((1 - time.iso_day_of_week()) * DAY - time.within(DAY, 1)),
        Interval { months: 0, ms } => time.plus(-time.within(ms, 1)),
        Interval { months, .. } => Moment::of_month(0, months_since_year_zero(time) / months * months + 1),
    }
}

fn months_since_year_zero(time: Moment) -> i64 {
    let (year, month, _) = time.date();
    12 * year + month - 1
}

/// The reading of a clock in a time zone.
pub(super) fn in_zone(args: &Operands<'_>) -> Returned {
    let zone = zone(args, 0)?;
    returned(read_moment(args, 1)?.and_then(|time| zone.local(time)), args)
}

/// The instant at which a clock in a time zone has a reading.
pub(super) fn from_zone(args: &Operands<'_>) -> Returned {
    let zone = zone(args, 0)?;
    returned(read_moment(args, 1)?.and_then(|time| zone.instant(time)), args)
}

fn zone(args: &Operands<'_>, n: usize) -> Result<Zone> {
    let name = args.text(n)?;
    // PostgreSQL reads `+02` as west of Greenwich and ISO 8601 as east, so neither reading is safe.
    let zone = Zone::parse(&name).filter(|_| !name.starts_with(['+', '-']));
    zone.ok_or_else(|| {
        args.error(format_args!("takes a time zone such as 'Europe/Berlin', not {}", quote_truncated(&name)))
    })
}

fn returned(time: Option<Moment>, args: &Operands<'_>) -> Returned {
    Ok(time.map(|time| time.to_json(args.model).into()))
}

/// A field of a time or of an interval.
pub(super) fn part(args: &Operands<'_>) -> Returned {
    let name = args.text(0)?.to_ascii_lowercase();
    let field = name.strip_suffix('s').unwrap_or(&name);

    let (thousandths, known) = match Interval::of(args.value(1)) {
        Some(interval) => (interval_part(field, interval), "of an interval; use"),
        None => {
            let Some(time) = read_moment(args, 1)? else { return Ok(None) };
            (time_part(field, time), "of a time; use decade, quarter, week, isoyear, dow, isodow, doy,")
        }
    };
    let thousandths = thousandths.ok_or_else(|| {
        let common = "year, month, day, hour, minute, second, millisecond or epoch";
        args.error(format_args!("does not support the field {} {known} {common}", quote_truncated(&name)))
    })?;
    number(ratio(thousandths, 1_000, args.model))
}

/// The field that the function is named after, as an integer. A number is an interval, but text never is.
pub(super) fn whole_part(args: &Operands<'_>) -> Returned {
    let field = args.name.to_ascii_lowercase();
    let thousandths = match Some(args.value(0)).filter(|value| value.kind() == Kind::Number).and_then(Interval::of) {
        Some(interval) => interval_part(&field, interval),
        None => moment(args, 0)?.and_then(|time| time_part(&field, time)),
    };
    thousandths.map_or(Ok(None), |thousandths| integer(thousandths / 1_000))
}

/// In thousandths, because seconds have a fraction.
fn time_part(field: &str, time: Moment) -> Option<i64> {
    let (year, month, day) = time.date();
    let whole = match field {
        "epoch" => return Some(time.ms()),
        "decade" => year / 10,
        "year" => year,
        "quarter" => (month + 2) / 3,
        "month" => month,
        "day" => day,
        "isoyear" => time.week().0,
        "week" => time.week().1,
        "dow" => time.day_of_week(),
        "isodow" => time.iso_day_of_week(),
        "doy" => time.day_of_year(),
        _ => return interval_part(field, Interval::elapsed(time.within(DAY, 1))),
    };
    Some(1_000 * whole)
}

/// In thousandths, because seconds have a fraction.
fn interval_part(field: &str, Interval { months, ms }: Interval) -> Option<i64> {
    let whole = match field {
        "epoch" => return Some(months / 12 * YEAR + months % 12 * MONTH + ms),
        "second" => return Some(ms % MINUTE),
        "year" => months / 12,
        "month" => months % 12,
        "day" => ms / DAY,
        "hour" => ms % DAY / HOUR,
        "minute" => ms % HOUR / MINUTE,
        "millisecond" => ms % MINUTE,
        _ => return None,
    };
    Some(1_000 * whole)
}

/// The interval from the second time to the first, in calendar months and the rest.
pub(super) fn age(args: &Operands<'_>) -> Returned {
    let Some((end, start)) = read_moment(args, 0)?.zip(read_moment(args, 1)?) else { return Ok(None) };
    let earlier = start.min(end);
    let later = start.max(end);

    let within_month = |time: Moment| time.date().2 * DAY + time.within(DAY, 1);
    let mut months = months_since_year_zero(later) - months_since_year_zero(earlier);
    let mut ms = within_month(later) - within_month(earlier);
    if ms < 0 {
        // PostgreSQL borrows the month of the earlier time.
        let (year, month, _) = earlier.date();
        let bounds = Moment::of_month(year, month).zip(Moment::of_month(year, month + 1));
        ms += bounds.map_or(MONTH, |(first, next)| next.ms() - first.ms());
        months -= 1;
    }

    let sign = if end < start { -1 } else { 1 };
    owned(Interval { months: sign * months, ms: sign * ms }.to_json(args.model))
}

pub(super) fn make_date(args: &Operands<'_>) -> Returned {
    let year = args.integer(0)?;
    let month = args.integer(1)?;
    let day = args.integer(2)?;

    let date = date_of(year, month, day);
    let date = date.ok_or_else(|| args.error(format_args!("takes a valid date, not {year}-{month}-{day}")))?;
    owned(Time::day_of(date).to_json(args.model))
}

/// `None` if the calendar has no such day.
pub(super) fn date_of(year: i64, month: i64, day: i64) -> Option<Moment> {
    let date = Moment::of_month(year, month.clamp(1, 12))?.plus((day.clamp(1, 31) - 1) * DAY)?;
    (date.date() == (year, month, day)).then_some(date)
}

pub(super) fn of_epoch(args: &Operands<'_>) -> Returned {
    let since_1970 = Interval::elapsed(SECOND).times(args.number(0)?.to_f64());
    returned(since_1970.and_then(|interval| Moment::of_ms(interval.ms)), args)
}
