//! SQL's join: one row for each matching pair, in the order of the input.

use std::sync::Arc;

use bytes::Bytes;

use super::context::Executor;
use super::join_table::JoinTable;
use super::row::{self, Row, Rows};
use crate::document::{Sort, numeric_id};
use crate::error::Result;
use crate::query::logical::{Join, Scan};
use crate::query::memory::Reservation;
use crate::query::source::Items;

/// After this many index lookups, the foreign collection is read into a table if that fits into memory.
const MAX_INDEX_LOOKUPS: usize = 1_000;

/// Whether an index finds the matches of a row.
///
/// # Errors
/// Those of planning a scan.
pub fn is_indexed(join: &Join, executor: &Executor) -> Result<bool> {
    // An index that finds a string under the collation finds every value.
    let model = join.filter.model();
    let (probe, sort) = (join.probe(model.value(b"\"a\"")), Sort::by_id(model));
    Ok((join.field.is_id() && executor.collation().is_simple())
        || executor.access(join.collection.as_str(), &probe, &sort)?.is_narrowed)
}

pub(super) fn run(join: Arc<Join>, input: Rows, executor: Executor, memory: Reservation) -> Result<Rows> {
    let is_indexed = is_indexed(&join, &executor)?;
    let mut foreign = Foreign { join, executor, memory, is_indexed, lookups: 0, table: None };
    Ok(Box::new(input.flat_map(move |row| row::or_error(row.and_then(|row| foreign.pairs(row))))))
}

/// The foreign side of a join.
struct Foreign {
    join: Arc<Join>,
    executor: Executor,
    memory: Reservation,
    is_indexed: bool,
    lookups: usize,
    table: Option<JoinTable>,
}

impl Foreign {
    fn pairs(&mut self, row: Row) -> Result<Rows> {
        let (mut candidates, join, budget) =
            (self.candidates(&row)?.fuse(), self.join.clone(), self.executor.budget.clone());
        let mut needs_row = join.is_outer;
        Ok(row::from_fn(move || {
            for candidate in &mut candidates {
                budget.step()?;
                let pair = row.extended(candidate?);
                if join.condition.holds_for_row(pair.columns())? {
                    needs_row = false;
                    return Ok(Some(pair));
                }
            }
            Ok(std::mem::take(&mut needs_row).then(|| row.extended(Bytes::new())))
        }))
    }

    fn candidates(&mut self, row: &Row) -> Result<Items<Bytes>> {
        let (join, model) = (&*self.join, self.join.filter.model());
        let Some(value) = join.value.evaluate_row(row.columns())? else { return Ok(Box::new(std::iter::empty())) };
        let scan = |filter| self.executor.scan(&Scan::new(join.collection.as_str(), filter));
        if self.lookups == if self.is_indexed { MAX_INDEX_LOOKUPS } else { 0 } {
            let (documents, memory) = (scan(join.filter.clone())?, self.memory.sibling());
            self.table = JoinTable::build(
                documents,
                model,
                self.executor.collation(),
                memory,
                !self.is_indexed,
                |document, add| match join.field.value(document) {
                    Some(key) if join.is_value_id => add(Some(&numeric_id::of(key)), &document),
                    Some(key) => add(Some(&key), &document),
                    None => Ok(()),
                },
            )?;
        }
        self.lookups += 1;
        Ok(match &self.table {
            Some(table) => table.candidates(Some(&value)),
            None => Box::new(scan(join.probe(model.value(&value)))?.map(|found| Ok(found?.body))),
        })
    }
}
