//! Date literals in filters, expressions and updates.
//!
//! Documents store dates as strings, in any spelling. A literal is written as in Extended JSON, `{"$date":…}`, and
//! compares as an instant: both sides are converted to the canonical form, which sorts chronologically as text.

use std::convert::Infallible;

use super::Moment;
use crate::document::extended::Typed;
use crate::document::number::Number;
use crate::document::parsing::context::quoted;
use crate::document::value::compose::{ArrayWriter, ObjectWriter};
use crate::document::value::{Kind, Value};

/// The operand of `{"$date":…}`; `None` for any other value.
pub(crate) fn operand(json: Value<'_>) -> Option<Value<'_>> {
    let mut members = json.members();
    match (members.next(), members.next()) {
        (Some((name, operand)), None) if name == "$date" => Some(operand),
        _ => None,
    }
}

/// Parses the operand of a literal: an ISO 8601 string, milliseconds since 1970, or `{"$numberLong":"…"}`.
///
/// # Errors
/// A message that names the value and the accepted forms.
pub(crate) fn parse(operand: Value<'_>) -> Result<Moment, String> {
    let moment = match operand.kind() {
        Kind::String => Moment::parse_iso(&operand.text()),
        Kind::Number => Number::of(&operand).to_i64().and_then(Moment::of_ms),
        _ => operand.member("$numberLong").and_then(|ms| ms.text().parse().ok()).and_then(Moment::of_ms),
    };
    moment.ok_or_else(|| {
        format!(
            "invalid date {}: use ISO 8601, such as \"2024-05-01\" or \"2024-05-01T10:00:00Z\", or milliseconds since \
             1970, in the years 0 to 9999",
            quoted(operand)
        )
    })
}

/// Whether a value is a literal or contains one.
pub(crate) fn occurs_in(json: Value<'_>) -> bool {
    operand(json).is_some() || json.members().any(|(_, member)| occurs_in(member)) || json.elements().any(occurs_in)
}

/// The value as it is stored: each literal becomes a canonical date string.
pub(crate) fn stored(json: Value<'_>) -> Result<Vec<u8>, String> {
    let mut out = Vec::with_capacity(json.len());
    replace(json, &mut out, &|value| operand(value).map(parse).transpose())?;
    Ok(out)
}

/// The value with each date string in canonical form, for comparison with a literal.
pub(crate) fn canonical(json: Value<'_>) -> Vec<u8> {
    let mut out = Vec::with_capacity(json.len() + 4);
    let Ok(()) = replace::<Infallible>(json, &mut out, &|value| Ok(instant(value)));
    out
}

/// The instant of a stored value; `None` unless it is a date string, or a date in a `bson` database.
pub(crate) fn instant(json: Value<'_>) -> Option<Moment> {
    if json.model().is_bson() {
        return if let Some(Typed::Date(ms)) = Typed::parse(json.bytes()) { Moment::of_ms(ms) } else { None };
    }
    (json.kind() == Kind::String).then(|| Moment::parse_stored(&json.text())).flatten()
}

/// Copies `json`, writing a canonical string for each value that `date` recognizes. Recursion is limited by the depth
/// of checked JSON.
fn replace<E>(
    json: Value<'_>,
    out: &mut Vec<u8>,
    date: &impl Fn(Value<'_>) -> Result<Option<Moment>, E>,
) -> Result<(), E> {
    match (date(json)?, json.kind()) {
        (Some(moment), _) => out.extend(moment.to_json(json.model())),
        (None, Kind::Object) => {
            let mut object = ObjectWriter::new(out);
            for (name, member) in json.members() {
                replace(member, object.key(&name), date)?;
            }
            object.end();
        }
        (None, Kind::Array) => {
            let mut array = ArrayWriter::new(out);
            for element in json.elements() {
                replace(element, array.element(), date)?;
            }
            array.end();
        }
        (None, _) => out.extend_from_slice(&json),
    }
    Ok(())
}
