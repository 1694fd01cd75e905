//! Lists, creates and drops indexes.

use std::sync::Arc;

use serde::Deserialize;
use serde_json::value::RawValue;
use serde_json::{Map, Value, json};

use crate::document::index_pattern::KeyType;
use crate::document::{CollectionName, DatabaseName, IndexDefinition, ValueModel};
use crate::error::{Error, Result};
use crate::http::app::App;
use crate::http::body_fields::BodyKind;
use crate::http::request::Request;
use crate::http::request::required;
use crate::http::response::Response;
use crate::http::route::{Access, Route, route};
use crate::service::access::{CHANGE_SCHEMA, READ};
use crate::service::indexes::{self, IndexCreation, IndexList};
use crate::state::{Index, IndexBy, IndexState};

pub(super) const ROUTES: &[Route] = &[
    route!(GET "/api/index", Access::Role(READ), Read, ["db", "col"], list),
    route!(POST "/api/index" of "database", Access::Role(CHANGE_SCHEMA), Write, ["dry_run?"], create, BodyKind::strict::<Target>()),
    route!(DELETE "/api/index", Access::Role(CHANGE_SCHEMA), Write, ["db", "col", "field?", "name?"], delete),
];

async fn list(app: &Arc<App>, request: &Request) -> Result<Response> {
    let IndexList { indexes, documents, index } =
        indexes::list(&app.service, &request.context, &request.query.namespace()?).await?;
    let described: Vec<Value> = indexes.iter().map(|(index, entries)| describe(index, *entries, documents)).collect();
    Ok(Response::json(&described)?.index(index))
}

/// Describes an index. The fields that JettraDBVM's clients read come first.
fn describe(index: &Index, entries: u64, documents: u64) -> Value {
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

#[derive(Deserialize)]
struct Target {
    #[serde(alias = "db")]
    database: Option<String>,
    #[serde(alias = "col")]
    collection: Option<String>,
}

async fn create(app: &Arc<App>, request: &Request) -> Result<Response> {
    let (raw, target): (Box<RawValue>, Target) = (request.json()?, request.json()?);
    let db = DatabaseName::parse(&required(target.database, "database")?)?;
    let col = CollectionName::parse(&required(target.collection, "collection")?)?;
    let model = app.service.model(&request.context, &db).await.unwrap_or_default();
    let (definition, is_dry_run) = (definition(&raw, model)?, request.query.flag("dry_run")?);
    let IndexCreation { status, index, ttl } =
        indexes::create(&app.service, &request.context, (db, col), definition, is_dry_run).await?;
    let mut body = json!({ "status": status });
    if let Some(ttl) = ttl {
        body["message"] = ttl.to_string().into();
        body["ttl"] = json!(ttl);
    }
    Ok(Response::json(&body)?.index(index))
}

fn definition(body: &RawValue, model: ValueModel) -> Result<Option<IndexDefinition>> {
    let body = crate::document::json::compact(body.get().as_bytes(), model);
    let body = body.map_err(|error| Error::bad_request(format!("the body is not JSON: {error}")))?;
    if model.value(&body).member("model").is_some() {
        return Err(Error::bad_request("model: an index has the value model of its database: omit the field"));
    }
    IndexDefinition::asked(model.value(&body))
}

async fn delete(app: &Arc<App>, request: &Request) -> Result<Response> {
    let namespace = request.query.namespace()?;
    let (name, by) = match (request.query.get("name"), request.query.get("field")) {
        (Some(name), None) => (name.to_owned(), IndexBy::Name),
        (None, Some(field)) => (field.to_owned(), IndexBy::Field),
        _ => return Err(Error::bad_request("specify the index with either name= or field=")),
    };
    let (_, index) = indexes::drop(&app.service, &request.context, namespace, name, by).await?;
    Ok(Response::status_only("deleted")?.index(index))
}
