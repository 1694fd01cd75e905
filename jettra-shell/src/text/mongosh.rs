//! The values of a `bson` database as mongosh text, such as `ObjectId('…')`. The text reads back as the same value.

use jettra_client::json::{JsonSlice, to_value};
use jettra_client::syntax::{self, Language};
use jiff::Timestamp;
use serde_json::Value;

/// The first instant of the year 0, in milliseconds since 1970.
const YEAR_0: i64 = -62_167_219_200_000;

/// JSON that is safe to print, with constructors in place of Extended JSON. Deprecated types and code keep their wrappers.
pub fn with_constructors(json: &str) -> String {
    let (mut out, mut rest) = (String::with_capacity(json.len()), json);
    while let Some(at) = rest.find(['"', '{']) {
        out.push_str(&rest[..at]);
        rest = &rest[at..];
        if let Some((text, length)) = wrapper(rest) {
            out.push_str(&text);
            rest = &rest[length..];
            continue;
        }
        let length = if rest.starts_with('{') { Some(1) } else { syntax::quoted_len(rest, Language::JavaScript) };
        let (copied, after) = rest.split_at(length.unwrap_or(rest.len()));
        out.push_str(copied);
        rest = after;
    }
    out + rest
}

/// The constructor for the wrapped value that a text starts with, and the length of that value.
pub fn wrapper(json: &str) -> Option<(String, usize)> {
    json.strip_prefix('{')?.trim_start().strip_prefix("\"$")?;
    let mut values = serde_json::Deserializer::from_str(json).into_iter::<JsonSlice<'_>>();
    let value = to_value(values.next()?.ok()?.get()).ok()?;
    let (key, operand) = value.as_object().filter(|members| members.len() == 1)?.iter().next()?;
    Some((constructor(key, operand)?, values.byte_offset()))
}

fn constructor(key: &str, operand: &Value) -> Option<String> {
    let call = |name: &str| Some(format!("{name}({})", quoted(operand.as_str()?)));
    match key {
        "$oid" => call("ObjectId"),
        "$uuid" => call("UUID"),
        "$numberInt" => call("Int32"),
        "$numberLong" => call("Long"),
        "$numberDouble" => call("Double"),
        "$numberDecimal" => call("Decimal128"),
        "$date" => call("ISODate").or_else(|| date(operand["$numberLong"].as_str()?.parse().ok()?)),
        "$timestamp" => Some(format!("Timestamp({}, {})", operand["t"].as_u64()?, operand["i"].as_u64()?)),
        "$minKey" => Some("MinKey()".into()),
        "$maxKey" => Some("MaxKey()".into()),
        "$binary" => {
            let (base64, subtype) =
                (operand["base64"].as_str()?, u8::from_str_radix(operand["subType"].as_str()?, 16).ok()?);
            Some(match uuid(base64).filter(|_| subtype == 4) {
                Some(uuid) => format!("UUID('{uuid}')"),
                None => format!("BinData({subtype}, {})", quoted(base64)),
            })
        }
        "$regularExpression" => Some(format!(
            "BSONRegExp({}, {})",
            quoted(operand["pattern"].as_str()?),
            quoted(operand["options"].as_str()?)
        )),
        _ => None,
    }
}

fn quoted(text: &str) -> String {
    if text.bytes().all(|byte| matches!(byte, b' '..=b'~') && !matches!(byte, b'\'' | b'\\')) {
        format!("'{text}'")
    } else {
        super::compact(&Value::from(text).to_string())
    }
}

/// A date that Extended JSON gives in milliseconds, because it is before 1970 or after 9999.
fn date(ms: i64) -> Option<String> {
    if !(YEAR_0..0).contains(&ms) {
        return Some(format!("ISODate({ms})"));
    }
    Some(format!("ISODate('{:.3}')", Timestamp::from_millisecond(ms).ok()?))
}

/// Decodes exactly 16 bytes: 21 digits of six bits, and two bits of the last digit.
fn uuid(base64: &str) -> Option<uuid::Uuid> {
    const DIGITS: &str = "ABCDEFGHIJKLMNOPQRSTUVWXYZabcdefghijklmnopqrstuvwxyz0123456789+/";
    let mut bits = 0;
    for (position, digit) in base64.strip_suffix("==").filter(|digits| digits.len() == 22)?.char_indices() {
        let value = DIGITS.find(digit)? as u128;
        bits = if position < 21 { (bits << 6) | value } else { (bits << 2) | (value >> 4) };
    }
    Some(uuid::Uuid::from_u128(bits))
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn only_wrappers_become_constructors() {
        const PRIVATE: &str = r#"{"$serde_json::private::RawValue":"{\"$minKey\":1}"}"#;
        for (json, text) in [
            (PRIVATE, PRIVATE),
            (r#"[1.0,{"$numberDecimal":"12.50"}]"#, "[1.0,Decimal128('12.50')]"),
            (r#"{"$date":{"$numberLong":"-1"}}"#, "ISODate('1969-12-31T23:59:59.999Z')"),
            (
                r#"{"$binary":{"base64":"ABEiM0RVZneImaq7zN3u/w==","subType":"04"}}"#,
                "UUID('00112233-4455-6677-8899-aabbccddeeff')",
            ),
            (r#"{"$ref":"{\"$minKey\":1}","$id":{ "$minKey": 1 }}"#, r#"{"$ref":"{\"$minKey\":1}","$id":MinKey()}"#),
        ] {
            assert_eq!(with_constructors(json), text);
        }
    }
}
