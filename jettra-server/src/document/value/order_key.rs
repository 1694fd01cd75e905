//! An order-preserving binary encoding of values, for index keys, sorting and grouping.
//!
//! Equal values have identical encodings, however they are written. No encoding is a prefix of another, so encodings can be
//! concatenated. This format is stored on disk and must never change.
//!
//! | value | bytes |
//! |---|---|
//! | missing | `01` |
//! | null | `02` |
//! | number | `03`, the sign (`01` negative, `02` zero, `03` positive), magnitude and digits (complemented if negative) |
//! | – magnitude | -100 to 100: one byte, offset by 128; else `00` (below) or `FF` (above), 16 bytes big-endian plus 2¹²⁷ |
//! | – digits | one byte per pair of digits: its value (0 to 99) plus 1; terminated by `00` |
//! | string | `04`, the UTF-8 with `00` escaped as `01 01` and `01` as `01 02`; terminated by `00` |
//! | object | `05`, then for each member `01`, the key's text as in a string, and the value; terminated by `00` |
//! | array | `06`, then the elements; terminated by `00` |
//! | false, true | `07`, `08` |
//!
//! Every byte of a descending part is complemented. Under a collation, the sort key of a string replaces its UTF-8.
//!
//! A `bson` database has a second encoding. A value begins with the number of its `Kind`, and a missing one counts as null. A
//! member of an object begins with the number of its value's type instead of `01`, since MongoDB compares that first.
//! Numbers and strings continue as above; `push_wrapped` defines the other types.

use std::cmp::Ordering;

use super::{Kind, Value};
use crate::document::collation::Collation;
use crate::document::extended::Typed;
use crate::document::json::is_plain;
use crate::document::model::ValueModel;
use crate::document::number::Number;

/// The encoding of a missing value.
pub(crate) const MISSING: u8 = 0x01;
const NULL: u8 = 0x02;
const NUMBER: u8 = 0x03;
const STRING: u8 = 0x04;
const OBJECT: u8 = 0x05;
const ARRAY: u8 = 0x06;
const FALSE: u8 = 0x07;
const TRUE: u8 = 0x08;
/// The terminator of a variable-length encoding.
const END: u8 = 0x00;

/// The type tag with which the encoding of every value of `kind` starts.
pub(crate) fn first_byte(kind: Kind, model: ValueModel) -> u8 {
    if model.is_bson() {
        return kind as u8;
    }
    match kind {
        Kind::Null => NULL,
        Kind::Number => NUMBER,
        Kind::String => STRING,
        Kind::Object => OBJECT,
        Kind::Array => ARRAY,
        Kind::False => FALSE,
        _ => TRUE,
    }
}

/// Appends the order key of a value, which may be missing, under the simple collation.
pub(crate) fn push(out: &mut Vec<u8>, value: Option<&[u8]>, is_descending: bool, model: ValueModel) {
    Collation::SIMPLE.push_key(out, value, is_descending, model);
}

impl Collation {
    /// Like [`Value::order_key`].
    pub fn key(&self, value: Value<'_>) -> Vec<u8> {
        let mut out = Vec::with_capacity(value.len() + 8);
        push_value(&mut out, value, self);
        out
    }

    /// Compares the keys of two values. It stops at the first difference, because the key of a deep value is expensive.
    pub(in crate::document) fn compare_keys(&self, a: Value<'_>, b: Value<'_>) -> Ordering {
        match (a.kind(), b.kind()) {
            _ if a.bytes() == b.bytes() => Ordering::Equal,
            (Kind::Object, Kind::Object) => compare_lists(a.members(), b.members(), |(a_name, a), (b_name, b)| {
                (member_byte(a), a_name).cmp(&(member_byte(b), b_name)).then_with(|| self.compare_keys(a, b))
            }),
            (Kind::Array, Kind::Array) => compare_lists(a.elements(), b.elements(), |a, b| self.compare_keys(a, b)),
            (a_kind, b_kind) if a_kind == b_kind => self.key(a).cmp(&self.key(b)),
            (a_kind, b_kind) => first_byte(a_kind, a.model()).cmp(&first_byte(b_kind, b.model())),
        }
    }

    /// Appends the order key of a value, which may be missing.
    pub(crate) fn push_key(&self, out: &mut Vec<u8>, value: Option<&[u8]>, is_descending: bool, model: ValueModel) {
        let start = out.len();
        match value {
            None => out.push(if model.is_bson() { Kind::Null as u8 } else { MISSING }),
            Some(value) => push_value(out, model.value(value), self),
        }
        if is_descending {
            complement(&mut out[start..]);
        }
    }
}

/// The order of the first items that differ. A list precedes those that continue it.
pub(super) fn compare_lists<T>(
    mut a: impl Iterator<Item = T>,
    mut b: impl Iterator<Item = T>,
    compare: impl Fn(T, T) -> Ordering,
) -> Ordering {
    loop {
        match (a.next(), b.next()) {
            (Some(a), Some(b)) => match compare(a, b) {
                Ordering::Equal => {}
                order => return order,
            },
            (a, b) => return a.is_some().cmp(&b.is_some()),
        }
    }
}

/// The byte with which the encoding of an object's member starts.
fn member_byte(value: Value<'_>) -> u8 {
    match value.kind() {
        _ if value.model().is_json() => 1,
        Kind::True => Kind::False as u8,
        kind => kind as u8,
    }
}

/// Inverts every bit, which reverses the sort order.
pub(crate) fn complement(bytes: &mut [u8]) {
    for byte in bytes {
        *byte = !*byte;
    }
}

pub(in crate::document) fn push_value(out: &mut Vec<u8>, value: Value<'_>, collation: &Collation) {
    let kind = value.kind();
    out.push(first_byte(kind, value.model()));
    match kind {
        Kind::Number => push_number(out, Number::of(&value)),
        Kind::String if let Some(key) = collation.sort_key(value) => push_bytes(out, &key),
        Kind::String
            if let [b'"', text @ .., b'"'] = value.bytes()
                && is_plain(text) =>
        {
            out.extend_from_slice(text);
            out.push(END);
        }
        Kind::String => push_text(out, &value.text()),
        Kind::Object => {
            for (key, value) in value.members() {
                out.push(member_byte(value));
                push_text(out, &key);
                push_value(out, value, collation);
            }
            out.push(END);
        }
        Kind::Array => {
            for element in value.elements() {
                push_value(out, element, collation);
            }
            out.push(END);
        }
        Kind::Null | Kind::False | Kind::True => {}
        _ => Typed::parse(value.bytes()).into_iter().for_each(|typed| push_wrapped(out, typed)),
    }
}

fn push_wrapped(out: &mut Vec<u8>, value: Typed<'_>) {
    match value {
        Typed::ObjectId(id) => out.extend(id.bytes()),
        Typed::Date(ms) => out.extend((ms.cast_unsigned() ^ (1 << 63)).to_be_bytes()),
        Typed::Timestamp { seconds, increment } => {
            out.extend([seconds, increment].map(u32::to_be_bytes).as_flattened())
        }
        Typed::Binary { subtype, bytes } => {
            out.extend((bytes.len() as u32).to_be_bytes());
            out.push(subtype);
            out.extend_from_slice(&bytes);
        }
        Typed::Regex { pattern, options } => [pattern, options].iter().for_each(|text| push_text(out, text)),
        Typed::DbPointer { namespace, id } => {
            out.extend((namespace.len() as u32).to_be_bytes());
            push_text(out, &namespace);
            out.extend(id.bytes());
        }
        Typed::Code { code, scope } => {
            out.push(scope.is_some().into());
            push_text(out, &code);
            scope.into_iter().for_each(|scope| push_value(out, ValueModel::Bson.value(&scope), Collation::SIMPLE));
        }
        _ => {}
    }
}

/// The number whose bytes, after the type, are these, as JSON. `None` if its magnitude exceeds 100.
pub(crate) fn number_of(bytes: &[u8]) -> Option<String> {
    let (sign, mut rest) = bytes.split_first().map(|(sign, rest)| (*sign, rest.to_vec()))?;
    match sign {
        1 => complement(&mut rest),
        2 => return Some("0".to_owned()),
        _ => {}
    }
    let [magnitude @ 28..=228, pairs @ .., END] = &rest[..] else { return None };
    let digits: String = pairs.iter().map(|pair| format!("{:02}", pair.wrapping_sub(1))).collect();
    Some(format!("{}0.{digits}e{}", if sign == 1 { "-" } else { "" }, i32::from(*magnitude) - 128))
}

fn push_number(out: &mut Vec<u8>, number: Number<'_>) {
    if number.is_zero() {
        out.push(2);
        return;
    }
    out.push(if number.is_negative() { 1 } else { 3 });
    let start = out.len();
    match number.magnitude() {
        magnitude @ -100..=100 => out.push((magnitude + 128) as u8),
        magnitude => {
            out.push(if magnitude < 0 { 0 } else { u8::MAX });
            out.extend_from_slice(&(magnitude as u128 ^ (1 << 127)).to_be_bytes());
        }
    }
    let mut digits = number.digits().map(|digit| digit - b'0');
    while let Some(first) = digits.next() {
        out.push(first * 10 + digits.next().unwrap_or(0) + 1);
    }
    out.push(END);
    if number.is_negative() {
        complement(&mut out[start..]);
    }
}

pub(in crate::document) fn push_text(out: &mut Vec<u8>, text: &str) {
    push_bytes(out, text.as_bytes());
}

fn push_bytes(out: &mut Vec<u8>, mut rest: &[u8]) {
    while let Some(at) = rest.iter().position(|byte| *byte <= 1) {
        out.extend_from_slice(&rest[..at]);
        out.extend_from_slice(&[1, rest[at] + 1]);
        rest = &rest[at + 1..];
    }
    out.extend_from_slice(rest);
    out.push(END);
}

#[cfg(test)]
mod tests {
    use proptest::prelude::*;

    use super::*;
    use crate::document::json::compact;

    #[test]
    fn the_bytes_are_those_on_disk() {
        let hex = |value: &str| hex::encode(ValueModel::Json.value(value.as_bytes()).order_key());
        for (value, want) in [
            ("null", "02"),
            ("0", "0302"),
            ("-0.0", "0302"),
            ("1", "0303810b00"),
            ("1.0e0", "0303810b00"),
            ("-1", "03017ef4ff"),
            ("123.5", "0303830d2400"),
            ("1e101", "0303ff800000000000000000000000000000660b00"),
            ("1e-102", "0303007fffffffffffffffffffffffffffff9b0b00"),
            (r#""""#, "0400"),
            (r#""a\u0000\u0001b""#, "0461010101026200"),
            (r#"{"k":null}"#, "05016b000200"),
            ("[]", "0600"),
            ("[1,false]", "060303810b000700"),
            ("true", "08"),
        ] {
            assert_eq!(hex(value), want, "{value}");
        }
    }

    pub(in crate::document) fn json() -> impl Strategy<Value = String> {
        let number = prop_oneof![
            any::<i8>().prop_map(|n| n.to_string()),
            any::<i64>().prop_map(|n| n.to_string()),
            (-30i64..30, 0u8..3, -120i32..120)
                .prop_map(|(n, zeros, exponent)| format!("{n}.{}e{exponent}", "0".repeat(usize::from(zeros) + 1))),
            (-300i32..300).prop_map(|n| format!("{}", f64::from(n) / 8.0)),
        ];
        let leaf = prop_oneof![
            Just("null".to_owned()),
            any::<bool>().prop_map(|value| value.to_string()),
            number,
            "[a-c\u{0}\u{1}\u{2}é😀]{0,4}".prop_map(|text| serde_json::to_string(&text).unwrap()),
        ];
        leaf.prop_recursive(3, 16, 4, |inner| {
            prop_oneof![
                prop::collection::vec(inner.clone(), 0..4).prop_map(|all| format!("[{}]", all.join(","))),
                prop::collection::btree_map("[a-c]{0,2}", inner, 0..4).prop_map(|all| {
                    let members: Vec<String> = all.iter().map(|(key, value)| format!("{key:?}:{value}")).collect();
                    format!("{{{}}}", members.join(","))
                }),
            ]
        })
    }

    proptest! {
        #[test]
        fn they_sort_as_the_values_do(a in json(), b in json(), c in json()) {
            let (a, b, c) = (compact(a.as_bytes(), ValueModel::Json).unwrap(), compact(b.as_bytes(), ValueModel::Json).unwrap(), compact(c.as_bytes(), ValueModel::Json).unwrap());
            let order = ValueModel::Json.value(&a).compare(ValueModel::Json.value(&b));
            prop_assert_eq!(ValueModel::Json.value(&a).order_key().cmp(&ValueModel::Json.value(&b).order_key()), order);
            prop_assert_eq!(Collation::SIMPLE.compare_keys(ValueModel::Json.value(&a), ValueModel::Json.value(&b)), order);
            // A suffix must not affect the order, whether ascending or descending.
            let joined = |first: &[u8], is_descending| {
                let mut out = Vec::new();
                push(&mut out, Some(first), is_descending, ValueModel::Json);
                push(&mut out, Some(&c), false, ValueModel::Json);
                out
            };
            prop_assert_eq!(joined(&a, false).cmp(&joined(&b, false)), order);
            prop_assert_eq!(joined(&a, true).cmp(&joined(&b, true)), order.reverse());
        }
    }
}
