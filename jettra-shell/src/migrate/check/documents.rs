//! Finds the documents that MongoDB stores but JettraDB rejects (docs/differences.md).

use std::collections::BTreeSet;
use std::fmt;

use jettra_client::json::{NUMBER_KEY, RAW_VALUE_KEY};
use mongodb::bson::{RawBsonRef, RawDocument};

use crate::migrate::catalog::{Definition, index_name};

const MAX_DEPTH: usize = 97;
const MAX_STRING_ID_BYTES: usize = 2_048;
/// For the sort key of any other id.
const MAX_ID_KEY_BYTES: usize = 1_024;
const MAX_TEXT_BYTES: usize = 48 << 20;
/// A smaller document cannot reach [`MAX_TEXT_BYTES`] or [`MAX_INDEX_ENTRIES`].
const LARGE_DOCUMENT_BYTES: usize = 1 << 20;
const MAX_INDEX_ENTRIES: usize = 200_000;
const RESERVED_FIELDS: [&str; 18] = [
    "$oid",
    "$date",
    "$numberLong",
    "$numberDouble",
    "$numberDecimal",
    "$numberInt",
    "$binary",
    "$uuid",
    "$timestamp",
    "$regularExpression",
    "$symbol",
    "$code",
    "$dbPointer",
    "$minKey",
    "$maxKey",
    "$undefined",
    RAW_VALUE_KEY,
    NUMBER_KEY,
];

#[derive(Debug, Clone, Copy, PartialEq, Eq, PartialOrd, Ord)]
pub enum Fault<'a> {
    TooLarge,
    AboveSetting,
    TooDeep,
    LongId,
    DuplicateId,
    ReservedField(&'static str),
    DuplicateField,
    Malformed,
    ManyEntries { index: &'a str },
    EqualKey { index: &'a str },
}

impl fmt::Display for Fault<'_> {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        match self {
            Fault::TooLarge => write!(f, "a size above MaxBodyBytes, or above {} MiB as JSON", MAX_TEXT_BYTES >> 20),
            Fault::AboveSetting => write!(f, "a size above the cluster setting maxDocumentBytes"),
            Fault::EqualKey { index } => {
                write!(f, "a duplicate in the unique index {index}, where a double equals a decimal with its digits")
            }
            Fault::TooDeep => write!(f, "more than {MAX_DEPTH} levels of nesting"),
            Fault::LongId => write!(f, "an _id that is too long"),
            Fault::DuplicateId => write!(f, "an _id that another shard also has"),
            Fault::ReservedField(name) => write!(f, "the reserved field name {name}"),
            Fault::DuplicateField => write!(f, "a duplicate field name"),
            Fault::Malformed => write!(f, "invalid UTF-8 or BSON"),
            Fault::ManyEntries { index } => write!(f, "more than {MAX_INDEX_ENTRIES} entries in the index {index}"),
        }
    }
}

struct IndexedPath<'a> {
    index: &'a str,
    path: Vec<&'a str>,
}

/// The limits for the documents of one collection.
pub struct Limits<'a> {
    max_bytes: usize,
    /// The setting `maxDocumentBytes`. A document exceeds it only if it does both as BSON and as JSON.
    pub max_stored_bytes: usize,
    indexed: Vec<IndexedPath<'a>>,
}

impl<'a> Limits<'a> {
    pub fn new(definition: &'a Definition, max_bytes: usize) -> Self {
        let mut indexed = Vec::new();
        for index in &definition.indexes {
            for (path, _) in index.get_document("key").into_iter().flatten() {
                indexed.push(IndexedPath { index: index_name(index), path: path.split('.').collect() });
            }
        }
        Limits { max_bytes, max_stored_bytes: usize::MAX, indexed }
    }

    pub fn faults(&self, document: &RawDocument) -> BTreeSet<Fault<'a>> {
        let root = RawBsonRef::Document(document);
        let mut faults = BTreeSet::new();
        if inspect(root, 0, &mut Vec::with_capacity(32), &mut faults).is_err() {
            faults.insert(Fault::Malformed);
        }

        let bytes = document.as_bytes().len();
        let is_large = bytes > LARGE_DOCUMENT_BYTES;
        if bytes > self.max_bytes || (is_large && text_bytes(root, 8) > MAX_TEXT_BYTES) {
            faults.insert(Fault::TooLarge);
        } else if bytes > self.max_stored_bytes && text_bytes(root, 1) > self.max_stored_bytes {
            faults.insert(Fault::AboveSetting);
        }
        let has_long_id = match document.get("_id") {
            Ok(Some(RawBsonRef::String(id))) => id.len() > MAX_STRING_ID_BYTES,
            Ok(Some(id)) => key_bytes(id) > MAX_ID_KEY_BYTES,
            _ => false,
        };
        faults.extend(has_long_id.then_some(Fault::LongId));

        for IndexedPath { index, path } in &self.indexed {
            if is_large && count_at(root, path) > MAX_INDEX_ENTRIES {
                faults.insert(Fault::ManyEntries { index });
            }
        }
        faults
    }
}

/// `names` is a stack of the field names of the enclosing documents.
fn inspect<'d>(
    value: RawBsonRef<'d>,
    depth: usize,
    names: &mut Vec<&'d str>,
    faults: &mut BTreeSet<Fault<'_>>,
) -> mongodb::bson::error::Result<()> {
    match value {
        _ if depth > MAX_DEPTH => drop(faults.insert(Fault::TooDeep)),
        RawBsonRef::Array(array) => {
            array.into_iter().try_for_each(|element| inspect(element?, depth + 1, names, faults))?;
        }
        RawBsonRef::JavaScriptCodeWithScope(code) => inspect(code.scope.into(), depth + 1, names, faults)?,
        RawBsonRef::Document(document) => {
            let start = names.len();
            for field in document {
                let (name, value) = field?;
                let name = name.as_str();
                if name.starts_with('$') {
                    faults.extend(RESERVED_FIELDS.into_iter().find(|other| *other == name).map(Fault::ReservedField));
                }
                names.push(name);
                inspect(value, depth + 1, names, faults)?;
            }

            names[start..].sort_unstable();
            if names[start..].windows(2).any(|pair| pair[0] == pair[1]) {
                faults.insert(Fault::DuplicateField);
            }
            names.truncate(start);
        }
        _ => {}
    }
    Ok(())
}

/// Estimates the length of a value's sort key.
fn key_bytes(value: RawBsonRef<'_>) -> usize {
    match value {
        RawBsonRef::String(text) => text.len() + 1,
        RawBsonRef::Binary(binary) => binary.bytes.len() + 5,
        RawBsonRef::Array(array) => 1 + array.into_iter().flatten().map(|value| 1 + key_bytes(value)).sum::<usize>(),
        RawBsonRef::Document(fields) => {
            1 + fields.iter().flatten().map(|(name, value)| 3 + name.len() + key_bytes(value)).sum::<usize>()
        }
        RawBsonRef::Null | RawBsonRef::Boolean(_) => 0,
        RawBsonRef::ObjectId(_) => 12,
        _ => 8,
    }
}

/// Estimates the length of a value as JSON, in which most control characters take six bytes. A value of a fixed
/// size counts as `scalar_bytes`.
fn text_bytes(value: RawBsonRef<'_>, scalar_bytes: usize) -> usize {
    let nested = |value| text_bytes(value, scalar_bytes);
    match value {
        RawBsonRef::String(text) => {
            text.len() + 5 * text.bytes().filter(|byte| *byte < b' ' && !byte.is_ascii_whitespace()).count()
        }
        RawBsonRef::Binary(binary) => 40 + binary.bytes.len() * 4 / 3,
        RawBsonRef::Array(array) => array.into_iter().flatten().map(nested).sum(),
        RawBsonRef::Document(fields) => {
            fields.iter().flatten().map(|(name, value)| 4 + name.len() + nested(value)).sum()
        }
        _ => scalar_bytes,
    }
}

/// Counts the values at a path, through arrays.
fn count_at(value: RawBsonRef<'_>, path: &[&str]) -> usize {
    match (value, path) {
        (RawBsonRef::Array(array), _) => array.into_iter().flatten().map(|value| count_at(value, path)).sum(),
        (_, []) => 1,
        (RawBsonRef::Document(fields), [name, rest @ ..]) => {
            fields.get(name).ok().flatten().map_or(0, |value| count_at(value, rest))
        }
        _ => 0,
    }
}

#[cfg(test)]
mod tests {
    use mongodb::bson::{doc, rawdoc};

    use super::*;

    #[test]
    fn each_limit_is_found_at_its_boundary() {
        let indexes = vec![doc! { "name": "geo", "key": { "stops.at": "2dsphere" } }];
        let definition = Definition { options: doc! {}, indexes };
        let limits = Limits::new(&definition, 4_000);
        let nested = |depth| (1..depth).fold(rawdoc! { "a": 1 }, |inner, _| rawdoc! { "a": inner });

        let road = rawdoc! { "stops": [{ "at": { "type": "LineString", "coordinates": [[0, 0], [1, 1]] } }] };
        assert_eq!(limits.faults(&road), [].into());

        for (accepted, rejected, fault) in [
            (nested(97), nested(98), Fault::TooDeep),
            (rawdoc! { "_id": "x".repeat(2_048) }, rawdoc! { "_id": "x".repeat(2_049) }, Fault::LongId),
            (
                rawdoc! { "_id": { "a": "x".repeat(1_018) } },
                rawdoc! { "_id": { "a": "x".repeat(1_019) } },
                Fault::LongId,
            ),
            (rawdoc! { "a": "x".repeat(3_987) }, rawdoc! { "a": "x".repeat(3_988) }, Fault::TooLarge),
            (rawdoc! { "a": [{ "$ref": 1 }] }, rawdoc! { "a": [{ "$date": 1 }] }, Fault::ReservedField("$date")),
            (
                rawdoc! { "a": RAW_VALUE_KEY },
                rawdoc! { "a": { "b": 1, "$serde_json::private::RawValue": "1" } },
                Fault::ReservedField(RAW_VALUE_KEY),
            ),
            (rawdoc! { "a": { "b": 1 }, "b": 1 }, rawdoc! { "a": 1, "b": {}, "a": 2 }, Fault::DuplicateField),
        ] {
            assert_eq!(limits.faults(&accepted), [].into());
            assert_eq!(limits.faults(&rejected), [fault].into());
        }
    }
}
