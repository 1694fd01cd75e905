//! Running operations, slow queries and index usage.

use std::sync::Arc;

use crate::document::DatabaseName;
use crate::error::Result;
use crate::http::app::App;
use crate::http::request::Request;
use crate::http::response::Response;
use crate::http::route::{Access, Route, route};
use crate::service::access::{MONITOR, READ};
use crate::service::activity::reports;

pub(super) const ROUTES: &[Route] = &[
    route!(GET "/api/operations", Access::Role(READ), Plain, ["db?"], operations),
    route!(DELETE "/api/operations", Access::Role(READ), Plain, ["id"], kill),
    route!(GET "/api/slow-queries", Access::Role(READ), Plain, ["db?"], slow_queries),
    route!(GET "/api/contention", Access::Role(READ), Plain, ["db?", "writers?"], contention),
    route!(GET "/api/index/usage", Access::Role(READ), Plain, ["db?"], index_usage),
    route!(GET "/api/jobs", Access::Role(MONITOR), Plain, [], jobs),
];

fn database(request: &Request) -> Result<Option<DatabaseName>> {
    request.query.get("db").map(DatabaseName::parse).transpose()
}

async fn operations(app: &Arc<App>, request: &Request) -> Result<Response> {
    Response::json(&reports::operations(&app.service, &request.context, database(request)?.as_ref()).await?)
}

async fn kill(app: &Arc<App>, request: &Request) -> Result<Response> {
    let was_running = reports::kill(&app.service, &request.context, request.query.required("id")?).await?;
    Response::status_only(if was_running { "killing" } else { "not_running" })
}

async fn slow_queries(app: &Arc<App>, request: &Request) -> Result<Response> {
    Response::json(&reports::slow_queries(&app.service, &request.context, database(request)?.as_ref()).await?)
}

async fn contention(app: &Arc<App>, request: &Request) -> Result<Response> {
    let db = database(request)?;
    let includes_writers = request.query.flag("writers")?;
    Response::json(&reports::contention(&app.service, &request.context, db.as_ref(), includes_writers).await?)
}

async fn index_usage(app: &Arc<App>, request: &Request) -> Result<Response> {
    Response::json(&reports::index_usage(&app.service, &request.context, database(request)?.as_ref(), None).await?)
}

async fn jobs(app: &Arc<App>, request: &Request) -> Result<Response> {
    Response::json(&reports::jobs(&app.service, &request.context).await?)
}
