//! The errors for duplicate keys. `apply` stores them, so this is replicated logic.

use super::key::{KEY_PREFIX_BYTES, TRUNCATED_KEY_BYTES};
use super::{IndexDefinition, PRIMARY};
use crate::document::model::ValueModel;
use crate::document::sort::{Sort, SortPart};
use crate::document::value::Value;
use crate::document::value::compose::ObjectWriter;
use crate::error::Error;

/// The detail with the duplicate key in a `json` database, as JSON text. Unlike `keyValue`, it is not Extended JSON.
pub(crate) const JSON_KEY: &str = "key";

/// The error for the document `id`, whose key in a unique index belongs to `other`. Without `key`, it reports the first
/// value at each path.
pub(crate) fn unique_violation(
    index: &IndexDefinition,
    id: &str,
    other: &str,
    document: Option<&[u8]>,
    key: Option<&[u8]>,
) -> Error {
    let name = &index.name;
    let model = index.model;
    let message = format!(
        "document {} has the same {} as {}, and the index {} is unique: change one of them",
        crate::document::names::quote_for_model(id, model),
        index.field(),
        crate::document::names::quote_for_model(other, model),
        crate::document::names::quote_truncated(name)
    );
    let error = Error::conflict(message)
        .because(crate::error::Cause::IndexConflict, name.clone())
        .with("id", crate::document::extended::id::for_client(other, None, model));
    match document {
        Some(document) if let Some(key) = key => duplicate_entry(error, index, model.value(document), key),
        Some(document) => duplicate_key(error, &index.keys, model.value(document)),
        None => error,
    }
}

/// Adds to an error the key that a unique index on `parts` already has: the details `keyPattern` and `keyValue`, as JSON
/// text, or [`JSON_KEY`]. Long values are omitted, since the error is stored for retries.
pub(crate) fn duplicate_key(error: Error, parts: &[SortPart], document: Value<'_>) -> Error {
    let values = parts.iter().map(|part| part.path.values(document).first().copied());
    with_values(error, parts, values, document.model())
}

/// Like [`duplicate_key`], with the elements from which one of the document's keys was computed.
pub(crate) fn duplicate_entry(error: Error, index: &IndexDefinition, document: Value<'_>, key: &[u8]) -> Error {
    let mut rest = if key.len() >= TRUNCATED_KEY_BYTES { &key[..KEY_PREFIX_BYTES] } else { key };
    let values = index.keys.iter().map(|part| {
        let mut found = None;
        // The key of a missing field has one byte.
        let mut length = 1;
        part.path.sort_values(document, &mut |value| {
            let mut encoded = Vec::new();
            index.collation().push_key(&mut encoded, Some(&value), part.is_descending, index.model);
            if found.is_none() && (rest.starts_with(&encoded) || encoded.starts_with(rest)) {
                found = Some(value);
                length = encoded.len();
            }
        });

        rest = rest.get(length..).unwrap_or_default();
        found
    });
    with_values(error, &index.keys, values, index.model)
}

fn with_values<'a>(
    error: Error,
    parts: &[SortPart],
    values: impl Iterator<Item = Option<Value<'a>>>,
    model: ValueModel,
) -> Error {
    const MAX_VALUE_BYTES: usize = 1_024;
    let mut key = Vec::new();
    let mut object = ObjectWriter::new(&mut key);
    for (part, value) in parts.iter().zip(values) {
        let value = value.map_or(b"null".as_slice(), Value::bytes);
        if value.len() <= MAX_VALUE_BYTES {
            object.key(part.path.text()).extend_from_slice(value);
        }
    }
    object.end();
    let text = |json: &[u8]| String::from_utf8_lossy(json).into_owned();
    if !model.is_bson() {
        return error.with(JSON_KEY, text(&key));
    }
    error.with("keyPattern", text(&Sort::new(parts.to_vec(), model).to_json())).with("keyValue", text(&key))
}

/// [`duplicate_key`] for a document whose `_id` exists already, in a `bson` database.
pub(crate) fn duplicate_id(error: Error, document: Value<'_>) -> Error {
    match Sort::parse(PRIMARY, document.model()) {
        Ok(Sort { parts, .. }) if document.model().is_bson() => duplicate_key(error, &parts, document),
        _ => error,
    }
}
