//! `CAST` and `TRY_CAST`.

use std::borrow::Cow;

use super::date_arithmetic::{Time, parse_time};
use super::interval::Interval;
use super::numbers::{as_decimal, decimal_literal, json_number, literal, rounded};
use super::{Definition, Parameter, unprepared};
use crate::document::date::{DAY, Moment};
use crate::document::expression::arguments::{Arguments, owned};
use crate::document::expression::{Evaluated, bson_casts};
use crate::document::extended::Typed;
use crate::document::json::push_string;
use crate::document::number::Number;
use crate::document::number::decimal::Rounding;
use crate::document::number::numeric::Numeric;
use crate::document::parsing::context::quoted;
use crate::document::value::{Kind, Value};
use crate::error::{Error, Result};

/// Requires [`Parameter::Cast`].
pub(crate) static CAST: Definition = Definition::new("CAST", 1, 1, cast);

/// The target type of a `CAST`.
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub(crate) enum Type {
    /// A string, which is truncated to the given number of characters, if any.
    Text(Option<usize>),
    /// An integer. Ties are rounded away from zero.
    Whole,
    /// An exact number: a decimal128 in a `bson` database.
    Number,
    /// `DECIMAL(digits, places)`: `digits` is the precision and `places` is the scale.
    Decimal {
        digits: u8,
        places: u8,
    },
    Boolean,
    /// An int64. This type, `Double` and `ObjectId` exist only in `bson` databases.
    Long,
    Double,
    /// A date at midnight UTC.
    Date,
    /// A date with its time.
    Timestamp,
    ObjectId,
    Interval,
}

impl Type {
    /// Like [`Self::of`], but a failure gives NULL if `is_lenient`.
    pub(super) fn convert(self, value: Value<'_>, is_lenient: bool) -> Result<Evaluated<'static>> {
        match self.of(value) {
            Err(_) if is_lenient => Ok(None),
            result => owned(result?),
        }
    }

    /// Converts a value to this type.
    ///
    /// # Errors
    /// `bad_request` if the value cannot be converted.
    pub fn of(self, value: Value<'_>) -> Result<Vec<u8>> {
        let refused = |what: &str| Error::bad_request(format!("CAST: {} is not a {what}", quoted(value)));
        let model = value.model();
        let stored = || number_of(value).ok_or_else(|| refused("number"));
        let numeric = || Numeric::of(model.value(&stored()?));
        let exact = || numeric().map(|number| if model.is_bson() { as_decimal(number) } else { number });
        let integer = || numeric()?.rounded(0, Rounding::HalfUp).to_i64().ok_or_else(|| refused("64-bit integer"));
        match self {
            Type::Text(most) => {
                let text = text_of(value);
                let end = most.and_then(|most| text.char_indices().nth(most)).map_or(text.len(), |(end, _)| end);
                let mut json = Vec::with_capacity(end + 2);
                push_string(&mut json, &text[..end]);
                Ok(json)
            }
            Type::Number if model.is_json() => stored(),
            Type::Number => Ok(exact()?.to_json()),
            Type::Double => bson_casts::cast(model.value(&stored()?), "double").ok_or_else(|| refused("double")),
            Type::Long => Ok(Numeric::Long(integer()?).to_json()),
            Type::Whole if model.is_bson() => Ok(Numeric::of_i64(integer()?, model).to_json()),
            Type::Whole => {
                let number = stored()?;
                if Number::of(&number).is_whole() && !number.iter().any(|byte| matches!(byte, b'.' | b'e' | b'E')) {
                    return Ok(number);
                }
                Ok(numeric()?.rounded(0, Rounding::HalfUp).to_json())
            }
            Type::Interval => match Interval::of(value) {
                Some(interval) => Ok(interval.to_json(model)),
                None => Err(refused("valid interval such as '1 year 2 months' or '90 minutes'")),
            },
            Type::Date | Type::Timestamp if model.is_json() => {
                let moment = parse_time(value.text().trim()).ok_or_else(|| refused("date"))?;
                Ok(if self == Type::Date { Time::day_of(moment).to_json(model) } else { moment.to_json(model) })
            }
            Type::Date | Type::Timestamp => {
                let ms = bson_casts::date_ms(&value).or_else(|| parse_time(value.text().trim()).map(Moment::ms));
                let ms =
                    ms.and_then(|ms| if self == Type::Date { ms.checked_sub(ms.rem_euclid(DAY)) } else { Some(ms) });
                Ok(Typed::Date(ms.ok_or_else(|| refused("date"))?).to_json())
            }
            Type::ObjectId => bson_casts::cast(value, "objectId").ok_or_else(|| refused("valid ObjectId")),
            Type::Decimal { digits, places } => {
                let rounded = rounded(exact()?, places.into(), Rounding::HalfUp)?.to_json();
                let before_point = Number::of(&rounded).magnitude();
                if before_point > i128::from(digits.saturating_sub(places)) {
                    return Err(refused(&format!("number of {digits} digits with {places} decimal places")));
                }
                Ok(rounded)
            }
            Type::Boolean => {
                let text = value.text();
                let truth = match value.kind() {
                    Kind::False | Kind::True => value == b"true",
                    Kind::Number => !Number::of(&value).is_zero(),
                    _ if text.trim().eq_ignore_ascii_case("true") => true,
                    _ if text.trim().eq_ignore_ascii_case("false") => false,
                    _ => return Err(refused("boolean")),
                };
                Ok(truth.to_string().into_bytes())
            }
        }
    }
}

fn cast<'a>(args: Arguments<'a, '_>) -> Result<Evaluated<'a>> {
    let Parameter::Cast { to, is_lenient } = args.call.parameter() else { return unprepared(args) };
    let Some(value) = args.value(0)? else { return Ok(None) };
    to.convert(args.model().value(&value), *is_lenient)
}

/// The text of a string, number, date or ObjectId, or the JSON of another value.
pub(super) fn text_of(value: Value<'_>) -> Cow<'_, str> {
    if value.kind() == Kind::String {
        return value.text();
    }
    let unwrapped = value.wrapped_kind().and_then(|_| bson_casts::string(value));
    unwrapped.map_or_else(|| String::from_utf8_lossy(value.bytes()), Cow::Owned)
}

/// A value as a stored number. Text becomes an exact number if possible, with its trailing zeros.
fn number_of(value: Value<'_>) -> Option<Vec<u8>> {
    match value.kind() {
        Kind::Number => Some(value.to_vec()),
        Kind::String if value.model().is_json() => json_number(value.text().trim()),
        Kind::String => {
            decimal_literal(&json_number(value.text().trim())?).or_else(|| literal(value.text().trim(), value.model()))
        }
        Kind::False => Some(b"0".to_vec()),
        Kind::True => Some(b"1".to_vec()),
        _ => None,
    }
}
