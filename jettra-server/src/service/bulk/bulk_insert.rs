//! Proposes one step of the inserts of a bulk write: all of it, or only a slice while other clients write.
//!
//! The size of a slice depends on the load, yet a retry repeats nothing. A slice has the key of its whole step, and its
//! stored outcome says how many documents it took. Whichever attempt reaches the log first therefore decides where the
//! next step begins, and all others follow it.

use futures_util::FutureExt as _;

use crate::document::extended::id::for_client;
use crate::document::{IdentifiedDocument, ValueModel};
use crate::error::{Error, Result};
use crate::raft::Committed;
use crate::service::catalog::rules;
use crate::service::frame::Writing;
use crate::service::job::slice_size;
use crate::service::{Context, Namespace, Service, documents};
use crate::state::{Action, CommandResult, Condition, Op, Outcome, RULES, Write, WriteResult, is_operation_error};

/// An insert that has not been proposed yet.
pub(in crate::service) struct Insert {
    /// The position of its operation in the bulk write.
    pub position: usize,
    pub document: IdentifiedDocument,
    /// Whether this attempt has generated the id, so that another attempt has a different one.
    pub has_generated_id: bool,
    /// The size of the document without the digits that differ between attempts.
    pub stable_bytes: usize,
}

/// The result of one command of inserts.
pub(in crate::service) struct Inserted {
    /// The results of the first documents of the step, at least one.
    pub results: Vec<Result<WriteResult>>,
    /// Whether `apply` took the documents one by one.
    pub is_split: bool,
    pub index: u64,
}

/// Proposes consecutive inserts.
pub(in crate::service) struct Inserter<'a> {
    service: &'a Service,
    writing: Writing,
    namespace: &'a Namespace,
    model: ValueModel,
    is_ordered: bool,
    /// Whether the previous command was a slice.
    is_slicing: bool,
}

impl<'a> Inserter<'a> {
    pub fn new(
        service: &'a Service,
        writing: Writing,
        namespace: &'a Namespace,
        model: ValueModel,
        is_ordered: bool,
    ) -> Self {
        Inserter { service, writing, namespace, model, is_ordered, is_slicing: false }
    }

    /// Inserts the first documents of `step`, under the key of `context`. The rejection of a document is an error of
    /// the whole step, unless `apply` has skipped it.
    pub async fn propose(&mut self, context: &Context, step: &[Insert]) -> Result<Inserted> {
        if context.transaction.is_some() || self.namespace.1.as_str() == RULES {
            let written = documents::write_batch(self.service, context, self.writes(step)).await?;
            return whole_step(step, written.results, written.index);
        }

        if let Some(slice) = self.slice(step)? {
            let committed = self.writing.propose(self.service, context, slice).boxed().await?;
            // A rejected document may refer to a later one, so only the whole step can fail for good.
            if committed.outcome.replayed || !committed.outcome.result.as_ref().is_err_and(is_operation_error) {
                self.is_slicing = true;
                return self.results(step, committed);
            }
        }

        self.is_slicing = false;
        let writes = self.writes(step);
        let op = if self.is_ordered { Op::Batch(writes) } else { Op::UnorderedBatch(writes) };
        let committed = self.writing.propose(self.service, context, op).await?;
        self.results(step, committed)
    }

    /// The command for the first slice of `step`; `None` if the step is proposed as a whole.
    fn slice(&self, step: &[Insert]) -> Result<Option<Op>> {
        if step.len() == 1 {
            return Ok(None);
        }
        let Some(size) = slice_size(&self.service.cluster, self.namespace)? else { return Ok(None) };
        let slice = &step[..size.fitting(step.iter().map(|insert| insert.document.json.len()))];

        // The remainder after other slices is a slice too, because that has the shorter outcome.
        if slice.len() == step.len() && !self.is_slicing {
            return Ok(None);
        }

        let state = self.service.cluster.state()?;
        Ok(Some(Op::InsertSlice {
            writes: self.writes(slice),
            step_len: step.len() as u64,
            skips_rejected: !self.is_ordered && !rules::may_link_documents(&state, self.namespace)?,
            returns_ids: slice.iter().any(|insert| insert.has_generated_id),
        }))
    }

    fn writes(&self, inserts: &[Insert]) -> Vec<Write> {
        let (db, col) = self.namespace;
        let write = |insert: &Insert| Write {
            db: db.clone(),
            col: col.clone(),
            action: Action::Save(insert.document.clone()),
            condition: Some(Condition::Absent),
        };
        inserts.iter().map(write).collect()
    }

    /// Reads the outcome of `step`, which may be that of another attempt's command.
    fn results(&self, step: &[Insert], committed: Committed) -> Result<Inserted> {
        let Committed { outcome: Outcome { rev, replayed, result }, index, .. } = committed;
        let unexpected = || documents::unexpected_result(replayed);
        let single = |outcome: Outcome| match outcome.result? {
            CommandResult::Written(mut results) => results.pop().ok_or_else(unexpected),
            _ => Err(unexpected()),
        };

        match result? {
            CommandResult::Written(results) if !results.is_empty() => whole_step(step, results, index),
            CommandResult::Sequence(outcomes) if (1..=step.len()).contains(&outcomes.len()) => {
                Ok(Inserted { results: outcomes.into_iter().map(single).collect(), is_split: true, index })
            }
            CommandResult::Inserted { count, step_len, ids } if step_len == step.len() as u64 => {
                debug_assert!((1..=step_len).contains(&count));
                let mut ids = ids.into_iter();
                let results = step.iter().take(count as usize).map(|Insert { document, .. }| {
                    let own_id = || for_client(document.id.as_str(), Some(&document.json), self.model).into_owned();
                    Ok(WriteResult { id: ids.next().unwrap_or_else(own_id), rev, existed: false })
                });
                Ok(Inserted { results: results.collect(), is_split: false, index })
            }
            CommandResult::Sequence(_) | CommandResult::Inserted { .. } => Err(other_steps()),
            _ => Err(unexpected()),
        }
    }
}

fn whole_step(step: &[Insert], results: Vec<WriteResult>, index: u64) -> Result<Inserted> {
    if results.len() != step.len() {
        return Err(other_steps());
    }
    Ok(Inserted { results: results.into_iter().map(Ok).collect(), is_split: false, index })
}

/// A node with other limits has split the first attempt differently, so later keys would differ too.
fn other_steps() -> Error {
    Error::internal("an earlier attempt of this request was applied in other steps: read the documents")
}
