//! Formatting and parsing dates, with the format specifiers of MongoDB.

use std::fmt::Write;
use std::ops::RangeInclusive;

use super::Evaluated;
use super::arguments::{Arguments, Operator, Yields, named, null, owned, text};
use super::dates::{date, in_range, zone};
use crate::document::date::notation;
use crate::document::date::notation::names::{self, MONTHS};
use crate::document::date::zone::Zone;
use crate::document::date::{DAY, HOUR, MINUTE, Moment, SECOND};
use crate::document::value::compose;
use crate::error::{Error, Result};
use crate::replay;

/// Trying the notations of a date takes about as long as reading this many bytes.
const NOTATION_COST: usize = 256;

const WRITTEN: &str = "%Y %m %d %H %M %S %L %j %b %B %w %u %U %V %G %z %Z %%";
const PARSED: &str = "%Y %m %d %H %M %S %L %j %b %B %u %V %G %z %Z %%";
/// The specifiers that are parsed below [`replay::UNUSUAL_OPERANDS`].
const FIRST_PARSED: &str = "%Y %m %d %H %M %S %L %b %B %z %%";

pub(super) static OPERATORS: &[Operator] = &[
    named(
        "$dateToString",
        &["date", "format", "onNull", "timezone"],
        1,
        "Formats a date with `%Y %m %d %H %M %S %L %j %b %B %w %u %U %V %G %z %Z %%`",
        formatted,
    ),
    named(
        "$dateFromString",
        &["dateString", "format", "onNull", "timezone", "onError"],
        1,
        "Parses a [date string](#date-strings), or a format with `%Y %m %d %H %M %S %L %j %b %B %u %V %G %z %Z %%`. As in MongoDB, `%j` counts from 0",
        parsed,
    )
    .yielding(Yields::Date),
];

/// The result for a null or missing date: `onNull`, the third argument.
fn on_null<'a>(args: Arguments<'a, '_>) -> Result<Evaluated<'a>> {
    if args.is_written(2) { args.value(2) } else { null() }
}

fn unsupported(args: Arguments<'_, '_>, specifier: char, known: &str) -> Error {
    args.error(format_args!("does not support %{specifier} in its format; expected one of {known}"))
}

/// The characters of a format, each with whether it follows a `%`.
fn items(format: &str) -> impl Iterator<Item = (char, bool)> {
    let mut rest = format.chars();
    std::iter::from_fn(move || {
        rest.next().map(|c| if c == '%' { (rest.next().unwrap_or(' '), true) } else { (c, false) })
    })
}

fn formatted<'a>(args: Arguments<'a, '_>) -> Result<Evaluated<'a>> {
    let (zone, Some(date)) = (zone(args, 3)?, date(args, 0)?) else { return on_null(args) };
    let Some(zone) = zone else { return null() };
    let default = if matches!(zone, Zone::Fixed(0)) { "%Y-%m-%dT%H:%M:%S.%LZ" } else { "%Y-%m-%dT%H:%M:%S.%L" };
    let Some(format) = (if args.is_written(1) { args.text(1)? } else { Some(default.into()) }) else { return null() };
    let (local, minutes) = (in_range(args, zone.local(date))?, zone.offset(date) / MINUTE);
    let mut out = String::new();
    for (c, is_specifier) in items(&format) {
        if is_specifier {
            write_part(&mut out, local, minutes, c).map_err(|_| unsupported(args, c, WRITTEN))?;
            compose::check_length(out.len())?;
        } else {
            out.push(c);
        }
    }
    text(&out)
}

/// Writes one part of a local time that is `offset` minutes ahead of UTC.
fn write_part(out: &mut String, time: Moment, offset: i64, specifier: char) -> std::fmt::Result {
    let (year, month, day) = time.date();
    let name = MONTHS.get(month as usize - 1).copied().unwrap_or_default();
    match specifier {
        'Y' => write!(out, "{year:04}"),
        'm' => write!(out, "{month:02}"),
        'd' => write!(out, "{day:02}"),
        'H' => write!(out, "{:02}", time.within(DAY, HOUR)),
        'M' => write!(out, "{:02}", time.within(HOUR, MINUTE)),
        'S' => write!(out, "{:02}", time.within(MINUTE, SECOND)),
        'L' => write!(out, "{:03}", time.within(SECOND, 1)),
        'j' => write!(out, "{:03}", time.day_of_year()),
        'b' => out.write_str(&name[..3.min(name.len())]),
        'B' => out.write_str(name),
        'w' => write!(out, "{}", time.day_of_week() + 1),
        'u' => write!(out, "{}", time.iso_day_of_week()),
        'U' => write!(out, "{:02}", time.sunday_week()),
        'V' => write!(out, "{:02}", time.week().1),
        'G' => write!(out, "{:04}", time.week().0),
        'z' => write!(out, "{}{:02}{:02}", if offset < 0 { '-' } else { '+' }, offset.abs() / 60, offset.abs() % 60),
        'Z' => write!(out, "{offset}"),
        '%' => out.write_str("%"),
        _ => Err(std::fmt::Error),
    }
}

fn parsed<'a>(args: Arguments<'a, '_>) -> Result<Evaluated<'a>> {
    let (zone, format) = (zone(args, 3)?, args.text(1)?);
    let known = if args.has(replay::UNUSUAL_OPERANDS) { PARSED } else { FIRST_PARSED };
    let is_unknown = |(c, is_specifier): &(char, bool)| *is_specifier && (*c == ' ' || !known.contains(*c));
    if let Some((specifier, _)) = format.as_deref().and_then(|format| items(format).find(is_unknown)) {
        return Err(unsupported(args, specifier, known));
    }
    let Some(input) = args.given(0)? else { return on_null(args) };
    let Some(zone) = zone.filter(|_| format.is_some() || !args.is_written(1)) else { return null() };
    let text = args.model().value(&input).text();
    let found = match &format {
        Some(format) => by_format(&text, format, args.has_common_notations()),
        None => without_format(args, &text)?,
    };
    let date =
        match found {
            Some((_, true)) if !matches!(zone, Zone::Fixed(0)) => {
                Err(args.wrong("a date without an offset if it has a timezone", Some(&input)))
            }
            Some((instant, true)) => Ok(instant),
            Some((local, false)) => in_range(args, zone.instant(local)),
            None => Err(args
                .wrong(if format.is_some() { "a date in the given format" } else { "an ISO 8601 date" }, Some(&input))),
        };
    match date {
        Err(_) if args.is_written(4) => args.value(4),
        date => owned(date?.to_json(args.model())),
    }
}

/// Parses text in any known notation. Returns an instant if it has an offset, and says so.
pub(super) fn without_format(args: Arguments<'_, '_>, text: &str) -> Result<Option<(Moment, bool)>> {
    if let Some(time) = Moment::parse_stored(text) {
        return Ok(Some((time, text.get(10..).is_some_and(has_offset))));
    }
    if !args.has_common_notations() {
        return Ok(None);
    }

    args.scope.note(NOTATION_COST)?;
    Ok(notation::parse(text.trim_matches('\0')))
}

fn has_offset(time: &str) -> bool {
    time.contains(['Z', 'z', '+', '-'])
}

/// Parses text by a format that determines a day. Returns an instant if it has an offset, and says so.
/// `is_lenient` also admits short years, and the months and zones of `date::notation`.
fn by_format(mut rest: &str, format: &str, is_lenient: bool) -> Option<(Moment, bool)> {
    let (mut year, mut month, mut day, mut zone) = (None, None, None, None);
    let (mut hour, mut minute, mut second, mut fraction) = ("0", "0", "0", "0");
    let mut counted = CountedDay::default();

    for item in items(format) {
        let is_digit = |c: char| c.is_ascii_digit();
        match item {
            ('Y', true) => year = Some(take(&mut rest, 4, is_digit).filter(|year| is_lenient || year.len() == 4)?),
            ('m', true) => month = take(&mut rest, 2, is_digit)?.parse::<i64>().ok(),
            ('d', true) => day = Some(take(&mut rest, 2, is_digit)?),
            ('H', true) => hour = take(&mut rest, 2, is_digit)?,
            ('M', true) => minute = take(&mut rest, 2, is_digit)?,
            ('S', true) => second = take(&mut rest, 2, is_digit)?,
            ('L', true) => fraction = take(&mut rest, 3, is_digit)?,
            ('b' | 'B', true) => {
                let name = take(&mut rest, 9, |c| c.is_ascii_alphabetic())?;
                month = Some(if is_lenient { names::month(name) } else { names::regular_month(name) }?);
            }
            ('z', true) => zone = Some(take_zone(&mut rest, is_lenient)?),
            ('Z', true) => {
                let minutes: i64 = take(&mut rest, 5, |c| is_digit(c) || "+-".contains(c))?.parse().ok()?;
                zone = Some(Zone::Fixed(minutes * MINUTE));
            }
            ('j', true) => counted.day_of_year = Some(take_number(&mut rest, 3, 0..=365)?),
            ('G', true) => counted.week_year = Some(take_number(&mut rest, 4, 0..=9999)?),
            ('V', true) => counted.week = Some(take_number(&mut rest, 2, 1..=53)?),
            ('u', true) => counted.weekday = Some(take_number(&mut rest, 1, 1..=7)?),
            (literal, _) => rest = rest.strip_prefix(literal)?,
        }
    }

    let (year, month, day) = match (month, day) {
        (None, None) => counted.resolve(year)?.date(),
        _ if counted == CountedDay::default() => (year?.parse().ok()?, month?, day?.parse().ok()?),
        _ => return None,
    };
    let text = format!("{year:04}-{month:02}-{day:02}T{hour:0>2}:{minute:0>2}:{second:0>2}.{fraction}Z");
    let local = Moment::parse(&text).filter(|_| rest.is_empty())?;
    zone.map_or(Some((local, false)), |zone| Some((zone.instant(local)?, true)))
}

/// The parts of a format that determine a day without a month.
#[derive(Default, PartialEq)]
struct CountedDay {
    day_of_year: Option<i64>,
    week_year: Option<i64>,
    week: Option<i64>,
    weekday: Option<i64>,
}

impl CountedDay {
    fn resolve(&self, year: Option<&str>) -> Option<Moment> {
        match (year, self) {
            (Some(year), CountedDay { day_of_year: Some(days), week_year: None, week: None, weekday: None }) => {
                Moment::of_month(year.parse().ok()?, 1)?.plus(days * DAY)
            }
            (None, CountedDay { day_of_year: None, week_year: Some(year), week, weekday }) => {
                Moment::of_week_year(*year)?.plus(((week.unwrap_or(1) - 1) * 7 + weekday.unwrap_or(1) - 1) * DAY)
            }
            _ => None,
        }
    }
}

fn take_number(rest: &mut &str, digits: usize, range: RangeInclusive<i64>) -> Option<i64> {
    take(rest, digits, |c| c.is_ascii_digit())?.parse().ok().filter(|number| range.contains(number))
}

fn take_zone(rest: &mut &str, is_lenient: bool) -> Option<Zone> {
    let start = *rest;
    let zone = take(rest, 6, |c| c.is_ascii_digit() || "Z+-:".contains(c)).and_then(Zone::parse);
    if zone.is_some() || !is_lenient {
        return zone;
    }

    *rest = start;
    notation::take_zone(rest).map(Zone::Fixed)
}

/// Takes one to `limit` ASCII characters that are `wanted`.
fn take<'t>(rest: &mut &'t str, limit: usize, wanted: impl Fn(char) -> bool) -> Option<&'t str> {
    let length = rest.chars().take(limit).take_while(|c| wanted(*c)).count();
    let (taken, after) = rest.split_at_checked(length).filter(|_| length > 0)?;
    *rest = after;
    Some(taken)
}
