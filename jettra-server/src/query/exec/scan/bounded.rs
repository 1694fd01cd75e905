//! `min` and `max`: a scan between two keys of the hinted index. Unlike a filter, the bounds span types and paths.

use std::collections::HashSet;
use std::ops::Bound;
use std::sync::Arc;

use super::reader::{Hit, Reader, SCAN_COST, items};
use crate::document::index::PRIMARY;
use crate::document::index::key::KEY_PREFIX_BYTES;
use crate::document::parsing::numeric_id;
use crate::document::path::Path;
use crate::document::sort::SortPart;
use crate::document::{Collation, DocumentId, Filter, Value};
use crate::error::{Error, Result};
use crate::query::logical::KeyBounds;
use crate::query::optimize::access::{Access, IndexAccess, KeyRange};
use crate::query::optimize::candidates::Planner;
use crate::query::source::{Index, Items};
use crate::storage::Order;

/// The memory of an id in a set, beyond its text.
const ID_OVERHEAD: usize = 64;

/// The matching documents in the order of the sort, or else of the index.
pub fn start(reader: &Arc<Reader>, bounds: &KeyBounds) -> Result<(Items<Hit>, Access)> {
    let Reader { source, scan, .. } = &**reader;
    debug_assert!(scan.after.is_none());
    if scan.filter.has_search() {
        return Err(Error::bad_request("min and max cannot be combined with $text or $near"));
    }

    let hint = Planner::new(&**source, scan).hint()?;
    // Collated ids have an index of their own.
    let is_hinted =
        |index: &&Index| hint == Some(if index.definition.is_built_in() { PRIMARY } else { &index.definition.name });
    let (mut candidates, path) = match source.indexes().iter().find(is_hinted) {
        Some(index) => by_index(reader, index, bounds)?,
        None if hint == Some(PRIMARY) => by_id(reader, bounds)?,
        None if source.count() == 0 => return Ok((Box::new(std::iter::empty()), Access::all(&scan.sort))),
        None => return Err(Error::bad_request("min and max need a hint that names an index")),
    };

    let fetcher = reader.clone();
    let matches = items(move || {
        while let Some(mut hit) = candidates.next().transpose()? {
            if fetcher.passes(&mut hit, |body| fetcher.scan.filter.matches(body))? {
                return Ok(Some(hit));
            }
        }
        Ok(None)
    });
    Ok((if scan.sort.parts.is_empty() { matches } else { reader.sorted(matches)? }, path))
}

fn by_index(reader: &Arc<Reader>, index: &Index, bounds: &KeyBounds) -> Result<(Items<Hit>, Access)> {
    let definition = &index.definition;
    if definition.special.is_some() || definition.hidden || !index.is_ready {
        return Err(Error::bad_request("min and max need an ordinary index that is ready and not hidden"));
    }

    let range = key_range(reader, bounds, &definition.keys, definition.collation())?;
    let mut entries = reader.source.entries(index.id, &range.0, range.1.as_deref(), Order::Ascending);
    let access = IndexAccess {
        index: index.clone(),
        bounds: Vec::new(),
        equalities: 0,
        ranges: vec![range],
        key_filters: Vec::new(),
        alternatives: None,
        residual: Filter::clone(&reader.scan.filter),
        order: None,
        key_offset: 0,
    };

    let mut returned = index.multikey.is_set().then(HashSet::new);
    let mut memory = reader.memory();
    let reader = reader.clone();
    let hits = items(move || {
        while let Some(entry) = entries.next().transpose()? {
            reader.count_key()?;
            if let Some(returned) = &mut returned {
                if !returned.insert(entry.id.clone()) {
                    continue;
                }
                memory.grow(entry.id.len() + ID_OVERHEAD)?;
            }
            return Ok(Some(Hit { id: entry.id, position: entry.position, ..Hit::default() }));
        }
        Ok(None)
    });
    Ok((hits, Access::Index(Arc::new(access))))
}

fn by_id(reader: &Arc<Reader>, bounds: &KeyBounds) -> Result<(Items<Hit>, Access)> {
    let model = reader.source.model();
    let part = SortPart { path: Path::parse("_id", model)?, is_descending: false };
    key_range(reader, bounds, &[part], Collation::SIMPLE)?;

    let stored_id = |bound: &Option<Vec<u8>>| -> Result<Option<String>> {
        let Some(value) = bound.as_ref().and_then(|json| model.value(json).member("_id")) else { return Ok(None) };
        let id = if model.is_bson() {
            DocumentId::of_value(&value)
        } else {
            DocumentId::of_string(&model.value(&numeric_id::of(value)).text())
        };
        Ok(Some(id?.as_str().to_owned()))
    };
    let min = stored_id(&bounds.min)?;
    let max = stored_id(&bounds.max)?;
    if max.is_some() && min >= max {
        return Err(empty_range());
    }

    let from = min.map_or(Bound::Unbounded, Bound::Included);
    let to = max.map_or(Bound::Unbounded, Bound::Excluded);
    let documents =
        reader.source.documents(from.as_ref().map(String::as_str), to.as_ref().map(String::as_str), Order::Ascending);
    let reader = reader.clone();
    let hits = documents.map(move |found| {
        let found = found?;
        reader.charge(SCAN_COST)?;
        reader.count_documents(1, found.body.len());
        Ok(Hit { id: found.id, body: Some(found.body), ..Hit::default() })
    });
    Ok((Box::new(hits), Access::Documents { ids: [(from, to)].into(), order: None }))
}

fn key_range(reader: &Reader, bounds: &KeyBounds, parts: &[SortPart], collation: &Collation) -> Result<KeyRange> {
    let encode = |json: &Vec<u8>| key(reader.source.model().value(json), parts, collation);
    let from = bounds.min.as_ref().map(encode).transpose()?.unwrap_or_default();
    let to = bounds.max.as_ref().map(encode).transpose()?;
    if to.as_ref().is_some_and(|to| from >= *to) {
        return Err(empty_range());
    }
    Ok((from, to))
}

fn key(bound: Value<'_>, parts: &[SortPart], collation: &Collation) -> Result<Vec<u8>> {
    let paths: Vec<_> = parts.iter().map(|part| part.path.text()).collect();
    if !bound.members().map(|(name, _)| name).eq(paths.iter().copied()) {
        return Err(Error::bad_request(format!("min and max need the paths of the index: {}", paths.join(", "))));
    }

    let mut key = Vec::new();
    for (part, (_, value)) in parts.iter().zip(bound.members()) {
        collation.push_key(&mut key, Some(&value), part.is_descending, bound.model());
    }
    // Longer keys are stored with a hash in place of their end.
    if key.len() > KEY_PREFIX_BYTES {
        return Err(Error::bad_request(format!("min or max exceeds {KEY_PREFIX_BYTES} bytes as a key: use a filter")));
    }
    Ok(key)
}

fn empty_range() -> Error {
    Error::bad_request("min must come before max in the order of the index")
}
