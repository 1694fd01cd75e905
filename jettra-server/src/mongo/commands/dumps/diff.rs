//! The updates in the oplog of MongoDB 5.0 and later.
//!
//! ```text
//! document  {d: {name: false}, u: {name: value}, i: {name: value}, s<name>: diff}   delete, update, append, descend
//! array     {a: true, l: length, u<index>: value, s<index>: diff}
//! ```
//!
//! If a value has another type than its diff expects, a later entry replaces it, and it becomes null until then.
//! The depth of the stored document limits the recursion.

use std::collections::BTreeMap;

use bson::{RawArray, RawArrayBuf, RawBson, RawBsonRef, RawDocument, RawDocumentBuf};

use crate::document::names::quote_truncated;
use crate::error::{Error, Result};
use crate::mongo::decode::invalid;
use crate::mongo::fields::integer;

/// The size of the largest document. A small diff can pad arrays far beyond it.
const MAX_BYTES: usize = 16 << 20;

enum Change<'a> {
    Remove,
    Set(RawBsonRef<'a>),
    Descend(&'a RawDocument),
}

impl Change<'_> {
    fn applied_to(&self, old: RawBsonRef<'_>) -> Result<RawBson> {
        let is_for_array = |diff: &RawDocument| diff.get_bool("a").unwrap_or(false);
        Ok(match (self, old) {
            (Change::Set(value), _) => (*value).into(),
            (Change::Descend(diff), RawBsonRef::Array(old)) if is_for_array(diff) => apply_to_array(old, diff)?.into(),
            (Change::Descend(diff), RawBsonRef::Document(old)) if !is_for_array(diff) => apply(old, diff)?.into(),
            _ => RawBson::Null,
        })
    }
}

pub fn apply(document: &RawDocument, diff: &RawDocument) -> Result<RawDocumentBuf> {
    let mut changes = BTreeMap::new();
    let mut values = Vec::new();
    for section in diff {
        let (kind, content) = section.map_err(invalid)?;
        let kind = kind.as_str();
        let content = content.as_document().ok_or_else(|| malformed(kind))?;
        if let Some(name) = kind.strip_prefix('s') {
            changes.insert(name, Change::Descend(content));
            continue;
        }
        if !matches!(kind, "d" | "u" | "i") {
            return Err(malformed(kind));
        }

        for field in content {
            let (name, value) = field.map_err(invalid)?;
            changes.insert(name.as_str(), if kind == "u" { Change::Set(value) } else { Change::Remove });
            values.extend((kind != "d").then_some((name, value)));
        }
    }

    let mut result = RawDocumentBuf::new();
    for field in document {
        let (name, old) = field.map_err(invalid)?;
        match changes.get(name.as_str()) {
            None => result.append(name, old),
            Some(Change::Remove) => {}
            Some(change) => {
                result.append(name, change.applied_to(old)?);
                changes.remove(name.as_str());
            }
        }
        check_size(result.as_bytes())?;
    }

    // These are the inserted fields, and the updated ones that were missing.
    for (name, value) in values {
        if changes.remove(name.as_str()).is_some() {
            result.append(name, value);
        }
    }
    Ok(result)
}

fn apply_to_array(array: &RawArray, diff: &RawDocument) -> Result<RawArrayBuf> {
    let mut changes = BTreeMap::new();
    let mut length = None;
    for field in diff {
        let (name, value) = field.map_err(invalid)?;
        let error = || malformed(name.as_str());
        let (index, change) = match (name.as_str().split_at_checked(1), value) {
            (Some(("a", "")), _) => continue,
            (Some(("l", "")), _) => {
                length = Some(integer(value).and_then(|length| usize::try_from(length).ok()).ok_or_else(error)?);
                continue;
            }
            (Some(("u", index)), _) => (index, Change::Set(value)),
            (Some(("s", index)), RawBsonRef::Document(diff)) => (index, Change::Descend(diff)),
            _ => return Err(error()),
        };
        changes.insert(index.parse::<usize>().map_err(|_| error())?, change);
    }

    let changed_length = changes.last_key_value().map_or(0, |(index, _)| index.saturating_add(1));
    let length = length.unwrap_or_else(|| changed_length.max(array.into_iter().count()));
    let mut elements = array.into_iter();
    let mut result = RawArrayBuf::new();
    for index in 0..length {
        let old = elements.next().transpose().map_err(invalid)?.unwrap_or(RawBsonRef::Null);
        match changes.get(&index) {
            Some(change) => result.push(change.applied_to(old)?),
            None => result.push(old),
        }
        check_size(result.as_bytes())?;
    }
    Ok(result)
}

fn check_size(bson: &[u8]) -> Result<()> {
    if bson.len() > MAX_BYTES {
        return Err(Error::too_large(format!("the updated document exceeds {MAX_BYTES} bytes")));
    }
    Ok(())
}

fn malformed(field: &str) -> Error {
    Error::bad_request(format!("the field {} in the diff of an oplog entry is invalid", quote_truncated(field)))
}

#[cfg(test)]
mod tests {
    use bson::rawdoc;

    use super::*;

    #[test]
    fn a_diff_gives_the_same_result_when_it_is_repeated() {
        let document = rawdoc! { "moved": 0, "gone": 0, "set": 0, "long": [{ "x": 0 }], "short": [1, 2], "other": 0 };
        let diff = rawdoc! {
            "d": { "gone": false },
            "u": { "set": 1, "absent": 2 },
            "i": { "moved": 3 },
            "slong": { "a": true, "s0": { "i": { "y.z": 4 } }, "u2": 5 },
            "sshort": { "a": true, "l": 1 },
            "sother": { "u": { "x": 6 } },
            "smissing": { "u": { "x": 7 } },
        };
        let expected = rawdoc! { "set": 1, "long": [{ "x": 0, "y.z": 4 }, null, 5], "short": [1], "other": null, "absent": 2, "moved": 3 };
        assert_eq!(apply(&document, &diff).unwrap(), expected);
        assert_eq!(apply(&expected, &diff).unwrap(), expected);

        for wrong in [rawdoc! { "x": {} }, rawdoc! { "u": 1 }, rawdoc! { "slong": { "a": true, "l": -1 } }] {
            assert!(apply(&document, &wrong).is_err());
        }
    }
}
