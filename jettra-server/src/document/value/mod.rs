//! Values and their types. A value is checked, compact JSON as it was written; nothing is parsed into a tree.
//!
//! - `order`: the total order of values; [`order_key`], `key_parts`: bytes that sort in that order
//! - [`compose`]: objects and arrays built from other values; [`size`]: sizes as text and as BSON
//! - [`type_loss`], [`zero_names`]: values and names that one of the value models cannot store
//! - [`private_keys`]: the names that serde_json reserves

pub mod compose;
pub(crate) mod key_parts;
pub(super) mod order;
pub mod order_key;
pub mod private_keys;
pub mod size;
pub mod type_loss;
pub mod zero_names;

use std::borrow::Cow;
use std::ops::Deref;

use super::extended::{BsonType, Typed, wrapper_kind};
use super::json::{Fields, member, unquote};
use super::model::ValueModel;
use super::number;

/// The types of values, in their order. Those that JSON lacks occur only in `bson` databases, whose keys contain these
/// numbers.
#[derive(Debug, Clone, Copy, PartialEq, Eq, PartialOrd, Ord, Hash)]
pub(crate) enum Kind {
    MinKey = 1,
    Undefined = 2,
    Null = 3,
    Number = 4,
    String = 5,
    Object = 6,
    Array = 7,
    Binary = 8,
    ObjectId = 9,
    False = 10,
    True = 11,
    Date = 12,
    Timestamp = 13,
    Regex = 14,
    DbPointer = 15,
    Code = 16,
    MaxKey = 17,
}

impl Kind {
    /// Whether range operators such as `$lt` can compare the two kinds. `false` and `true` count as one type.
    pub fn is_comparable(self, other: Kind) -> bool {
        let is_bool = |kind| matches!(kind, Kind::False | Kind::True);
        self == other || (is_bool(self) && is_bool(other))
    }
}

/// Checked, compact JSON with the model that gives it its meaning. Members and elements inherit the model.
///
/// [`ValueModel::value`] creates one. It dereferences to its stored bytes.
#[derive(Debug, Clone, Copy)]
pub struct Value<'a> {
    bytes: &'a [u8],
    model: ValueModel,
}

impl ValueModel {
    /// Interprets checked, compact JSON in this model.
    pub fn value(self, bytes: &[u8]) -> Value<'_> {
        Value { bytes, model: self }
    }
}

impl<'a> Value<'a> {
    /// The stored bytes. Unlike a dereference, the result may outlive `self`.
    pub fn bytes(self) -> &'a [u8] {
        self.bytes
    }

    /// The value model.
    pub fn model(self) -> ValueModel {
        self.model
    }

    /// The type.
    #[inline(always)]
    pub(crate) fn kind(self) -> Kind {
        match self.bytes.first() {
            Some(b'"') => Kind::String,
            Some(b'{') => self.wrapped_kind().unwrap_or(Kind::Object),
            Some(b'[') => Kind::Array,
            Some(b'f') => Kind::False,
            Some(b't') => Kind::True,
            Some(b'n') | None => Kind::Null,
            Some(_) => Kind::Number,
        }
    }

    /// The type of a BSON value that is stored as an Extended JSON object. Always `None` in the `json` model.
    #[inline]
    pub(crate) fn wrapped_kind(self) -> Option<Kind> {
        if self.model.is_bson() && self.bytes.get(2) == Some(&b'$') { wrapper_kind(self.bytes) } else { None }
    }

    /// The name of the type, as `$type` returns it.
    pub fn type_name(self) -> &'static str {
        match self.kind() {
            _ if self.model.is_bson() => BsonType::name_of(self),
            Kind::Null => "null",
            Kind::Number => "number",
            Kind::String => "string",
            Kind::Object => "object",
            Kind::Array => "array",
            _ => "bool",
        }
    }

    /// Whether the value is null.
    pub fn is_null(self) -> bool {
        self.bytes == b"null"
    }

    /// Whether the value is an object. A wrapped BSON value is not.
    #[inline]
    pub fn is_object(self) -> bool {
        self.bytes.starts_with(b"{") && self.wrapped_kind().is_none()
    }

    /// The text of a string; empty for other values.
    pub fn text(self) -> Cow<'a, str> {
        let symbol = || match self.wrapped_kind().and_then(|_| Typed::parse(self.bytes))? {
            Typed::Symbol(text) => Some(text),
            _ => None,
        };
        unquote(self.bytes).or_else(symbol).unwrap_or_default()
    }

    /// The value as an integer; `None` for a fraction, a number beyond 64 bits, or another type.
    pub fn integer(self) -> Option<i64> {
        (self.kind() == Kind::Number).then(|| number::Number::of(self.bytes).to_i64()).flatten()
    }

    /// The members of an object with their keys; none for other values.
    pub fn members(self) -> impl Iterator<Item = (Cow<'a, str>, Value<'a>)> {
        let fields = self.fields().into_iter().flatten().map_while(Result::ok);
        fields.map(move |field| (field.key(), self.model.value(field.value)))
    }

    /// The elements of an array; none for other values.
    pub fn elements(self) -> impl Iterator<Item = Value<'a>> {
        let mut fields = if self.bytes.starts_with(b"[") { Fields::of_array(self.bytes).ok() } else { None };
        std::iter::from_fn(move || Some(self.model.value(fields.as_mut()?.next_value()?)))
    }

    /// Looks up a field. Returns `None` if it is missing or the value is not an object.
    pub fn member(self, key: &str) -> Option<Value<'a>> {
        if self.is_object() { Some(self.model.value(member(self.bytes, key)?)) } else { None }
    }

    /// A wrapped value has no fields.
    #[inline]
    fn fields(self) -> Option<Fields<'a>> {
        if self.is_object() { Fields::of_object(self.bytes).ok() } else { None }
    }
}

impl Deref for Value<'_> {
    type Target = [u8];

    fn deref(&self) -> &[u8] {
        self.bytes
    }
}

impl AsRef<[u8]> for Value<'_> {
    fn as_ref(&self) -> &[u8] {
        self.bytes
    }
}

/// Compares the stored bytes with a literal, as in `value == b"[]"`.
impl<const N: usize> PartialEq<&[u8; N]> for Value<'_> {
    fn eq(&self, literal: &&[u8; N]) -> bool {
        self.bytes == *literal
    }
}

impl From<Value<'_>> for Box<[u8]> {
    fn from(value: Value<'_>) -> Self {
        value.bytes.into()
    }
}

impl<'a> From<Value<'a>> for Cow<'a, [u8]> {
    fn from(value: Value<'a>) -> Self {
        Cow::Borrowed(value.bytes)
    }
}

/// Whether `part`, a value inside `document`, is the member of an object rather than the element of an array.
pub(crate) fn is_member(document: &[u8], part: &[u8]) -> bool {
    let offset = part.as_ptr().addr().wrapping_sub(document.as_ptr().addr());
    document.get(offset.wrapping_sub(1)) == Some(&b':')
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn the_order_is_that_of_the_contract() {
        let ascending = [
            "null",
            "-1",
            "0",
            "1.5",
            "2",
            r#""""#,
            r#""A""#,
            r#""a""#,
            r#""aa""#,
            r#""\u00e9""#,
            "\"\u{ffff}\"",
            r#""😀""#,
            "{}",
            r#"{"a":1}"#,
            r#"{"a":1,"b":0}"#,
            r#"{"a":2}"#,
            r#"{"b":0}"#,
            "[]",
            "[1]",
            "[1,2]",
            "[2]",
            "[[]]",
            "false",
            "true",
        ];
        for (n, a) in ascending.iter().enumerate() {
            for (m, b) in ascending.iter().enumerate() {
                assert_eq!(
                    ValueModel::Json.value(a.as_bytes()).compare(ValueModel::Json.value(b.as_bytes())),
                    n.cmp(&m),
                    "{a} {b}"
                );
            }
        }
        assert!(ValueModel::Json.value(br#"{"a":[1.0,"\u0061"]}"#).equals(ValueModel::Json.value(br#"{"a":[1,"a"]}"#)));
        assert!(
            !ValueModel::Json.value(br#"{"a":1,"b":2}"#).equals(ValueModel::Json.value(br#"{"b":2,"a":1}"#)),
            "the order of members counts"
        );
    }
}
