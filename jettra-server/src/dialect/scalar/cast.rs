//! `CAST`, and numbers as SQL writes them.

use crate::document::ValueModel;
use crate::document::decimal::{Decimal, Rounding};
use crate::document::json::{self, push_string};
use crate::document::number::Number;
use crate::document::place::quoted;
use crate::document::value::{Kind, Value};
use crate::error::{Error, Result};

/// What a value is turned into.
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub(in crate::dialect) enum Type {
    /// A text, maybe of so many characters at most: the rest is cut off.
    Text(Option<usize>),
    /// A number without fraction; halves go away from zero.
    Whole,
    Number,
    /// A number with so many digits in all, and of them so many behind the point.
    Decimal {
        digits: u8,
        places: u8,
    },
    Boolean,
}

impl Type {
    /// Turns a value into one of this type.
    ///
    /// # Errors
    /// `bad_request` where it says nothing of the kind.
    pub fn of(self, value: Value<'_>) -> Result<Vec<u8>> {
        let refused = |what: &str| Error::bad_request(format!("CAST: {} is not a {what}", quoted(value)));
        let as_number = || match value.kind() {
            Kind::Number => Some(value.to_vec()),
            Kind::String => number(value.text().trim(), value.model()),
            Kind::False => Some(b"0".to_vec()),
            Kind::True => Some(b"1".to_vec()),
            _ => None,
        };
        match self {
            Type::Text(most) => {
                let text = match value.kind() {
                    Kind::String => value.text(),
                    _ => String::from_utf8_lossy(value.bytes()),
                };
                let end = most.and_then(|most| text.char_indices().nth(most)).map_or(text.len(), |(end, _)| end);
                let mut json = Vec::with_capacity(end + 2);
                push_string(&mut json, &text[..end]);
                Ok(json)
            }
            Type::Number => as_number().ok_or_else(|| refused("number")),
            Type::Whole => {
                let number = as_number().ok_or_else(|| refused("number"))?;
                if Number::of(&number).is_whole() && !number.iter().any(|byte| matches!(byte, b'.' | b'e' | b'E')) {
                    return Ok(number);
                }
                Ok(Decimal::of(&number)?.rounded(0, Rounding::HalfUp).to_json())
            }
            Type::Decimal { digits, places } => {
                let number = as_number().ok_or_else(|| refused("number"))?;
                let rounded = Decimal::of(&number)?.rounded(places.into(), Rounding::HalfUp).to_json();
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

/// A number as people write it, as JSON does: `.5`, `5.`, `007` and `+1` become `0.5`, `5`, `7` and `1`. Others stay as
/// they are.
pub(in crate::dialect) fn number(text: &str, model: ValueModel) -> Option<Vec<u8>> {
    let (sign, digits) = match text.strip_prefix('-') {
        Some(digits) => ("-", digits),
        None => ("", text.strip_prefix('+').unwrap_or(text)),
    };
    let (mantissa, exponent) = digits.split_at(digits.find(['e', 'E']).unwrap_or(digits.len()));
    let (whole, fraction) = mantissa.split_once('.').unwrap_or((mantissa, ""));
    if whole.is_empty() && fraction.is_empty() {
        return None;
    }
    let whole = whole.trim_start_matches('0');
    let (whole, point) = (if whole.is_empty() { "0" } else { whole }, if fraction.is_empty() { "" } else { "." });
    let number = format!("{sign}{whole}{point}{fraction}{exponent}").into_bytes();
    // The grammar of JSON has the last word.
    let is_number =
        model.value(&number).kind() == Kind::Number && json::compact(&number, model).is_ok_and(|json| *json == *number);
    is_number.then_some(number)
}
