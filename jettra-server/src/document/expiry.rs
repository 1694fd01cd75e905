//! Which values a TTL index accepts as dates.

use super::date::Moment;
use super::decimal::{Decimal, Rounding};
use super::extended::Typed;
use super::model::is_bson;
use super::value::{self, Kind};
use crate::feature;

/// The start of 1980. A smaller number is more likely Unix seconds, a sentinel such as `0` or `-1`, or digits such as
/// `202405011200` than a time in milliseconds.
const MIN_PLAUSIBLE_MS: i64 = 315_532_800_000;

/// The time that a value represents at feature level `level`, in milliseconds since 1970.
pub(super) fn date_ms(value: &[u8], level: u64) -> Option<i64> {
    if is_bson() {
        return if let Some(Typed::Date(ms)) = Typed::parse(value) { Some(ms) } else { None };
    }
    match value::kind(value) {
        Kind::Number => {
            let ms = Decimal::of(value).ok()?.rounded(0, Rounding::Down).to_i64()?;
            // Microseconds and nanoseconds lie beyond the year 9999.
            let is_plausible = ms >= MIN_PLAUSIBLE_MS && Moment::of_ms(ms).is_some();
            (is_plausible || level < feature::DATES).then_some(ms)
        }
        Kind::String => Moment::parse(&value::text(value)).map(Moment::ms),
        _ => None,
    }
}
