//! Sends an update of a single document to the log as one command, which `apply` evaluates.

use futures_util::FutureExt as _;

use super::modify_command::ModifyBuilder;
use super::update_spec::{UpdateResult, UpdateSpec};
use crate::document::{Collate, CollectionName, DatabaseName};
use crate::error::{Cause, Result};
use crate::service::activity::tracker::Tracked;
use crate::service::budgets::work::MAX_INLINE_DOCUMENT_BYTES;
use crate::service::frame::Writing;
use crate::service::{Context, Service, checks};
use crate::state::{Access, Modify, Op, Search, Write};

/// Runs the update. `None` if `apply` cannot evaluate it, and nothing was written.
pub(in crate::service) async fn run(
    service: &Service,
    context: &Context,
    writing: Writing,
    namespace: (&DatabaseName, &CollectionName),
    spec: &mut UpdateSpec,
) -> Result<Option<UpdateResult>> {
    let Some(command) = prepare(service, context, namespace, spec)? else { return Ok(None) };

    let own_checks = &spec.modification.condition.checks;
    if !own_checks.is_empty() && checks::may_reject(service, context, writing, own_checks, &command).boxed().await? {
        return Ok(None);
    }

    let result = propose(service, context, writing, spec, command).await?;
    spec.is_declined = result.is_none();
    Ok(result)
}

/// Like [`run`] for an update whose search on this node matched only the document of `write`. `apply` computes the new
/// version again, so a concurrent write conflicts only if it changes the result of the search.
pub(in crate::service) async fn run_found(
    service: &Service,
    context: &Context,
    writing: Writing,
    spec: &UpdateSpec,
    write: &Write,
    search: Option<&Search>,
) -> Result<Option<UpdateResult>> {
    let limit = service.document_limit(context, spec.model)?;
    // A concurrent write could move the document behind another one in the sort. A split update has no `search`.
    let is_checkable = spec.modification.sort.parts.is_empty() && spec.modification.is_many == search.is_some();
    if spec.is_declined || !is_checkable {
        return Ok(None);
    }

    let found = Access::Found { id: write.action.id().to_string(), only_since: search.map(|search| search.since) };
    let command = ModifyBuilder {
        service,
        state: &service.cluster.state()?,
        db: &write.db,
        col: &write.col,
        spec,
        limit,
        expects_match: true,
    }
    .build(Some(found));
    match command {
        Some(command) => propose(service, context, writing, spec, command).await,
        None => Ok(None),
    }
}

/// Like [`run`] for a sorted update whose search on this node found a match. The first plan may have left the search to
/// this node only because the queue looked empty, and `apply` can repeat it without a conflict.
pub(in crate::service) async fn run_sorted(
    service: &Service,
    context: &Context,
    writing: Writing,
    (db, col): (&DatabaseName, &CollectionName),
    spec: &UpdateSpec,
    operation: &Tracked,
) -> Result<Option<UpdateResult>> {
    let limit = service.document_limit(context, spec.model)?;
    let is_claim = !spec.modification.is_many && !spec.modification.sort.parts.is_empty();
    if spec.is_declined || !is_claim {
        return Ok(None);
    }

    let command =
        ModifyBuilder { service, state: &service.cluster.state()?, db, col, spec, limit, expects_match: true }
            .build(None);
    let Some(command) = command else { return Ok(None) };
    operation.switch.check()?;
    operation.set_committing();
    propose(service, context, writing, spec, command).await
}

/// The command for the update, if `apply` may be able to evaluate it. Counts the use of its indexes.
pub(in crate::service) fn prepare(
    service: &Service,
    context: &Context,
    (db, col): (&DatabaseName, &CollectionName),
    spec: &UpdateSpec,
) -> Result<Option<Modify>> {
    if context.transaction.is_some() || spec.is_declined {
        return Ok(None);
    }
    let state = &service.cluster.state()?;
    let limit = service.document_limit(context, spec.model)?;
    let command = ModifyBuilder { service, state, db, col, spec, limit, expects_match: false }.build(None);

    // The streams of one branch are adjacent, and count as one use.
    let mut previous = None;
    for stream in command.iter().flat_map(|command| command.access.streams()) {
        let index = match stream {
            Access::Index { index, .. } => Some(*index),
            Access::Scan => None,
            _ => state.primary_index(db.as_str(), col.as_str()),
        };
        if let Some(index) = index.filter(|_| index != previous) {
            service.activity.indexes.count(index);
        }
        previous = index;
    }
    Ok(command)
}

/// `None` if `apply` declines the command for another reason than a conflict.
async fn propose(
    service: &Service,
    context: &Context,
    writing: Writing,
    spec: &UpdateSpec,
    command: Modify,
) -> Result<Option<UpdateResult>> {
    let mut returning = spec.returning.clone();
    if let Some(returning) = &mut returning {
        let default = service.cluster.state()?.collation(&command.db, command.col.as_str());
        returning.collate(&spec.modification.collation(|| default));
    }

    let committed = writing.propose(service, context, Op::Modify(Box::new(command))).await?;
    let is_retry = committed.outcome.replayed;
    let mut result = match UpdateResult::of_outcome(committed.outcome, committed.index) {
        Err(error) if error.has_cause(Cause::Declined) && !error.has_cause(Cause::RevisionMismatch) => return Ok(None),
        result => result?,
    };

    // A retry has no rows, however many documents the statement changed.
    if let Some(returning) = returning
        && let Some(document) = result.document.take()
        && !is_retry
    {
        let is_short = returning.has_only_fields() && document.len() <= MAX_INLINE_DOCUMENT_BYTES;
        result.rows = Some(vec![service.evaluate_result(is_short, |budget| returning.row(&document, budget))?]);
    }
    Ok(Some(result))
}
