//! Date arithmetic. Days and longer units follow the local calendar; shorter units are elapsed time.

use super::Evaluated;
use super::arguments::{Arguments, Operator, Yields, integer, named, null, number, owned};
use super::dates::{date, in_range, instant, zone};
use crate::document::date::notation::names::WEEKDAYS;
use crate::document::date::{DAY, HOUR, MINUTE, Moment, SECOND};
use crate::document::number::numeric::Numeric;
use crate::document::unicode;
use crate::document::value::Kind;
use crate::error::Result;
use crate::replay;

const SHIFT: &[&str] = &["startDate", "unit", "amount", "timezone"];
/// The start of 2000, a Saturday. As in MongoDB, bins are counted from it.
const EPOCH_MS: i64 = 946_684_800_000;

pub(super) static OPERATORS: &[Operator] = &[
    named("$dateAdd", SHIFT, 3, "Adds units. A day that the month lacks becomes its last day", |args| shifted(args, 1))
        .yielding(Yields::Date),
    named("$dateSubtract", SHIFT, 3, "Subtracts units", |args| shifted(args, -1)).yielding(Yields::Date),
    named(
        "$dateDiff",
        &["startDate", "unit", "endDate", "startOfWeek", "timezone"],
        3,
        "The number of unit boundaries between two dates",
        difference,
    ),
    named(
        "$dateTrunc",
        &["date", "unit", "binSize", "startOfWeek", "timezone"],
        2,
        "The start of the unit, or of the bin of `binSize` units",
        truncated,
    )
    .yielding(Yields::Date),
];

/// A unit of time.
#[derive(Debug, Clone, Copy)]
pub enum Unit {
    Months(i64),
    Days(i64),
    Milliseconds(i64),
}

const UNITS: [(&str, Unit); 9] = [
    ("year", Unit::Months(12)),
    ("quarter", Unit::Months(3)),
    ("month", Unit::Months(1)),
    ("week", Unit::Days(7)),
    ("day", Unit::Days(1)),
    ("hour", Unit::Milliseconds(HOUR)),
    ("minute", Unit::Milliseconds(MINUTE)),
    ("second", Unit::Milliseconds(SECOND)),
    ("millisecond", Unit::Milliseconds(1)),
];

impl Unit {
    /// The unit with a name such as `day`.
    pub fn named(name: &str) -> Option<Unit> {
        UNITS.iter().find(|(known, _)| name == *known).map(|(_, unit)| *unit)
    }

    /// The moment so many units later, in UTC.
    pub fn add(self, start: Moment, amount: i64) -> Option<Moment> {
        match self {
            Unit::Months(months) => start.plus_months(amount.checked_mul(months)?),
            Unit::Days(days) => start.plus(amount.checked_mul(days * DAY)?),
            Unit::Milliseconds(ms) => start.plus(amount.checked_mul(ms)?),
        }
    }
}

/// The second argument; `None` if it is null or missing.
fn unit(args: Arguments<'_, '_>) -> Result<Option<Unit>> {
    let Some(name) = args.given(1)? else { return Ok(None) };
    let found = Unit::named(&args.model().value(&name).text()).map(Some);
    found.ok_or_else(|| args.wrong(&format!("one of {} as unit", UNITS.map(|(name, _)| name).join(", ")), Some(&name)))
}

/// The local time from which units of so many days are counted. Weeks begin on `startOfWeek`, the fourth argument.
/// `None` if that is null.
fn first_day(args: Arguments<'_, '_>, days: i64) -> Result<Option<i64>> {
    let is_lenient = args.has(replay::UNUSUAL_OPERANDS);
    if is_lenient && days == 1 {
        return Ok(Some(EPOCH_MS));
    }

    let name = match args.text(3)? {
        None if !args.is_written(3) => "sun".to_owned(),
        None if is_lenient => return Ok(None),
        name => unicode::lowercase(&name.unwrap_or_default()),
    };
    let weekday = WEEKDAYS.iter().position(|day| *day == name || day[..3] == *name);
    let weekday = weekday.ok_or_else(|| args.error("takes the name of a day as startOfWeek, such as monday"))?;
    Ok(Some(EPOCH_MS + (weekday as i64 + 1) % days * DAY))
}

fn months_since_epoch(local: Moment) -> i64 {
    let (year, month, _) = local.date();
    (year - 2000) * 12 + month - 1
}

/// A result in the form of the input: milliseconds for a number, otherwise a string.
fn like<'a>(args: Arguments<'a, '_>, input: &[u8], result: Option<Moment>) -> Result<Evaluated<'a>> {
    let result = in_range(args, result)?;
    if args.model().value(input).kind() == Kind::Number {
        integer(result.ms())
    } else {
        owned(result.to_json(args.model()))
    }
}

fn shifted<'a>(args: Arguments<'a, '_>, sign: i64) -> Result<Evaluated<'a>> {
    let (Some(input), Some(unit), Some(amount), Some(zone)) =
        (args.given(0)?, unit(args)?, args.whole(2)?, zone(args, 3)?)
    else {
        return null();
    };
    let start = instant(args, args.model().value(&input))?;
    let shift = || match unit {
        _ if amount == 0 => Some(start),
        Unit::Months(months) => {
            zone.instant_from(start, zone.local(start)?.plus_months(amount.checked_mul(sign * months)?)?)
        }
        Unit::Days(days) => zone.instant_from(start, zone.local(start)?.plus(amount.checked_mul(sign * days * DAY)?)?),
        Unit::Milliseconds(ms) => start.plus(amount.checked_mul(sign * ms)?),
    };
    like(args, &input, shift())
}

fn difference<'a>(args: Arguments<'a, '_>) -> Result<Evaluated<'a>> {
    let (Some(start), Some(unit), Some(end), Some(zone)) =
        (date(args, 0)?, unit(args)?, date(args, 2)?, zone(args, 4)?)
    else {
        return null();
    };
    let (from, to) = (in_range(args, zone.local(start))?, in_range(args, zone.local(end))?);
    number(Numeric::long(
        match unit {
            Unit::Months(months) => {
                months_since_epoch(to).div_euclid(months) - months_since_epoch(from).div_euclid(months)
            }
            Unit::Days(days) => {
                let Some(origin) = first_day(args, days)? else { return null() };
                (to.ms() - origin).div_euclid(days * DAY) - (from.ms() - origin).div_euclid(days * DAY)
            }
            // A change of the offset moves the clock but is not elapsed time.
            Unit::Milliseconds(ms) => {
                to.ms().div_euclid(ms) - from.ms().div_euclid(ms) + (zone.offset(start) - zone.offset(end)) / ms
            }
        },
        args.model(),
    ))
}

fn truncated<'a>(args: Arguments<'a, '_>) -> Result<Evaluated<'a>> {
    let size = if args.is_written(2) { args.whole(2)? } else { Some(1) };
    let (Some(input), Some(unit), Some(size), Some(zone)) = (args.given(0)?, unit(args)?, size, zone(args, 4)?) else {
        return null();
    };
    if !(1..=1_000_000_000).contains(&size) {
        return Err(args.error("takes a binSize from 1 to 1000000000"));
    }
    let date = instant(args, args.model().value(&input))?;
    let days = if let Unit::Days(days) = unit { days } else { 1 };
    let Some(origin) = first_day(args, days)? else { return null() };
    let floor = |ms: i64, origin: i64, bin: i64| Moment::of_ms(ms - (ms - origin).rem_euclid(bin));
    let start = || match unit {
        Unit::Months(months) => {
            let since = months_since_epoch(zone.local(date)?);
            zone.instant_from(date, Moment::of_month(2000, since - since.rem_euclid(months * size) + 1)?)
        }
        Unit::Days(days) => zone.instant_from(date, floor(zone.local(date)?.ms(), origin, days * DAY * size)?),
        Unit::Milliseconds(ms) => floor(date.ms(), zone.instant(Moment::of_ms(origin)?)?.ms(), ms * size),
    };
    like(args, &input, start())
}
