//! Conversions between BSON types, as `$convert` defines them in MongoDB.

use super::is_true;
use crate::document::date::Moment;
use crate::document::date::notation::names::MONTHS;
use crate::document::extended::{Typed, number_text};
use crate::document::json::push_string;
use crate::document::number::decimal::Rounding;
use crate::document::number::numeric::Numeric;
use crate::document::value::{Kind, Value};

const OBJECT_ID_DIGITS: usize = 24;

/// Converts a value to the named type; `None` if that is impossible.
pub(super) fn cast(json: Value<'_>, target: &str) -> Option<Vec<u8>> {
    let kind = json.kind();
    let text = (kind == Kind::String).then(|| json.text());
    let integer = || match &text {
        Some(text) => text.parse().ok(),
        None => number(json)?.rounded(0, Rounding::ToZero).to_i64(),
    };
    let typed = match (target, &text) {
        ("bool", _) => return Some(is_true(json).to_string().into_bytes()),
        ("string", _) => {
            let mut out = Vec::new();
            push_string(&mut out, &string(json)?);
            return Some(out);
        }
        ("int", _) if kind != Kind::Date => Typed::Int(integer()?.try_into().ok()?),
        ("long", _) => Typed::Long(integer()?),
        ("double", Some(text)) => Typed::Double(text.parse().ok()?),
        ("double", None) => Typed::Double(double(number(json)?)?),
        ("decimal", Some(text)) if !text.is_empty() => Typed::Decimal(text.parse().ok()?),
        ("decimal", None) => return Some(Numeric::Decimal(number(json)?.to_decimal()).to_json()),
        ("date", Some(text)) => Typed::Date(Moment::parse_iso(text)?.ms()),
        ("date", None) if kind == Kind::Number && !matches!(Typed::parse(json.bytes()), Some(Typed::Int(_))) => {
            Typed::Date(integer()?)
        }
        ("date", None) => Typed::Date(date_ms(&json)?),
        // The parser decodes the whole text before it checks the length, and SQL tries each text constant.
        ("objectId", Some(text)) if text.len() != OBJECT_ID_DIGITS => return None,
        ("objectId", Some(text)) => Typed::ObjectId(text.parse().ok()?),
        ("objectId", None) if kind == Kind::ObjectId => return Some(json.to_vec()),
        _ => return None,
    };
    Some(typed.to_json())
}

/// The time in a date, an ObjectId or a timestamp, in milliseconds since 1970.
pub(super) fn date_ms(json: &[u8]) -> Option<i64> {
    match Typed::parse(json)? {
        Typed::Date(ms) => Some(ms),
        Typed::ObjectId(id) => Some(id.timestamp().timestamp_millis()),
        Typed::Timestamp { seconds, .. } => Some(i64::from(seconds) * 1_000),
        _ => None,
    }
}

fn number(json: Value<'_>) -> Option<Numeric> {
    match json.kind() {
        Kind::Number => Numeric::of(json).ok(),
        Kind::False | Kind::True => Some(Numeric::Int((json == b"true").into())),
        Kind::Date => date_ms(&json).map(Numeric::Long),
        _ => None,
    }
}

/// `None` for a decimal that overflows or underflows a double.
fn double(number: Numeric) -> Option<f64> {
    let double = number.to_f64();
    match number {
        Numeric::Decimal(decimal) if decimal.is_finite() && !decimal.is_zero() && !double.is_normal() => None,
        _ => Some(double),
    }
}

/// The result of `$toString`.
pub(super) fn string(json: Value<'_>) -> Option<String> {
    Some(match (json.kind(), Typed::parse(json.bytes())) {
        (Kind::String, _) => json.text().into_owned(),
        (_, Some(Typed::ObjectId(id))) => id.to_hex(),
        (_, Some(Typed::Date(ms))) => Moment::of_ms(ms)?.to_string(),
        (Kind::Number, _) if json.starts_with(b"{") => String::from_utf8_lossy(number_text(json.bytes())).into_owned(),
        (_, Some(Typed::Double(value))) => double_text(value, 16),
        (Kind::Number | Kind::False | Kind::True, _) => String::from_utf8_lossy(json.bytes()).into_owned(),
        _ => return None,
    })
}

/// A number or a date as the string operators read it. A double keeps six digits.
pub(super) fn coerced_text(json: Value<'_>) -> Option<String> {
    match (json.kind(), Typed::parse(json.bytes())) {
        (_, Some(Typed::Double(value))) if !value.is_finite() => Some(value.to_string().to_ascii_lowercase()),
        (_, Some(Typed::Double(value))) => Some(double_text(format!("{value:.5e}").parse().ok()?, 6)),
        (Kind::Number | Kind::Date, _) => string(json),
        _ => None,
    }
}

/// Code or a timestamp as the string operators read it.
pub(super) fn special_text(json: Value<'_>) -> Option<String> {
    match Typed::parse(json.bytes())? {
        Typed::Code { code, scope: None } => Some(code.into_owned()),
        Typed::Timestamp { seconds, increment } => {
            let time = Moment::of_ms(i64::from(seconds) * 1_000)?;
            let (_, month, day) = time.date();
            let month = MONTHS.get(month as usize - 1)?.get(..3)?;
            Some(format!("{month} {day:2} {}:{increment}", time.to_string().get(11..19)?))
        }
        _ => None,
    }
}

/// The shortest text of a finite double, with an exponent if that is below -4 or at least `limit`.
fn double_text(value: f64, limit: i32) -> String {
    let scientific = format!("{value:e}");
    match scientific.split_once('e').and_then(|(digits, exponent)| Some((digits, exponent.parse::<i32>().ok()?))) {
        Some((digits, exponent)) if !(-4..limit).contains(&exponent) => format!("{digits}e{exponent:+03}"),
        _ => value.to_string(),
    }
}
