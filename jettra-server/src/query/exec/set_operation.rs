//! `INTERSECT` and `EXCEPT`. Both sides are sorted together, so the result is in the order of its values.

use std::sync::Arc;

use super::context::{Executor, StartPlan};
use super::row::{self, Row, Rows};
use crate::error::Result;
use crate::query::logical::{Plan, SetOperation};
use crate::query::memory::{Reservation, Sorter};

pub(super) fn run(
    spec: Arc<SetOperation<Plan>>,
    input: Rows,
    executor: &Executor,
    start: StartPlan,
    memory: Reservation,
) -> Result<Rows> {
    let key_of = |row: &Row| spec.key.of(spec.other.pipeline.model.value(row.document()), executor.collation());

    // The sort is stable, so among equal rows those of the other side come first. They have no payload.
    let mut sorter = Sorter::new(memory, None);
    for row in start(spec.other.clone(), executor)? {
        sorter.push(&key_of(&row?), &[])?;
    }
    for row in input {
        let row = row?;
        debug_assert!(!row.document().is_empty());
        sorter.push(&key_of(&row), row.document())?;
    }

    let mut records = sorter.finish()?;
    let mut key = Vec::new();
    let mut other_rows = 0_u64;
    let mut own_rows = 0_u64;
    Ok(row::from_fn(move || {
        while let Some(record) = records.next().transpose()? {
            if record.key() != key {
                record.key().clone_into(&mut key);
                other_rows = 0;
                own_rows = 0;
            }
            if record.payload().is_empty() {
                other_rows += 1;
                continue;
            }

            own_rows += 1;
            let is_paired = own_rows <= other_rows;
            if is_paired == spec.is_intersection && (own_rows == 1 || !spec.is_distinct) {
                return Ok(Some(Row::Document(record.into_payload())));
            }
        }
        Ok(None)
    }))
}
