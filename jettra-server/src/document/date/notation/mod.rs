//! Dates in the notations that MongoDB's `$toDate` accepts in addition to ISO 8601.
//!
//! A string is a sequence of parts in any order: a date, a time, a zone and a weekday. At each position the longest
//! matching layout is taken. Validators run this in `apply`, so any change needs a feature level.
//!
//! - `scanner`: matches one of the `LAYOUTS`; `names`: months, weekdays and zones

pub(in crate::document) mod names;
mod scanner;
#[cfg(test)]
mod tests;

use self::scanner::{Fields, SPACES, scan};
use super::{DAY, Moment, SECOND};

/// The longest string that is examined, without surrounding spaces.
const MAX_BYTES: usize = 128;

/// Returns an instant and `true` if the text has a zone, and otherwise a local time and `false`.
pub(in crate::document) fn parse(text: &str) -> Option<(Moment, bool)> {
    let is_separator = |c: char| SPACES.contains(&c) || matches!(c, ',' | '.' | '\r' | '\n');
    let mut rest = text.trim_ascii();
    if rest.len() > MAX_BYTES {
        return None;
    }
    if let Some(seconds) = rest.strip_prefix('@') {
        return Some((unix_time(seconds)?, true));
    }

    let mut fields = Fields::default();
    loop {
        rest = rest.trim_start_matches(is_separator);
        if rest.is_empty() {
            return Some((resolve(&fields)?, fields.offset.is_some()));
        }

        // Four digits are a time, unless there is one already.
        let layouts = LAYOUTS.iter().filter(|layout| **layout != "HI" || fields.time.is_none());
        let (part, after) = layouts.filter_map(|layout| scan(layout, rest)).min_by_key(|(_, after)| after.len())?;
        debug_assert!(after.len() < rest.len());

        // Only a date may end inside a number. Otherwise a year of five digits would pass for a time or an offset.
        let is_digit = |c: char| c.is_ascii_digit();
        if part.day.is_none() && rest[..rest.len() - after.len()].ends_with(is_digit) && after.starts_with(is_digit) {
            return None;
        }

        fields = fields.merge(part)?;
        rest = after;
    }
}

/// Takes an offset or the abbreviation of a zone, and returns the milliseconds by which it is ahead of UTC.
pub(in crate::document) fn take_zone(rest: &mut &str) -> Option<i64> {
    let (fields, after) = scan("~z", rest)?;
    *rest = after;
    fields.offset
}

fn unix_time(seconds: &str) -> Option<Moment> {
    let (whole, fraction) = seconds.split_once('.').unwrap_or((seconds, "0"));
    let (fraction, "") = scan("f", fraction)? else { return None };
    let sign = if whole.starts_with('-') { -1 } else { 1 };

    Moment::of_ms(whole.parse::<i64>().ok()?.checked_mul(SECOND)?)?.plus(sign * fraction.time?)
}

/// `None` if the date is incomplete or does not exist.
fn resolve(fields: &Fields) -> Option<Moment> {
    let mut date = Moment::of_month(fields.year?, fields.month?)?.plus((fields.day? - 1) * DAY)?;
    let time = fields.time.unwrap_or(0);
    if date.date() != (fields.year?, fields.month?, fields.day?) || time >= DAY {
        return None;
    }

    if let Some(days) = fields.days_from_week_one {
        // Week 1 contains the 4th of January.
        let fourth = date.plus(3 * DAY)?;
        date = fourth.plus((days + 1 - fourth.iso_day_of_week()) * DAY)?;
    }
    if let Some(weekday) = fields.weekday {
        // As in MongoDB, a weekday means the first such day from the date on.
        date = date.plus((weekday - date.day_of_week()).rem_euclid(7) * DAY)?;
    }
    date.plus(time - fields.offset.unwrap_or(0))
}

/// The notations for a part of a date string.
///
/// | Code | Matches |
/// |---|---|
/// | `Y`, `y`, `x` | A year of four digits, of one to four, or of two. Short years are from 1970 to 2069 |
/// | `M`, `D`, `H`, `I`, `S` | A month, day, hour, minute or second of two digits |
/// | `m`, `d`, `h`, `i`, `s` | The same with one or two digits. The day may have a suffix such as `th` |
/// | `f`, `p`, `n` | A fraction of a second; `AM` or `PM`; `noon` or `midnight` |
/// | `b`, `a`, `z` | The name of a month; that of a weekday; a zone |
/// | `V`, `u` | An ISO week; a day of that week |
/// | `1` | Nothing: the day is the first of the month |
/// | `;`, `!` | A colon or a dot; a dash or a dot |
/// | `~`, `_` | Any spaces; any spaces, dots and dashes |
/// | `,` | At least one space, dot or comma, or the end |
/// | `t` | An optional `T` |
///
/// Other characters stand for themselves.
///
/// Of two equally long matches, the earlier one counts.
#[rustfmt::skip]
static LAYOUTS: &[&str] = &[
    // Times
    "h~p", "h;I~p", "h;i;S~p", "h:I:S;fp", "Th", "th;i", "th;i;s", "th;i;s.f", "HI", "THI", "tHIS", "n",
    // Dates in digits
    "m/d", "m/d/y", "Y/m/d", "Y/M/D/", "Y-m1", "y-m-d", "+Y-M-D", "d!m!Y", "d.m.x", "YMD",
    "YWV", "Y-WV", "YWVu", "Y-WVu", "YWV-u", "Y-WV-u",
    // Dates with the name of a month
    "d_b_y", "b_Y1", "Y_b1", "b_d,y", "b_d,", "d_b", "b-D-y", "y-b-D",
    // Dates that only the following time identifies
    "Y:M:D H:I:S", "d/b/Y:H:I:S", "b_d,h;i", "b_d,h;i;s", "b_d,h;I~p", "b_d,h;i;S~p",
    // Single fields
    "Y", "a", "z",
];
