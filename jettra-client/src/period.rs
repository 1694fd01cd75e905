//! Periods such as `90s`, `1h30m` or `7d`, as the server and the shell read and write them.

use std::time::Duration;

use jiff::{Span, SpanRelativeTo};

const UNITS: [(&str, u64); 5] = [("d", 86_400_000), ("h", 3_600_000), ("m", 60_000), ("s", 1_000), ("ms", 1)];

/// Reads a period. A day has 24 hours.
///
/// Returns `None` for a negative period, and for months and years, whose length varies.
pub fn parse(text: &str) -> Option<Duration> {
    let span: Span = text.trim().parse().ok()?;
    let signed = span.to_duration(SpanRelativeTo::days_are_24_hours()).ok()?;
    Duration::try_from(signed).ok()
}

/// Reads a period as [`parse`] does, in milliseconds. Returns `None` if it would have to be rounded.
pub fn parse_ms(text: &str) -> Option<u64> {
    let period = parse(text)?;
    let millis = u64::try_from(period.as_millis()).ok()?;
    (Duration::from_millis(millis) == period).then_some(millis)
}

/// Writes milliseconds in the largest unit that represents them exactly, so that the text is one word.
pub fn format_ms(millis: u64) -> String {
    let (unit, ms) = UNITS.into_iter().find(|(_, ms)| millis.is_multiple_of(*ms)).unwrap_or(("ms", 1));
    format!("{}{unit}", millis / ms)
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn every_spelling_of_a_period_is_read() {
        for text in ["90m", "1h30m", "1h 30m", "1.5h", "5400s", "90 minutes", "90min", " 90m ", "PT1H30M"] {
            assert_eq!(parse_ms(text), Some(5_400_000), "{text}");
        }
        for text in ["7d", "7days", "1w", "168h"] {
            assert_eq!(parse_ms(text), Some(7 * 86_400_000), "{text}");
        }
    }

    #[test]
    fn a_period_needs_a_unit_of_fixed_length_and_no_sign() {
        for text in ["", "5", "-5m", "5m ago", "1month", "1M", "1y", "5x", "99999999999999999999d"] {
            assert_eq!(parse(text), None, "{text}");
        }
    }

    #[test]
    fn milliseconds_are_not_rounded() {
        assert_eq!(parse("500us"), Some(Duration::from_micros(500)));
        assert_eq!(parse_ms("500us"), None);
    }

    #[test]
    fn a_written_period_reads_back() {
        for (millis, text) in [(0, "0d"), (1_500, "1500ms"), (90_000, "90s"), (7_200_000, "2h"), (86_400_000, "1d")] {
            assert_eq!(format_ms(millis), text);
            assert_eq!(parse_ms(text), Some(millis));
        }
    }
}
