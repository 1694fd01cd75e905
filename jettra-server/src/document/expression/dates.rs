//! The parts of a date in a time zone. A date is a string in ISO 8601, or a number of milliseconds since 1970.

use super::arguments::{Arguments, Operator, Run, Takes, Yields, integer, named, null, number, operator, owned};
use super::{Evaluated, Node};
use crate::document::date::literal;
use crate::document::date::zone::Zone;
use crate::document::date::{DAY, HOUR, MINUTE, Moment, SECOND};
use crate::document::model::caused_by;
use crate::document::number::decimal::Rounding;
use crate::document::number::numeric::Numeric;
use crate::document::value::compose::ObjectWriter;
use crate::document::value::{Kind, Value};
use crate::document::{ValueModel, libraries};
use crate::error::{Result, ValueFault};

const FROM_PARTS: &[&str] = &[
    "year",
    "month",
    "day",
    "hour",
    "minute",
    "second",
    "millisecond",
    "isoWeekYear",
    "isoWeek",
    "isoDayOfWeek",
    "timezone",
];

const fn part(name: &'static str, summary: &'static str, run: Run) -> Operator {
    operator(name, Takes::Both(&["date", "timezone"], 1), summary, run)
}

pub(super) static OPERATORS: &[Operator] = &[
    part("$year", "The year", |args| local(args)?.map_or_else(null, |(time, years)| integer(time.date().0 + years))),
    part("$month", "1 to 12", |args| part_of(args, |time| time.date().1)),
    part("$dayOfMonth", "1 to 31", |args| part_of(args, |time| time.date().2)),
    part("$dayOfWeek", "1 (Sunday) to 7", |args| part_of(args, |time| time.day_of_week() + 1)),
    part("$dayOfYear", "1 to 366", |args| part_of(args, Moment::day_of_year)),
    part("$week", "0 to 53; week 1 begins on the first Sunday", |args| part_of(args, Moment::sunday_week)),
    part("$isoWeekYear", "The year of the ISO 8601 week", |args| {
        local(args)?.map_or_else(null, |(time, years)| number(Numeric::long(time.week().0 + years, args.model())))
    }),
    part("$isoWeek", "1 to 53", |args| part_of(args, |time| time.week().1)),
    part("$isoDayOfWeek", "1 (Monday) to 7", |args| part_of(args, Moment::iso_day_of_week)),
    part("$hour", "0 to 23", |args| part_of(args, |time| time.within(DAY, HOUR))),
    part("$minute", "0 to 59", |args| part_of(args, |time| time.within(HOUR, MINUTE))),
    part("$second", "0 to 59", |args| part_of(args, |time| time.within(MINUTE, SECOND))),
    part("$millisecond", "0 to 999", |args| part_of(args, |time| time.within(SECOND, 1))),
    named("$dateToParts", &["date", "timezone", "iso8601"], 1, "An object with all parts", to_parts),
    named(
        "$dateFromParts",
        FROM_PARTS,
        0,
        "A date from `year` or `isoWeekYear` and further parts, which carry over",
        from_parts,
    )
    .yielding(Yields::Date),
];

/// The instant that a value denotes.
pub(super) fn instant(args: Arguments<'_, '_>, value: Value<'_>) -> Result<Moment> {
    let found = match value.kind() {
        Kind::Number if args.model().is_json() => {
            Numeric::of(value)?.rounded(0, Rounding::Down).to_i64().and_then(Moment::of_ms)
        }
        Kind::ObjectId | Kind::Timestamp => super::bson_casts::date_ms(&value).and_then(Moment::of_ms),
        _ => literal::instant(value),
    };
    found.ok_or_else(|| {
        args.wrong(
            if args.model().is_bson() { "dates" } else { "milliseconds since 1970 or an RFC 3339 date" },
            Some(&value),
        )
    })
}

/// Argument `n` as an instant; `None` if it is null or missing.
pub(super) fn date(args: Arguments<'_, '_>, n: usize) -> Result<Option<Moment>> {
    args.given(n)?.map(|value| instant(args, args.model().value(&value))).transpose()
}

/// Argument `n` as a time zone: UTC if it was not written, `None` if it is null or missing.
pub(super) fn zone(args: Arguments<'_, '_>, n: usize) -> Result<Option<Zone>> {
    if !args.is_written(n) {
        return Ok(Some(Zone::UTC));
    }
    let Some(name) = args.given(n)? else { return Ok(None) };
    let unknown = || args.wrong("a time zone such as \"Europe/Berlin\" or \"+02:00\"", Some(&name));
    let parse = if args.follows_mongodb() { Zone::parse_leniently } else { Zone::parse };
    parse(&args.model().value(&name).text())
        .ok_or_else(|| caused_by(unknown(), ValueFault::UnknownTimeZone, args.model()))
        .map(Some)
}

/// Reports a call whose `timezone` is a zone's name, or is known only when it is evaluated.
pub(super) fn note_zone_rules(operator: &Operator, arguments: &[Option<Node>], model: ValueModel) {
    let (Takes::Members(names, _) | Takes::Both(names, _)) = operator.takes else { return };
    let Some((_, Some(zone))) = names.iter().zip(arguments).find(|(name, _)| **name == "timezone") else { return };

    let is_offset = |json: &[u8]| matches!(Zone::parse_leniently(&model.value(json).text()), Some(Zone::Fixed(_)));
    if !matches!(zone, Node::Literal(json) if is_offset(json)) {
        libraries::note_zone_rules();
    }
}

/// Fails if a computed date is out of range.
pub(super) fn in_range<T>(args: Arguments<'_, '_>, date: Option<T>) -> Result<T> {
    date.ok_or_else(|| args.error("would give a date outside the years 0 to 9999"))
}

/// The milliseconds of a BSON date of any year, if the operator may read such a date.
pub(super) fn unlimited_ms(args: Arguments<'_, '_>, value: &[u8]) -> Option<i64> {
    let is_date = args.follows_mongodb() && args.model().value(value).kind() == Kind::Date;
    if is_date { super::bson_casts::date_ms(value) } else { None }
}

/// The local time for the arguments `date` and `timezone`, in the form of [`Moment::folded`].
fn local(args: Arguments<'_, '_>) -> Result<Option<(Moment, i64)>> {
    let zone = zone(args, 1)?;
    let Some(value) = args.given(0)? else { return Ok(None) };
    let (date, years) = match unlimited_ms(args, &value) {
        Some(ms) => Moment::folded(ms),
        None => (instant(args, args.model().value(&value))?, 0),
    };

    let Some(zone) = zone else { return Ok(None) };
    Ok(Some((in_range(args, zone.local(date))?, years)))
}

fn part_of<'a>(args: Arguments<'a, '_>, part: impl Fn(Moment) -> i64) -> Result<Evaluated<'a>> {
    local(args)?.map_or_else(null, |(time, _)| integer(part(time)))
}

fn to_parts<'a>(args: Arguments<'a, '_>) -> Result<Evaluated<'a>> {
    let Some((time, years)) = local(args)? else { return null() };
    let is_iso = match args.given(2)? {
        Some(flag) => super::is_true(args.model().value(&flag)),
        None if args.is_written(2) && args.follows_mongodb() => return null(),
        None => false,
    };

    let (year, month, day) = time.date();
    let (week_year, week) = time.week();
    let date = if is_iso {
        [("isoWeekYear", week_year + years), ("isoWeek", week), ("isoDayOfWeek", time.iso_day_of_week())]
    } else {
        [("year", year + years), ("month", month), ("day", day)]
    };
    let clock = [
        ("hour", time.within(DAY, HOUR)),
        ("minute", time.within(HOUR, MINUTE)),
        ("second", time.within(MINUTE, SECOND)),
        ("millisecond", time.within(SECOND, 1)),
    ];
    let mut out = Vec::new();
    let mut object = ObjectWriter::new(&mut out);
    for (name, part) in date.into_iter().chain(clock) {
        object.key(name).extend_from_slice(part.to_string().as_bytes());
    }
    object.end();
    owned(out)
}

fn from_parts<'a>(args: Arguments<'a, '_>) -> Result<Evaluated<'a>> {
    let is_iso = args.is_written(7);
    let mut other_calendar = if is_iso { 0..3 } else { 7..10 };
    if other_calendar.any(|n| args.is_written(n)) || !(is_iso || args.is_written(0)) {
        return Err(args.error("takes either year, month and day, or isoWeekYear, isoWeek and isoDayOfWeek"));
    }
    let mut parts = [0, 1, 1, 0, 0, 0, 0, 0, 1, 1];
    for (n, part) in parts.iter_mut().enumerate().filter(|(n, _)| args.is_written(*n)) {
        let Some(value) = args.whole(n)? else { return null() };
        *part = i128::from(value);
    }
    let Some(zone) = zone(args, 10)? else { return null() };
    let [year, month, day, hour, minute, second, ms, week_year, week, weekday] = parts;
    let compose = || {
        let first =
            |year: i128, month: i128| Moment::of_month(year.try_into().ok()?, i32::try_from(month).ok()?.into());
        let (start, days) = if is_iso {
            // Week 1 contains the 4th of January.
            let fourth = first(week_year, 1)?.plus(3 * DAY)?;
            (fourth, (week - 1) * 7 + weekday - i128::from(fourth.iso_day_of_week()))
        } else {
            (first(year, month)?, day - 1)
        };
        zone.instant(start.plus(((((days * 24 + hour) * 60 + minute) * 60 + second) * 1_000 + ms).try_into().ok()?)?)
    };
    owned(in_range(args, compose())?.to_json(args.model()))
}
