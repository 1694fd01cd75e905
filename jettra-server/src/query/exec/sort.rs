//! Sorts and samples. Their output has only the first column of each row.

use std::sync::Arc;

use super::context::Executor;
use super::row::{self, Row, Rows};
use crate::document::ValueModel;
use crate::document::geo::float_json;
use crate::document::projection::metadata::{self, Meta, MetaSet};
use crate::document::value::order_key;
use crate::error::Result;
use crate::query::logical::{OrderKey, SortKey};
use crate::query::memory::{Reservation, Sorter};
use crate::sys::random::{fresh_seed, next_random};

pub(super) fn run(
    mut by: SortKey,
    limit: Option<usize>,
    input: Rows,
    model: ValueModel,
    executor: &Executor,
    memory: Reservation,
    wanted: MetaSet,
) -> Result<Rows> {
    let (mut sorter, mut key) = (Sorter::new(memory, limit), Vec::new());
    let metadata = if let SortKey::Paths(sort) = &by { sort.parts.iter().find_map(Meta::of_sort) } else { None };
    for row in input {
        let row = row?;
        metadata.map(|meta| meta.of(model.value(row.document()))).transpose()?;
        key.clear();
        match &mut by {
            SortKey::Paths(sort) if executor.has_stable_sorts => sort.push_values(&mut key, row.document()),
            SortKey::Paths(sort) => {
                sort.push_values(&mut key, row.document());
                order_key::push(&mut key, model.value(row.document()).member("_id").as_deref(), false, model);
            }
            SortKey::Value => executor.collation().push_key(&mut key, Some(row.document()), false, model),
            SortKey::Appended => key.extend_from_slice(row.columns().last().map_or(&[], |key| key)),
            SortKey::Random { seed } => {
                let state = seed.get_or_insert_with(fresh_seed);
                key.extend_from_slice(&next_random(state).to_be_bytes());
            }
        }
        sorter.push(&key, row.document())?;
    }

    if matches!(by, SortKey::Random { .. }) && wanted.has(Meta::Random) {
        return with_ranks(sorter, model);
    }
    documents(sorter)
}

/// The documents of a sample, each with a rank. The ranks fall from 1 to 0.
fn with_ranks(sorter: Sorter, model: ValueModel) -> Result<Rows> {
    Ok(Box::new(sorter.finish()?.map(move |record| {
        let record = record?;
        let draw = record.key().first_chunk().copied().map_or(0, u64::from_be_bytes);
        let rank = (!draw >> 11) as f64 / (1_u64 << 53) as f64;
        Ok(Row::Document(metadata::set(record.into_payload(), Meta::Random, &float_json(rank, model))))
    })))
}

pub(super) fn documents(sorter: Sorter) -> Result<Rows> {
    Ok(Box::new(sorter.finish()?.map(|record| Ok(Row::Document(record?.into_payload())))))
}

/// The sort key of `ORDER BY` for a row.
pub(super) fn sql_key(order: &[OrderKey], row: &Row, model: ValueModel) -> Result<Vec<u8>> {
    let mut key = Vec::new();
    let mut has_null = false;
    for term in order {
        has_null |= term.push(&mut key, row.columns(), model)?;
    }
    if has_null && model.is_json() {
        // Ties have the order that an index gives them.
        key.extend(
            order
                .iter()
                .map(|term| term.presence(row.document(), model))
                .collect::<Option<Vec<_>>>()
                .unwrap_or_default(),
        );
    }
    Ok(key)
}

/// Sorts each run of rows that are equal up to a NULL before the last term. Other rows are in order already.
pub(super) fn null_runs(
    order: Arc<[OrderKey]>,
    limit: Option<usize>,
    input: Rows,
    model: ValueModel,
    memory: Reservation,
) -> Rows {
    let (mut input, mut run) = (input.peekable(), Box::new(std::iter::empty()) as Rows);
    row::from_fn(move || {
        if let Some(row) = run.next() {
            return row.map(Some);
        }
        let Some(first) = input.next().transpose()? else { return Ok(None) };
        let prefix = key_up_to_null(&order, &first, model);
        if prefix.is_none() {
            return Ok(Some(first));
        }
        // An error belongs to the run, which must not be returned in part.
        let belongs =
            |next: &Result<Row>| !next.as_ref().is_ok_and(|next| key_up_to_null(&order, next, model) != prefix);
        let mut sorter = Sorter::new(memory.sibling(), limit);
        for row in std::iter::once(Ok(first)).chain(std::iter::from_fn(|| input.next_if(belongs))) {
            let row = row?;
            sorter.push(&sql_key(&order, &row, model)?, row.document())?;
        }
        run = documents(sorter)?;
        run.next().transpose()
    })
}

fn key_up_to_null(order: &[OrderKey], row: &Row, model: ValueModel) -> Option<Vec<u8>> {
    let mut key = Vec::new();
    // The terms are fields, which cannot fail.
    let has_null = order.split_last()?.1.iter().any(|term| term.push(&mut key, row.columns(), model).unwrap_or(false));
    has_null.then_some(key)
}
