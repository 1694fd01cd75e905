//! The rows of `VALUES` and of the tables in `WITH`.

use std::collections::HashSet;
use std::sync::Arc;

use bytes::Bytes;

use super::context::{Executor, StartPlan};
use super::row::{self, Row, Rows};
use crate::error::{Error, Result};
use crate::query::logical::{Computed, Plan, Recursion};
use crate::query::memory::{Consumer, Reservation, Sorter, Table};

/// The iterations of one recursion that may return rows.
const MAX_ITERATIONS: usize = 10_000;
/// The rows of all those iterations. A cycle in the data can double their number each time.
const MAX_RECURSIVE_ROWS: usize = 1_000_000;
/// The memory of an entry in the set of rows, beyond its key.
const ENTRY_BYTES: usize = 48;

pub(super) fn run(computed: &Computed<Plan>, executor: &Executor, start: StartPlan) -> Result<Rows> {
    match computed {
        Computed::Constant(rows) => Ok(constant(rows.clone())),
        Computed::Shared(plan, stored) => {
            if let Some(table) = stored.get() {
                return Ok(read(table, executor));
            }

            let mut rows = Sorter::new(executor.budget.reservation(Consumer::Named("WITH")), None);
            for row in start(Plan::clone(plan), executor)? {
                rows.push(&Table::LIST, row?.document())?;
            }
            let table = Table::new(rows)?;
            Ok(read(stored.get_or_init(|| table), executor))
        }
        Computed::Recursive(spec) => {
            let mut iteration = Iteration::first(spec.clone(), executor.clone(), start)?;
            Ok(row::from_fn(move || iteration.next_row()))
        }
        Computed::WorkingTable(number) => {
            let table = executor.working_tables.get(number);
            Ok(read(table.ok_or_else(|| Error::internal("a recursion has no working table"))?, executor))
        }
    }
}

pub(super) fn constant(rows: Arc<[Bytes]>) -> Rows {
    Box::new((0..rows.len()).map(move |n| Ok(Row::Document(rows[n].clone()))))
}

fn read(table: &Arc<Table>, executor: &Executor) -> Rows {
    let budget = executor.budget.clone();
    Box::new(table.get(Table::LIST).map(move |row| budget.step().and(row).map(Row::Document)))
}

/// A running recursion. It returns each row as soon as it has it, so `LIMIT` can end one that has no end of its own.
struct Iteration {
    spec: Arc<Recursion<Plan>>,
    executor: Executor,
    start: StartPlan,
    rows: Rows,
    /// The working table of the next iteration; `None` while it is empty.
    produced: Option<Sorter>,
    /// 0 for the anchor.
    number: usize,
    recursive_rows: usize,
    seen: HashSet<Box<[u8]>>,
    /// Covers `seen`.
    memory: Reservation,
}

impl Iteration {
    fn first(spec: Arc<Recursion<Plan>>, executor: Executor, start: StartPlan) -> Result<Iteration> {
        let rows = start(spec.anchor.clone(), &executor)?;
        let memory = executor.budget.reservation(Consumer::Named("WITH RECURSIVE"));
        Ok(Iteration {
            spec,
            executor,
            start,
            rows,
            produced: None,
            number: 0,
            recursive_rows: 0,
            seen: HashSet::new(),
            memory,
        })
    }

    fn next_row(&mut self) -> Result<Option<Row>> {
        loop {
            while let Some(row) = self.rows.next().transpose()? {
                if self.spec.is_distinct && !self.is_new(&row)? {
                    continue;
                }
                self.count_row()?;

                let produced = self.produced.get_or_insert_with(|| Sorter::new(self.memory.sibling(), None));
                produced.push(&Table::LIST, row.document())?;
                return Ok(Some(row));
            }

            // The operators release their memory before the next ones take theirs.
            self.rows = Box::new(std::iter::empty());
            let Some(produced) = self.produced.take() else { return Ok(None) };
            self.executor.working_tables.insert(self.spec.number, Table::new(produced)?);
            self.number += 1;
            self.rows = (self.start)(self.spec.step.clone(), &self.executor)?;
        }
    }

    fn is_new(&mut self, row: &Row) -> Result<bool> {
        let key = self.spec.key.of(self.spec.step.pipeline.model.value(row.document()), self.executor.collation());
        let bytes = key.len() + ENTRY_BYTES;
        let is_new = self.seen.insert(key.into());
        if is_new && !self.memory.try_grow(bytes)? {
            self.memory.grow(bytes)?;
        }
        Ok(is_new)
    }

    fn count_row(&mut self) -> Result<()> {
        self.recursive_rows += usize::from(self.number > 0);
        let limit = if self.number > MAX_ITERATIONS {
            format!("{MAX_ITERATIONS} iterations")
        } else if self.recursive_rows > MAX_RECURSIVE_ROWS {
            format!("{MAX_RECURSIVE_ROWS} rows")
        } else {
            return Ok(());
        };
        Err(Error::too_large(format!(
            "WITH RECURSIVE has not ended after {limit}: add a condition that ends it, or use UNION if the data has cycles"
        )))
    }
}
