//! Completes a batch: counts its documents, or after a failure writes the acceptable ones in smaller steps.

use std::collections::VecDeque;

use jettra_client::wire::ErrorCode;
use tokio::runtime::Handle;

use super::{BATCH, Loader, Mode, NumberedDocument, excerpt};
use crate::document::extended::id::for_client;
use crate::error::{Cause, Error, Result};
use crate::service::catalog::rules::may_link_documents;
use crate::service::job::slice_size;
use crate::state::{CommandResult, Outcome, is_operation_error};

/// The minimum number of documents in a step to which rejections can shrink a batch.
const MIN_STEP_DOCUMENTS: usize = 16;
/// After this many documents were sent in rejected commands for one batch, the documents before a rejected one are no
/// longer retried as a single command.
const MAX_REJECTED_DOCUMENTS: usize = 16 * BATCH;

/// The documents of a rejected batch, in order. Those with an error are reported instead of retried.
type RetryQueue = VecDeque<(NumberedDocument, Option<Error>)>;

impl Loader {
    /// While other clients write, writes `batch` in slices. It retains the last slice, or everything from a rejected one on:
    /// unique keys and references are checked at the end of a command, so that remainder may succeed as a whole.
    #[allow(clippy::disallowed_methods, reason = "imports are not simulated")]
    pub(super) fn write_slices(&mut self, batch: &mut Vec<NumberedDocument>) -> Result<()> {
        debug_assert!(self.under_way.is_none());
        while let Some(size) = slice_size(&self.service.cluster, &self.place)? {
            let count = size.fitting(batch.iter().map(|(_, document)| document.json.len()));
            if count == batch.len() {
                break;
            }

            let written = self.write(&batch[..count])?;
            let done = Handle::current().block_on(written).map_err(|e| Error::internal(e.to_string()))?;
            let committed = match done {
                Ok(committed) => committed,
                Err(error) if is_operation_error(&error) => break,
                Err(error) => return Err(self.stop(error)),
            };
            let Ok(answer) = committed.outcome.result else { break };

            self.report.index = Some(committed.index);
            if let CommandResult::Sequence(outcomes) = answer {
                self.record_each(batch, outcomes)?;
            } else {
                self.record(&batch[..count], &answer, committed.outcome.rev);
                batch.drain(..count);
            }
        }
        Ok(())
    }

    /// Waits for the batch in flight. If it is rejected, reports or skips the failing documents and retries the others.
    #[allow(clippy::disallowed_methods, reason = "imports are not simulated")]
    pub(super) fn settle(&mut self) -> Result<()> {
        let Some((mut batch, mut written)) = self.under_way.take() else { return Ok(()) };
        let (mut waiting, mut refused) = (RetryQueue::new(), 0);
        loop {
            let done = Handle::current().block_on(written).map_err(|e| Error::internal(e.to_string()))?;
            let next =
                match done.and_then(|done| done.outcome.result.map(|result| (result, done.index, done.outcome.rev))) {
                    Ok((CommandResult::Sequence(outcomes), index, _)) => {
                        self.report.index = Some(index);
                        self.size.resize(2 * outcomes.len());
                        self.record_each(&mut batch, outcomes)?;
                        requeue(batch, &mut waiting);
                        self.size.documents()
                    }
                    Ok((answer, index, rev)) => {
                        self.report.index = Some(index);
                        self.record(&batch, &answer, rev);
                        if batch.len() >= self.size.documents() {
                            self.size.grow();
                        }
                        self.size.documents()
                    }
                    // The first document of a step has exceeded the limit by itself.
                    Err(error) if error.operation() != Some(0) && self.size.shrink_at_limit(batch.len(), &error) => {
                        requeue(batch, &mut waiting);
                        self.size.documents()
                    }
                    Err(error) => {
                        self.size.resize((self.size.documents() / 2).max(MIN_STEP_DOCUMENTS));
                        self.is_unordered = self.size.documents() == MIN_STEP_DOCUMENTS && self.may_skip_in_apply()?;
                        refused += batch.len();
                        match self.pass_over(batch, error, &mut waiting)? {
                            0 => self.size.documents(),
                            // Retry these together, as they may reference each other. The cap keeps a chain of references,
                            // in which each retry fails one document earlier, from taking quadratic time.
                            before if refused <= MAX_REJECTED_DOCUMENTS => before,
                            before => before.min(self.size.documents()),
                        }
                    }
                };
            while let Some(((line, document), Some(error))) = waiting.pop_front_if(|(_, error)| error.is_some()) {
                self.refuse(line, &excerpt(&document.json), &error)?;
            }
            if waiting.is_empty() {
                return Ok(());
            }
            let next = waiting.iter().take(next).take_while(|(_, error)| error.is_none()).count();
            batch = waiting.drain(..next).map(|(one, _)| one).collect();
            written = self.write(&batch)?;
        }
    }

    /// Whether `apply` can write the documents one by one. A merge must retry a conflict, a restore needs the limits of
    /// `load`, and rules may require that documents are written together.
    fn may_skip_in_apply(&self) -> Result<bool> {
        let state = self.service.cluster.state()?;
        let is_restore = self.report.written.is_some();
        let has_rules = may_link_documents(&state, &self.place)?;
        Ok(self.skips && self.mode != Mode::Merge && !is_restore && !has_rules)
    }

    /// Counts documents that were written at revision `rev`.
    fn record(&mut self, documents: &[NumberedDocument], answer: &CommandResult, rev: u64) {
        if let Some(written) = &mut self.report.written {
            documents.iter().for_each(|(_, document)| written.add(document.id.as_str(), rev, &document.json));
        }
        self.report.rev = Some(rev);
        self.report.count += documents.len() as u64;
        self.report.replaced += match answer {
            CommandResult::Loaded { replaced } => *replaced,
            CommandResult::Written(results) if self.is_unordered => {
                results.iter().filter(|one| one.existed).count() as u64
            }
            _ => self.expected_replaced,
        };
    }

    /// Records the outcomes of the first documents of an unordered batch, and removes them.
    fn record_each(&mut self, batch: &mut Vec<NumberedDocument>, outcomes: Vec<Outcome>) -> Result<()> {
        debug_assert!((1..=batch.len()).contains(&outcomes.len()));
        for ((line, document), outcome) in batch.drain(..outcomes.len()).zip(outcomes) {
            match outcome.result {
                Ok(answer) => self.record(&[(line, document)], &answer, outcome.rev),
                Err(error) if is_operation_error(&error) => self.refuse(line, &excerpt(&document.json), &error)?,
                Err(error) => return Err(self.stop(error)),
            }
        }
        Ok(())
    }

    /// Requeues a rejected batch and attaches `error` to the document that caused it. Returns that document's position.
    fn pass_over(&mut self, batch: Vec<NumberedDocument>, error: Error, waiting: &mut RetryQueue) -> Result<usize> {
        let is_of_one = !crate::document::ValueModel::is_mismatch(&error)
            && matches!(
                error.code(),
                ErrorCode::Conflict
                    | ErrorCode::ValidationFailed
                    | ErrorCode::BadRequest
                    | ErrorCode::NotFound
                    | ErrorCode::TooLarge
            );
        let place = error.operation().map(|place| place as usize);
        // If two documents of the batch share a unique key, the first one wins, whichever of them the error names.
        let other = error.unique_key_holder();
        let other = other.and_then(|other| {
            batch.iter().rposition(|(_, document)| for_client(document.id.as_str(), None, self.model) == other)
        });
        let later = other.filter(|other| place.is_some_and(|place| *other > place));
        let place =
            later.or(place).or((batch.len() == 1).then_some(0)).filter(|place| is_of_one && *place < batch.len());
        let Some(place) = place else { return Err(self.stop(error)) };
        let is_tried_again = match error.code() {
            _ if later.is_some() => true,
            // The document exists after all, so retry it as a merge.
            ErrorCode::Conflict if self.mode == Mode::Merge => {
                error.has_cause(Cause::RevisionMismatch) && self.known.insert(batch[place].1.id.to_string())
            }
            _ => false,
        };
        requeue(batch, waiting);
        waiting[place].1 = (!is_tried_again).then_some(error);
        Ok(place)
    }
}

/// Makes `documents` the next ones to be written.
fn requeue(documents: Vec<NumberedDocument>, waiting: &mut RetryQueue) {
    documents.into_iter().rev().for_each(|one| waiting.push_front((one, None)));
}
