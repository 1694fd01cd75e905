//! A query that is read in batches, and holds no thread between them.

use bytes::Bytes;

use super::build::{prepare, run_prepared};
use super::context::Executor;
use super::seek::Seek;
use crate::error::{Error, Result};
use crate::query::Database;
use crate::query::logical::Plan;
use crate::query::memory::{Budget, Consumer, Record, RunRecords};
use crate::query::source::Items;

/// The memory of a cursor without its operands and rows, and likewise the read buffer of a spilled one.
const CURSOR_BYTES: usize = 4 << 10;

/// The same for a cursor that keeps only its position.
const POSITION_BYTES: usize = 2 << 10;
/// A cursor up to this size gains little from dropping its operators.
const SMALL_CURSOR_BYTES: usize = 16 << 10;

/// A running query. It owns its snapshot.
pub struct Resumable {
    remaining: Remaining,
    budget: Budget,
    plan_bytes: usize,
    /// Whether the query has given up its working memory.
    is_suspended: bool,
}

enum Remaining {
    /// The operators, and the row that showed that they have not ended.
    Running {
        rows: std::iter::Peekable<Items<Bytes>>,
        /// The other form of the query, if it has one, and the rows that the operators have returned.
        seek: Option<Box<Seek>>,
        returned: usize,
    },
    Positioned(Box<Seek>),
    Spilled(RunRecords),
}

impl Resumable {
    /// Starts a plan. With its `database`, an idle scan may give up its read-ahead and read those documents again.
    pub fn start(mut plan: Plan, executor: &Executor, database: Option<&Database>) -> Result<Resumable> {
        let stored =
            |name: &str| database.filter(|database| !database.is_view(name)).map(|database| database.source(name));
        let plan_bytes = plan.memory();
        // This moves the first filter, sort and limit of a pipeline into its scan.
        let executor = &prepare(&mut plan, executor);

        // A position is of no use without its plan, whereas spilled rows are.
        let is_small = POSITION_BYTES + plan_bytes <= SMALL_CURSOR_BYTES;
        let seek = is_small.then(|| Seek::of(&plan, executor, stored)).flatten().map(Box::new);

        let remaining = Remaining::Running { rows: run_prepared(plan, executor)?.peekable(), seek, returned: 0 };
        Ok(Resumable { remaining, budget: executor.budget.clone(), plan_bytes, is_suspended: false })
    }

    pub fn budget(&self) -> &Budget {
        &self.budget
    }

    /// Whether another row or an error follows. This may compute that row.
    pub fn has_next(&mut self) -> bool {
        match &mut self.remaining {
            Remaining::Running { rows, .. } => rows.peek().is_some(),
            Remaining::Positioned(seek) => seek.has_next(),
            Remaining::Spilled(records) => !records.is_empty(),
        }
    }

    /// Prepares the query to wait for its client, together with the rows that were read ahead. If memory is short, a scan
    /// keeps only its position. Any other query runs to its end, and all of those rows are spilled.
    ///
    /// # Errors
    /// As [`run_prepared`]; `busy` if not even such a cursor fits.
    pub fn suspend(&mut self, buffered: &mut Vec<Bytes>, has_priority: bool) -> Result<()> {
        if let Remaining::Running { rows, seek, returned } = &mut self.remaining {
            let next = rows.peek().and_then(|row| row.as_ref().ok());
            let row_bytes: usize = buffered.iter().chain(next).map(Bytes::len).sum();
            let bytes = CURSOR_BYTES + self.plan_bytes + row_bytes + self.budget.read_ahead_bytes();

            let can_seek = seek.is_some() && !self.budget.has_operator_state(SMALL_CURSOR_BYTES);
            let should_seek = can_seek && bytes > SMALL_CURSOR_BYTES && self.budget.has_many_cursors();
            if !should_seek && self.budget.try_suspend(bytes, has_priority) {
                self.is_suspended = true;
                return Ok(());
            }

            self.remaining = match seek.take().filter(|_| can_seek) {
                Some(mut seek) => {
                    seek.skip_rows(*returned - std::mem::take(buffered).len());
                    Remaining::Positioned(seek)
                }
                None => {
                    let mut run = self.budget.reservation(Consumer::Named("the cursor")).spill()?;
                    buffered.drain(..).map(Ok).chain(rows).try_for_each(|row| run.push(&[], &row?))?;
                    Remaining::Spilled(run.finish()?.records(0, CURSOR_BYTES))
                }
            };
        }

        let own_bytes = match &mut self.remaining {
            Remaining::Positioned(seek) => seek.suspend().map(|()| POSITION_BYTES + self.plan_bytes)?,
            _ => CURSOR_BYTES,
        };
        if self.budget.try_suspend(own_bytes + buffered.iter().map(Bytes::len).sum::<usize>(), has_priority) {
            return Ok(());
        }
        Err(Error::busy("open cursors use all of their memory: close some, or raise QueryMemoryBytes"))
    }

    /// Whether the query has given up its operators for lack of memory, and so should not read ahead.
    pub fn is_compact(&self) -> bool {
        !matches!(self.remaining, Remaining::Running { .. })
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
            Remaining::Running { rows, returned, .. } => rows.next().inspect(|_| *returned += 1),
            Remaining::Positioned(seek) => seek.next_row().transpose(),
            Remaining::Spilled(records) => Some(records.next()?.map(Record::into_payload)),
        }
    }
}
