//! `$merge`: writes the results in batches, each exactly once.
//!
//! A batch is written on the condition that the documents that it read are unchanged. Otherwise it is computed again,
//! under a lease on the target.
//!
//! A retry of an idempotent request runs the pipeline on a new snapshot. Each batch therefore stores a digest of its
//! results in its outcome, and the retry skips them only if it has produced the same ones. The request's own key records
//! the completion.

use bytes::Bytes;
use jettra_client::wire::{Effect, ErrorCode};
use tokio::time::Instant;

use super::merge_batch::{self, Computed};
use super::writer::{MAX_STEP, Writer, fill};
use crate::error::{Cause, Error, Result};
use crate::query::Budget;
use crate::query::logical::{Merge, Pipeline, WhenMatched};
use crate::query::source::Items;
use crate::service::job::StepSize;
use crate::service::shared::internal;
use crate::state::{CommandResult, Condition, Op, Outcome, RequestKey, State, Write};

/// One attempt of a `$merge`.
pub(super) struct Attempt<'a> {
    pub writer: &'a mut Writer,
    pub merge: &'a Merge,
    pub budget: &'a Budget,
    /// Whether `_id` identifies a result. Its other fields may then differ in a retry, as they do if the target is the source.
    pub has_ids: bool,
}

/// The result of trying to write a batch.
enum BatchOutcome {
    /// This attempt or an earlier one has written `count` results.
    Written {
        count: usize,
        /// `None` without an idempotency key, or in an outcome that was stored before the batches had digests.
        digest: Option<String>,
    },
    /// Nothing was written, and the batch must be computed again.
    Retry,
    /// Another client has written one of the documents first.
    Conflict,
    /// Nothing is left to write.
    Complete,
}

impl Attempt<'_> {
    pub fn run(mut self, mut rows: Items<Bytes>) -> Result<()> {
        let model = self.writer.model;
        if let WhenMatched::Update(update) = &self.merge.when_matched {
            Pipeline::parse_update(&update.bound(model.value(b"null"))?, update.model)?;
        }

        let mut pending = Vec::new();
        let mut done = 0;
        let mut size = MAX_STEP;
        loop {
            let available = fill(&mut pending, &mut rows, size)?;
            // An earlier attempt may have had more results, so a request with a key also looks beyond its last one.
            if pending.is_empty() && done > 0 && self.writer.key.is_none() {
                break;
            }

            let Some((count, stored_digest)) = self.write_in_turn(&pending[..available], done, &mut size)? else {
                break;
            };
            debug_assert!(count > 0, "a batch makes progress");

            // The batch of an earlier attempt may be longer than the pending results.
            let buffered = count.min(pending.len());
            let covered = pending.drain(..buffered).map(Ok).chain(rows.by_ref().take(count - buffered));
            let digest = self.digest(covered)?;
            if stored_digest.is_some_and(|stored| stored != digest) {
                return Err(self.changed_results());
            }

            done += count;
            size.grow();
        }

        if let Some(key) = self.writer.key.clone() {
            let completion = Op::Amend { matched: done as u64, writes: Vec::new(), search: None, returned: None };
            self.writer.propose(completion, Some(key))?;
        }
        Ok(())
    }

    /// Writes some of `rows`, which follow the first `done` results. Returns their number and their stored digest, or `None`
    /// if nothing is left to write.
    fn write_in_turn(
        &mut self,
        rows: &[Bytes],
        done: usize,
        size: &mut StepSize,
    ) -> Result<Option<(usize, Option<String>)>> {
        let mut conflicts = 0;
        loop {
            let rows = &rows[..rows.len().min(size.documents())];
            let started = Instant::now();
            let progress = self.write_batch(rows, done, size);
            self.writer.end_turn();

            match progress? {
                BatchOutcome::Written { count, digest } => return Ok(Some((count, digest))),
                BatchOutcome::Complete => return Ok(None),
                BatchOutcome::Retry => {}
                BatchOutcome::Conflict => {
                    conflicts += 1;
                    let has_lease = self.writer.wait_for_turn(conflicts, started.elapsed(), self.budget)?;
                    // A smaller batch is less likely to conflict, or to outlast its lease.
                    if !has_lease || conflicts > 1 {
                        size.resize(rows.len().div_ceil(2));
                    }
                }
            }
        }
    }

    /// Computes and proposes one batch.
    fn write_batch(&mut self, rows: &[Bytes], done: usize, size: &mut StepSize) -> Result<BatchOutcome> {
        self.budget.check()?;
        let (state, pin) = self.writer.snapshot()?;
        // A concurrent attempt may have overtaken this one.
        if self.writer.is_complete(&state)? {
            return Ok(BatchOutcome::Complete);
        }

        let (key, earlier) = self.batch_key(&state, done)?;
        if let Some(earlier) = earlier {
            self.writer.merged = None;
            return written(earlier);
        }

        let Computed { count, found, writes } =
            merge_batch::compute(self.writer, self.merge, state, pin, rows, self.budget)?;
        if count == 0 {
            return Ok(BatchOutcome::Complete);
        }
        if writes.is_empty() && key.is_none() {
            self.record(&Effect::new(found, 0, None));
            return Ok(BatchOutcome::Written { count, digest: None });
        }

        let rows = &rows[..count];
        let inserts = count_inserts(&writes);
        let changed = writes.len() as u64;
        let returned = if key.is_some() { Some(self.digest(rows.iter().cloned().map(Ok))?.into()) } else { None };
        let op = Op::Amend { matched: count as u64, writes, search: None, returned };
        let outcome = self.writer.submit(op, key);
        let is_replayed = outcome.as_ref().is_ok_and(|outcome| outcome.replayed);
        if is_replayed && self.writer.key.is_some() {
            self.writer.merged = None;
        } else if let Ok(Outcome { rev, result: Ok(_), .. }) = &outcome {
            self.record(&Effect::new(found, changed, Some(*rev)));
        }

        match outcome.and_then(written) {
            // The failure is that of a concurrent attempt's batch.
            Err(error) if is_replayed && is_recoverable(&error) => Ok(BatchOutcome::Retry),
            Err(error) if size.shrink_at_limit(count, &error) => Ok(BatchOutcome::Retry),
            Err(error) if self.is_race(&error, rows, inserts)? => Ok(BatchOutcome::Conflict),
            result => result,
        }
    }

    fn record(&mut self, batch: &Effect) {
        if let Some(merged) = &mut self.writer.merged {
            merged.include(batch);
        }
    }

    /// The key of the batch after `done` results, and its outcome if it has one. `apply` stores a recoverable failure under
    /// its key too, so every attempt of the request passes over those keys in the same order.
    fn batch_key(&self, state: &State, done: usize) -> Result<(Option<RequestKey>, Option<Outcome>)> {
        let mut key = self.writer.key.clone().map(|key| key.step(&format!("merge {done}")));
        loop {
            match self.writer.earlier(state, key.as_ref())? {
                Some(Outcome { result: Err(error), .. }) if is_recoverable(&error) => {
                    key = key.map(|key| key.step("again"));
                }
                earlier => return Ok((key, earlier)),
            }
        }
    }

    /// Whether a concurrent write has caused the failure of a batch that inserted `inserts` of its `rows`.
    fn is_race(&mut self, error: &Error, rows: &[Bytes], inserts: usize) -> Result<bool> {
        if error.unique_key_holder().is_none() {
            return Ok(error.has_cause(Cause::RevisionMismatch));
        }

        // If another client has inserted one of the keys first, that result now has a match.
        let (state, pin) = self.writer.snapshot()?;
        let Computed { writes, .. } = merge_batch::compute(self.writer, self.merge, state, pin, rows, self.budget)?;
        Ok(count_inserts(&writes) != inserts)
    }

    /// A hash that identifies a sequence of results, as a JSON string.
    fn digest(&self, rows: impl Iterator<Item = Result<Bytes>>) -> Result<String> {
        let mut hasher = blake3::Hasher::new();
        for row in rows {
            let row = row?;
            let result = self.writer.model.value(&row);
            let identity = result.member("_id").filter(|_| self.has_ids).unwrap_or(result);
            hasher.update(&identity).update(b"\n");
        }
        Ok(format!("\"{}\"", hasher.finalize()))
    }

    fn changed_results(&self) -> Error {
        let (db, col) = &self.writer.namespace;
        Error::conflict(format!(
            "an earlier attempt of this $merge wrote a part of its results to {db}/{col}, and the pipeline now gives \
             other results, so it cannot continue: check the target, and merge the rest in a new request"
        ))
    }
}

fn written(outcome: Outcome) -> Result<BatchOutcome> {
    match outcome.into_result()? {
        CommandResult::Amended { matched, document, .. } => {
            Ok(BatchOutcome::Written { count: matched as usize, digest: document })
        }
        _ => Err(internal("a batch of $merge returned a result of the wrong kind")),
    }
}

/// Whether a smaller or newer batch may succeed after a stored failure.
fn is_recoverable(error: &Error) -> bool {
    error.code() == ErrorCode::TooLarge || error.unique_key_holder().is_some()
}

fn count_inserts(writes: &[Write]) -> usize {
    writes.iter().filter(|write| write.condition == Some(Condition::Absent)).count()
}
