//! Values and their one total order: null < numbers < strings < objects < arrays < false < true. What is missing comes
//! before all of them.
//!
//! A value is checked, compact JSON as it was written; nothing is parsed into a tree. Values are equal where neither comes
//! before the other: `1` and `1.0` are, and objects are where they have the same members in the same order.

use std::borrow::Cow;
use std::cmp::Ordering;

use super::extended::{Typed, wrapped_kind};
use super::json::{Fields, unquote};
use super::model::is_bson;
use super::number;
use super::order_key;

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
    /// Whether values of the two can be compared by `$lt` and the like: `false` and `true` are one type.
    pub fn is_comparable(self, other: Kind) -> bool {
        let is_bool = |kind| matches!(kind, Kind::False | Kind::True);
        self == other || (is_bool(self) && is_bool(other))
    }
}

/// The type of a value.
pub(crate) fn kind(value: &[u8]) -> Kind {
    match value.first() {
        Some(b'"') => Kind::String,
        Some(b'{') => wrapped_kind(value).unwrap_or(Kind::Object),
        Some(b'[') => Kind::Array,
        Some(b'f') => Kind::False,
        Some(b't') => Kind::True,
        Some(b'n') | None => Kind::Null,
        Some(_) => Kind::Number,
    }
}

/// Compares two values.
pub(crate) fn compare(a: &[u8], b: &[u8]) -> Ordering {
    let kinds = (kind(a), kind(b));
    match kinds {
        (Kind::Number, Kind::Number) => number::compare(a, b),
        (Kind::String, Kind::String) => text(a).cmp(&text(b)),
        // Stored ObjectIds and dates of one length sort as their text does.
        (Kind::ObjectId, Kind::ObjectId) => a.cmp(b),
        (Kind::Date, Kind::Date) if a.ends_with(b"Z\"}") && b.ends_with(b"Z\"}") => a.cmp(b),
        (
            Kind::Object | Kind::Binary | Kind::Date | Kind::Timestamp | Kind::Regex | Kind::DbPointer | Kind::Code,
            other,
        ) if kinds.0 == other && is_bson() => order_key::of(a).cmp(&order_key::of(b)),
        (Kind::Object, Kind::Object) => {
            let (mut a, mut b) = (members(a), members(b));
            loop {
                match (a.next(), b.next()) {
                    (Some((a_key, a)), Some((b_key, b))) => match a_key.cmp(&b_key).then_with(|| compare(a, b)) {
                        Ordering::Equal => {}
                        other => return other,
                    },
                    (a, b) => return a.is_some().cmp(&b.is_some()),
                }
            }
        }
        (Kind::Array, Kind::Array) => {
            let (mut a, mut b) = (elements(a), elements(b));
            loop {
                match (a.next(), b.next()) {
                    (Some(a), Some(b)) => match compare(a, b) {
                        Ordering::Equal => {}
                        other => return other,
                    },
                    (a, b) => return a.is_some().cmp(&b.is_some()),
                }
            }
        }
        _ => kinds.0.cmp(&kinds.1),
    }
}

/// Whether two values are equal.
pub(crate) fn equal(a: &[u8], b: &[u8]) -> bool {
    a == b || compare(a, b).is_eq()
}

/// What a string reads as; empty for other values.
pub(crate) fn text(value: &[u8]) -> Cow<'_, str> {
    let symbol = || match Typed::parse(value).filter(|_| wrapped_kind(value).is_some())? {
        Typed::Symbol(text) => Some(text),
        _ => None,
    };
    unquote(value).or_else(symbol).unwrap_or_default()
}

/// The value as an integer; `None` for a fraction, a number beyond 64 bits, or another type.
pub(crate) fn integer(value: &[u8]) -> Option<i64> {
    (kind(value) == Kind::Number).then(|| number::Number::of(value).to_i64()).flatten()
}

/// The members of an object, by key; none of other values.
pub(crate) fn members(value: &[u8]) -> impl Iterator<Item = (Cow<'_, str>, &[u8])> {
    fields(value).into_iter().flatten().map_while(Result::ok).map(|field| (field.key(), field.value))
}

/// The elements of an array; none of other values.
pub(crate) fn elements(value: &[u8]) -> impl Iterator<Item = &[u8]> {
    Fields::of_array(value).into_iter().flatten().map_while(Result::ok).map(|field| field.value)
}

/// The member of an object with this key.
pub(crate) fn member<'a>(value: &'a [u8], key: &str) -> Option<&'a [u8]> {
    fields(value)?.find(key)
}

/// A wrapped value has no fields.
fn fields(value: &[u8]) -> Option<Fields<'_>> {
    Fields::of_object(value).ok().filter(|_| wrapped_kind(value).is_none())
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
                assert_eq!(compare(a.as_bytes(), b.as_bytes()), n.cmp(&m), "{a} {b}");
            }
        }
        assert!(equal(br#"{"a":[1.0,"\u0061"]}"#, br#"{"a":[1,"a"]}"#));
        assert!(!equal(br#"{"a":1,"b":2}"#, br#"{"b":2,"a":1}"#), "the order of members counts");
    }
}
