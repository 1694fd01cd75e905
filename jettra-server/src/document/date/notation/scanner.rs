//! Matches one layout against the start of a text.

use std::ops::RangeInclusive;

use super::names;
use crate::document::date::{HOUR, MINUTE, SECOND};

pub const SPACES: [char; 4] = [' ', '\t', '\u{a0}', '\u{202f}'];

/// The fields that a text has given.
#[derive(Clone, Copy, Default)]
pub struct Fields {
    pub year: Option<i64>,
    pub month: Option<i64>,
    pub day: Option<i64>,
    /// For an ISO week date, the days since the Monday of week 1. The month and the day are then 1.
    pub days_from_week_one: Option<i64>,
    /// From 0 (Sunday) to 6 (Saturday).
    pub weekday: Option<i64>,
    /// Milliseconds since midnight.
    pub time: Option<i64>,
    /// Milliseconds ahead of UTC.
    pub offset: Option<i64>,
}

impl Fields {
    /// The fields of both; `None` if one is given twice.
    pub fn merge(self, other: Fields) -> Option<Fields> {
        let either = |a: Option<i64>, b: Option<i64>| (a.is_none() || b.is_none()).then_some(a.or(b));

        Some(Fields {
            year: either(self.year, other.year)?,
            month: either(self.month, other.month)?,
            day: either(self.day, other.day)?,
            days_from_week_one: either(self.days_from_week_one, other.days_from_week_one)?,
            weekday: either(self.weekday, other.weekday)?,
            time: either(self.time, other.time)?,
            offset: either(self.offset, other.offset)?,
        })
    }
}

/// The fields at the start of `text`, and the text after them.
pub fn scan<'t>(layout: &str, text: &'t str) -> Option<(Fields, &'t str)> {
    let mut scanner = Scanner { rest: text, fields: Fields::default() };
    layout.chars().try_for_each(|code| scanner.field(code))?;
    Some((scanner.fields, scanner.rest))
}

struct Scanner<'t> {
    rest: &'t str,
    fields: Fields,
}

impl<'t> Scanner<'t> {
    fn field(&mut self, code: char) -> Option<()> {
        let width = if code.is_ascii_uppercase() { 2..=2 } else { 1..=2 };
        let time = self.fields.time.unwrap_or(0);

        match code {
            'Y' => self.fields.year = Some(self.year(4..=4)?),
            'y' => self.fields.year = Some(self.year(1..=4)?),
            'x' => self.fields.year = Some(self.year(2..=2)?),
            'M' | 'm' => self.fields.month = Some(self.number(width, 0..=12)?),
            'b' => self.fields.month = Some(names::month(self.word())?),
            'D' => self.fields.day = Some(self.number(width, 0..=31)?),
            'd' => {
                self.fields.day = Some(self.number(width, 0..=31)?);
                self.take_any(&["st", "nd", "rd", "th"]);
            }
            '1' => self.fields.day = Some(1),
            'V' => {
                self.fields.days_from_week_one = Some(7 * (self.number(width, 1..=53)? - 1));
                self.fields.month = Some(1);
                self.fields.day = Some(1);
            }
            'u' => *self.fields.days_from_week_one.as_mut()? += self.number(1..=1, 0..=7)? - 1,
            'a' => self.fields.weekday = Some(names::weekday(self.word())?),

            'H' | 'h' => self.fields.time = Some(self.number(width, 0..=24)? * HOUR),
            'I' | 'i' => self.fields.time = Some(time + self.number(width, 0..=59)? * MINUTE),
            'S' | 's' => self.fields.time = Some(time + self.number(width, 0..=59)? * SECOND),
            'f' => self.fields.time = Some(time + self.milliseconds()?),
            'p' => self.fields.time = Some(self.meridiem(time)?),
            'n' => self.fields.time = Some(self.take_any(&["midnight", "noon"])? * 12 * HOUR),
            'z' => self.fields.offset = Some(self.zone()?),

            _ => return self.separator(code),
        }
        Some(())
    }

    fn separator(&mut self, code: char) -> Option<()> {
        let rest = self.rest;
        let after = |marks: &[char]| rest.trim_start_matches(|c| SPACES.contains(&c) || marks.contains(&c));

        self.rest = match code {
            ';' => rest.strip_prefix([':', '.'])?,
            '!' => rest.strip_prefix(['-', '.'])?,
            '~' => after(&[]),
            '_' => after(&['.', '-']),
            ',' => Some(after(&['.', ','])).filter(|after| after.len() < rest.len() || rest.is_empty())?,
            't' => rest.strip_prefix(['T', 't']).unwrap_or(rest),
            literal => rest.strip_prefix(literal)?,
        };
        Some(())
    }

    /// Takes the first of the choices that follows, in either case, and returns its index.
    fn take_any(&mut self, choices: &[&str]) -> Option<i64> {
        let follows =
            |choice: &str| self.rest.get(..choice.len()).is_some_and(|text| text.eq_ignore_ascii_case(choice));
        let (choice, index) = choices.iter().zip(0..).find(|(choice, _)| follows(choice))?;

        self.rest = &self.rest[choice.len()..];
        Some(index)
    }

    fn take_while(&mut self, limit: usize, accepts: fn(&u8) -> bool) -> &'t str {
        let (taken, rest) = self.rest.split_at(self.rest.bytes().take(limit).take_while(accepts).count());
        self.rest = rest;
        taken
    }

    fn word(&mut self) -> &'t str {
        self.take_while(usize::MAX, u8::is_ascii_alphabetic)
    }

    fn number(&mut self, width: RangeInclusive<usize>, values: RangeInclusive<i64>) -> Option<i64> {
        let digits = self.take_while(*width.end(), u8::is_ascii_digit);
        digits.parse().ok().filter(|number| width.contains(&digits.len()) && values.contains(number))
    }

    fn year(&mut self, width: RangeInclusive<usize>) -> Option<i64> {
        let before = self.rest.len();
        let year = self.number(width, 0..=9_999)?;

        Some(match (before - self.rest.len(), year) {
            (..4, ..70) => 2_000 + year,
            (..4, 70..100) => 1_900 + year,
            _ => year,
        })
    }

    fn milliseconds(&mut self) -> Option<i64> {
        let digits = self.take_while(usize::MAX, u8::is_ascii_digit);
        if digits.is_empty() { None } else { format!("{digits:0<3.3}").parse().ok() }
    }

    /// Converts a time of the 12-hour clock.
    fn meridiem(&mut self, time: i64) -> Option<i64> {
        let half = self.take_any(&["a", "p"])?;
        self.take_any(&[".m.", ".m", "m.", "m"])?;

        let ends_word = self.rest.is_empty() || self.rest.starts_with(SPACES);
        (ends_word && (HOUR..13 * HOUR).contains(&time)).then_some(time % (12 * HOUR) + half * 12 * HOUR)
    }

    fn zone(&mut self) -> Option<i64> {
        if self.take_any(&["+", "GMT+"]).is_some() {
            return self.offset();
        }
        if self.take_any(&["-", "GMT-"]).is_some() {
            return Some(-self.offset()?);
        }

        self.take_any(&["("]);
        let offset = names::zone(self.word());
        self.take_any(&[")"]);
        offset
    }

    /// Hours, and optionally minutes and seconds, with or without colons.
    fn offset(&mut self) -> Option<i64> {
        let digits = self.rest.bytes().take_while(u8::is_ascii_digit).count();
        let mut offset = self.number(1..=if digits == 3 { 1 } else { 2 }, 0..=24)? * HOUR;

        for (unit, is_in_digits) in [(MINUTE, digits > 2), (SECOND, digits == 6)] {
            if is_in_digits || self.take_any(&[":"]).is_some() {
                offset += self.number(1..=2, 0..=59)? * unit;
            }
        }
        Some(offset)
    }
}
