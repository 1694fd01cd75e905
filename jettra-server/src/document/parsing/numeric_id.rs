//! Numbers that are compared with `_id`.
//!
//! A stored `_id` is always a string, and an import turns the id `2` into `"2"`. A number that is tested for equality
//! with `_id` therefore stands for its text. Ids sort as text, so a numeric range over them is rejected.

use std::borrow::Cow;

use super::context::quoted;
use crate::document::number::Number;
use crate::document::value::compose::ArrayWriter;
use crate::document::value::{Kind, Value};

/// The id that a number stands for, as a JSON string. Other values are unchanged.
pub(crate) fn of(json: Value<'_>) -> Cow<'_, [u8]> {
    if json.kind() != Kind::Number || json.model().is_bson() {
        return Cow::Borrowed(json.bytes());
    }
    Cow::Owned(match Number::of(&json).to_i64() {
        Some(integer) => format!("\"{integer}\"").into_bytes(),
        None => [b"\"".as_slice(), &json, b"\""].concat(),
    })
}

/// Applies [`of`] to a value, or to each element of an array.
pub(crate) fn of_each(json: Value<'_>) -> Cow<'_, [u8]> {
    if json.kind() != Kind::Array {
        return of(json);
    }
    let mut out = Vec::with_capacity(json.len());
    let mut array = ArrayWriter::new(&mut out);
    json.elements().for_each(|element| array.push(&of(element)));
    array.end();
    Cow::Owned(out)
}

/// The number that stands for this id (a JSON string), if there is one.
pub(crate) fn number(id: Value<'_>) -> Option<Value<'_>> {
    let digits = id.model().value(id.bytes().strip_prefix(b"\"")?.strip_suffix(b"\"")?);
    let is_number = digits.kind() == Kind::Number
        && crate::document::json::compact(&digits, id.model()).is_ok_and(|json| *json == *digits);
    (is_number && id.model().is_json() && *of(digits) == *id).then_some(digits)
}

/// The error message for an ordering comparison of `_id` with a number.
pub(crate) fn range_message(number: &[u8]) -> String {
    let number = quoted(number);
    format!(
        "_id is a string and sorts as text, so it has no order relative to the number {number}: compare it with a \
         string, or convert it with $toInt in $expr or CAST(_id AS INTEGER) in SQL"
    )
}
