//! Intervals, in PostgreSQL's notation (<https://www.postgresql.org/docs/current/datatype-datetime.html>).
//!
//! Neither value model has a type for them. An interval of fixed length is a number of days, like the difference of two
//! times, so it can be sorted and summed. Months have no fixed length, so an interval with months is text.

use super::numbers::json_number;
use crate::document::ValueModel;
use crate::document::date::{DAY, HOUR, MINUTE, Moment, SECOND};
use crate::document::number::numeric::Numeric;
use crate::document::number::statistics::to_float;
use crate::document::value::{Kind, Value};

/// The length of a month in comparisons and fractions, as in PostgreSQL.
pub(super) const MONTH: i64 = 30 * DAY;
/// About 30,000 years. It keeps all sums far from overflow, and milliseconds exact as floats.
const MAX_MS: f64 = 1e15;

/// Calendar months and elapsed time. All times are in UTC, where a day always has 24 hours.
#[derive(Debug, Clone, Copy, Default, PartialEq, Eq)]
pub(super) struct Interval {
    pub months: i64,
    pub ms: i64,
}

impl Interval {
    /// Reads a number of days or the text of an interval.
    pub fn of(value: Value<'_>) -> Option<Interval> {
        match value.kind() {
            Kind::Number => Interval::elapsed(DAY).times(to_float(&value)),
            Kind::String => Interval::parse(&value.text()),
            _ => None,
        }
    }

    pub const fn elapsed(ms: i64) -> Interval {
        Interval { months: 0, ms }
    }

    /// The length of a unit, by its lowercase name.
    pub fn unit(name: &str) -> Option<Interval> {
        let months = |months| Interval { months, ms: 0 };
        Some(match name {
            "millisecond" | "milliseconds" | "ms" => Interval::elapsed(1),
            "second" | "seconds" | "sec" | "secs" | "s" => Interval::elapsed(SECOND),
            "minute" | "minutes" | "min" | "mins" | "m" => Interval::elapsed(MINUTE),
            "hour" | "hours" | "hr" | "hrs" | "h" => Interval::elapsed(HOUR),
            "day" | "days" | "d" => Interval::elapsed(DAY),
            "week" | "weeks" | "w" => Interval::elapsed(7 * DAY),
            "month" | "months" | "mon" | "mons" => months(1),
            "quarter" | "quarters" => months(3),
            "year" | "years" | "yr" | "yrs" | "y" => months(12),
            "decade" | "decades" => months(120),
            _ => return None,
        })
    }

    /// Parses amounts with units, such as `1 year -2.5 days`, a time such as `01:30`, and a final `ago`.
    fn parse(text: &str) -> Option<Interval> {
        let text = text.to_ascii_lowercase();
        let mut words = text.split_ascii_whitespace().peekable();
        let mut total = None::<Interval>;

        while let Some(word) = words.next() {
            if word == "ago" && words.peek().is_none() {
                return total?.times(-1.0);
            }

            let part = if word.contains(':') {
                Interval::parse_clock(word)?
            } else {
                let (amount, unit) = word.split_at(word.find(char::is_alphabetic).unwrap_or(word.len()));
                let unit = if unit.is_empty() { words.next()? } else { unit };
                Interval::unit(unit)?.times(to_float(&json_number(amount)?))?
            };
            total = Some(total.unwrap_or_default().plus(part)?);
        }
        total
    }

    fn parse_clock(text: &str) -> Option<Interval> {
        let sign = if text.starts_with('-') { -1.0 } else { 1.0 };
        let mut units = [HOUR, MINUTE, SECOND].into_iter();

        let mut ms = 0.0;
        for part in text.strip_prefix(['+', '-']).unwrap_or(text).split(':') {
            let unit = units.next()?;
            let amount = to_float(&json_number(part)?);
            if amount < 0.0 || (unit != HOUR && amount >= 60.0) {
                return None;
            }
            ms += amount * unit as f64;
        }
        Interval::within_range(0.0, sign * ms)
    }

    /// A fraction of a month becomes elapsed time.
    fn within_range(months: f64, ms: f64) -> Option<Interval> {
        let ms = ms + months.fract() * MONTH as f64;
        let fits = ms.abs() <= MAX_MS && months.abs() * MONTH as f64 <= MAX_MS;
        fits.then(|| Interval { months: months as i64, ms: ms.round() as i64 })
    }

    pub fn plus(self, other: Interval) -> Option<Interval> {
        Interval::within_range((self.months + other.months) as f64, (self.ms + other.ms) as f64)
    }

    pub fn times(self, factor: f64) -> Option<Interval> {
        Interval::within_range(self.months as f64 * factor, self.ms as f64 * factor)
    }

    /// The time that is this interval after `time`.
    pub fn after(self, time: Moment) -> Option<Moment> {
        time.plus_months(self.months)?.plus(self.ms)
    }

    /// The same length without months.
    pub fn flattened(self) -> Interval {
        Interval::elapsed(self.months * MONTH + self.ms)
    }

    pub fn to_json(self, model: ValueModel) -> Vec<u8> {
        if self.months == 0 {
            return ratio(self.ms, DAY, model).to_json();
        }

        let parts = [
            (self.months / 12, "year"),
            (self.months % 12, "mon"),
            (self.ms / DAY, "day"),
            (self.ms % DAY / HOUR, "hour"),
            (self.ms % HOUR / MINUTE, "min"),
            (self.ms % MINUTE / SECOND, "sec"),
            (self.ms % SECOND, "millisecond"),
        ];
        let parts = parts.into_iter().filter(|(amount, _)| *amount != 0);
        let words: Vec<String> =
            parts.map(|(amount, unit)| format!("{amount} {unit}{}", if amount == 1 { "" } else { "s" })).collect();
        format!("\"{}\"", words.join(" ")).into_bytes()
    }
}

/// Milliseconds in a larger unit. A fraction has the digits of a float, which leaves room for exact sums and products.
pub(super) fn ratio(ms: i64, unit: i64, model: ValueModel) -> Numeric {
    let whole = Numeric::of_i64(ms / unit, model);
    if ms % unit == 0 { whole } else { Numeric::of_f64(ms as f64 / unit as f64, model).unwrap_or(whole) }
}
