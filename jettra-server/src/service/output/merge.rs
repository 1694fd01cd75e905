//! `$merge`: writes the results in batches, each exactly once.
//!
//! A batch is written on the condition that the documents that it read are unchanged, and is computed again otherwise.
//!
//! A retry of an idempotent request runs the pipeline on a new snapshot. Each batch therefore stores a digest of its
//! results in its outcome, and the retry skips them only if it has produced the same ones. The request's own key records
//! the completion.

use bytes::Bytes;

use super::merge_batch;
use super::writer::{Writer, fill};
use crate::error::{Cause, Error, Result};
use crate::feature;
use crate::query::Budget;
use crate::query::logical::{Merge, Pipeline, WhenMatched};
use crate::query::source::Items;
use crate::service::shared::internal;
use crate::state::{Answer, Op};

/// One attempt of a `$merge`.
pub(super) struct Attempt<'a> {
    pub writer: &'a mut Writer,
    pub merge: &'a Merge,
    pub budget: &'a Budget,
    /// Whether `_id` identifies a result. Its other fields may then differ in a retry, as they do if the target is the source.
    pub has_ids: bool,
}

/// A batch that this attempt or an earlier one has written.
struct WrittenBatch {
    count: usize,
    /// `None` without an idempotency key, below feature level 8, or if a node of version 0.3 wrote the batch.
    digest: Option<String>,
}

impl Attempt<'_> {
    pub fn run(mut self, mut rows: Items<Bytes>) -> Result<()> {
        let model = self.writer.model;
        if let WhenMatched::Update(update) = &self.merge.when_matched {
            Pipeline::parse_update(&update.bound(model.value(b"null"))?, model)?;
        }

        let mut pending = Vec::new();
        let mut done = 0;
        let mut limit = usize::MAX;
        loop {
            fill(&mut pending, &mut rows)?;
            // An earlier attempt may have had more results, so a request with a key also looks beyond its last one.
            if pending.is_empty() && done > 0 && self.writer.key.is_none() {
                break;
            }

            let size = pending.len().min(limit);
            let batch = match self.write_batch(&pending[..size], done) {
                Ok(Some(batch)) => batch,
                Ok(None) => break,
                // A smaller batch is less likely to conflict again.
                Err(error) if error.has_cause(Cause::RevisionMismatch) => {
                    limit = size.div_ceil(2);
                    continue;
                }
                Err(error) => return Err(error),
            };
            debug_assert!(batch.count > 0, "a batch makes progress");

            // The batch of an earlier attempt may be longer than the pending results.
            let buffered = batch.count.min(pending.len());
            let covered = pending.drain(..buffered).map(Ok).chain(rows.by_ref().take(batch.count - buffered));
            let digest = self.digest(covered)?;
            if batch.digest.is_some_and(|stored| stored != digest) {
                return Err(self.changed_results());
            }

            done += batch.count;
            limit = limit.saturating_mul(2);
        }

        if let Some(key) = self.writer.key.clone() {
            let completion = Op::Amend { matched: done as u64, writes: Vec::new(), search: None, returned: None };
            self.writer.propose(completion, Some(key))?;
        }
        Ok(())
    }

    /// Writes some of `rows`, which follow the first `done` results. Returns `None` if nothing is left to write.
    fn write_batch(&mut self, rows: &[Bytes], done: usize) -> Result<Option<WrittenBatch>> {
        self.budget.check()?;
        let (state, pin) = self.writer.snapshot()?;
        // A concurrent attempt may have overtaken this one.
        if self.writer.is_complete(&state)? {
            return Ok(None);
        }

        let key = self.writer.key.clone().map(|key| key.step(&format!("merge {done}")));
        let outcome = match self.writer.earlier(&state, key.as_ref())? {
            Some(earlier) => earlier,
            None => {
                let stores_digest = key.is_some() && state.feature_level() >= feature::MODIFY;
                let (count, writes) = merge_batch::compute(self.writer, self.merge, state, pin, rows, self.budget)?;
                if count == 0 {
                    return Ok(None);
                }
                if writes.is_empty() && key.is_none() {
                    return Ok(Some(WrittenBatch { count, digest: None }));
                }

                let covered = rows[..count].iter().cloned().map(Ok);
                let returned = if stores_digest { Some(self.digest(covered)?.into()) } else { None };
                self.writer.propose(Op::Amend { matched: count as u64, writes, search: None, returned }, key)?
            }
        };

        match outcome.into_result()? {
            Answer::Amended { matched, document, .. } => {
                Ok(Some(WrittenBatch { count: matched as usize, digest: document }))
            }
            _ => Err(internal("a batch of $merge returned a result of the wrong kind")),
        }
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
