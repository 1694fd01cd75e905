//! Begin, commit and rollback. Other routes join a transaction with `tx=`.

use std::sync::Arc;

use serde_json::json;

use crate::document::names::quote_truncated;
use crate::error::{Error, Result};
use crate::http::app::App;
use crate::http::request::Request;
use crate::http::response::Response;
use crate::http::route::{Access, Route, route};
use crate::service::access::READ;
use crate::service::contention::Hints;
use crate::service::transactions;
use crate::transaction::Options;

pub(super) const ROUTES: &[Route] = &[
    route!(POST "/api/tx/begin", Access::Role(READ), Write, ["retry?"], begin),
    route!(POST "/api/tx/commit", Access::Role(READ), Write, ["txID"], commit),
    route!(POST "/api/tx/rollback", Access::Role(READ), Write, ["txID"], rollback),
];

async fn begin(app: &Arc<App>, request: &Request) -> Result<Response> {
    let previous = request.query.get("retry");
    if let Some(invalid) = previous.filter(|id| uuid::Uuid::parse_str(id).is_err()) {
        let message =
            format!("retry: {} is not a transaction id: pass the txID of the failed attempt", quote_truncated(invalid));
        return Err(Error::bad_request(message));
    }

    let hints = Hints { previous: previous.map(str::to_owned), ..Hints::default() };
    let started = transactions::begin(&app.service, &request.context, Options::default(), hints).await?;
    Response::json(&json!({ "txID": started.id, "rev": started.rev, "expires": started.expires_ms }))
}

async fn commit(app: &Arc<App>, request: &Request) -> Result<Response> {
    if let Some(submitter) = &request.context.submitter {
        submitter.finish_after_disconnect();
    }
    let commit = transactions::commit(&app.service, &request.context, request.query.required("txID")?).await?;
    let response = commit.effect.iter().fold(Response::status_with_rev("committed", commit.rev)?, Response::effect);
    Ok(commit.index.into_iter().fold(response, Response::index))
}

async fn rollback(app: &Arc<App>, request: &Request) -> Result<Response> {
    transactions::rollback(&app.service, &request.context, request.query.required("txID")?).await?;
    Response::status_only("rolledback")
}
