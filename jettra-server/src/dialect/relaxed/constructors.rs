//! The words and constructors of mongosh, such as `NaN` and `Long("5")`, in every form that it prints.
//!
//! Most of them only arrange their arguments as Extended JSON, which [`Typed::parse`] then validates.

use super::{Dates, Position, write};
use crate::dialect::text::Reader;
use crate::document::ValueModel;
use crate::document::date::Moment;
use crate::document::date::literal;
use crate::document::expression::sql::numbers::json_number;
use crate::document::extended::Typed;
use crate::document::extended::id::new_object_id;
use crate::document::json::{push_string, unquote};
use crate::document::value::{Kind, Value};
use crate::error::Result;
use crate::sys::random;

/// The most arguments that a constructor takes.
const MAX_ARGUMENTS: usize = 4;
/// The Gregorian calendar repeats after 400 years.
const MS_PER_400_YEARS: i64 = 146_097 * 86_400_000;
const MD5_SUBTYPE: u8 = 5;
const VECTOR_SUBTYPE: u8 = 9;

/// The value of a constructor or of a constant expression.
pub(super) enum Constant {
    Json(Vec<u8>),
    /// The JSON of an ObjectId or a UUID, which is a string in a `json` database.
    Id(Vec<u8>),
    /// Milliseconds since 1970. Its JSON depends on its position.
    Date(i64),
}

/// The names of each constructor, the first of which stands for all, and a description of its arguments.
const CONSTRUCTORS: &[(&[&str], &str)] = &[
    (&["ObjectId", "ObjectID", "ObjectId.createFromHexString"], "a string of 24 hex digits"),
    (&["ISODate", "Date"], "one ISO 8601 string, or milliseconds since 1970"),
    (&["Date.now"], "no arguments"),
    (&["Int32", "NumberInt"], "a number that is a 32-bit integer"),
    (&["Long", "NumberLong", "Long.fromString", "Long.fromNumber"], "a number that is a 64-bit integer"),
    (&["Double"], "a number"),
    (&["Decimal128", "NumberDecimal", "Decimal128.fromString"], "a number of at most 34 digits"),
    (&["RegExp"], "a pattern and optional flags, as strings"),
    (&["BSONRegExp"], "a pattern and optional flags, as strings"),
    (&["UUID"], "a string of 32 hex digits"),
    (&["MD5"], "a string of hex digits"),
    (&["BinData"], "a subtype and a base64 string"),
    (&["HexData"], "a subtype and a string of hex digits"),
    (&["Binary.createFromBase64"], "a base64 string and an optional subtype"),
    (&["Binary.createFromHexString"], "a string of hex digits and an optional subtype"),
    (&["Binary.fromInt8Array"], "a list of integers from -128 to 127"),
    (&["Binary.fromFloat32Array"], "a list of numbers"),
    (&["Binary.fromPackedBits"], "a list of bytes and an optional padding"),
    (&["Int8Array", "Uint8Array", "Float32Array"], "a list of numbers"),
    (&["Timestamp"], "{t: seconds, i: increment}"),
    (&["MinKey"], "no arguments"),
    (&["MaxKey"], "no arguments"),
    (&["Code"], "a string and an optional scope"),
    (&["BSONSymbol"], "a string"),
    (&["DBRef"], "a collection name, an id and an optional database name"),
];

/// The message for a piece of JavaScript.
pub(in crate::dialect) fn no_javascript(subject: &str) -> String {
    format!("{subject} is not supported, because a statement is not run as JavaScript; use mongosh for scripts")
}

/// Reads a value that starts with a letter.
pub(super) fn read(reader: &mut Reader<'_>, depth: usize, dates: Dates) -> Result<Constant> {
    let (place, model) = (reader.place(), reader.model);
    let name_of = |c: char| c.is_alphanumeric() || matches!(c, '_' | '.');
    let mut name = reader.run(name_of);
    if name == "new" {
        reader.skip_blank();
        name = reader.run(name_of);
    }
    let needs_bson = || place.error(format!("{name} is not a supported value in a json database; use a bson database"));
    match name {
        "true" | "false" | "null" => return Ok(Constant::Json(name.into())),
        // mongosh sends it as null.
        "undefined" => return Ok(Constant::Json(b"null".to_vec())),
        "NaN" | "Infinity" if model.is_json() => return Err(needs_bson()),
        "NaN" => return Ok(Constant::Json(Typed::Double(f64::NAN).to_json())),
        "Infinity" => return Ok(Constant::Json(Typed::Double(f64::INFINITY).to_json())),
        _ => {}
    }
    let Some((names, wanted)) = CONSTRUCTORS.iter().find(|(names, _)| names.contains(&name)) else {
        return Err(place.error(unknown(name, reader.peek() == Some('('))));
    };
    let is_bare = matches!(name, "MinKey" | "MaxKey") && reader.peek() != Some('(');
    // A decimal keeps the digits of its argument, which must not be read as a double first.
    if names[0] == "Decimal128" {
        reader.model = ValueModel::Json;
    }
    let arguments = if is_bare { Vec::new() } else { arguments(reader, depth, dates)? };
    reader.model = model;
    let arguments: Vec<Value<'_>> = arguments.iter().map(|json| ValueModel::Json.value(json)).collect();
    let json = match (names[0], &arguments[..]) {
        ("ISODate", []) => return Ok(Constant::Date(dates.now_ms as i64)),
        ("ISODate", [value]) => return date(*value, model).map(Constant::Date).map_err(|message| place.error(message)),
        ("Date.now", []) => Some(dates.now_ms.to_string().into_bytes()),
        ("RegExp", [pattern, flags @ ..]) if flags.len() <= 1 => {
            let parts = unquote(pattern).zip(flags.first().map_or(Some("".into()), |flags| unquote(flags)));
            let json = parts.map(|(pattern, flags)| regex(&pattern, &flags, model));
            json.transpose().map_err(|message| place.error(message))?
        }
        ("ISODate" | "Date.now" | "RegExp", _) => None,
        ("ObjectId", []) if model.is_json() => Some(format!("\"{}\"", new_object_id(dates.now_ms)).into_bytes()),
        ("ObjectId", []) => Some(Typed::ObjectId(new_object_id(dates.now_ms)).to_json()),
        (name, arguments) if model.is_bson() => bson_value(name, arguments),
        ("ObjectId" | "UUID", [text]) => (text.kind() == Kind::String).then(|| text.to_vec()),
        ("Int32" | "Long" | "Double" | "Decimal128", [number]) => json_number(&digits(*number)),
        ("ObjectId" | "Int32" | "Long" | "Double" | "Decimal128", _) => None,
        _ => return Err(needs_bson()),
    };
    let constant = if matches!(names[0], "ObjectId" | "UUID") { Constant::Id } else { Constant::Json };
    json.map(constant).ok_or_else(|| place.error(format!("{name} takes {wanted}")))
}

fn unknown(name: &str, is_called: bool) -> String {
    let name: String = name.chars().take(60).collect();
    let known = CONSTRUCTORS.iter().flat_map(|(names, _)| names.iter().copied());
    match jettra_client::nearest(&name, known).filter(|_| is_called) {
        Some(near) => format!("{name} is not a supported value; did you mean {near}?"),
        None => format!(
            "{name} is not a supported value: JavaScript variables and functions are not available, and text needs quotes"
        ),
    }
}

fn arguments(reader: &mut Reader<'_>, depth: usize, dates: Dates) -> Result<Vec<Vec<u8>>> {
    let mut arguments = Vec::new();
    reader.expect('(')?;
    // One too many is enough to reject the call.
    while arguments.len() <= MAX_ARGUMENTS && !reader.take(')') {
        let mut json = Vec::new();
        write(reader, &mut json, depth + 1, Dates { position: Position::Document, ..dates })?;
        arguments.push(json);
        if !reader.take(',') && reader.peek() != Some(')') {
            return Err(reader.unexpected("',' or ')'"));
        }
    }
    Ok(arguments)
}

/// The milliseconds of a date. Only a `bson` database has dates outside the years 0 to 9999.
fn date(value: Value<'_>, model: ValueModel) -> Result<i64, String> {
    let value = literal::operand(value).unwrap_or(value);
    let distant = || match unquote(&value) {
        Some(text) => {
            let (year, rest) = text.split_at_checked("+010000".len()).filter(|_| text.starts_with(['+', '-']))?;
            let year: i64 = year.parse().ok()?;
            let moment = Moment::parse_iso(&format!("{}{rest}", 2000 + year.rem_euclid(400)))?;
            Some(moment.ms() + (year - 2000).div_euclid(400) * MS_PER_400_YEARS)
        }
        None => digits(value).parse().ok(),
    };
    literal::parse(value).map(Moment::ms).or_else(|message| distant().filter(|_| model.is_bson()).ok_or(message))
}

/// A regular expression with JavaScript's flags. mongosh prints and reads BSON's flag `s` as `g`, and drops `u`.
pub(super) fn regex(pattern: &str, flags: &str, model: ValueModel) -> Result<Vec<u8>, String> {
    if let Some(other) = flags.chars().find(|flag| !"gimsux".contains(*flag)) {
        return Err(format!("the flag {other} of a regular expression is not supported; use i, m, s and x"));
    }
    let mut options: String = flags.chars().filter(|flag| "imsx".contains(*flag)).collect();
    if flags.contains('g') && !flags.contains('s') {
        options.push('s');
    }
    if model.is_bson() {
        return Ok(Typed::Regex { pattern: pattern.into(), options: options.into() }.to_json());
    }
    let mut out = b"{\"$regex\":".to_vec();
    push_string(&mut out, pattern);
    if !options.is_empty() {
        out.extend_from_slice(b",\"$options\":");
        push_string(&mut out, &options);
    }
    out.push(b'}');
    Ok(out)
}

/// The text of a number that is bare, wrapped or in quotes.
fn digits(value: Value<'_>) -> String {
    let value = value.members().next().filter(|(name, _)| name.starts_with("$number")).map_or(value, |(_, text)| text);
    unquote(&value).unwrap_or_else(|| String::from_utf8_lossy(&value)).into_owned()
}

fn source(value: &Value<'_>) -> String {
    String::from_utf8_lossy(value).into_owned()
}

/// An optional last argument that is a byte, 0 by default.
fn optional_byte(rest: &[Value<'_>]) -> Option<u8> {
    match rest {
        [] => Some(0),
        [byte] => digits(*byte).parse().ok(),
        _ => None,
    }
}

/// The value of a constructor in a `bson` database; `None` if its arguments are invalid.
fn bson_value(name: &str, arguments: &[Value<'_>]) -> Option<Vec<u8>> {
    let wrap =
        |key: &str, json: String| Typed::parse(format!("{{\"{key}\":{json}}}").as_bytes()).map(|value| value.to_json());
    let base64 =
        |text, subtype: u8| wrap("$binary", format!(r#"{{"base64":{},"subType":"{subtype:02x}"}}"#, source(text)));
    let hex = |text: &Value<'_>, subtype| {
        let bytes = hex::decode(unquote(text)?.as_bytes()).ok()?;
        Some(Typed::Binary { subtype, bytes: bytes.into() }.to_json())
    };
    match (name, arguments) {
        ("ObjectId", [id]) => wrap("$oid", source(&id.member("$oid").unwrap_or(*id))),
        ("Int32", [number]) => Some(Typed::Int(integer(*number)?.try_into().ok()?).to_json()),
        ("Long", [number]) => Some(Typed::Long(integer(*number)?).to_json()),
        ("Double", [number]) => Some(Typed::Double(digits(*number).parse().ok()?).to_json()),
        ("Decimal128", [number]) => Some(Typed::Decimal(digits(*number).parse().ok()?).to_json()),
        ("UUID", []) => wrap("$uuid", format!("\"{}\"", uuid::Builder::from_random_bytes(random::bytes()).into_uuid())),
        ("UUID", [text]) => wrap("$uuid", source(text)),
        ("MD5", [text]) => hex(text, MD5_SUBTYPE),
        ("BinData", [subtype, text]) => base64(text, optional_byte(&[*subtype])?),
        ("HexData", [subtype, text]) => hex(text, optional_byte(&[*subtype])?),
        ("Binary.createFromBase64", [text, rest @ ..]) => base64(text, optional_byte(rest)?),
        ("Binary.createFromHexString", [text, rest @ ..]) => hex(text, optional_byte(rest)?),
        ("Binary.fromInt8Array", [list]) => vector([0x03, 0], *list, i8::to_le_bytes),
        ("Binary.fromFloat32Array", [list]) => vector([0x27, 0], *list, f32::to_le_bytes),
        ("Binary.fromPackedBits", [list, rest @ ..]) => vector([0x10, optional_byte(rest)?], *list, u8::to_le_bytes),
        ("Int8Array", [list]) if list.kind() == Kind::Array => Some(list.to_vec()),
        ("Timestamp", []) => Some(Typed::Timestamp { seconds: 0, increment: 0 }.to_json()),
        ("Timestamp", [parts]) => wrap("$timestamp", source(parts)),
        ("Timestamp", [t, i]) => wrap("$timestamp", format!(r#"{{"t":{},"i":{}}}"#, source(t), source(i))),
        ("BSONRegExp", [pattern]) => Some(Typed::Regex { pattern: unquote(pattern)?, options: "".into() }.to_json()),
        ("BSONRegExp", [pattern, flags]) => {
            Some(Typed::Regex { pattern: unquote(pattern)?, options: unquote(flags)? }.to_json())
        }
        ("MinKey", []) => Some(Typed::MinKey.to_json()),
        ("MaxKey", []) => Some(Typed::MaxKey.to_json()),
        ("BSONSymbol", [text]) => wrap("$symbol", source(text)),
        ("Code", [code]) => wrap("$code", source(code)),
        ("Code", [code, scope]) => wrap("$code", format!(r#"{},"$scope":{}"#, source(code), source(scope))),
        ("DBRef", [collection, id, rest @ ..]) if collection.kind() == Kind::String => reference(collection, id, rest),
        _ => None,
    }
}

/// An integer; `-0` has been read as a double.
fn integer(value: Value<'_>) -> Option<i64> {
    let text = digits(value);
    text.strip_suffix(".0").unwrap_or(&text).parse().ok()
}

/// Binary data of the vector subtype, whose header is the type of the elements and the padding.
fn vector<T: std::str::FromStr, const N: usize>(
    header: [u8; 2],
    list: Value<'_>,
    encode: fn(T) -> [u8; N],
) -> Option<Vec<u8>> {
    let mut bytes = header.to_vec();
    for element in list.elements() {
        bytes.extend(encode(digits(element).parse().ok()?));
    }
    (list.kind() == Kind::Array).then(|| Typed::Binary { subtype: VECTOR_SUBTYPE, bytes: bytes.into() }.to_json())
}

/// A DBRef. `rest` has the name of a database, an object of further fields, or both.
fn reference(collection: &Value<'_>, id: &Value<'_>, rest: &[Value<'_>]) -> Option<Vec<u8>> {
    let mut json = format!(r#"{{"$ref":{},"$id":{}"#, source(collection), source(id)).into_bytes();
    for (position, argument) in rest.iter().enumerate() {
        match (position, argument.bytes()) {
            (0, b"null") | (0 | 1, b"{}") => {}
            (0, name @ [b'"', ..]) => json.extend(b",\"$db\":".iter().chain(name)),
            (0 | 1, [b'{', fields @ .., b'}']) => json.extend(b",".iter().chain(fields)),
            _ => return None,
        }
    }
    json.push(b'}');
    Some(json)
}
