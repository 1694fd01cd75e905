//! The later batches of a query that was started with `batch_rows=`.

use std::num::NonZeroUsize;
use std::sync::Arc;

use futures_util::FutureExt as _;

use crate::error::{Error, Result};
use crate::http::app::App;
use crate::http::proxy::client as proxy;
use crate::http::request::Request;
use crate::http::response::Response;
use crate::http::route::{Access, Route, route};
use crate::limits;
use crate::service::access::READ;
use crate::service::cursors;
use crate::service::cursors::batches::{self, Token};
use crate::service::query::QueryResult;
use crate::service::stream::Output;

pub(super) const ROUTES: &[Route] = &[
    route!(POST "/api/cursor", Access::Role(READ), Plain, ["cursor", "batch_rows?", "tx?"], next),
    route!(DELETE "/api/cursor", Access::Role(READ), Plain, ["cursor"], close),
];

/// The parameter `batch_rows`.
pub(super) fn batch_size(request: &Request) -> Result<Option<usize>> {
    Ok(request.query.parsed("batch_rows", "a positive number of rows")?.map(NonZeroUsize::get))
}

/// The response to a query. With a `batch` size, its continuation is a cursor instead of a page.
pub(super) fn respond(mut result: QueryResult<Output>, batch: Option<usize>) -> Result<Response> {
    let token = result.next.take_if(|_| batch.is_some());
    let mut response = Response::query_output(result)?;
    response.headers.extend(token.map(|token| ("x-jettra-cursor", token)));
    Ok(response)
}

async fn next(app: &Arc<App>, request: &Request) -> Result<Response> {
    let token = token(request)?;
    let size = batch_size(request)?.unwrap_or(usize::MAX);
    if let Some(response) = relay(app, request, token).await? {
        return Ok(response);
    }

    respond(batches::next(&app.service, &request.context, token, size).await?, Some(size))
}

async fn close(app: &Arc<App>, request: &Request) -> Result<Response> {
    let token = token(request)?;
    if let Some(response) = relay(app, request, token).await? {
        return Ok(response);
    }

    cursors::close(&app.service, &request.context, token.cursor);
    Response::status_only("closed")
}

fn token(request: &Request) -> Result<Token> {
    let token = request.query.parsed("cursor", "a value of the header X-Jettra-Cursor")?;
    token.ok_or_else(|| Error::bad_request("the parameter cursor is missing"))
}

/// Forwards the request if another member has the cursor.
async fn relay(app: &App, request: &Request, token: Token) -> Result<Option<Response>> {
    let consensus = app.service.cluster.consensus()?;
    if token.node == consensus.id() {
        return Ok(None);
    }
    let owner = consensus.state().members().into_iter().find(|member| member.raft_id == token.node);
    let Some(owner) = owner else { return Ok(None) };

    let timeout = request.context.deadline.chosen_time(&request.context.call).unwrap_or(limits::SCAN);
    proxy::to_member(&app.service, &owner, request, timeout).boxed().await.map(Some)
}
