//! Ids and equality of raw BSON. Documents are never decoded, so every type and the field order survive.

use std::fmt;

use mongodb::bson::spec::BinarySubtype;
use mongodb::bson::{Binary, Bson, Document, RawBson, RawBsonRef, RawDocument, rawdoc};
use serde::{Deserialize, Serialize};

use super::error::{Error, Result};

const MAX_SHOWN_CHARACTERS: usize = 80;

/// The encoded document `{_id: value}`. Ids that only compare as equal, such as `1` and `1.0`, are distinct.
#[derive(Debug, Clone, PartialEq, Eq, Hash, Serialize, Deserialize)]
#[serde(transparent)]
pub struct Id(Binary);

impl Id {
    pub fn of(document: &RawDocument) -> Result<Id> {
        let value = document.get("_id")?.ok_or_else(|| Error::new("a document has no _id"))?;
        Ok(Id(binary(rawdoc! { "_id": value }.into_bytes())))
    }

    /// In bytes.
    pub fn size(&self) -> usize {
        self.0.bytes.len()
    }

    pub fn value(&self) -> RawBsonRef<'_> {
        let value = RawDocument::from_bytes(&self.0.bytes).and_then(|document| document.get("_id")).ok().flatten();
        debug_assert!(value.is_some());
        value.unwrap_or(RawBsonRef::Undefined)
    }
}

impl fmt::Display for Id {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        let text = Bson::try_from(RawBson::from(self.value())).map_or("(invalid)".to_owned(), |id| shown(&id));
        write!(f, "_id {text}")
    }
}

/// A value for a message, shortened if it is long.
pub fn shown(value: &Bson) -> String {
    let text = value.to_string();
    match text.char_indices().nth(MAX_SHOWN_CHARACTERS) {
        Some((end, _)) => format!("{}…", &text[..end]),
        None => text,
    }
}

pub fn binary(bytes: Vec<u8>) -> Binary {
    Binary { subtype: BinarySubtype::Generic, bytes }
}

/// A count of any numeric type; 0 if it is missing or negative.
pub fn number(document: &Document, name: &str) -> u64 {
    match document.get(name) {
        Some(Bson::Int32(value)) => u64::try_from(*value).unwrap_or(0),
        Some(Bson::Int64(value)) => u64::try_from(*value).unwrap_or(0),
        Some(Bson::Double(value)) => *value as u64,
        Some(Bson::Decimal128(value)) => value.to_string().parse::<f64>().map_or(0, |value| value as u64),
        _ => 0,
    }
}

/// Whether an option is set. Old drivers stored flags as numbers.
pub fn flag(document: &Document, name: &str) -> bool {
    match document.get(name) {
        Some(Bson::Boolean(is_set)) => *is_set,
        Some(Bson::Int32(..0) | Bson::Int64(..0)) => true,
        Some(Bson::Double(value)) => *value != 0.0,
        _ => number(document, name) > 0,
    }
}

/// The documents in an array field, which may be missing.
pub fn documents_in<'a>(document: &'a Document, name: &str) -> impl Iterator<Item = &'a Document> + use<'a> {
    document.get_array(name).ok().into_iter().flatten().filter_map(Bson::as_document)
}

/// Whether two documents have the same fields in the same order, with the same types and values.
///
/// Only details of the encoding may differ: the payload of a NaN, and the keys of array elements.
pub fn is_identical(left: &RawDocument, right: &RawDocument) -> bool {
    left.as_bytes() == right.as_bytes() || all_pairs(left, right, |a, b| a.0 == b.0 && is_same_value(a.1, b.1))
}

/// [`is_identical`] for decoded values. Unlike `==`, it respects the order of fields, as in the keys of a sort.
pub fn is_same(left: Option<&Bson>, right: Option<&Bson>) -> bool {
    match [left, right].map(|value| value.cloned().map(RawBson::try_from)) {
        [Some(Ok(left)), Some(Ok(right))] => is_same_value(left.as_raw_bson_ref(), right.as_raw_bson_ref()),
        [None, None] => true,
        _ => false,
    }
}

fn is_same_value(left: RawBsonRef<'_>, right: RawBsonRef<'_>) -> bool {
    match (left, right) {
        (RawBsonRef::Double(a), RawBsonRef::Double(b)) => a.to_bits() == b.to_bits() || (a.is_nan() && b.is_nan()),
        (RawBsonRef::Decimal128(a), RawBsonRef::Decimal128(b)) => {
            let texts = [a.to_string(), b.to_string()];
            texts[0] == texts[1] || texts.iter().all(|text| text.ends_with("NaN"))
        }
        (RawBsonRef::Document(a), RawBsonRef::Document(b)) => is_identical(a, b),
        (RawBsonRef::Array(a), RawBsonRef::Array(b)) => all_pairs(a, b, is_same_value),
        (a, b) => a == b,
    }
}

fn all_pairs<T, I>(left: I, right: I, is_same: impl Fn(T, T) -> bool) -> bool
where
    I: IntoIterator<Item = mongodb::bson::error::Result<T>>,
{
    let mut right = right.into_iter();
    let is_prefix = left.into_iter().all(|item| match (item, right.next()) {
        (Ok(a), Some(Ok(b))) => is_same(a, b),
        _ => false,
    });
    is_prefix && right.next().is_none()
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn types_signs_and_field_order_distinguish_documents() {
        let documents = [
            rawdoc! { "a": 0, "b": [1] },
            rawdoc! { "b": [1], "a": 0 },
            rawdoc! { "a": 0_i64, "b": [1] },
            rawdoc! { "a": 0.0, "b": [1] },
            rawdoc! { "a": -0.0, "b": [1] },
            rawdoc! { "a": 0, "b": [1, 1] },
            rawdoc! { "a": 0, "b": { "0": 1 } },
            rawdoc! { "a": 0 },
        ];
        for (i, left) in documents.iter().enumerate() {
            for (j, right) in documents.iter().enumerate() {
                assert_eq!(is_identical(left, right), i == j, "{i} and {j}");
            }
        }
        assert!(is_identical(&rawdoc! { "a": [f64::NAN] }, &rawdoc! { "a": [-f64::NAN] }));
    }
}
