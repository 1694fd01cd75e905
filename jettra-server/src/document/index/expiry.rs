//! Which values a TTL index accepts as dates.

use crate::document::date::Moment;
use crate::document::extended::Typed;
use crate::document::number::decimal::{Decimal, Rounding};
use crate::document::value::{Kind, Value};
use crate::replay;

/// The start of 1980. A smaller number is more likely Unix seconds, a sentinel such as `0` or `-1`, or digits such as
/// `202405011200` than a time in milliseconds.
const MIN_PLAUSIBLE_MS: i64 = 315_532_800_000;

/// The time that a value represents at feature level `level`, in milliseconds since 1970.
pub(in crate::document) fn date_ms(value: Value<'_>, level: u64) -> Option<i64> {
    if value.model().is_bson() {
        return if let Some(Typed::Date(ms)) = Typed::parse(value.bytes()) { Some(ms) } else { None };
    }
    match value.kind() {
        Kind::Number => {
            let ms = Decimal::of(&value).ok()?.rounded(0, Rounding::Down).to_i64()?;
            // Microseconds and nanoseconds lie beyond the year 9999.
            let is_plausible = ms >= MIN_PLAUSIBLE_MS && Moment::of_ms(ms).is_some();
            (is_plausible || !replay::DATES.is_on(level)).then_some(ms)
        }
        Kind::String => Moment::parse(&value.text()).map(Moment::ms),
        _ => None,
    }
}
