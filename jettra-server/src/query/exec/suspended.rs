//! A query that is read in batches, and holds no thread between them.

use bytes::Bytes;

use super::build::run;
use super::context::Executor;
use crate::error::{Error, Result};
use crate::query::logical::Plan;
use crate::query::memory::{Budget, Consumer, Record, RunRecords};
use crate::query::source::Items;

/// The memory of a cursor without its operands and rows, and likewise the read buffer of a spilled one.
const CURSOR_BYTES: usize = 4 << 10;

/// A running query. It owns its snapshot, and no part of it runs twice.
pub struct Resumable {
    remaining: Remaining,
    budget: Budget,
    /// Whether the query has given up its working memory.
    is_suspended: bool,
}

enum Remaining {
    /// The operators, and the row that showed that they have not ended.
    Running {
        rows: std::iter::Peekable<Items<Bytes>>,
        plan_bytes: usize,
    },
    Spilled(RunRecords),
}

impl Resumable {
    /// Starts a plan.
    ///
    /// # Errors
    /// As [`run`].
    pub fn start(plan: Plan, executor: &Executor) -> Result<Resumable> {
        let remaining = Remaining::Running { plan_bytes: plan.memory(), rows: run(plan, executor)?.peekable() };
        Ok(Resumable { remaining, budget: executor.budget.clone(), is_suspended: false })
    }

    pub fn budget(&self) -> &Budget {
        &self.budget
    }

    /// Whether another row or an error follows. This may compute that row.
    pub fn has_next(&mut self) -> bool {
        match &mut self.remaining {
            Remaining::Running { rows, .. } => rows.peek().is_some(),
            Remaining::Spilled(records) => !records.is_empty(),
        }
    }

    /// Prepares the query to wait for its client, together with the rows that were read ahead. If the pool has no room
    /// for the operators, the query runs to its end and all of those rows are spilled.
    ///
    /// # Errors
    /// As [`run`]; `busy` if not even a spilled cursor fits.
    pub fn suspend(&mut self, buffered: &mut Vec<Bytes>, has_priority: bool) -> Result<()> {
        if let Remaining::Running { rows, plan_bytes } = &mut self.remaining {
            let next = rows.peek().and_then(|row| row.as_ref().ok());
            let row_bytes: usize = buffered.iter().chain(next).map(Bytes::len).sum();
            let bytes = CURSOR_BYTES + *plan_bytes + row_bytes + self.budget.read_ahead_bytes();
            if self.budget.try_suspend(bytes, has_priority) {
                self.is_suspended = true;
                return Ok(());
            }
            let mut run = self.budget.reservation(Consumer::Named("the cursor")).spill()?;
            buffered.drain(..).map(Ok).chain(rows).try_for_each(|row| run.push(&[], &row?))?;
            self.remaining = Remaining::Spilled(run.finish()?.records(0, CURSOR_BYTES));
        }
        if self.budget.try_suspend(CURSOR_BYTES + buffered.iter().map(Bytes::len).sum::<usize>(), has_priority) {
            return Ok(());
        }
        Err(Error::busy("open cursors use all of their memory: close some, or raise QueryMemoryBytes"))
    }

    /// Whether the remaining rows are on disk.
    pub fn is_spilled(&self) -> bool {
        matches!(self.remaining, Remaining::Spilled(_))
    }
}

impl Iterator for Resumable {
    type Item = Result<Bytes>;

    fn next(&mut self) -> Option<Self::Item> {
        if std::mem::take(&mut self.is_suspended)
            && let Err(error) = self.budget.cover_rows()
        {
            return Some(Err(error));
        }
        match &mut self.remaining {
            Remaining::Running { rows, .. } => rows.next(),
            Remaining::Spilled(records) => Some(records.next()?.map(Record::into_payload)),
        }
    }
}
