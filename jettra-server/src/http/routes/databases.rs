//! Databases and collections.

use std::sync::Arc;

use jettra_client::wire::DatabaseInfo;
use serde::Serialize;

use crate::document::ValueModel;
use crate::document::{CollectionName, DatabaseName};
use crate::error::Result;
use crate::http::app::App;
use crate::http::body_fields::BodyKind;
use crate::http::request::Request;
use crate::http::request::required;
use crate::http::request_bodies::{
    CreateCollectionRequest, CreateDatabaseRequest, DatabaseOptions, RenameCollectionRequest, RenameDatabaseRequest,
};
use crate::http::response::Response;
use crate::http::route::{Access, Route, route};
use crate::service::access::{ADMINISTER, CHANGE_SCHEMA, CREATE_DATABASE, DROP_DATABASE, READ};
use crate::service::catalog;
use crate::service::catalog::{database_options, options};

pub(super) const ROUTES: &[Route] = &[
    route!(GET "/api/dbs", Access::Role(READ), Read, [], list),
    route!(POST "/api/dbs", Access::Role(CREATE_DATABASE), Write, [], create, BodyKind::strict::<CreateDatabaseRequest>()),
    route!(DELETE "/api/dbs", Access::Role(DROP_DATABASE), Write, ["name"], delete),
    route!(POST "/api/dbs/rename", Access::Role(ADMINISTER), Write, [], rename, BodyKind::strict::<RenameDatabaseRequest>()),
    route!(GET "/api/dbs/options", Access::Role(READ), Read, ["db"], get_options),
    route!(PUT "/api/dbs/options", Access::Role(CHANGE_SCHEMA), Write, ["db"], set_options, BodyKind::strict::<DatabaseOptions>()),
    route!(GET "/api/dbs/{db}/cols", Access::Role(READ), Read, [], collections),
    route!(POST "/api/cols" of "database", Access::Role(CHANGE_SCHEMA), Write, [], create_collection, BodyKind::strict::<CreateCollectionRequest>()),
    route!(DELETE "/api/cols", Access::Role(CHANGE_SCHEMA), Write, ["database", "collection"], delete_collection),
    route!(POST "/api/cols/rename" of "database", Access::Role(CHANGE_SCHEMA), Write, [], rename_collection, BodyKind::strict::<RenameCollectionRequest>()),
];

#[derive(Serialize)]
struct ListedDatabase {
    #[serde(flatten)]
    info: DatabaseInfo,
    #[serde(skip_serializing_if = "ValueModel::is_json")]
    model: ValueModel,
}

async fn list(app: &Arc<App>, request: &Request) -> Result<Response> {
    let (databases, index) = catalog::databases(&app.service, &request.context).await?;
    let state = app.service.cluster.state()?;
    let listed = databases.into_iter().map(|info| {
        let model = DatabaseName::parse(&info.name).ok().and_then(|db| state.value_model(&db));
        ListedDatabase { info, model: model.unwrap_or(ValueModel::Json) }
    });
    Ok(Response::json(&listed.collect::<Vec<_>>())?.index(index))
}

async fn collections(app: &Arc<App>, request: &Request) -> Result<Response> {
    let name = request.path.strip_prefix("/api/dbs/").and_then(|rest| rest.strip_suffix("/cols")).unwrap_or_default();
    let (names, index) = catalog::collections(&app.service, &request.context, &DatabaseName::parse(name)?).await?;
    Ok(Response::json(&names.iter().map(CollectionName::as_str).collect::<Vec<_>>())?.index(index))
}

async fn create(app: &Arc<App>, request: &Request) -> Result<Response> {
    let body: CreateDatabaseRequest = request.json()?;
    let name = DatabaseName::parse(&required(body.name, "name")?)?;
    let applied = catalog::create_database(&app.service, &request.context, name, body.engine, body.model).await?;
    Ok(Response::status_only("created")?.applied(&applied))
}

async fn delete(app: &Arc<App>, request: &Request) -> Result<Response> {
    let name = DatabaseName::parse(request.query.required("name")?)?;
    let dropped = catalog::drop_database(&app.service, &request.context, name).await?;

    let mut body = serde_json::json!({ "status": "deleted" });
    if let Some(warning) = &dropped.warning {
        body["warning"] = warning.as_str().into();
    }
    Ok(Response::json(&body)?.applied(&dropped.applied).warning(dropped.warning.as_deref()))
}

async fn rename(app: &Arc<App>, request: &Request) -> Result<Response> {
    let body: RenameDatabaseRequest = request.json()?;
    let from = DatabaseName::parse(&required(body.old_name, "oldName")?)?;
    let to = DatabaseName::parse(&required(body.new_name, "newName")?)?;
    let applied = catalog::rename_database(&app.service, &request.context, from, to).await?;
    Ok(Response::status_only("renamed")?.applied(&applied))
}

async fn get_options(app: &Arc<App>, request: &Request) -> Result<Response> {
    let db = request.query.database()?;
    let (insertion_order, index) = database_options::insertion_order(&app.service, &request.context, &db).await?;
    Ok(Response::json(&DatabaseOptions { insertion_order })?.index(index))
}

async fn set_options(app: &Arc<App>, request: &Request) -> Result<Response> {
    let db = request.query.database()?;
    let body: DatabaseOptions = request.json()?;
    let applied =
        database_options::set_insertion_order(&app.service, &request.context, db, body.insertion_order).await?;
    Ok(Response::status_only("altered")?.applied(&applied))
}

async fn create_collection(app: &Arc<App>, request: &Request) -> Result<Response> {
    let body: CreateCollectionRequest = request.json()?;
    let db = DatabaseName::parse(&required(body.database, "database")?)?;
    let name = CollectionName::parse(&required(body.collection, "collection")?)?;
    let applied = catalog::create_collection(&app.service, &request.context, db, name).await?;
    Ok(Response::status_only("created")?.applied(&applied))
}

async fn delete_collection(app: &Arc<App>, request: &Request) -> Result<Response> {
    let db = DatabaseName::parse(request.query.required("database")?)?;
    let name = CollectionName::parse(request.query.required("collection")?)?;
    let applied = catalog::drop_collection(&app.service, &request.context, db, name).await?;
    Ok(Response::status_only("deleted")?.applied(&applied))
}

async fn rename_collection(app: &Arc<App>, request: &Request) -> Result<Response> {
    let body: RenameCollectionRequest = request.json()?;
    let db = DatabaseName::parse(&required(body.database, "database")?)?;
    let from = CollectionName::parse(&required(body.old_name, "oldName")?)?;
    let to = CollectionName::parse(&required(body.new_name, "newName")?)?;
    let applied =
        options::rename(&app.service, &request.context, db, (from, to), body.drop_target == Some(true)).await?;
    Ok(Response::status_only("renamed")?.applied(&applied))
}
