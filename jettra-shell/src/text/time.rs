//! Formatting of timestamps.

use jiff::Timestamp;

/// Formats milliseconds since 1970 as a UTC date and time, or as a number if they are after the year 9999.
pub fn utc(millis: u64) -> String {
    match Timestamp::from_millisecond(i64::try_from(millis).unwrap_or(i64::MAX)) {
        Ok(time) => time.strftime("%F %T%.3f").to_string(),
        Err(_) => millis.to_string(),
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn a_time_has_three_digits_of_milliseconds() {
        assert_eq!(utc(951_782_400_000), "2000-02-29 00:00:00.000");
        assert_eq!(utc(951_782_400_050), "2000-02-29 00:00:00.050");
    }
}
