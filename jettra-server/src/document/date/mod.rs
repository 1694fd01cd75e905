//! UTC instants in the years 0 to 9999, as milliseconds since 1970 and as RFC 3339 text.
//!
//! The conversions between day numbers and dates follow Howard Hinnant's "chrono-Compatible Low-Level Date Algorithms".
//!
//! - [`literal`]: dates in filters, expressions and updates; `notation`: the strings that conversions accept; `zone`: time zones

pub mod literal;
pub(super) mod notation;
pub(super) mod zone;

use super::extended::Typed;
use super::model::ValueModel;
use std::fmt;

pub(crate) const SECOND: i64 = 1_000;
pub(crate) const MINUTE: i64 = 60 * SECOND;
pub(crate) const HOUR: i64 = 60 * MINUTE;
pub(crate) const DAY: i64 = 24 * HOUR;

/// The canonical form with zeros for its digits.
const CANONICAL: [u8; 24] = *b"0000-00-00T00:00:00.000Z";

/// An instant with millisecond precision.
#[derive(Debug, Clone, Copy, PartialEq, Eq, PartialOrd, Ord)]
pub(crate) struct Moment {
    ms: i64,
}

impl Moment {
    /// The instant `ms` milliseconds after the Unix epoch, or `None` outside the years 0 to 9999.
    pub fn of_ms(ms: i64) -> Option<Moment> {
        (days_of(0, 1, 1) * DAY..days_of(10_000, 1, 1) * DAY).contains(&ms).then_some(Moment { ms })
    }

    /// The start of a month. January is 1, and months outside 1 to 12 carry over into other years.
    pub fn of_month(year: i64, month: i64) -> Option<Moment> {
        let months = year.checked_mul(12)?.checked_add(month - 1)?;
        let in_range = (0..120_000).contains(&months);
        in_range.then(|| Moment { ms: days_of(months.div_euclid(12), months.rem_euclid(12) + 1, 1) * DAY })
    }

    /// The Monday on which a year of ISO 8601 weeks begins. Its first week contains the 4th of January.
    pub fn of_week_year(year: i64) -> Option<Moment> {
        let fourth = Moment::of_month(year, 1)?.plus(3 * DAY)?;
        fourth.plus((1 - fourth.iso_day_of_week()) * DAY)
    }

    /// Moves any time into the years 370 to 9569 by whole cycles of the calendar, which repeats every 400 years.
    /// Also returns the years that must be added to those of the result.
    pub fn folded(ms: i64) -> (Moment, i64) {
        const CYCLE: i64 = 146_097 * DAY;

        let cycle = ms.div_euclid(CYCLE);
        let nearest = cycle.clamp(-4, 18);
        (Moment { ms: nearest * CYCLE + ms.rem_euclid(CYCLE) }, (cycle - nearest) * 400)
    }

    /// The same time so many months later. A day that the month lacks becomes its last day.
    pub fn plus_months(self, months: i64) -> Option<Moment> {
        let (year, month, day) = self.date();
        let start = Moment::of_month(year, month.checked_add(months)?.max(-i64::MAX))?;
        let (year, month, _) = start.date();
        Moment::of_ms(start.ms + (day.min(days_in(year, month)) - 1) * DAY + self.within(DAY, 1))
    }

    /// The moment so many milliseconds later.
    pub fn plus(self, ms: i64) -> Option<Moment> {
        Moment::of_ms(self.ms.checked_add(ms)?)
    }

    /// Parses an RFC 3339 `date-time`, such as `2024-05-01T12:30:00.5+02:00`. Fractions of a millisecond are dropped.
    pub fn parse(text: &str) -> Option<Moment> {
        text.as_bytes().try_into().ok().and_then(Moment::parse_canonical).or_else(|| Moment::parse_general(text))
    }

    /// Parses only the text that [`Moment::canonical`] returns.
    pub fn parse_canonical(text: &[u8; 24]) -> Option<Moment> {
        // A digit may differ from the pattern's zero by up to 9. Beyond that, adding `v` (127 - 9) sets the high bit.
        const SLACK: [u8; 24] = *b"vvvv\x7Fvv\x7Fvv\x7Fvv\x7Fvv\x7Fvv\x7Fvvv\x7F";
        let word = |bytes: &[u8; 24], n: usize| u64::from_le_bytes(bytes.as_chunks().0[n]);
        let excess = |n| {
            let difference = word(text, n) ^ word(&CANONICAL, n);
            difference | difference.wrapping_add(word(&SLACK, n))
        };
        if (excess(0) | excess(1) | excess(2)) & u64::from_le_bytes([0x80; 8]) != 0 {
            return None;
        }

        let digit = |at: usize| i64::from(text[at] & 15);
        let pair = |at| 10 * digit(at) + digit(at + 1);
        let (year, month, day) = (100 * pair(0) + pair(2), pair(5), pair(8));
        let (hour, minute, second, ms) = (pair(11), pair(14), pair(17), 10 * pair(20) + digit(22));
        let is_day = (1..=12).contains(&month) && day > 0 && (day <= 28 || day <= days_in(year, month));
        (is_day && hour < 24 && minute < 60 && second < 60).then(|| Moment {
            ms: days_of(year, month, day) * DAY + hour * HOUR + minute * MINUTE + second * SECOND + ms,
        })
    }

    /// RFC 3339 in UTC with three fraction digits, so that text order is chronological.
    pub fn canonical(self) -> [u8; 24] {
        let ((year, month, day), ms, mut text) = (self.date(), self.within(SECOND, 1), CANONICAL);
        let (hour, minute, second) = (self.within(DAY, HOUR), self.within(HOUR, MINUTE), self.within(MINUTE, SECOND));
        let pairs = [year / 100, year % 100, month, day, hour, minute, second, ms / 10];
        for (at, pair) in [0, 2, 5, 8, 11, 14, 17, 20].into_iter().zip(pairs) {
            text[at] += pair as u8 / 10;
            text[at + 1] += pair as u8 % 10;
        }
        text[22] += (ms % 10) as u8;
        text
    }

    fn parse_general(text: &str) -> Option<Moment> {
        let mut rest = text.as_bytes();
        let (year, month, day) = (digits(&mut rest, 4)?, after(&mut rest, b"-", 2)?, after(&mut rest, b"-", 2)?);
        let (hour, minute, second) =
            (after(&mut rest, b"Tt ", 2)?, after(&mut rest, b":", 2)?, after(&mut rest, b":", 2)?);
        let is_day = (1..=12).contains(&month) && (1..=days_in(year, month)).contains(&day);
        // A leap second (60) is accepted and becomes the first second of the next minute.
        if !is_day || hour > 23 || minute > 59 || second > 60 {
            return None;
        }
        let mut ms = 0;
        if let Some(fraction) = rest.strip_prefix(b".") {
            let places = fraction.iter().take_while(|byte| byte.is_ascii_digit()).count();
            let (fraction, zone) = fraction.split_at_checked(places).filter(|_| places > 0)?;
            ms = fraction.iter().chain(b"00").take(3).fold(0, |value, digit| value * 10 + i64::from(digit - b'0'));
            rest = zone;
        }
        let offset = match *rest {
            [b'Z' | b'z'] => 0,
            [sign @ (b'+' | b'-'), ref zone @ ..] => {
                rest = zone;
                let (hours, minutes) = (digits(&mut rest, 2)?, after(&mut rest, b":", 2)?);
                if hours > 23 || minutes > 59 || !rest.is_empty() {
                    return None;
                }
                (hours * HOUR + minutes * MINUTE) * if sign == b'-' { -1 } else { 1 }
            }
            _ => return None,
        };
        let day = days_of(year, month, day) * DAY;
        Moment::of_ms(day + hour * HOUR + minute * MINUTE + second * SECOND + ms - offset)
    }

    /// Parses the ISO 8601 forms of `ISODate()` and `new Date()`: a year, a month or a day, and after a day optionally a
    /// time and an offset, with or without separators. A time without an offset is UTC.
    pub fn parse_iso(text: &str) -> Option<Moment> {
        Moment::parse(text).or_else(|| Moment::parse(&to_rfc_3339(text)?))
    }

    /// Parses a string in a document as [`Moment::parse_iso`] does, but only if it begins with `YYYY-MM-DD`. Index bounds
    /// rely on that prefix, and it keeps strings such as `"2024"` from counting as dates.
    pub fn parse_stored(text: &str) -> Option<Moment> {
        matches!(text.as_bytes(), [_, _, _, _, b'-', _, _, b'-', ..]).then(|| Moment::parse_iso(text)).flatten()
    }

    /// The canonical form as a JSON string.
    pub fn to_json(self, model: ValueModel) -> Vec<u8> {
        if model.is_bson() { Typed::Date(self.ms).to_json() } else { format!("\"{self}\"").into_bytes() }
    }

    /// Milliseconds since the Unix epoch.
    pub fn ms(self) -> i64 {
        self.ms
    }

    /// The year, the month and the day. Months and days start at 1.
    pub fn date(self) -> (i64, i64, i64) {
        date_of(self.days())
    }

    fn days(self) -> i64 {
        self.ms.div_euclid(DAY)
    }

    /// The number of whole `smaller` units since the start of the `larger` one: `within(DAY, HOUR)` is the hour of the day.
    pub fn within(self, larger: i64, smaller: i64) -> i64 {
        self.ms.rem_euclid(larger) / smaller
    }

    /// The day of the week, from 0 (Sunday) to 6 (Saturday).
    pub fn day_of_week(self) -> i64 {
        (self.days() + 4).rem_euclid(7)
    }

    /// The day of the year, starting at 1.
    pub fn day_of_year(self) -> i64 {
        self.days() - days_of(self.date().0, 1, 1) + 1
    }

    /// The day of the week, from 1 (Monday) to 7 (Sunday).
    pub fn iso_day_of_week(self) -> i64 {
        (self.day_of_week() + 6) % 7 + 1
    }

    /// The week of the year from 0 to 53. Week 1 begins on the first Sunday.
    pub fn sunday_week(self) -> i64 {
        (self.day_of_year() + 6 - self.day_of_week()) / 7
    }

    /// The ISO 8601 week-numbering year and week. A week belongs to the year that contains its Thursday.
    pub fn week(self) -> (i64, i64) {
        let thursday = self.days() + 3 - (self.day_of_week() + 6) % 7;
        let (year, ..) = date_of(thursday);
        (year, (thursday - days_of(year, 1, 1)) / 7 + 1)
    }
}

impl fmt::Display for Moment {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        f.write_str(std::str::from_utf8(&self.canonical()).map_err(|_| fmt::Error)?)
    }
}

/// Completes an abbreviated ISO 8601 date. The ranges of its fields are not checked.
fn to_rfc_3339(text: &str) -> Option<String> {
    let mut rest = text.as_bytes();
    let year = digits(&mut rest, 4)?;
    let is_extended = rest.starts_with(b"-");
    let (month, day) = (optional(&mut rest, b"-"), optional(&mut rest, b"-"));
    // Six digits could be a month or a day with a two-digit year.
    if month.is_some() && day.is_none() && !is_extended {
        return None;
    }
    let (mut hour, mut minute, mut second, mut fraction) = (0, None, None, "");
    let mut zone = "Z".to_owned();
    if day.is_some() && !rest.is_empty() {
        hour = after(&mut rest, b"Tt ", 2)?;
        (minute, second) = (optional(&mut rest, b":"), optional(&mut rest, b":"));
        if let (Some(_), [b'.', places @ ..]) = (second, rest) {
            let (taken, left) = rest.split_at(1 + places.iter().take_while(|byte| byte.is_ascii_digit()).count());
            (fraction, rest) = (std::str::from_utf8(taken).ok()?, left);
        }
        match rest {
            [b'Z' | b'z', left @ ..] => rest = left,
            [sign @ (b'+' | b'-'), left @ ..] => {
                rest = left;
                let (hours, minutes) = (digits(&mut rest, 2)?, optional(&mut rest, b":").unwrap_or(0));
                zone = format!("{}{hours:02}:{minutes:02}", char::from(*sign));
            }
            _ => {}
        }
    }
    let (month, day, minute, second) = (month.unwrap_or(1), day.unwrap_or(1), minute.unwrap_or(0), second.unwrap_or(0));
    rest.is_empty().then(|| format!("{year:04}-{month:02}-{day:02}T{hour:02}:{minute:02}:{second:02}{fraction}{zone}"))
}

/// Takes two digits, and the separator if it precedes them. Takes nothing if there are no such digits.
fn optional(rest: &mut &[u8], separator: &[u8]) -> Option<i64> {
    let whole = *rest;
    let mut left = whole.strip_prefix(separator).unwrap_or(whole);
    let number = digits(&mut left, 2)?;
    *rest = left;
    Some(number)
}

/// The number of days from 1970-01-01 to a date.
fn days_of(year: i64, month: i64, day: i64) -> i64 {
    // Start the year in March, so that the leap day is its last day.
    let (year, month) = if month > 2 { (year, month - 3) } else { (year - 1, month + 9) };
    let (era, of_era) = (year.div_euclid(400), year.rem_euclid(400));
    let of_year = (153 * month + 2) / 5 + day - 1;
    era * 146_097 + of_era * 365 + of_era / 4 - of_era / 100 + of_year - 719_468
}

/// The inverse of [`days_of`].
fn date_of(days: i64) -> (i64, i64, i64) {
    let days = days + 719_468;
    let (era, of_era) = (days.div_euclid(146_097), days.rem_euclid(146_097));
    let year = (of_era - of_era / 1_460 + of_era / 36_524 - of_era / 146_096) / 365;
    let of_year = of_era - (365 * year + year / 4 - year / 100);
    let month = (5 * of_year + 2) / 153;
    let day = of_year - (153 * month + 2) / 5 + 1;
    let (year, month) = if month < 10 { (year, month + 3) } else { (year + 1, month - 9) };
    (year + era * 400, month, day)
}

fn days_in(year: i64, month: i64) -> i64 {
    let (next_year, next) = if month == 12 { (year + 1, 1) } else { (year, month + 1) };
    days_of(next_year, next, 1) - days_of(year, month, 1)
}

/// Consumes exactly `count` digits from `rest` and returns their value.
fn digits(rest: &mut &[u8], count: usize) -> Option<i64> {
    let (digits, after) = rest.split_at_checked(count)?;
    *rest = after;
    digits.iter().try_fold(0, |value, digit| digit.is_ascii_digit().then(|| value * 10 + i64::from(digit - b'0')))
}

/// Consumes one of `separators`, followed by `count` digits.
fn after(rest: &mut &[u8], separators: &[u8], count: usize) -> Option<i64> {
    let (separator, after) = rest.split_first()?;
    *rest = after;
    if separators.contains(separator) { digits(rest, count) } else { None }
}

#[cfg(test)]
mod tests {
    use proptest::prelude::*;

    use super::*;

    proptest! {
        #[test]
        fn the_canonical_form_agrees_with_the_general_parser(ms in -62_167_219_200_000..253_402_300_800_000_i64) {
            let moment = Moment { ms };
            prop_assert_eq!(Moment::parse_general(&moment.to_string()), Some(moment));
            for (at, byte) in (0..24).flat_map(|at| b"012369/:t".map(|byte| (at, byte))) {
                let mut text = moment.canonical();
                text[at] = byte;
                let general = Moment::parse_general(std::str::from_utf8(&text).unwrap());
                prop_assert_eq!(Moment::parse_canonical(&text), general.filter(|moment| moment.canonical() == text));
            }
        }
    }

    #[test]
    fn moments_are_read_and_written_as_rfc_3339_says() {
        for (text, ms, written) in [
            ("1970-01-01T00:00:00Z", 0, "1970-01-01T00:00:00.000Z"),
            ("1985-04-12T23:20:50.52Z", 482_196_050_520, "1985-04-12T23:20:50.520Z"),
            ("1996-12-19T16:39:57-08:00", 851_042_397_000, "1996-12-20T00:39:57.000Z"),
            ("1990-12-31T23:59:60Z", 662_688_000_000, "1991-01-01T00:00:00.000Z"),
            ("2024-02-29 00:00:00.0009+00:00", 1_709_164_800_000, "2024-02-29T00:00:00.000Z"),
            ("1969-12-31t23:59:59.999z", -1, "1969-12-31T23:59:59.999Z"),
            ("0000-01-01T00:00:00Z", -62_167_219_200_000, "0000-01-01T00:00:00.000Z"),
            ("9999-12-31T23:59:59.999Z", 253_402_300_799_999, "9999-12-31T23:59:59.999Z"),
        ] {
            let moment = Moment::parse(text).unwrap();
            assert_eq!((moment.ms(), &*moment.to_string()), (ms, written), "{text}");
        }
        for text in [
            "",
            "2024-05-01",
            "2023-02-29T00:00:00Z",
            "2024-13-01T00:00:00Z",
            "2024-05-01T24:00:00Z",
            "2024-05-01T00:00:00",
            "2024-05-01T00:00:00.Z",
            "2024-05-01T00:00:00+0200",
            "2024-05-01T00:00:00Zz",
            "20240501T000000Z",
            "0000-01-01T00:00:00+01:00",
            "+024-05-01T00:00:00Z",
            "2024-05-01T00:00:0é",
        ] {
            assert_eq!(Moment::parse(text), None, "{text}");
        }
        assert!(Moment::of_ms(i64::MAX).is_none() && Moment::of_month(i64::MAX, 12).is_none());
    }

    #[test]
    fn every_day_has_its_date_and_its_week() {
        let mut before = (0, 0, 0);
        for days in days_of(0, 1, 1)..days_of(10_000, 1, 1) {
            let date = date_of(days);
            assert_eq!(days_of(date.0, date.1, date.2), days);
            assert!(date > before && date.2 <= 31);
            before = date;
        }
        // These examples are from Wikipedia's table of ISO 8601 week dates.
        for (day, week, day_of_week) in [
            ("2005-01-01", (2004, 53), 6),
            ("2007-12-31", (2008, 1), 1),
            ("2008-12-28", (2008, 52), 0),
            ("2010-01-03", (2009, 53), 0),
        ] {
            let moment = Moment::parse(&format!("{day}T12:00:00Z")).unwrap();
            assert_eq!((moment.week(), moment.day_of_week()), (week, day_of_week), "{day}");
        }
    }
}
