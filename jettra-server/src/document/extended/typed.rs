//! The values that Extended JSON wraps in an object. Their text and their sort keys are on disk.

use std::borrow::Cow;
use std::io::Write;

use base64::Engine;
use base64::engine::general_purpose::STANDARD as BASE64;
use bson::Decimal128;
use bson::oid::ObjectId;

use super::binary::StoredBinary;
use super::common::Common;
use crate::document::date::Moment;
use crate::document::json::{Fields, push_string, unquote};
use crate::document::model::ValueModel;
use crate::document::number::Number;
use crate::document::value::Kind;

/// The stored form of `undefined`, which is also the sort key of an empty array.
pub(crate) const UNDEFINED: &[u8] = br#"{"$undefined":true}"#;

/// From this magnitude up to 2⁶⁴, the shortest digits of a double differ from the int64 of the same value.
const EXACT_INTEGERS: f64 = 9_007_199_254_740_992.0;
const UUID_SUBTYPE: u8 = 4;

/// A value with a type that JSON lacks or does not distinguish.
#[derive(Debug, Clone, PartialEq)]
pub(crate) enum Typed<'a> {
    Int(i32),
    Long(i64),
    Double(f64),
    Decimal(Decimal128),
    ObjectId(ObjectId),
    /// Milliseconds since 1970.
    Date(i64),
    Binary {
        subtype: u8,
        bytes: Cow<'a, [u8]>,
    },
    Timestamp {
        seconds: u32,
        increment: u32,
    },
    Regex {
        pattern: Cow<'a, str>,
        options: Cow<'a, str>,
    },
    Symbol(Cow<'a, str>),
    /// JavaScript, with its scope as a JSON object.
    Code {
        code: Cow<'a, str>,
        scope: Option<Cow<'a, [u8]>>,
    },
    DbPointer {
        namespace: Cow<'a, str>,
        id: ObjectId,
    },
    MinKey,
    MaxKey,
    Undefined,
}

impl From<Common> for Typed<'_> {
    #[inline(always)]
    fn from(value: Common) -> Self {
        match value {
            Common::Int(value) => Typed::Int(value),
            Common::Long(value) => Typed::Long(value),
            Common::Double(value) => Typed::Double(value),
            Common::Decimal(value) => Typed::Decimal(value),
            Common::ObjectId(value) => Typed::ObjectId(value),
            Common::Date(value) => Typed::Date(value),
        }
    }
}

/// The type that a reserved key stands for.
pub(super) fn kind_of_key(key: &[u8]) -> Option<Kind> {
    Some(match key {
        b"$oid" => Kind::ObjectId,
        b"$date" => Kind::Date,
        b"$numberLong" | b"$numberDouble" | b"$numberDecimal" | b"$numberInt" => Kind::Number,
        b"$binary" | b"$uuid" => Kind::Binary,
        b"$timestamp" => Kind::Timestamp,
        b"$regularExpression" => Kind::Regex,
        b"$symbol" => Kind::String,
        b"$code" => Kind::Code,
        b"$dbPointer" => Kind::DbPointer,
        b"$minKey" => Kind::MinKey,
        b"$maxKey" => Kind::MaxKey,
        b"$undefined" => Kind::Undefined,
        _ => return None,
    })
}

/// The first key of an object, if it begins with `$`.
pub(super) fn dollar_key(object: &[u8]) -> Option<&[u8]> {
    let rest = object.get(2..).filter(|rest| rest.first() == Some(&b'$') && object[0] == b'{')?;
    Some(&rest[..rest.iter().position(|byte| *byte == b'"')?])
}

/// The BSON type that an Extended JSON object stands for.
pub(in crate::document) fn wrapper_kind(value: &[u8]) -> Option<Kind> {
    match value.get(2)? {
        b'$' if value.starts_with(br#"{"$oid""#) => Some(Kind::ObjectId),
        b'$' if value.starts_with(br#"{"$date""#) => Some(Kind::Date),
        b'$' if value.starts_with(br#"{"$numberDecimal""#) => Some(Kind::Number),
        b'$' => dollar_key(value).and_then(kind_of_key),
        _ => None,
    }
}

/// Whether Extended JSON begins with a wrapped value.
pub(crate) fn is_wrapped(json: &[u8]) -> bool {
    wrapper_kind(json).is_some()
}

/// Whether a name is that of a field of a DBRef, which is data although it begins with `$`.
pub(crate) fn is_dbref_field(name: &str) -> bool {
    matches!(name, "$ref" | "$id" | "$db")
}

/// The digits of a wrapped number, or `NaN`, `Infinity` or `-Infinity`.
pub(crate) fn number_text(value: &[u8]) -> &[u8] {
    let decimal = value.strip_prefix(br#"{"$numberDecimal":""#);
    decimal.unwrap_or(value).split(|byte| *byte == b'"').nth(if decimal.is_some() { 0 } else { 3 }).unwrap_or_default()
}

/// The values of an object that has exactly these members, in any order.
fn exactly<'a, const N: usize>(object: &'a [u8], names: [&str; N]) -> Option<[&'a [u8]; N]> {
    let mut values: [&[u8]; N] = [&[]; N];
    for field in Fields::of_object(object).ok()? {
        let field = field.ok()?;
        values[names.iter().position(|name| field.raw_key() == *name)?] = field.value;
    }
    values.iter().all(|value| !value.is_empty()).then_some(values)
}

fn parsed<T: std::str::FromStr>(string: &[u8]) -> Option<T> {
    unquote(string)?.parse().ok()
}

fn integer(json: &[u8]) -> Option<i64> {
    match json.first()? {
        b'-' | b'0'..=b'9' => Number::of(json).to_i64(),
        _ => parsed(exactly(json, ["$numberLong"])?[0]),
    }
}

fn date(operand: &[u8]) -> Option<i64> {
    match unquote(operand) {
        Some(text) => Moment::parse(&text).or_else(|| Moment::parse_iso(&text)).map(Moment::ms),
        None => integer(operand),
    }
}

/// BSON ends these strings with a zero byte.
fn c_string(json: &[u8]) -> Option<Cow<'_, str>> {
    unquote(json).filter(|text| !text.contains('\0'))
}

impl<'a> Typed<'a> {
    /// The binary subtype that repeats its length.
    pub const OLD_BINARY: u8 = 2;

    /// The BSON form of a number or a wrapped value. A number of a `json` database that an int64 or a double would change
    /// becomes a decimal128.
    pub fn of_scalar(json: &'a [u8], model: ValueModel) -> Option<Typed<'a>> {
        if let Some(common) = Common::of(json) {
            return Some(common.into());
        }
        let typed = Typed::parse_general(json);
        let is_exact =
            |typed: &Typed<'_>| !matches!(typed, Typed::Double(_)) || Number::of(&typed.to_json()) == Number::of(json);
        if !model.is_json() || !matches!(json.first(), Some(b'-' | b'0'..=b'9')) || typed.as_ref().is_some_and(is_exact)
        {
            return typed;
        }
        std::str::from_utf8(json).ok()?.parse().ok().map(Typed::Decimal)
    }

    /// Parses a number or a wrapped value, in canonical or relaxed Extended JSON. `None` if it is neither, or malformed.
    pub fn parse(value: &'a [u8]) -> Option<Typed<'a>> {
        if let Some((binary, length)) = StoredBinary::read(value)
            && length == value.len()
        {
            let mut bytes = Vec::new();
            binary.decode(&mut bytes);
            return Some(Typed::Binary { subtype: binary.subtype, bytes: bytes.into() });
        }
        Common::of(value).map(Typed::from).or_else(|| Typed::parse_general(value))
    }

    pub(super) fn parse_general(value: &'a [u8]) -> Option<Typed<'a>> {
        let Some(key) = dollar_key(value) else { return Typed::of_bare_number(value) };
        if key == b"$code"
            && let Some([code, scope]) = exactly(value, ["$code", "$scope"])
        {
            return Some(Typed::Code {
                code: unquote(code)?,
                scope: Some(scope.starts_with(b"{").then_some(scope)?.into()),
            });
        }
        let [operand] = exactly(value, [std::str::from_utf8(key).ok()?])?;
        Some(match key {
            b"$oid" => Typed::ObjectId(parsed(operand)?),
            b"$date" => Typed::Date(date(operand)?),
            b"$numberInt" => Typed::Int(parsed(operand)?),
            b"$numberLong" => Typed::Long(parsed(operand)?),
            b"$numberDouble" => Typed::Double(parsed(operand)?),
            b"$numberDecimal" => Typed::Decimal(parsed(operand)?),
            b"$binary" => {
                let [bytes, subtype] = exactly(operand, ["base64", "subType"])?;
                let subtype = u8::from_str_radix(&unquote(subtype)?, 16).ok()?;
                Typed::Binary { subtype, bytes: BASE64.decode(&*unquote(bytes)?).ok()?.into() }
            }
            b"$uuid" => Typed::Binary {
                subtype: UUID_SUBTYPE,
                bytes: parsed::<uuid::Uuid>(operand)?.as_bytes().to_vec().into(),
            },
            b"$timestamp" => {
                let [seconds, increment] = exactly(operand, ["t", "i"])?.map(|part| integer(part)?.try_into().ok());
                Typed::Timestamp { seconds: seconds?, increment: increment? }
            }
            b"$regularExpression" => {
                let [pattern, options] = exactly(operand, ["pattern", "options"])?;
                Typed::Regex { pattern: c_string(pattern)?, options: c_string(options)? }
            }
            b"$symbol" => Typed::Symbol(unquote(operand)?),
            b"$code" => Typed::Code { code: unquote(operand)?, scope: None },
            b"$dbPointer" => {
                let [namespace, id] = exactly(operand, ["$ref", "$id"])?;
                Typed::DbPointer { namespace: unquote(namespace)?, id: parsed(exactly(id, ["$oid"])?[0])? }
            }
            b"$minKey" if operand == b"1" => Typed::MinKey,
            b"$maxKey" if operand == b"1" => Typed::MaxKey,
            b"$undefined" if operand == b"true" => Typed::Undefined,
            _ => return None,
        })
    }

    fn of_bare_number(value: &[u8]) -> Option<Typed<'a>> {
        let text = std::str::from_utf8(value).ok().filter(|_| matches!(value.first(), Some(b'-' | b'0'..=b'9')))?;
        if value.iter().any(|byte| matches!(byte, b'.' | b'e' | b'E')) {
            return text.parse().ok().filter(|double: &f64| double.is_finite()).map(Typed::Double);
        }
        let integer: i64 = text.parse().ok()?;
        Some(i32::try_from(integer).map_or(Typed::Long(integer), Typed::Int))
    }

    /// The stored form.
    pub fn to_json(&self) -> Vec<u8> {
        let mut out = Vec::with_capacity(40);
        self.write(&mut out);
        out
    }

    /// Appends the stored form.
    pub fn write(&self, out: &mut Vec<u8>) {
        let written = match *self {
            Typed::Int(value) => Common::Int(value).write(out),
            Typed::Long(value) => Common::Long(value).write(out),
            Typed::Decimal(value) => Common::Decimal(value).write(out),
            Typed::ObjectId(value) => Common::ObjectId(value).write(out),
            Typed::Date(value) => Common::Date(value).write(out),
            Typed::Binary { subtype, ref bytes } => return StoredBinary::write(subtype, bytes, out),
            _ => None,
        };
        if written.is_none() {
            // Writing to a vector cannot fail.
            self.write_general(out).ok();
        }
    }

    pub(super) fn write_general(&self, out: &mut Vec<u8>) -> std::io::Result<()> {
        let string = |out: &mut Vec<u8>, before: &str, text: &str| {
            out.write_all(before.as_bytes()).map(|()| push_string(out, text))
        };
        match self {
            Typed::Int(value) => write!(out, "{value}"),
            Typed::Long(value) if i32::try_from(*value).is_err() => write!(out, "{value}"),
            Typed::Long(value) => write!(out, r#"{{"$numberLong":"{value}"}}"#),
            Typed::Double(value) if value.is_nan() => out.write_all(br#"{"$numberDouble":"NaN"}"#),
            Typed::Double(value) if value.is_infinite() => {
                write!(out, r#"{{"$numberDouble":"{}Infinity"}}"#, if *value < 0.0 { "-" } else { "" })
            }
            Typed::Double(value) if (EXACT_INTEGERS..2048.0 * EXACT_INTEGERS).contains(&value.abs()) => {
                write!(out, "{value:.1}")
            }
            Typed::Double(value) => write!(out, "{value:?}"),
            Typed::Decimal(value) => write!(out, r#"{{"$numberDecimal":"{value}"}}"#),
            Typed::ObjectId(id) => write!(out, r#"{{"$oid":"{id}"}}"#),
            Typed::Date(ms) => match Moment::of_ms(*ms).filter(|_| *ms >= 0) {
                Some(moment) => write!(out, r#"{{"$date":"{moment}"}}"#),
                None => write!(out, r#"{{"$date":{{"$numberLong":"{ms}"}}}}"#),
            },
            Typed::Binary { subtype, bytes } => {
                write!(out, r#"{{"$binary":{{"base64":"{}","subType":"{subtype:02x}"}}}}"#, BASE64.encode(bytes))
            }
            Typed::Timestamp { seconds, increment } => {
                write!(out, r#"{{"$timestamp":{{"t":{seconds},"i":{increment}}}}}"#)
            }
            Typed::Regex { pattern, options } => {
                string(out, r#"{"$regularExpression":{"pattern":"#, pattern)?;
                string(out, r#","options":"#, options)?;
                out.write_all(b"}}")
            }
            Typed::Symbol(text) => string(out, r#"{"$symbol":"#, text).map(|()| out.push(b'}')),
            Typed::Code { code, scope } => {
                string(out, r#"{"$code":"#, code)?;
                if let Some(scope) = scope {
                    out.write_all(br#","$scope":"#)?;
                    out.write_all(scope)?;
                }
                out.write_all(b"}")
            }
            Typed::DbPointer { namespace, id } => {
                string(out, r#"{"$dbPointer":{"$ref":"#, namespace)?;
                write!(out, r#","$id":{{"$oid":"{id}"}}}}}}"#)
            }
            Typed::MinKey => out.write_all(br#"{"$minKey":1}"#),
            Typed::MaxKey => out.write_all(br#"{"$maxKey":1}"#),
            Typed::Undefined => out.write_all(UNDEFINED),
        }
    }
}
