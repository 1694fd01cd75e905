//! The key through which an index found a document, for `returnKey` and `{$meta: "indexKey"}`.
//!
//! Stored keys do not keep the types of numbers or the text of collated strings, so the values come from the document.

use std::ops::RangeBounds as _;

use bytes::Bytes;

use super::reader::Reader;
use crate::document::expression::Expression;
use crate::document::index::key::TRUNCATED_KEY_BYTES;
use crate::document::index::pattern::KeyType;
use crate::document::parsing::context::ParseContext;
use crate::document::projection::metadata::{self, Meta};
use crate::document::value::compose::ObjectWriter;
use crate::document::value::key_parts;
use crate::document::{IndexDefinition, Value};
use crate::error::Result;
use crate::query::optimize::access::{Access, KeyRange};
use crate::query::optimize::candidates::Planner;
use crate::storage::Order;

/// Adds the key to the metadata of a document, unless `path` has none for it.
pub fn attach(reader: &Reader, path: &Access, id: &str, body: Bytes) -> Result<Bytes> {
    Ok(match find(reader, path, id, reader.source.model().value(&body))? {
        Some(key) => metadata::set(body, Meta::IndexKey, &key),
        None => body,
    })
}

fn find(reader: &Reader, path: &Access, id: &str, document: Value<'_>) -> Result<Option<Vec<u8>>> {
    // A driver's hint decides the result, even if another path was cheaper.
    if reader.scan.hint.is_some()
        && let Some(hint) = Planner::new(&*reader.source, &reader.scan).hint()?.filter(|hint| *hint != path.name())
        && let Some(index) = reader.source.indexes().iter().find(|index| index.definition.name == hint)
    {
        return first_key(&index.definition, &[(Vec::new(), None)], Order::Ascending, document);
    }

    for branch in path.branches() {
        let key = match branch {
            Access::Index(access) if !access.is_special() => {
                first_key(&access.index.definition, &access.ranges, access.direction(), document)?
            }
            Access::Documents { ids, .. } if reader.uses_primary(branch) => {
                let id = id.to_owned();
                let value = document.member("_id").filter(|_| ids.iter().any(|range| range.contains(&id)));
                value.map(|value| [br#"{"_id":"#, value.bytes(), b"}"].concat())
            }
            _ => None,
        };
        if key.is_some() {
            return Ok(key);
        }
    }
    Ok(None)
}

/// The first key of a document that a scan of `ranges` reaches, as a JSON object.
fn first_key(
    index: &IndexDefinition,
    ranges: &[KeyRange],
    direction: Order,
    document: Value<'_>,
) -> Result<Option<Vec<u8>>> {
    if index.keys.is_empty() {
        return Ok(None);
    }

    let is_reached = |key: &Vec<u8>| {
        let started = &ranges[..ranges.partition_point(|(from, _)| from <= key)];
        started.last().is_some_and(|(_, to)| to.as_ref().is_none_or(|to| key < to))
    };
    let mut keys = index.keys_of(&document)?.into_iter();
    let key = if direction == Order::Ascending { keys.find(is_reached) } else { keys.rfind(is_reached) };
    let Some(key) = key else { return Ok(None) };

    let mut json = Vec::new();
    let mut object = ObjectWriter::new(&mut json);
    for (position, (part, declared)) in index.keys.iter().zip(index.pattern().0).enumerate() {
        let value = value_at(index, &key, position, document);
        object.key(part.path.text()).extend(if declared.kind == KeyType::Hashed {
            hashed(value)?
        } else {
            value.to_vec()
        });
    }
    object.end();
    Ok(Some(json))
}

/// The value that `key` encodes at a position; the first value of the path if the key is truncated.
fn value_at<'a>(index: &IndexDefinition, key: &[u8], position: usize, document: Value<'a>) -> Value<'a> {
    let part = &index.keys[position];
    let wanted = key_parts::last_of(key, &index.keys[..=position], index.model);

    let mut found = None;
    part.path.sort_values(document, &mut |value| {
        let mut encoded = Vec::new();
        index.collation().push_key(&mut encoded, Some(&value), part.is_descending, index.model);
        if key.len() >= TRUNCATED_KEY_BYTES || wanted.as_ref().is_some_and(|wanted| wanted.bytes == encoded) {
            found.get_or_insert(value);
        }
    });
    found.unwrap_or(index.model.value(b"null"))
}

fn hashed(value: Value<'_>) -> Result<Vec<u8>> {
    let model = value.model();
    let call = [br#"{"$toHashedIndexKey":{"$literal":"#, value.bytes(), b"}}"].concat();
    let expression = Expression::parse(model.value(&call), &ParseContext::query(model))?;
    Ok(expression.evaluate(b"{}")?.as_deref().unwrap_or(b"null").to_vec())
}
