//! Lists, creates and drops indexes.

use std::sync::Arc;

use serde::Deserialize;
use serde_json::value::RawValue;
use serde_json::{Value, json};

use crate::document::{CollectionName, DatabaseName, IndexDefinition, ValueModel};
use crate::error::{Error, Result};
use crate::http::app::App;
use crate::http::body_fields::BodyKind;
use crate::http::request::Request;
use crate::http::request::required;
use crate::http::response::Response;
use crate::http::route::{Access, Route, route};
use crate::service::access::{CHANGE_SCHEMA, READ};
use crate::service::catalog::indexes::{self, IndexCreation, IndexList};
use crate::state::IndexBy;

pub(super) const ROUTES: &[Route] = &[
    route!(GET "/api/index", Access::Role(READ), Read, ["db", "col"], list),
    route!(POST "/api/index" of "database", Access::Role(CHANGE_SCHEMA), Write, ["dry_run?"], create, BodyKind::strict::<Target>()),
    route!(DELETE "/api/index", Access::Role(CHANGE_SCHEMA), Write, ["db", "col", "field?", "name?"], delete),
];

async fn list(app: &Arc<App>, request: &Request) -> Result<Response> {
    let IndexList { indexes, documents, index } =
        indexes::list(&app.service, &request.context, &request.query.namespace()?).await?;
    let described: Vec<Value> =
        indexes.iter().map(|(index, entries)| indexes::describe(index, *entries, documents)).collect();
    Ok(Response::json(&described)?.index(index))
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
    let model = app.service.model(&request.context, &db).await.unwrap_or(ValueModel::Json);
    let (definition, is_dry_run) = (definition(&raw, model)?, request.query.flag("dry_run")?);
    let IndexCreation { status, index, ttl, effect } =
        indexes::create(&app.service, &request.context, (db, col), definition, is_dry_run).await?;
    let mut body = json!({ "status": status });
    if let Some(ttl) = ttl {
        body["message"] = ttl.to_string().into();
        body["ttl"] = json!(ttl);
    }
    Ok(Response::json(&body)?.index(index).effect(&effect))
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
    let applied = indexes::drop(&app.service, &request.context, namespace, name, by).await?;
    Ok(Response::status_only("deleted")?.applied(&applied))
}
