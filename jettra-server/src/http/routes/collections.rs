//! The options and descriptions of collections, and the tail of a capped collection.

use std::sync::Arc;
use std::time::Duration;

use jettra_client::json::JsonText;
use serde::Serialize;
use tokio::time::Instant;

use super::queries::find_spec;
use crate::document::ValueModel;
use crate::error::{Error, Result};
use crate::http::app::App;
use crate::http::body_fields::BodyKind;
use crate::http::request::Request;
use crate::http::response::Response;
use crate::http::route::{Access, Route, route};
use crate::service::access::{CHANGE_SCHEMA, READ};
use crate::service::catalog::options;
use crate::service::describe;
use crate::service::watch::tail::{self, TailPosition};

pub(super) const ROUTES: &[Route] = &[
    route!(GET "/api/cols/options", Access::Role(READ), Read, ["db"], list),
    route!(POST "/api/cols/options", Access::Role(CHANGE_SCHEMA), Write, ["db", "col"], create, BodyKind::Data),
    route!(PATCH "/api/cols/options", Access::Role(CHANGE_SCHEMA), Write, ["db", "col"], alter, BodyKind::Data),
    route!(GET "/api/describe", Access::Role(READ), Read, ["db", "col", "sample?"], describe),
    route!(GET "/api/tail", Access::Role(READ), Read, ["db", "col", "filter?", "limit?", "after?", "wait_ms?"], tail),
];

fn raw(json: &[u8]) -> Result<JsonText> {
    serde_json::from_slice(json).map_err(|error| Error::internal(error.to_string()))
}

async fn list(app: &Arc<App>, request: &Request) -> Result<Response> {
    let (collections, index) = options::list(&app.service, &request.context, &request.query.database()?).await?;
    let rows = collections.iter().map(|collection| raw(&collection.to_json())).collect::<Result<Vec<_>>>()?;
    Ok(Response::json(&rows)?.index(index))
}

async fn create(app: &Arc<App>, request: &Request) -> Result<Response> {
    let applied = options::create(&app.service, &request.context, request.query.namespace()?, &request.body).await?;
    Ok(Response::status_only("created")?.applied(&applied))
}

async fn alter(app: &Arc<App>, request: &Request) -> Result<Response> {
    let altered = options::alter(&app.service, &request.context, request.query.namespace()?, &request.body).await?;
    Ok(Response::status_only("altered")?.applied(&altered.applied))
}

async fn describe(app: &Arc<App>, request: &Request) -> Result<Response> {
    let size = request.query.parsed("sample", "a number of documents")?;
    let result = describe::describe(&app.service, &request.context, request.query.namespace()?, size).await?;
    Response::query(result, |description| Response::json(&description))
}

#[derive(Serialize)]
struct TailResponse {
    documents: Vec<JsonText>,
    position: String,
}

async fn tail(app: &Arc<App>, request: &Request) -> Result<Response> {
    let (service, context) = (&app.service, &request.context);
    let (namespace, mut spec) = (request.query.namespace()?, find_spec(&request.query)?);
    let after = spec.after.take().map(|text| TailPosition::parse(&text)).transpose()?;
    let wait = Duration::from_millis(request.query.parsed("wait_ms", "a number of milliseconds")?.unwrap_or(0));
    let model = service.model(context, &namespace.0).await.unwrap_or(ValueModel::Json);
    let _permit = service.admit_parse(spec.cost(), context.call.left()).await?;
    let (scan, _) = spec.cost().run(|| spec.parse(&namespace.1, model))?;
    // The last read needs a part of the request's time.
    let max_wait =
        context.deadline.chosen_time(&context.call).map_or(tail::MAX_WAIT, |left| tail::MAX_WAIT.min(left / 2));
    let until = Instant::now() + wait.min(max_wait);
    let batch = tail::Tail::new(namespace).poll(service, context, &scan, after, until).await?;
    let documents = batch.documents.iter().map(|(_, json)| raw(json)).collect::<Result<_>>()?;
    Ok(Response::json(&TailResponse { documents, position: batch.through.to_string() })?.index(batch.index))
}
