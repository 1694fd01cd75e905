//! Sends an update of a single document to the log as one command, which `apply` evaluates.

use bytes::Bytes;

use super::parsing::off_runtime;
use super::update_spec::{UpdateResult, UpdateSpec};
use super::{Context, Service};
use crate::dialect::Change;
use crate::document::extended::is_dbref_field;
use crate::document::path::is_dollar_field;
use crate::document::size::DocumentLimit;
use crate::document::{CollectionName, DatabaseName, DocumentId, Filter, json, zero_names};
use crate::error::{Cause, Result};
use crate::query::logical::Scan;
use crate::state::{Access, Edit, Modify, Op, RULES, State};
use crate::{feature, query};

/// Runs the update. `None` if `apply` cannot evaluate it, and nothing was written.
pub(super) async fn run(
    service: &Service,
    context: &Context,
    namespace: (&DatabaseName, &CollectionName),
    spec: &UpdateSpec,
) -> Result<Option<UpdateResult>> {
    let Some(command) = prepare(service, context, namespace, spec)? else { return Ok(None) };
    let committed = service.propose(context, Op::Modify(Box::new(command))).await?;
    match UpdateResult::of_outcome(committed.outcome, committed.index) {
        Err(error) if error.has_cause(Cause::Declined) => Ok(None),
        result => result.map(Some),
    }
}

/// The command for the update, if `apply` may be able to evaluate it. Counts the use of its index.
pub(super) fn prepare(
    service: &Service,
    context: &Context,
    namespace: (&DatabaseName, &CollectionName),
    spec: &UpdateSpec,
) -> Result<Option<Modify>> {
    if context.transaction.is_some() || spec.is_declined {
        return Ok(None);
    }
    let state = service.cluster.state()?;
    let limit = service.document_limit(context, spec.model)?;
    Ok(command(&state, namespace, spec, &limit).inspect(|command| match command.access {
        Access::Index { index, .. } => service.activity.indexes.count(index),
        _ => service.activity.indexes.count_primary(&state, namespace),
    }))
}

fn command(
    state: &State,
    (db, col): (&DatabaseName, &CollectionName),
    spec: &UpdateSpec,
    limit: &DocumentLimit,
) -> Option<Modify> {
    let (modification, filter) = (&spec.modification, spec.modification.condition.filter());
    let is_sql = !modification.condition.is_plain() || matches!(modification.change, Some(Change::Assignments(_)));
    let is_plain = modification.condition.exact_filter().is_some()
        && !modification.condition.has_subqueries()
        && spec.returning.is_none()
        && !filter.has_local_condition()
        && !filter.has_expression();
    let level = if is_sql { feature::SQL_MODIFY } else { feature::MODIFY };
    // New rules need their indexes first.
    if !is_plain || state.feature_level() < level || col.as_str() == RULES {
        return None;
    }
    if !modification.collation(|| state.collation(db, col.as_str())).is_simple() && spec.compares_strings() {
        return None;
    }
    let filter_json = Filter::to_json(filter);
    let update = match &modification.change {
        Some(Change::Assignments(assignments)) if !assignments.update().is_encodable_at(state.feature_level()) => {
            return None;
        }
        Some(Change::Assignments(assignments)) => {
            // `apply` does not check field names for zero bytes.
            let has_zero = |json: &[u8]| json.windows(6).any(|escape| escape == br"\u0000");
            Some(Edit::Computed(assignments.update().encode_computed().filter(|json| !has_zero(json))?.into()))
        }
        Some(change) => {
            let (update, array_filters) = change.as_operators()?;
            spec.editor().ok()?.filter(|editor| editor.is_replicable())?;
            let seed = if modification.is_upsert { &filter_json[..] } else { b"{}" };
            if [update, array_filters, seed].into_iter().any(|json| has_special_names(json, limit)) {
                return None;
            }
            Some(Edit::Update(Bytes::copy_from_slice(update), Bytes::copy_from_slice(array_filters)))
        }
        None => None,
    };
    let access = match (filter.only_id(), filter.either_id()) {
        (Some(id), _) => Access::Id(id.into()),
        (None, Some((first, second))) if is_sql => Access::EitherId(first.into(), second.into()),
        _ => {
            // Without a sort, a `json` database changes the matching document with the least id.
            let is_ordered = spec.model.is_json() || !modification.sort.parts.is_empty();
            let scan = Scan { limit: None, ..modification.scan(col, &modification.condition) };
            let source = query::Pinned::new(state.collection_at(db, col.as_str(), &state.pin()), spec.model);
            let search = query::Search::new(&source, scan, is_ordered);
            if modification.is_many {
                search.by_id()
            } else if search.may_block() {
                off_runtime(|| search.access())
            } else {
                search.access()
            }?
        }
    };
    if modification.is_many && !matches!(access, Access::Id(_) | Access::EitherId(..)) {
        return None;
    }
    Some(Modify {
        db: db.clone(),
        col: col.clone(),
        model: spec.model,
        filter: filter_json.into(),
        access,
        update,
        upsert_id: modification.is_upsert.then(|| DocumentId::generate(spec.model)).transpose().ok()?,
        returns: spec.image,
        max_bson_bytes: limit.max_bson_bytes.filter(|_| limit.feature_level >= feature::BSON_SIZES),
    })
}

/// Whether a part of an update has field names that `apply` does not check, or does not understand at this feature level.
fn has_special_names(part: &[u8], limit: &DocumentLimit) -> bool {
    (limit.needs_bson_names() && zero_names::may_add(limit.model.value(part)))
        || (limit.feature_level < feature::DBREF_UPDATES && has_newer_syntax(part))
}

/// Whether a part of an update may have syntax that requires [`feature::DBREF_UPDATES`].
fn has_newer_syntax(part: &[u8]) -> bool {
    json::names(part).any(|name| name.split('.').any(is_dbref_field) || name.split('.').skip(1).any(is_dollar_field))
        || ["$all", "$elemMatch"].into_iter().all(|operator| json::names(part).any(|name| name == operator))
}
