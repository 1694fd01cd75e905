//! Indexes: listed, made, dropped.

use std::sync::Arc;
use std::time::{Duration, Instant};

use jettra_client::wire::StatusAnswer;
use serde::Deserialize;
use serde_json::value::RawValue;
use serde_json::{Map, Value, json};

use super::answer::Answer;
use super::documents::{readable, writable};
use super::expiry::ExpiryReport;
use super::request::Request;
use super::{Access, App, Route, route};
use crate::auth::Role;
use crate::cluster::Call;
use crate::document::{CollectionName, DatabaseName, IndexDefinition, date_literal};
use crate::error::{Error, Result};
use crate::state::{Answer as Applied, Command, Index, IndexBy, IndexState, Op, RequestKey};
use crate::{feature, limits};

pub(super) const ROUTES: &[Route] = &[
    route!(GET "/api/index", Access::Role(Role::Reader), Read, ["db", "col"], "the indexes of a collection, beside that by _id", list),
    route!(POST "/api/index" of "database", Access::Role(Role::Owner), Write, ["dry_run?"], "creates an index and waits up to 30 s until it is ready; reports what a TTL index expires", create),
    route!(DELETE "/api/index", Access::Role(Role::Owner), Write, ["db", "col", "field?", "name?"], "drops an index", delete),
];

/// Between two looks how far an index is.
const LOOK: Duration = Duration::from_millis(20);

async fn list(app: &Arc<App>, request: Request) -> Result<Answer> {
    let (db, col) = (request.query.database()?, request.query.collection()?);
    readable(&request.principal, &db)?;
    let index = request.ready_to_read(app).await?;
    let state = app.cluster.state()?;
    let documents = state.count(&db, &col);
    let shown: Vec<Value> =
        state.indexes(&db, &col).iter().map(|(index, entries)| shown(index, *entries, documents)).collect();
    Ok(Answer::json(&shown)?.index(index))
}

/// An index as old clients read it, and what is ours behind that.
fn shown(index: &Index, entries: u64, documents: u64) -> Value {
    let definition = &index.definition;
    let mut shown = json!({
        "field": definition.field(),
        "unique": definition.unique,
        "sequential": definition.sequential,
        "name": definition.name,
    });
    let mut set = |name: &str, value: Value| shown[name] = value;
    let (state, progress, error) = match &index.state {
        IndexState::Ready => ("ready", None, None),
        IndexState::Building { looked_at, .. } => ("building", Some(*looked_at as f64 / documents.max(1) as f64), None),
        IndexState::Failed { why, .. } => ("failed", None, Some(why.clone())),
    };
    set("state", state.into());
    let keys = definition.keys.iter().map(|part| json!([part.path.text(), if part.is_descending { -1 } else { 1 }]));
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
    shown
}

#[derive(Deserialize)]
struct Place {
    #[serde(alias = "db")]
    database: Option<String>,
    #[serde(alias = "col")]
    collection: Option<String>,
}

async fn create(app: &Arc<App>, request: Request) -> Result<Answer> {
    let raw: Box<RawValue> = request.json()?;
    let place: Place = request.json()?;
    let name = |value: Option<String>, name: &str| {
        value.ok_or_else(|| Error::bad_request(format!("{name} is missing from the body")))
    };
    let db = DatabaseName::parse(&name(place.database, "database")?)?;
    let col = CollectionName::parse(&name(place.collection, "collection")?)?;
    let compact = crate::document::json::compact(raw.get().as_bytes());
    let compact = compact.map_err(|error| Error::bad_request(format!("the body is not JSON: {error}")))?;
    let definition = IndexDefinition::asked(&compact)?;
    let Creation { status, index, ttl } = create_index(app, &request, (db, col), definition).await?;
    let mut body = json!({ "status": status });
    if let Some(ttl) = ttl {
        body["message"] = ttl.to_string().into();
        body["ttl"] = json!(ttl);
    }
    Ok(Answer::json(&body)?.index(index))
}

/// The result of a request to create an index.
pub(super) struct Creation {
    /// `created`, `building` or `dry_run`.
    pub status: &'static str,
    /// The log index that the response reflects.
    pub index: u64,
    /// The effect of a new TTL index on the existing documents.
    pub ttl: Option<ExpiryReport>,
}

/// Makes an index and waits until it is ready, or for as long as such an answer waits; as [`make_index`]. Without a definition
/// it is `_id`, which is there.
pub(super) async fn create_index(
    app: &Arc<App>,
    request: &Request,
    (db, col): (DatabaseName, CollectionName),
    definition: Option<IndexDefinition>,
) -> Result<Creation> {
    writable(&request.principal, &db, &col)?;
    let is_dry_run = request.query.parsed("dry_run", "true or false")?.unwrap_or(false);
    let unchanged = |ttl: Option<ExpiryReport>| -> Result<Creation> {
        let index = app.cluster.state()?.applied().index.unwrap_or(0);
        Ok(Creation { status: if is_dry_run { "dry_run" } else { "created" }, index, ttl })
    };
    let Some(definition) = definition else { return unchanged(None) };
    let mut definition = definition.settled()?;
    let mut ttl = None;
    if definition.expire_after.is_some() || definition.filter.is_some() {
        request.ready_to_read(app).await?;
        let indexes = app.cluster.state()?.indexes(&db, &col);
        let existing = indexes.iter().map(|(index, _)| index).find(|index| index.definition.name == definition.name);
        if let Some(existing) = existing.filter(|index| is_untyped_form(&index.definition, &definition)) {
            definition = IndexDefinition::clone(&existing.definition);
        }
        if definition.expire_after.is_some() && (is_dry_run || existing.is_none_or(|index| !index.is_kept())) {
            let place = (db.clone(), col.clone());
            let report = ExpiryReport::scan(app, place, definition.clone(), request.call.left()).await?;
            report.check()?;
            ttl = Some(report);
        }
    }
    if is_dry_run {
        return unchanged(ttl);
    }
    let (status, index) = make_index(app, &request.call, request.key()?, (db, col), definition).await?;
    Ok(Creation { status, index, ttl })
}

/// Whether `existing` is what the request for `wanted` created when date literals were still stored as plain strings.
/// Programs repeat such a request at every start, and it must keep succeeding.
fn is_untyped_form(existing: &IndexDefinition, wanted: &IndexDefinition) -> bool {
    let untyped = |definition: &IndexDefinition| {
        let stored = date_literal::stored(&definition.to_json()).ok()?;
        IndexDefinition::parse(&date_literal::canonical(&stored)).ok()
    };
    let has_date = |definition: &IndexDefinition| definition.filter.as_ref().is_some_and(|filter| filter.has_date());
    let (Some(old), Some(new)) = (untyped(existing), untyped(wanted)) else { return false };
    let is_equivalent = || match (&old.filter, &new.filter) {
        (Some(old_filter), Some(new_filter)) => old_filter.implies(new_filter) && new_filter.implies(old_filter),
        _ => false,
    };
    let unfiltered = |definition: &IndexDefinition| IndexDefinition { filter: None, ..definition.clone() };
    has_date(wanted) && !has_date(existing) && unfiltered(&old) == unfiltered(&new) && is_equivalent()
}

/// The same in somebody's name: says whether it is `created` or still `building`, and at which log index it was begun.
pub(super) async fn make_index(
    app: &Arc<App>,
    call: &Call,
    key: Option<RequestKey>,
    (db, col): (DatabaseName, CollectionName),
    definition: IndexDefinition,
) -> Result<(&'static str, u64)> {
    let name = definition.name.clone();
    let op = Op::CreateIndex { db: db.clone(), col: col.clone(), definition: Box::new(definition.settled()?) };
    let done = app.cluster.write(call, &Command { request: key, op }).await?;
    let is_repeated = done.outcome.replayed;
    done.outcome.into_result()?;
    let until = Instant::now() + limits::INDEX_BUILD;
    // This node may still have to apply what the leader has.
    app.cluster.consensus()?.wait_applied(done.index, limits::INDEX_BUILD).await;
    let status = loop {
        let indexes = app.cluster.state()?.indexes(&db, &col);
        match indexes.iter().find(|(index, _)| index.definition.name == name).map(|(index, _)| &index.state) {
            Some(IndexState::Ready) => break "created",
            Some(IndexState::Failed { why, ids }) => {
                return Err(
                    Error::conflict(format!("the index {name} could not be made: {why}")).with("ids", ids.clone())
                );
            }
            // It was made, whatever became of it since.
            None if is_repeated => break "created",
            None => return Err(Error::conflict(format!("the index {name} was dropped while it was being built"))),
            Some(IndexState::Building { .. }) if Instant::now() > until => break "building",
            Some(IndexState::Building { .. }) => tokio::time::sleep(LOOK).await,
        }
    };
    Ok((status, done.index))
}

async fn delete(app: &Arc<App>, request: Request) -> Result<Answer> {
    let (db, col) = (request.query.database()?, request.query.collection()?);
    let (name, by) = match (request.query.get("name"), request.query.get("field")) {
        (Some(name), None) => (name.to_owned(), IndexBy::Name),
        (None, Some(field)) => (field.to_owned(), IndexBy::Field),
        _ => return Err(Error::bad_request("say which index: name= or field=, one of them")),
    };
    drop_index(app, &request, (db, col), (name, by)).await.map(|(answer, _)| answer)
}

/// Drops an index by its name, or by its paths; says whether it was there.
pub(super) async fn drop_index(
    app: &Arc<App>,
    request: &Request,
    (db, col): (DatabaseName, CollectionName),
    (name, by): (String, IndexBy),
) -> Result<(Answer, bool)> {
    writable(&request.principal, &db, &col)?;
    let name = if by == IndexBy::Name { resolve_name(app, request, (&db, &col), name).await? } else { name };
    let is_known = app.cluster.state()?.feature_level() >= feature::INDEX_NAMES;
    let op = Op::DeleteIndex { db, col, name, by: Some(by).filter(|_| is_known) };
    let done = app.cluster.write(&request.call, &Command { request: request.key()?, op }).await?;
    let was_there = !matches!(done.outcome.into_result()?, Applied::Done { changed: false });
    let answer = Answer::json(&StatusAnswer { status: "deleted".to_owned(), rev: None })?.index(done.index);
    Ok((answer, was_there))
}

/// Resolves MongoDB's default name, such as `a_1_b_-1`, to the index on those keys that was created without a name.
async fn resolve_name(
    app: &Arc<App>,
    request: &Request,
    (db, col): (&DatabaseName, &CollectionName),
    name: String,
) -> Result<String> {
    if !name.ends_with("_1") && !name.ends_with("_-1") {
        return Ok(name);
    }
    request.ready_to_read(app).await?;
    let indexes = app.cluster.state()?.indexes(db, col);
    let definitions = || indexes.iter().map(|(index, _)| &*index.definition);
    let is_meant = |definition: &&IndexDefinition| {
        let keys = definition.keys.iter().map(|key| format!("{}_{}", key.path, if key.is_descending { -1 } else { 1 }));
        definition.name == definition.field() && keys.collect::<Vec<_>>().join("_") == name
    };
    let found = definitions().find(|definition| definition.name == name).or_else(|| definitions().find(is_meant));
    Ok(found.map_or_else(|| name.clone(), |definition| definition.name.clone()))
}
