//! Parsing and formatting of periods and timestamps.

const UNITS: [(&str, u64); 5] = [("d", 86_400_000), ("h", 3_600_000), ("m", 60_000), ("s", 1_000), ("ms", 1)];

/// The milliseconds of a period such as `90s` or `2h`.
pub fn parse_period(text: &str) -> Option<u64> {
    UNITS.into_iter().find_map(|(unit, ms)| text.strip_suffix(unit)?.parse::<u64>().ok()?.checked_mul(ms))
}

/// A period in the largest unit that represents it exactly, as [`parse_period`] reads it.
pub fn period(millis: u64) -> String {
    let (unit, ms) = UNITS.into_iter().find(|(_, ms)| millis.is_multiple_of(*ms)).unwrap_or(("ms", 1));
    format!("{}{unit}", millis / ms)
}

/// Formats milliseconds since 1970 as a UTC date and time, using Howard Hinnant's `civil_from_days` algorithm.
pub fn utc(millis: u64) -> String {
    let (days, second) = (millis / 86_400_000, millis / 1000 % 86_400);
    let days = days + 719_468;
    let (era, day_of_era) = (days / 146_097, days % 146_097);
    let year_of_era = (day_of_era - day_of_era / 1460 + day_of_era / 36_524 - day_of_era / 146_096) / 365;
    let day_of_year = day_of_era - (365 * year_of_era + year_of_era / 4 - year_of_era / 100);
    let shifted = (5 * day_of_year + 2) / 153;
    let day = day_of_year - (153 * shifted + 2) / 5 + 1;
    let month = if shifted < 10 { shifted + 3 } else { shifted - 9 };
    let year = era * 400 + year_of_era + u64::from(month <= 2);
    let (hour, minute, second) = (second / 3600, second / 60 % 60, second % 60);
    format!("{year:04}-{month:02}-{day:02} {hour:02}:{minute:02}:{second:02}.{:03}", millis % 1000)
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn leap_days_are_days() {
        assert_eq!(utc(951_782_400_000), "2000-02-29 00:00:00.000");
    }
}
