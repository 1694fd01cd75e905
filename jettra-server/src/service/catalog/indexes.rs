//! Lists, creates and drops indexes.

use std::sync::Arc;
use std::time::Duration;

use jettra_client::wire::Effect;
use serde::{Deserialize, Serialize};
use serde_json::{Map, Value, json};
use tokio::time::Instant;

use super::Applied;
pub use super::ttl_report::ExpiryReport;
use crate::cluster::Call;
use crate::cluster::redaction::visible_index;
use crate::dialect::command::Indexes;
use crate::document::date::literal;
use crate::document::index::pattern::{KeyPattern, KeyType};
use crate::document::names::quote_truncated;
use crate::document::value::private_keys;
use crate::document::{IndexDefinition, ValueModel};
use crate::error::{Error, Result};
use crate::limits;
use crate::service::access;
use crate::service::context::{Context, Namespace};
use crate::service::frame::{Extent, Need, Writing};
use crate::service::shared::Service;
use crate::state::{Command, Index, IndexBy, IndexState, Op, RequestKey};

/// The interval at which a request checks the progress of its index build.
const POLL_INTERVAL: Duration = Duration::from_millis(20);

/// The secondary indexes of a collection.
pub struct IndexList {
    /// Each index with its number of entries.
    pub indexes: Vec<(Arc<Index>, u64)>,
    /// The number of documents in the collection.
    pub documents: u64,
    /// The log index that the list reflects.
    pub index: u64,
}

pub async fn list(service: &Service, context: &Context, (db, col): &Namespace) -> Result<IndexList> {
    let state = service.read_catalog(context, Need::Inspect(db, Some(col))).await?;
    let mut indexes = state.indexes(db, col);
    indexes.retain(|(index, _)| !index.definition.is_built_in());
    for (index, _) in &mut indexes {
        *index = visible_index(&state, &context.call, db, index);
    }
    Ok(IndexList { indexes, documents: state.count(db, col), index: state.index })
}

/// Describes an index. The fields that JettraDBVM's clients read come first.
pub fn describe(index: &Index, entries: u64, documents: u64) -> Value {
    let definition = &index.definition;
    let mut description = json!({
        "field": definition.field(),
        "unique": definition.unique,
        "sequential": definition.sequential,
        "name": definition.name,
    });
    let mut set = |name: &str, value: Value| description[name] = value;
    let (state, progress, error) = match &index.state {
        IndexState::Ready => ("ready", None, None),
        IndexState::Building { looked_at, .. } => ("building", Some(*looked_at as f64 / documents.max(1) as f64), None),
        IndexState::Failed { why, .. } => ("failed", None, Some(why.clone())),
    };
    set("state", state.into());
    // Released clients read a direction for each key, so the types are listed separately.
    let pattern = definition.declared_pattern().0;
    let keys = pattern.iter().map(|key| json!([key.path, if key.kind == KeyType::Descending { -1 } else { 1 }]));
    set("keys", keys.collect());
    set("entries", entries.into());
    if let Some(progress) = progress {
        set("progress", ((progress.min(1.0) * 1_000.0).round() / 1_000.0).into());
    }
    if let Some(error) = error {
        set("error", error.into());
    }
    if definition.sparse {
        set("sparse", true.into());
    }
    if let Some(filter) = &definition.filter {
        set("filter", serde_json::from_slice(&filter.to_json()).unwrap_or_else(|_| Value::Object(Map::new())));
    }
    if let Some(seconds) = definition.expire_after {
        set("expireAfterSeconds", seconds.into());
    }
    let types = pattern.iter().filter(|key| !key.kind.is_direction());
    let types: Map<_, _> = types.map(|key| (key.path.clone(), key.kind.name().into())).collect();
    let options = definition.extended_options().into_iter();
    let options = options.map(|(name, json)| (name.to_owned(), serde_json::from_slice(&json).unwrap_or_default()));
    for (name, members) in [("types", types), ("options", options.collect())] {
        if !members.is_empty() {
            set(name, members.into());
        }
    }
    description
}

/// The indexes that a hint may name.
pub async fn for_hints(service: &Service, context: &Context, namespace: &Namespace) -> Result<Indexes> {
    let list = list(service, context, namespace).await?;
    Ok(Indexes {
        definitions: list.indexes.iter().map(|(index, _)| index.definition.clone()).collect(),
        has_documents: list.documents > 0,
        collation: service.cluster.state()?.collation(&namespace.0, namespace.1.as_str()),
    })
}

/// The state of an index when the request to create it returns.
#[derive(Debug, Clone, Copy, PartialEq, Eq, Serialize, Deserialize)]
#[serde(rename_all = "snake_case")]
pub enum CreationStatus {
    Created,
    Building,
    DryRun,
}

/// The result of a request to create an index.
#[derive(Debug, Serialize, Deserialize)]
pub struct IndexCreation {
    pub status: CreationStatus,
    /// The log index that the result reflects.
    pub index: u64,
    /// The effect of a new TTL index on the existing documents.
    pub ttl: Option<ExpiryReport>,
    pub effect: Effect,
}

/// Creates an index and waits up to [`limits::INDEX_BUILD`] for it. No definition stands for the `_id` index, which always
/// exists.
pub async fn create(
    service: &Service,
    context: &Context,
    namespace: Namespace,
    definition: Option<IndexDefinition>,
    is_dry_run: bool,
) -> Result<IndexCreation> {
    create_within(service, context, namespace, definition, is_dry_run, limits::INDEX_BUILD).await
}

/// Like [`create`], but waits at most `wait` for the build.
pub async fn create_within(
    service: &Service,
    context: &Context,
    (db, col): Namespace,
    definition: Option<IndexDefinition>,
    is_dry_run: bool,
    wait: Duration,
) -> Result<IndexCreation> {
    let writing = service.write(context, Need::Change(access::CHANGE_SCHEMA, &db, &col))?;
    let unchanged = |ttl: Option<ExpiryReport>| -> Result<IndexCreation> {
        let index = service.cluster.state()?.applied().index.unwrap_or(0);
        let status = if is_dry_run { CreationStatus::DryRun } else { CreationStatus::Created };
        Ok(IndexCreation { status, index, ttl, effect: Effect::new(u64::from(!is_dry_run), 0, None) })
    };
    let Some(definition) = definition else { return unchanged(None) };
    writing.catch_up(service, context).await?;
    let mut definition = definition.with_default_collation(service.cluster.state()?.collation(&db, col.as_str()))?;

    let mut ttl = None;
    if definition.expire_after.is_some() || definition.filter.is_some() {
        writing.catch_up(service, context).await?;
        let indexes = service.cluster.state()?.indexes(&db, &col);
        let existing = indexes.iter().map(|(index, _)| index).find(|index| index.definition.name == definition.name);
        if let Some(existing) = existing.filter(|index| is_untyped_form(&index.definition, &definition)) {
            definition = IndexDefinition::clone(&existing.definition);
        }
        if definition.expire_after.is_some() && (is_dry_run || existing.is_none_or(|index| !index.is_maintained())) {
            let place = (db.clone(), col.clone());
            let extent = Extent::Collection(&db, col.as_str());
            let documents = writing.lookup(&service.cluster, extent)?;
            let report = ExpiryReport::scan(service, documents, place, definition.clone(), context.call.left()).await?;
            ttl = Some(report);
        }
    }
    if is_dry_run {
        return unchanged(ttl);
    }
    let (status, Applied { index, effect }) =
        build(service, writing, &context.call, context.key()?, (db, col), definition, wait).await?;
    Ok(IndexCreation { status, index, ttl, effect })
}

/// Whether `existing` is what the request for `wanted` created when date literals were still stored as plain strings.
/// Programs repeat such a request at every start, and it must keep succeeding.
fn is_untyped_form(existing: &IndexDefinition, wanted: &IndexDefinition) -> bool {
    let untyped = |definition: &IndexDefinition| {
        let stored = literal::stored(ValueModel::Json.value(&definition.to_json())).ok()?;
        IndexDefinition::parse(&literal::canonical(ValueModel::Json.value(&stored))).ok()
    };
    let has_date = |definition: &IndexDefinition| definition.filter.as_ref().is_some_and(|filter| filter.has_date());
    let (Some(old), Some(new)) = (untyped(existing), untyped(wanted)) else { return false };
    let is_equivalent = || match (&old.filter, &new.filter) {
        (Some(old_filter), Some(new_filter)) => old_filter.implies(new_filter) && new_filter.implies(old_filter),
        _ => false,
    };
    let unfiltered = |definition: &IndexDefinition| IndexDefinition { filter: None, ..definition.clone() };
    wanted.model.is_json()
        && has_date(wanted)
        && !has_date(existing)
        && unfiltered(&old) == unfiltered(&new)
        && is_equivalent()
}

/// Proposes an index and waits for its build.
pub(in crate::service) async fn build(
    service: &Service,
    writing: Writing,
    call: &Call,
    key: Option<RequestKey>,
    (db, col): Namespace,
    definition: IndexDefinition,
    wait: Duration,
) -> Result<(CreationStatus, Applied)> {
    private_keys::check(&definition.to_json())?;
    let name = definition.name.clone();
    let key_version = definition.newest_key_version();
    let definition = IndexDefinition { key_version, ..definition };
    let op = Op::CreateIndex { db: db.clone(), col: col.clone(), definition: Box::new(definition.settled()?) };
    let done = writing.send_step(&service.cluster, call, &Command { request: key, op }).await?;
    let is_repeated = done.outcome.replayed;
    let applied = Applied::of(done.outcome, done.index)?.creating(&format!("{col} already has this index"));
    let until = Instant::now() + wait;
    // On a follower, the index appears only once this node has applied the entry.
    service.cluster.wait_for_write(applied.index, limits::INDEX_BUILD).await;
    let status = loop {
        let index = {
            let state = service.cluster.state().map_err(Error::after_write)?;
            let found = state.indexes(&db, &col).into_iter().find(|(index, _)| index.definition.name == name);
            found.map(|(index, _)| visible_index(&state, call, &db, &index))
        };
        match index.as_ref().map(|index| &index.state) {
            Some(IndexState::Ready) => break CreationStatus::Created,
            Some(IndexState::Failed { why, ids }) => {
                let error =
                    Error::conflict(format!("the index {name} could not be created: {why}")).with("ids", ids.clone());
                return Err(match &definition.special {
                    Some(special) if !definition.unique => error.with_fault_id(special.key_fault().id()),
                    _ => error,
                });
            }
            // This is a retry: the first attempt created the index, which has been dropped since.
            None if is_repeated => break CreationStatus::Created,
            None => return Err(Error::conflict(format!("the index {name} was dropped while it was being built"))),
            Some(IndexState::Building { .. }) if Instant::now() > until => break CreationStatus::Building,
            Some(IndexState::Building { .. }) => tokio::time::sleep(POLL_INTERVAL).await,
        }
    };
    Ok((status, applied))
}

/// Drops an index by its name or its fields.
pub async fn drop(
    service: &Service,
    context: &Context,
    (db, col): Namespace,
    name: String,
    by: IndexBy,
) -> Result<Applied> {
    let writing = service.write(context, Need::Change(access::CHANGE_SCHEMA, &db, &col))?;
    let name = if by == IndexBy::Name {
        resolve_name(service, context, &(db.clone(), col.clone()), name).await?
    } else {
        name
    };
    let missing = format!("{db}.{col} has no index {}", quote_truncated(&name));
    let committed = writing.propose(service, context, Op::DeleteIndex { db, col, name, by: Some(by) }).await?;
    Ok(Applied::of(committed.outcome, committed.index)?.deleting(&missing))
}

/// The name of the index that has exactly these keys, for a caller who wants to drop it.
pub(in crate::service) async fn name_by_keys(
    service: &Service,
    context: &Context,
    (db, col): &Namespace,
    keys: &KeyPattern,
) -> Result<String> {
    let indexes = service.read_catalog(context, Need::Change(access::CHANGE_SCHEMA, db, col)).await?.indexes(db, col);
    let wanted = keys.0.iter().map(|key| format!("{}:{}", key.path, key.kind.name())).collect::<Vec<_>>().join(",");
    let mut matches = indexes.iter().filter(|(index, _)| index.definition.has_pattern(keys));
    match (matches.next(), matches.next()) {
        (Some((index, _)), None) => Ok(index.definition.name.clone()),
        (None, _) => Err(Error::not_found(format!("{db}/{col} has no index on {}", quote_truncated(&wanted)))),
        _ => Err(Error::conflict(format!("several indexes are on {}: drop them by name", quote_truncated(&wanted)))),
    }
}

/// Resolves MongoDB's default name, such as `a_1_b_-1`, to the index on those keys that was created without a name.
async fn resolve_name(service: &Service, context: &Context, (db, col): &Namespace, name: String) -> Result<String> {
    if !name.ends_with("_1") && !name.ends_with("_-1") {
        return Ok(name);
    }
    let indexes = service.read_catalog(context, Need::Change(access::CHANGE_SCHEMA, db, col)).await?.indexes(db, col);
    let definitions = || indexes.iter().map(|(index, _)| &*index.definition);
    let is_meant = |definition: &&IndexDefinition| {
        definition.name == definition.field() && definition.pattern().driver_name() == name
    };
    let found = definitions().find(|definition| definition.name == name).or_else(|| definitions().find(is_meant));
    Ok(found.map_or_else(|| name.clone(), |definition| definition.name.clone()))
}
