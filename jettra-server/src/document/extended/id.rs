//! The storage key of an `_id` in a `bson` database, and the text by which clients name it.
//!
//! A key is a control character for the type, followed by the text of a string or the hexadecimal sort key of any other
//! value. Keys sort as their values do, and equal values such as `1` and `1.0` have the same key. This form is on disk.
//!
//! Outside the server an id is its JSON, except that a string needs no quotes unless it would read as JSON without them.

use std::borrow::Cow;

use bson::oid::ObjectId;

use super::Typed;
use crate::document::ValueModel;
use crate::document::json::{self, push_string};
use crate::document::model::caused_by;
use crate::document::parsing::context::quoted;
use crate::document::value::Kind;
use crate::document::value::order_key;
use crate::error::{Error, Result, ValueFault};
use crate::sys::environment::Random;

/// The first character of the keys of a type.
pub(crate) fn class(kind: Kind) -> char {
    char::from(kind as u8)
}

/// Whether an id could be a key.
pub(crate) fn is_key(id: &str) -> bool {
    id.starts_with(|first| (class(Kind::MinKey)..=class(Kind::MaxKey)).contains(&first))
}

/// The key of any value, whatever its length.
pub(crate) fn key(json: &[u8]) -> String {
    let json = ValueModel::Bson.value(json);
    let kind = json.kind();
    let mut key = String::from(class(kind));
    match kind {
        Kind::String => key.push_str(&json.text()),
        _ => key.push_str(&hex::encode(&json.order_key()[1..])),
    }
    key
}

/// Checks that a value may be an `_id`.
pub(crate) fn check(json: &[u8]) -> Result<()> {
    let json = ValueModel::Bson.value(json);
    if matches!(json.kind(), Kind::Array | Kind::Regex | Kind::Undefined) {
        let message = format!("_id cannot be an array, a regular expression or undefined: {}", quoted(json));
        return Err(caused_by(Error::bad_request(message), ValueFault::InvalidId, ValueModel::Bson));
    }
    match json.members().find(|(name, _)| name.starts_with('$') && !super::is_dbref_field(name)) {
        Some((name, _)) => Err(caused_by(
            Error::bad_request(format!("_id cannot contain the field {name}")),
            ValueFault::DollarField,
            ValueModel::Bson,
        )),
        None => Ok(()),
    }
}

/// A value that has this key, if it is a string, a number, an ObjectId or binary data.
pub(crate) fn value_of(key: &str) -> Option<Vec<u8>> {
    let (first, rest) = key.split_at_checked(1)?;
    let is = |kind| first.starts_with(class(kind));
    if is(Kind::String) {
        let mut json = Vec::new();
        push_string(&mut json, rest);
        return Some(json);
    }
    let bytes = hex::decode(rest).ok()?;
    let typed = match &bytes[..] {
        bytes if is(Kind::ObjectId) => Typed::ObjectId(ObjectId::from_bytes(bytes.try_into().ok()?)),
        [_, _, _, _, subtype, bytes @ ..] if is(Kind::Binary) => {
            Typed::Binary { subtype: *subtype, bytes: bytes.into() }
        }
        bytes if is(Kind::Number) => {
            let text = order_key::number_of(bytes)?;
            return Some(
                ValueModel::Bson
                    .value(text.as_bytes())
                    .integer()
                    .map_or(text, |integer| integer.to_string())
                    .into_bytes(),
            );
        }
        _ => return None,
    };
    Some(typed.to_json())
}

/// The text by which clients name the `_id` with this JSON.
pub(crate) fn text(json: &[u8]) -> Cow<'_, str> {
    json::unquote(json)
        .filter(|text| !text.is_empty() && !reads_as_json(text))
        .unwrap_or_else(|| String::from_utf8_lossy(json))
}

/// Whether an id text is JSON, and not a string without its quotes. Malformed Extended JSON counts too, so that it is an
/// error and not a string.
pub(crate) fn reads_as_json(text: &str) -> bool {
    text.starts_with('{') || json::compact_plain(text.as_bytes()).is_ok()
}

/// The JSON of the `_id` that a client names by this text.
///
/// # Errors
/// `bad_request` for malformed Extended JSON.
pub(crate) fn parse(text: &str) -> Result<Vec<u8>> {
    if reads_as_json(text) {
        let json = json::compact(text.as_bytes(), ValueModel::Bson);
        return json.map(Cow::into_owned).map_err(|error| Error::bad_request(format!("the id is not JSON: {error}")));
    }
    let mut json = Vec::new();
    push_string(&mut json, text);
    Ok(json)
}

/// The text of a stored document's id for a client, in either model. `document` makes it exact for every type.
pub(crate) fn for_client<'a>(id: &'a str, document: Option<&[u8]>, model: ValueModel) -> Cow<'a, str> {
    if model.is_json() || !is_key(id) {
        return Cow::Borrowed(id);
    }
    let json = document
        .and_then(|document| model.value(document).member("_id"))
        .map(|id| id.to_vec())
        .or_else(|| value_of(id));
    json.map_or(Cow::Borrowed(id), |json| Cow::Owned(text(&json).into_owned()))
}

/// The text of an id in a report for which the value model is unknown. An id that could be a key is taken for one.
pub(crate) fn for_report<'a>(id: &'a str, document: Option<&[u8]>) -> Cow<'a, str> {
    for_client(id, document, ValueModel::Bson)
}

/// A new ObjectId from the sequence of this process.
pub(crate) fn new_object_id(now_ms: u64) -> ObjectId {
    object_id(now_ms, &Random::system())
}

/// A new ObjectId: four bytes of seconds, and the next serial number of `random`.
pub(crate) fn object_id(now_ms: u64, random: &Random) -> ObjectId {
    let mut bytes = [0; 12];
    bytes[..4].copy_from_slice(&((now_ms / 1_000) as u32).to_be_bytes());
    bytes[4..].copy_from_slice(&random.serial());
    ObjectId::from_bytes(bytes)
}
