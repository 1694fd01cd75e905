//! Computes the index keys of a document.
//!
//! A key is the concatenation of the values at the indexed paths, each in the encoding of `order_key`. A document has one
//! key for each distinct element of an array. A key of 1,024 bytes or more is truncated to its first 1,008 bytes, followed
//! by a 16-byte hash of the entire key. Equal keys thus stay equal, and only keys that share that prefix are out of order.

use crate::document::budget::steps::Shape;
use crate::document::collation::Collation;
use crate::document::model::ValueModel;
use crate::document::path::{Path, PathRest};
use crate::document::sort::SortPart;
use crate::document::value::Value;

use crate::error::{Error, Result, ValueFault};

/// The length of a truncated key, including its hash. Every other key is shorter.
pub(crate) const TRUNCATED_KEY_BYTES: usize = 1_024;
/// The length of the prefix that a truncated key retains.
pub(crate) const KEY_PREFIX_BYTES: usize = TRUNCATED_KEY_BYTES - 16;
/// The maximum number of keys of one document in one index.
pub(crate) const MAX_KEYS: usize = 200_000;
/// The limit for an ordinary index of a `json` database, and for any index below [`crate::replay::INDEX_TYPES`].
pub(crate) const MAX_JSON_KEYS: usize = 10_000;
/// Before truncation, the keys of a document may total this multiple of its size, or [`MIN_KEY_BYTES_LIMIT`] if that is
/// more. The limit is needed because a compound index repeats a long value in the key of every array element.
const MAX_KEY_BYTES_FACTOR: usize = 16;
const MIN_KEY_BYTES_LIMIT: usize = 1 << 20;

/// How a missing field is encoded in a key.
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub(crate) enum Missing {
    /// Differently from null.
    Apart,
    /// As null, so that a unique index treats missing and null as duplicates.
    IsNull,
}

/// How a compound index combines the fields of one array. An index keeps its version until it is dropped.
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub enum KeyVersion {
    /// Version 1 collects the values of each path separately, and only one path may have several.
    PerPath,
    /// Version 2 is described in `elements`. Only an index in which two paths begin alike has it.
    PerElement,
}

/// The keys of a document, in order, each once: all combinations of the values at the paths. A missing field has a key too.
///
/// # Errors
/// `bad_request` if there are too many keys, or they are too long together, or two paths have several values. With
/// [`KeyVersion::PerElement`], two paths into the same array may.
pub(crate) fn of(
    parts: &[SortPart],
    document: Value<'_>,
    missing: Missing,
    collation: &Collation,
    max_keys: usize,
    version: KeyVersion,
) -> Result<Vec<Vec<u8>>> {
    let mut keys = vec![Vec::with_capacity(32)];
    let mut over: Option<&Path> = None;
    for part in parts {
        let rest = part.path.enter(document);
        if let ([key], Some(value)) = (&mut keys[..], rest.scalar()) {
            let length = key.len();
            collation.push_key(key, Some(&value), part.is_descending, document.model());
            if key.len() <= MIN_KEY_BYTES_LIMIT {
                continue;
            }
            key.truncate(length);
        }
        let values = values(part, rest, missing, collation, document.model());
        let longest = keys.iter().map(Vec::len).sum::<usize>() * values.len()
            + values.iter().map(Vec::len).sum::<usize>() * keys.len();
        check_bytes(longest, document)?;
        if let [value] = &values[..] {
            keys.iter_mut().for_each(|key| key.extend_from_slice(value));
            continue;
        }
        if let Some(other) = over.replace(&part.path)
            && (version == KeyVersion::PerPath || !shares_array([other, &part.path], document))
        {
            return Err(parallel_arrays(other, &part.path, document.model()));
        }
        check_count(&part.path, keys.len() * values.len(), max_keys)?;

        keys = match &keys[..] {
            [only] if only.is_empty() => values,
            _ => keys.iter().flat_map(|key| values.iter().map(|value| [&key[..], value].concat())).collect(),
        };
    }
    Ok(finished(keys))
}

/// Truncates and sorts keys, and removes duplicates.
pub(in crate::document) fn finished(mut keys: Vec<Vec<u8>>) -> Vec<Vec<u8>> {
    keys.iter_mut().for_each(cut);
    keys.sort_unstable();
    keys.dedup();
    keys
}

/// Whether two of the paths lead into the same array.
pub(in crate::document) fn shares_array<'p>(paths: impl IntoIterator<Item = &'p Path>, document: Value<'_>) -> bool {
    let mut seen = std::collections::BTreeSet::new();
    paths.into_iter().filter_map(|path| path.enter(document).array()).any(|(array, _)| !seen.insert(array.as_ptr()))
}

/// Limits the total length of a document's keys before they are truncated.
pub(in crate::document) fn check_bytes(bytes: usize, document: Value<'_>) -> Result<()> {
    if bytes <= MIN_KEY_BYTES_LIMIT.max(MAX_KEY_BYTES_FACTOR * document.len()) {
        return Ok(());
    }
    Err(Error::bad_request(format!(
        "the keys of this document would take {bytes} bytes, since each element of an array has one with all paths in \
         it: store fewer elements or shorter values, or drop the index"
    )))
}

pub(in crate::document) fn check_count(path: &Path, count: usize, max_keys: usize) -> Result<()> {
    if count <= max_keys {
        return Ok(());
    }
    Err(Error::bad_request(format!(
        "{path} has {count} different elements and an index takes {max_keys} of a document: store fewer, or drop the \
         index"
    )))
}

pub(in crate::document) fn parallel_arrays(one: &Path, other: &Path, model: ValueModel) -> Error {
    let message = format!(
        "{one} and {other} are both arrays in this document, and an index takes one: store one of them otherwise, or \
         drop the index"
    );
    crate::document::model::caused_by(Error::bad_request(message), ValueFault::ParallelArrays, model)
}

/// The keys of a sorted list that another sorted list lacks.
pub(crate) fn difference<'k>(keys: &'k [Vec<u8>], others: &[Vec<u8>]) -> Vec<&'k Vec<u8>> {
    debug_assert!(keys.is_sorted() && others.is_sorted());
    let mut others = others.iter().peekable();
    let is_absent = |key: &&Vec<u8>| {
        while others.next_if(|other| other < key).is_some() {}
        others.next_if(|other| other == key).is_none()
    };
    keys.iter().filter(is_absent).collect()
}

/// Whether the keys are certainly within the size limit of even the smallest document.
pub(in crate::document) fn fits_any_document(parts: &[SortPart], document: Value<'_>) -> bool {
    /// No byte of JSON takes more bytes in a key, under any collation.
    const MAX_EXPANSION: u64 = 128;

    let mut bytes = 0;
    let mut copies = 1;
    for part in parts {
        let text = part.path.enter(document).text();
        bytes += 1 + text.len() as u64;
        // The key of each element repeats the other parts.
        if parts.len() > 1 && text.starts_with(b"[") {
            copies += Shape::bound(text).values;
        }
    }
    (MAX_EXPANSION * bytes).saturating_mul(copies) <= MIN_KEY_BYTES_LIMIT as u64
}

/// Truncates a key of [`TRUNCATED_KEY_BYTES`] bytes or more, and appends its hash.
pub(crate) fn cut(key: &mut Vec<u8>) {
    if key.len() >= TRUNCATED_KEY_BYTES {
        let hash = blake3::hash(key);
        key.truncate(KEY_PREFIX_BYTES);
        key.extend_from_slice(&hash.as_bytes()[..TRUNCATED_KEY_BYTES - KEY_PREFIX_BYTES]);
    }
}

/// The encoded values at a path, sorted and distinct. An array contributes each of its elements.
pub(in crate::document) fn values(
    part: &SortPart,
    rest: PathRest<'_, '_>,
    missing: Missing,
    collation: &Collation,
    model: ValueModel,
) -> Vec<Vec<u8>> {
    let mut values = Vec::new();
    let mut push = |value: Option<&[u8]>| {
        let mut bytes = Vec::new();
        collation.push_key(&mut bytes, value, part.is_descending, model);
        values.push(bytes);
    };
    let mut is_missing = true;
    rest.sort_values(model, &mut |value| {
        is_missing = false;
        push(Some(&value));
    });
    if is_missing {
        push(match missing {
            Missing::Apart => None,
            Missing::IsNull => Some(b"null"),
        });
    }
    values.sort_unstable();
    values.dedup();
    values
}

#[cfg(test)]
mod tests {
    use super::*;
    use crate::document::sort::Sort;
    use crate::document::value::order_key;

    fn keys(paths: &str, document: &str) -> Result<Vec<Vec<u8>>> {
        of(
            &Sort::parse(paths, ValueModel::Json).unwrap().parts,
            ValueModel::Json.value(document.as_bytes()),
            Missing::Apart,
            Collation::SIMPLE,
            MAX_JSON_KEYS,
            KeyVersion::PerPath,
        )
    }

    #[test]
    fn a_document_has_a_key_for_each_distinct_element() {
        let one = |value: &str| ValueModel::Json.value(value.as_bytes()).order_key();
        assert_eq!(keys("a", r#"{"a":5}"#).unwrap(), [one("5")]);
        assert_eq!(keys("a", r#"{"b":5}"#).unwrap(), [[order_key::MISSING]]);
        assert_eq!(keys("a", r#"{"a":[3,1,1.0]}"#).unwrap(), [one("1"), one("3")]);
        assert_eq!(keys("a", r#"{"a":[]}"#).unwrap(), [one("[]")]);
        assert_eq!(keys("l.s", r#"{"l":[{"s":2},{"s":1},{}]}"#).unwrap(), [one("1"), one("2")]);
        assert_eq!(
            keys("b,a", r#"{"a":[3,1],"b":7}"#).unwrap(),
            [[one("7"), one("1")].concat(), [one("7"), one("3")].concat()]
        );
        assert!(keys("a,b", r#"{"a":[3,1],"b":[7]}"#).is_ok());
        assert!(keys("a,b", r#"{"a":[3,1],"b":[7,8]}"#).unwrap_err().message().contains("a and b are both arrays"));
        let long: Vec<String> = (0..10_001).map(|n| n.to_string()).collect();
        assert!(keys("a", &format!(r#"{{"a":[{}]}}"#, long.join(","))).is_err());
        // The key of every array element repeats the long value.
        let document = format!(r#"{{"a":"{}","b":[{}]}}"#, "x".repeat(1 << 20), long[..1_000].join(","));
        for paths in ["a,b", "b,a"] {
            assert!(keys(paths, &document).unwrap_err().message().contains("would take"), "{paths}");
        }
    }

    #[test]
    fn long_keys_are_cut_and_stay_different() {
        let document = |end: &str| format!(r#"{{"a":"{}{end}"}}"#, "x".repeat(2_000));
        let (one, other) = (keys("a", &document("1")).unwrap().remove(0), keys("a", &document("2")).unwrap().remove(0));
        assert!(one != other && one[..KEY_PREFIX_BYTES] == other[..KEY_PREFIX_BYTES]);
        assert_eq!((one.len(), keys("a", &document("1")).unwrap()), (TRUNCATED_KEY_BYTES, vec![one]));
    }
}
