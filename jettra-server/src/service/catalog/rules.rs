//! Validation rules: the checks and indexes that a new rule needs before it is written.

use bytes::Bytes;
use futures_util::FutureExt as _;

use super::indexes::{self, CreationStatus};
use crate::cluster::Call;
use crate::document::budget::steps::StepBudget;
use crate::document::validation::rule::{Needed, Origin, RuleCache, Rules};
use crate::document::{CollectionName, ValueModel};
use crate::error::{Error, Result};
use crate::feature;
use crate::service::budgets::parsing::off_runtime;
use crate::service::context::Namespace;
use crate::service::frame::{Extent, Writing};
use crate::service::shared::Service;
use crate::state::{Action, RESTORING, RULES, State, Write};

/// The error for rules in a `bson` database.
pub(in crate::service) fn unsupported() -> Error {
    Error::bad_request("a bson database does not support validation rules")
}

/// Whether rules may require that documents are written together, because they refer to each other.
pub(in crate::service) fn may_link_documents(state: &State, (db, col): &Namespace) -> Result<bool> {
    Ok(col.as_str() == RULES || state.count(db, &CollectionName::parse(RULES)?) > 0)
}

/// The current version of the document that `write` names.
fn stored(service: &Service, writing: Writing, write: &Write) -> Result<Option<Bytes>> {
    let documents = writing.lookup(&service.cluster, Extent::Collection(&write.db, write.col.as_str()))?;
    Ok(documents.get(&write.db, &write.col, write.action.id())?.map(|known| known.body))
}

/// Returns the `_rules` document that results from `write`, if it writes one.
fn rules_in(service: &Service, writing: Writing, write: &Write) -> Result<Option<Bytes>> {
    match &write.action {
        _ if write.col.as_str() != RULES => Ok(None),
        Action::Save(_) if service.cluster.state()?.value_model(&write.db) == Some(ValueModel::Bson) => {
            Err(unsupported())
        }
        Action::Save(document) => Ok(Some(document.json.clone())),
        Action::Update { patch, .. } => {
            let Some(known) = stored(service, writing, write)? else { return Ok(None) };
            Ok(Some(
                patch
                    .merged_into(ValueModel::Json.value(&known))
                    .map_err(|e| Error::bad_request(e.to_string()))?
                    .into(),
            ))
        }
        _ => Ok(None),
    }
}

/// Rejects new rules that cannot be enforced. Imported and restored rules skip this check, because they may contain
/// settings that JettraDBVM accepted and ignored.
pub(in crate::service) fn check_new(service: &Service, writing: Writing, writes: &[Write]) -> Result<()> {
    compile(service, writing, writes, Some(Rules::check_new)).map(drop)
}

/// A check of a document of `_rules` that a client writes.
type Check = fn(&[u8]) -> Result<()>;

/// Checks and compiles the rules that `writes` make, within the budget of `apply`. Returns the indexes that each needs.
/// Without a `check`, the rules count as stored.
fn compile<'a>(
    service: &Service,
    writing: Writing,
    writes: &'a [Write],
    check: Option<Check>,
) -> Result<Vec<(&'a Write, Vec<Needed>)>> {
    if writes.iter().all(|write| write.col.as_str() != RULES) {
        return Ok(Vec::new());
    }
    let compile_all = || {
        let (budget, mut compiled) = (StepBudget::at_level(service.cluster.state()?.feature_level()), Vec::new());
        for write in writes {
            let Some(json) = rules_in(service, writing, write)? else { continue };
            let previous = stored(service, writing, write)?;
            let origin = match check {
                Some(check) => check(&json).map(|()| Origin::Written { previous: previous.as_deref() })?,
                None if write.db.as_str().starts_with(RESTORING) => Origin::Restored,
                None => Origin::Stored,
            };

            // The newest checks protect a cluster at an earlier level too, whose `apply` cannot make them.
            let rules = Rules::parse_within(&json, origin, feature::LEVEL, &budget, &RuleCache::new(0))?;
            compiled.push((write, rules.needed_in_turn()));
        }
        Ok(compiled)
    };
    // This can take seconds, and the worker's other tasks may include Raft's heartbeats.
    off_runtime(compile_all)
}

/// [`check_new`], then [`create_needed_indexes`].
pub(in crate::service) async fn prepare_new(
    service: &Service,
    writing: Writing,
    call: &Call,
    writes: &[Write],
) -> Result<Vec<String>> {
    check_new(service, writing, writes)?;
    create_needed_indexes(service, writing, call, writes).await
}

/// Creates the missing indexes that new rules need, and returns them as `collection.field`. Rules are rejected unless their
/// indexes are ready.
pub(in crate::service) async fn create_needed_indexes(
    service: &Service,
    writing: Writing,
    call: &Call,
    writes: &[Write],
) -> Result<Vec<String>> {
    let mut created = Vec::new();
    // A restore brings rules back as they were stored.
    let check: Option<Check> = if call.is_step { None } else { Some(Rules::check_schemas) };
    for (write, all_needed) in compile(service, writing, writes, check)? {
        for needed in all_needed {
            let col = CollectionName::parse_in(&needed.collection, ValueModel::Json)?;
            let known = service.cluster.state()?.indexes(&write.db, &col);
            if known.iter().any(|(index, _)| index.is_ready() && needed.is_served_by(&index.definition)) {
                continue;
            }
            let definition = needed.definition_beside(known.iter().map(|(index, _)| &*index.definition))?;
            let place = format!("{col}.{}", definition.field());
            let (status, _) = indexes::build(
                service,
                writing,
                call,
                None,
                (write.db.clone(), col),
                definition,
                crate::limits::INDEX_BUILD,
            )
            .boxed()
            .await?;
            if status != CreationStatus::Created {
                let message =
                    format!("the index on {place} is still being built, and these rules need it: try again later");
                return Err(Error::busy(message));
            }
            created.push(place);
        }
    }
    Ok(created)
}
