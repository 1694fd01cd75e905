//! The sending side of the proxy.

use std::time::Duration;

use axum::http::{Method, StatusCode};
use base64::Engine as _;
use base64::engine::general_purpose::STANDARD as BASE64;

use super::messages::{REQUEST_HEADERS, RESPONSE_HEADERS, Relayed, Reply, select};
use crate::error::{Error, Result};
use crate::http::request::Request;
use crate::http::response::Response;
use crate::service::Service;
use crate::service::relay::{self, Caller, Owner};
use crate::state::MemberDoc;

/// The routes that take a body and change nothing.
const READ_ONLY_POSTS: [&str; 5] =
    ["/api/query", "/api/cursor", "/api/aggregate", "/api/rules/check", "/api/backup/verify"];

/// The node that owns the request's transaction, if it is another one and the request uses a cursor, which must live there.
pub fn cursor_owner(service: &Service, request: &Request) -> Option<Box<Owner>> {
    request.query.get("batch_rows")?;
    let id = request.context.transaction.as_deref()?;
    Owner::of(service, id)
}

/// Forwards a statement or a query of a transaction to its owner.
///
/// # Errors
/// `not_found` if the owner has exited; `unavailable` or `timeout` if it does not respond.
pub async fn to_owner(service: &Service, owner: &Owner, request: &Request) -> Result<Response> {
    match send(service, &owner.member, request, None, request.context.call.left()).await {
        Ok(response) => Ok(response),
        Err(error) => Err(owner.explain(error).await),
    }
}

/// The member that the parameter `node` names, unless this node must serve the request.
///
/// # Errors
/// `not_found` if there is no such member.
pub fn other_member(service: &Service, request: &Request) -> Result<Option<MemberDoc>> {
    let Some(node) = request.query.get("node") else { return Ok(None) };

    // A request that was forwarded already stays here, even if the members disagree about a URL.
    let own = service.cluster.name();
    if node == own || request.query.flag("here")? {
        return Ok(None);
    }
    Ok(Some(service.cluster.local.known_member(node)?).filter(|member| member.id != own))
}

/// Forwards a request that `member` must serve from its own files, without consulting other nodes.
///
/// # Errors
/// `unavailable` or `timeout` if it does not respond within `timeout`.
pub async fn to_member(
    service: &Service,
    member: &MemberDoc,
    request: &Request,
    timeout: Duration,
) -> Result<Response> {
    send(service, member, request, Some(("here", "true")), timeout).await
}

async fn send(
    service: &Service,
    member: &MemberDoc,
    request: &Request,
    extra_parameter: Option<(&str, &str)>,
    timeout: Duration,
) -> Result<Response> {
    let may_write = request.method != Method::GET && !READ_ONLY_POSTS.contains(&request.path.as_str());
    let query = request.query.pairs().chain(extra_parameter).map(|(name, value)| (name.to_owned(), value.to_owned()));
    let relayed = Relayed {
        method: request.method.to_string(),
        path: request.path.clone(),
        query: query.collect(),
        headers: select(&request.headers, &REQUEST_HEADERS),
        body: BASE64.encode(&request.body),
        caller: Caller::new(&request.context, timeout),
    };
    let reply: Reply = relay::call_member(service, member, ("/raft/rpc/relay", relayed), timeout, may_write).await?;
    let body = BASE64.decode(reply.body).map_err(|e| Error::internal(e.to_string()))?;
    let status = StatusCode::from_u16(reply.status).unwrap_or(StatusCode::INTERNAL_SERVER_ERROR);
    let mut response = Response::raw_json(body.into()).status(status);
    for (name, value) in reply.headers {
        if let Some(name) = RESPONSE_HEADERS.iter().find(|known| **known == name) {
            response = response.header(name, value);
        }
    }
    Ok(response)
}
