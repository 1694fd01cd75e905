//! Correlated subqueries. The plan runs once for each combination of arguments, and its joins keep their hash tables
//! between the runs.

use std::collections::HashMap;
use std::sync::Arc;

use bytes::Bytes;

use super::context::{Executor, StartPlan};
use super::row::{Row, Rows};
use crate::document::ValueModel;
use crate::document::value::compose::{self, ObjectWriter};
use crate::error::{Error, Result};
use crate::query::logical::{Extension, Invocation, Plan};
use crate::query::memory::{Reservation, RowMemory};

/// The memory for results whose arguments may recur.
const MAX_CACHED_BYTES: usize = 8 << 20;
/// The memory of a cached result, beyond its text and that of its arguments.
const ENTRY_BYTES: usize = 160;

/// Appends a column to each row.
pub(super) fn extend(extension: Arc<Extension<Plan>>, input: Rows, mut evaluator: Evaluator) -> Rows {
    Box::new(input.map(move |row| {
        let mut columns = row?.into_columns();
        columns.push(evaluator.value(&extension, &columns)?);
        Ok(Row::Columns(columns))
    }))
}

/// Computes the values of one [`Extension`].
pub(super) struct Evaluator {
    executor: Executor,
    start: StartPlan,
    cache: HashMap<Bytes, Bytes>,
    cache_memory: Reservation,
    held: RowMemory,
}

impl Evaluator {
    pub fn new(executor: &Executor, start: StartPlan, cache_memory: Reservation) -> Evaluator {
        let held = RowMemory::new(&executor.budget);
        Evaluator { executor: executor.clone(), start, cache: HashMap::new(), cache_memory, held }
    }

    pub fn value(&mut self, extension: &Extension<Plan>, row: &[Bytes]) -> Result<Bytes> {
        match extension {
            Extension::Null => Ok(Bytes::new()),
            Extension::Parameters => Ok(self.executor.parameters.clone()),
            Extension::Subquery { guard: Some(guard), .. } if !guard.holds_for_row(row)? => Ok(Bytes::new()),
            Extension::Subquery { invocation, is_exists, .. } => self.result(invocation, *is_exists, row),
        }
    }

    fn result(&mut self, invocation: &Invocation<Plan>, is_exists: bool, row: &[Bytes]) -> Result<Bytes> {
        let arguments = arguments(invocation, row)?;
        if let Some(known) = self.cache.get(&arguments) {
            return Ok(known.clone());
        }

        let mut rows = invoke(invocation, arguments.clone(), &self.executor, self.start)?;
        let value = if is_exists {
            Bytes::from(if rows.next().transpose()?.is_some() { "true" } else { "false" })
        } else {
            only_value(rows.map(|row| row.map(Row::into_document)), invocation.plan.pipeline.model)?
        };
        self.held.hold(value.len())?;

        let bytes = arguments.len() + value.len() + ENTRY_BYTES;
        if self.cache_memory.bytes() + bytes <= MAX_CACHED_BYTES && self.cache_memory.try_grow(bytes)? {
            self.cache.insert(arguments, value.clone());
        } else {
            // Equal arguments are often adjacent, so recent results are worth more than the first ones.
            self.cache = HashMap::new();
            self.cache_memory.clear();
        }
        Ok(value)
    }
}

/// The arguments for a row, as an object.
pub(super) fn arguments(invocation: &Invocation<Plan>, row: &[Bytes]) -> Result<Bytes> {
    let mut out = Vec::with_capacity(32);
    let mut object = ObjectWriter::new(&mut out);
    for (name, argument) in &invocation.arguments {
        if let Some(value) = argument.evaluate_row(row)? {
            let out = object.key(name);
            out.extend_from_slice(&value);
            compose::check_object_length(out.len())?;
        }
    }
    object.end();
    Ok(out.into())
}

pub(super) fn invoke(
    invocation: &Invocation<Plan>,
    arguments: Bytes,
    executor: &Executor,
    start: StartPlan,
) -> Result<Rows> {
    executor.budget.step()?;
    start(Plan::clone(&invocation.plan), &Executor { parameters: arguments, ..executor.clone() })
}

/// The first column of the only row as JSON, or `null` without a row.
///
/// # Errors
/// `bad_request` if there is a second row; those of `rows`.
pub fn only_value(mut rows: impl Iterator<Item = Result<Bytes>>, model: ValueModel) -> Result<Bytes> {
    let Some(row) = rows.next().transpose()? else { return Ok(Bytes::from("null")) };
    if rows.next().transpose()?.is_some() {
        return Err(Error::bad_request(
            "a subquery that is used as a value returned more than one row: use IN, an aggregate or LIMIT 1",
        ));
    }

    let first = model.value(&row).members().next();
    Ok(first.map_or(Bytes::from("null"), |(_, value)| Bytes::copy_from_slice(&value)))
}
