//! Commits one part of a split update in small commands while other clients are active.
//!
//! The search for a part may sort a whole index range, so parts stay large. Each write is conditional on the revision
//! that the search read, and so can be committed without the others.

use tokio::time::Instant;

use super::update_spec::{PendingPart, UpdateResult};
use crate::error::{Cause, Result};
use crate::query::Cursor;
use crate::service::activity::contention_log::Delay;
use crate::service::activity::tracker::Tracked;
use crate::service::context::Context;
use crate::service::shared::Service;
use crate::state::{Command, Op};
use crate::sys::scheduler::LogJob;

/// A slice was rejected. The caller searches again, and commits the next part as one command.
pub(in crate::service) struct Interruption {
    /// The last document that was written, if any.
    pub after: Option<Cursor>,
    /// The size of that next part.
    pub documents: usize,
}

impl PendingPart {
    /// Proposes the writes in order. `applied` gets the result of each command.
    pub async fn commit(
        self,
        service: &Service,
        context: &Context,
        operation: &Tracked,
        steps: &mut LogJob,
        applied: &mut impl FnMut(UpdateResult),
    ) -> Result<Option<Interruption>> {
        debug_assert_eq!(self.writes.len(), self.positions.len());
        let mut writes = self.writes.into_iter();
        let mut written = 0;

        while writes.len() > 0 {
            operation.switch.check()?;
            let limit = steps.limit(service.cluster.state()?.applied().rev);
            let count = limit.unwrap_or(usize::MAX).min(writes.len());
            let previous = self.positions[..written].last();
            let matched_before = previous.map_or(0, |position| position.matched);
            let is_last = count == writes.len();
            let matched_after = if is_last { self.matched } else { self.positions[written + count - 1].matched };
            let matched = matched_after - matched_before;

            let op = Op::Amend { matched, writes: writes.by_ref().take(count).collect(), search: None, returned: None };
            let started = Instant::now();
            let done = self.writing.send(service, context, &context.renewed(service).call, &Command::new(op)).await?;
            steps.note_own_requests(1);

            let is_conflict = done.outcome.result.as_ref().is_err_and(|error| error.has_cause(Cause::RevisionMismatch));
            operation.add_delay(Delay { conflicts: is_conflict.into(), waited: done.waited });
            if done.outcome.result.is_err() {
                // Unique keys and references are checked at the end of a command, so the rest may succeed as a whole.
                let documents = if is_conflict { matched } else { self.matched - matched_before };
                let after = previous.map(|position| position.cursor.clone());
                return Ok(Some(Interruption { after, documents: documents as usize }));
            }

            applied(UpdateResult::of_outcome(done.outcome, done.index)?);
            operation.add_returned(matched);
            written += count;
            steps.job.advance(matched);
            steps.rest(started.elapsed(), limit).await;
        }
        Ok(None)
    }
}
