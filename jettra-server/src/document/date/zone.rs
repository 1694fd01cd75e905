//! Time zones, from the IANA database that is compiled into the server.
//!
//! Validators use it in `apply`, so the crate with that database is pinned.

use jiff::Timestamp;
use jiff::tz::{Offset, TimeZone};

use super::{HOUR, MINUTE, Moment, SECOND};

/// A time zone. A local time is represented as the [`Moment`] at which a clock in UTC shows the same reading.
#[derive(Debug, Clone)]
pub(crate) enum Zone {
    /// Milliseconds ahead of UTC.
    Fixed(i64),
    Named(TimeZone),
}

impl Zone {
    pub const UTC: Zone = Zone::Fixed(0);

    /// Parses an IANA name such as `Europe/Berlin`, or an offset: `+02`, `+0200` or `+02:00`.
    pub fn parse(text: &str) -> Option<Zone> {
        Zone::parse_within(text, 23, 59)
    }

    /// Like [`Zone::parse`], but an offset may have any digits, as in MongoDB.
    pub fn parse_leniently(text: &str) -> Option<Zone> {
        Zone::parse_within(text, 99, 99)
    }

    fn parse_within(text: &str, max_hours: i64, max_minutes: i64) -> Option<Zone> {
        if matches!(text, "UTC" | "GMT" | "Z") {
            return Some(Zone::UTC);
        }
        let Some(digits) = text.strip_prefix(['+', '-']) else {
            return TimeZone::get(text).ok().filter(|zone| !zone.is_unknown()).map(Zone::Named);
        };
        let pair =
            |a: u8, b: u8| (a.is_ascii_digit() && b.is_ascii_digit()).then(|| i64::from((a - b'0') * 10 + (b - b'0')));
        let (hours, minutes) = match *digits.as_bytes() {
            [a, b] => (pair(a, b)?, 0),
            [a, b, c, d] | [a, b, b':', c, d] => (pair(a, b)?, pair(c, d)?),
            _ => return None,
        };
        let sign = if text.starts_with('-') { -1 } else { 1 };
        (hours <= max_hours && minutes <= max_minutes).then_some(Zone::Fixed(sign * (hours * HOUR + minutes * MINUTE)))
    }

    /// Milliseconds by which local time is ahead of UTC at an instant.
    pub fn offset(&self, instant: Moment) -> i64 {
        match self {
            Zone::Fixed(offset) => *offset,
            Zone::Named(zone) => {
                // Moments reach one day further than timestamps do.
                let timestamp = Timestamp::from_second(instant.ms().div_euclid(SECOND)).unwrap_or(Timestamp::MAX);
                i64::from(zone.to_offset(timestamp).seconds()) * SECOND
            }
        }
    }

    /// The local time at an instant; `None` outside the years 0 to 9999.
    pub fn local(&self, instant: Moment) -> Option<Moment> {
        instant.plus(self.offset(instant))
    }

    /// Like [`Zone::instant`], but a repeated time keeps the offset that `origin` has.
    pub fn instant_from(&self, origin: Moment, local: Moment) -> Option<Moment> {
        let offset = self.offset(origin);
        local.plus(-offset).filter(|instant| self.offset(*instant) == offset).or_else(|| self.instant(local))
    }

    /// The instant of a local time. A repeated time is its second occurrence; a skipped time moves forward by the gap.
    pub fn instant(&self, local: Moment) -> Option<Moment> {
        match self {
            Zone::Fixed(offset) => local.plus(-offset),
            Zone::Named(zone) => {
                let reading = Offset::UTC.to_datetime(Timestamp::from_millisecond(local.ms()).ok()?);
                Moment::of_ms(zone.to_ambiguous_timestamp(reading).later().ok()?.as_millisecond())
            }
        }
    }
}
