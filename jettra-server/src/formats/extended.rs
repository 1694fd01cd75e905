//! Converts MongoDB Extended JSON v2, as `mongoexport` writes it, to plain JSON.

use std::borrow::Cow;

use crate::document::ValueModel;
use crate::document::date::literal;
use crate::document::json::{compact, push_string};
use crate::document::value::compose::{ArrayWriter, ObjectWriter};
use crate::document::value::{Kind, Value};

/// The result of [`plain`].
#[derive(Debug)]
pub struct Plain<'j> {
    pub json: Cow<'j, [u8]>,
    /// Whether a typed value has become a string.
    pub has_new_strings: bool,
}

/// Converts ObjectIds and dates to strings, and wrapped numbers to bare ones. Types without a plain form are unchanged.
///
/// # Errors
/// Fails for invalid JSON, an invalid date, or a number that JSON cannot represent, such as `NaN`.
pub fn plain(json: &[u8]) -> Result<Plain<'_>, String> {
    // Most documents contain no wrapper.
    if !json.windows(2).any(|two| two == b"\"$") {
        return Ok(Plain { json: Cow::Borrowed(json), has_new_strings: false });
    }
    // The input is still unchecked. Checking it limits the depth to which `write` recurses.
    let json = &*compact(json, ValueModel::Json).map_err(|e| e.to_string())?;
    let mut out = Vec::with_capacity(json.len());
    let has_new_strings = write(ValueModel::Json.value(json), &mut out)?;
    Ok(Plain { json: Cow::Owned(out), has_new_strings })
}

/// Returns whether a typed value has become a string.
fn write(json: Value<'_>, out: &mut Vec<u8>) -> Result<bool, String> {
    let mut has_new_strings = false;
    match json.kind() {
        Kind::Object => {
            let start = out.len();
            if single(json, out)? {
                return Ok(out[start] == b'"');
            }
            let mut object = ObjectWriter::new(out);
            for (key, value) in json.members() {
                has_new_strings |= write(value, object.key(&key))?;
            }
            object.end();
        }
        Kind::Array => {
            let mut array = ArrayWriter::new(out);
            for element in json.elements() {
                has_new_strings |= write(element, array.element())?;
            }
            array.end();
        }
        _ => out.extend_from_slice(&json),
    }
    Ok(has_new_strings)
}

/// Writes the plain value of a wrapper such as `{"$oid":…}`. Returns false if the object is not a convertible wrapper.
fn single(json: Value<'_>, out: &mut Vec<u8>) -> Result<bool, String> {
    let mut members = json.members();
    let (Some((name, value)), None) = (members.next(), members.next()) else { return Ok(false) };
    let text = value.text();
    let is_text = value.kind() == Kind::String;
    match &*name {
        "$oid" if is_text => push_string(out, &text),
        "$numberLong" | "$numberInt" | "$numberDecimal" | "$numberDouble" if is_text => {
            // JSON does not allow a leading plus sign.
            let digits = text.trim_start_matches('+');
            let is_number = compact(digits.as_bytes(), ValueModel::Json).is_ok()
                && ValueModel::Json.value(digits.as_bytes()).kind() == Kind::Number;
            if !is_number {
                return Err(format!("{name} {text} cannot be represented as a JSON number; use a bson database"));
            }
            out.extend_from_slice(digits.as_bytes());
        }
        "$date" => {
            out.extend(literal::parse(value).map_err(|message| format!("$date: {message}"))?.to_json(ValueModel::Json))
        }
        "$symbol" if is_text => push_string(out, &text),
        "$undefined" => out.extend_from_slice(b"null"),
        _ => return Ok(false),
    }
    Ok(true)
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn what_json_does_not_have_becomes_plain() {
        for (text, want) in [
            (r#"{"_id":{"$oid":"5f1e0a2b3c4d5e6f70819203"}}"#, r#"{"_id":"5f1e0a2b3c4d5e6f70819203"}"#),
            (r#"{"a":[{"$numberLong":"9007199254740993"}]}"#, r#"{"a":[9007199254740993]}"#),
            (r#"{"a":{"$numberDecimal":"1.50"},"b":{"$numberDouble":"0.1"}}"#, r#"{"a":1.50,"b":0.1}"#),
            (r#"{"a":{"$date":"2024-02-29T12:00:00Z"}}"#, r#"{"a":"2024-02-29T12:00:00.000Z"}"#),
            (r#"{"a":{"$date":{"$numberLong":"1709208000123"}}}"#, r#"{"a":"2024-02-29T12:00:00.123Z"}"#),
            (
                r#"{"a":{"$binary":{"base64":"AA==","subType":"00"}}}"#,
                r#"{"a":{"$binary":{"base64":"AA==","subType":"00"}}}"#,
            ),
            ("{ \"a\": {\n\"$oid\": \"x\" } }", r#"{"a":"x"}"#),
            (r#"{"a":{"$oid":"x","b":1}}"#, r#"{"a":{"$oid":"x","b":1}}"#),
        ] {
            assert_eq!(std::str::from_utf8(&plain(text.as_bytes()).unwrap().json).unwrap(), want);
        }
        for text in [r#"{"a":{"$numberDouble":"NaN"}}"#, r#"{"a":{"$numberDouble":"-Infinity"}}"#] {
            plain(text.as_bytes()).unwrap_err();
        }
        let deep = |levels: usize| format!("{}{{\"$oid\":\"x\"}}{}", "[".repeat(levels), "]".repeat(levels));
        assert!(plain(deep(99).as_bytes()).is_ok());
        assert!(plain(deep(100_000).as_bytes()).unwrap_err().contains("nested deeper"));
    }
}
