//! Semi-join reduction: collects the input of a join, and builds the hash table for its keys only.
//!
//! The number of keys is then known exactly. Few are found by one pass over an index, and many by a scan. Either way a
//! small input never needs the memory for a large collection.

use std::collections::HashSet;

use bytes::Bytes;

use super::candidates::{Candidates, Hash, MIN_LOOKUPS};
use crate::document::{Filter, Sort};
use crate::error::Result;
use crate::query::exec::row::{Row, Rows};
use crate::query::logical::{Foreign, ForeignCollection, JoinKey};
use crate::query::memory::Reservation;

/// The memory of a collected row and of its hash, beyond its columns.
const ROW_BYTES: usize = 96;
/// The memory of a value in a filter and in the plan of its scan, beyond its text.
const VALUE_BYTES: usize = 256;
/// Fewer rows are looked up one by one.
const MIN_ROWS: usize = 16;
/// A scan reads this many documents in the time in which an index finds those of one key.
const DOCUMENTS_PER_KEY: u64 = 8;
/// The values in one filter.
const MAX_VALUES: u64 = 50_000;

/// Prepares `candidates` for the rows of `input`, and returns those rows.
pub(super) fn prepare(candidates: &mut Candidates, mut input: Rows) -> Result<Rows> {
    let join = candidates.join.clone();
    let (Foreign::Collection(collection), [_, ..]) = (&join.foreign, &join.keys[..]) else { return Ok(input) };
    let Some(source) = candidates.executor.collections.for_estimates(collection.name.as_str()) else {
        return Ok(input);
    };
    let documents = source.estimated_count();

    let mut memory = candidates.memory.sibling();
    let mut rows = Vec::new();
    let mut wanted: HashSet<Hash> = HashSet::new();
    let mut packed = Vec::new();
    while let Some(row) = input.next().transpose()? {
        wanted.extend(candidates.hash(row.columns(), |key| &key.local)?);
        packed.clear();
        row.pack(&mut packed);
        rows.push(Bytes::copy_from_slice(&packed));

        if !memory.try_grow(packed.len() + ROW_BYTES)? {
            return Ok(Box::new(replay(rows, memory).chain(input)));
        }
        // The collection is the smaller side. A transaction still records a few lookups more precisely than a scan.
        if rows.len() as u64 > documents.max(MIN_LOOKUPS) {
            candidates.build_table(None, None)?;
            return Ok(Box::new(replay(rows, memory).chain(input)));
        }
    }
    drop(input);

    let is_observed = candidates.executor.collections.is_observed(collection.name.as_str());
    let min_rows = if is_observed { MIN_LOOKUPS as usize } else { MIN_ROWS };
    if wanted.is_empty() || (candidates.is_indexed && rows.len() < min_rows) {
        return Ok(replay(rows, memory));
    }

    let mut probe_memory = memory.sibling();
    let is_selective = candidates.is_indexed && !is_observed && wanted.len() as u64 <= documents / DOCUMENTS_PER_KEY;
    let probe = if is_selective { probe(candidates, collection, &rows, &mut probe_memory)? } else { None };
    candidates.build_table(probe, Some(&wanted))?;
    Ok(replay(rows, memory))
}

/// A filter on one key: preferably one with an index of its own, and then the one with the most values.
fn probe(
    candidates: &Candidates,
    collection: &ForeignCollection,
    rows: &[Bytes],
    memory: &mut Reservation,
) -> Result<Option<Filter>> {
    let model = collection.filter.model();
    let mut choices = Vec::new();
    for key in candidates.join.keys.iter().filter(|key| key.field.is_some()) {
        let mut values = HashSet::new();
        for row in rows {
            memory.budget().step()?;
            let row = Row::unpack(row);
            let Some(value) = key.local.evaluate_row(row.columns())? else { continue };
            if values.insert(value.to_vec())
                && (values.len() as u64 > MAX_VALUES || !memory.try_grow(3 * value.len() + VALUE_BYTES)?)
            {
                return Ok(None);
            }
        }

        let example = key.probe([model.value(JoinKey::EXAMPLE)]);
        let has_index =
            candidates.executor.access(collection.name.as_str(), &example, &Sort::by_id(model))?.is_narrowed;
        choices.push((has_index, values, key));
    }

    let best = choices.iter().max_by_key(|(has_index, values, _)| (*has_index, values.len()));
    Ok(best.map(|(_, values, key)| key.probe(values.iter().map(|value| model.value(value)))))
}

fn replay(rows: Vec<Bytes>, mut memory: Reservation) -> Rows {
    Box::new(rows.into_iter().map(move |row| {
        memory.shrink(row.len() + ROW_BYTES);
        memory.budget().step().map(|()| Row::unpack(&row))
    }))
}
