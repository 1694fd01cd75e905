//! Calls from other nodes: `POST /raft/rpc/<call>`. A table defines each call's authorization, size limit and handler, and
//! [`crate::peers`] decrypts the requests and encrypts the responses.
//! An unauthenticated client receives only a nonce.
//!
//! - `entry`: authenticates and dispatches calls
//! - `handshake`: `identity`, `prove`
//! - `joining`: joining the cluster, changing an address and leaving
//! - `work`: client requests that other nodes forward
//! - `views`: this node's status, metrics and digests
//! - `raft`: Raft's messages and snapshot transfers

mod entry;
mod handshake;
mod joining;
mod raft;
mod views;
mod work;

use std::sync::Arc;

use axum::Router;
use axum::body::Body;
use axum::extract::{Path, State};
use axum::routing::{get, post};
use bytes::Bytes;
use futures_util::future::BoxFuture;
use hyper::upgrade::OnUpgrade;
use jettra_client::wire::ErrorCode;
use serde::Serialize;
use serde::de::DeserializeOwned;

use self::entry::Unauthenticated;
use crate::auth::{Basis, Permission, check_one_host, check_page};
use crate::document::names::quote_truncated;
use crate::error::{Cause, Error, Result};
use crate::http::app::App;
use crate::http::conn::info::ConnectionInfo;
use crate::http::middleware::{authority, origin};
use crate::http::response::{self, HttpResponse, Response};
use crate::peers::Admitted;
use crate::raft::{Consensus, Envelope, incoming};

/// The callers that may make a call.
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
enum Audience {
    /// Any client that can reach the port.
    Unauthenticated,
    /// Members, and local processes of the same user if the cluster secret was generated instead of configured.
    SameUser,
    /// Callers that have proved the cluster secret.
    Member,
}

/// The size limit of a call's body. Unauthenticated calls always have a small one.
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
enum Bound {
    /// A small control message.
    Little,
    /// A forwarded client request, which is charged to the memory budget.
    Request,
    /// As large as an append, but exempt from the memory budget, so that client load cannot block replication.
    Replication,
}

/// The sender of a call.
enum Caller {
    /// A caller that has proved the cluster secret.
    Member(Admitted),
    /// A caller without a session. For [`Audience::SameUser`], its user has already been checked.
    Unauthenticated(Unauthenticated),
}

impl Caller {
    /// Returns the authenticated Raft id of the caller, or an error if it has no session.
    fn member(&self) -> Result<u64> {
        match self {
            Caller::Member(admitted) => Ok(admitted.from),
            Caller::Unauthenticated(_) => Err(entry::refused(crate::peers::Refused::UnknownSession)),
        }
    }
}

/// The future of a handler.
type Answering<T> = BoxFuture<'static, Result<T>>;

/// The function that serves a call.
enum Handler {
    /// Takes a buffered body and returns a buffered response.
    Whole(fn(Arc<App>, Caller, Bytes) -> Answering<Vec<u8>>),
    /// Takes a streamed body. The handler must authenticate the stream's head.
    Receives(fn(Arc<App>, entry::Incoming) -> Answering<Vec<u8>>),
    /// Returns a streamed response.
    Sends(fn(Arc<App>, Admitted, Bytes) -> Answering<Body>),
    /// Upgrades the connection to a stream of messages.
    Connects(fn(Arc<App>, Admitted, Bytes, OnUpgrade) -> Answering<()>),
}

/// An entry of the call table.
struct Call {
    name: &'static str,
    who: Audience,
    bound: Bound,
    handler: Handler,
}

macro_rules! call {
    ($name:literal, $who:ident, $bound:ident, $handler:path) => {
        call!($name, $who, $bound, Whole(app, caller, body), $handler(&app, caller, body))
    };
    ($name:literal, $who:ident, $bound:ident, $kind:ident($app:ident $(, $argument:ident)*), $done:expr) => {
        Call {
            name: $name,
            who: Audience::$who,
            bound: Bound::$bound,
            handler: Handler::$kind(|$app $(, $argument)*| Box::pin(async move { $done.await })),
        }
    };
}

/// Every call.
const CALLS: &[Call] = &[
    call!("identity", Unauthenticated, Little, handshake::identity),
    call!("prove", Unauthenticated, Little, handshake::prove),
    call!("join", SameUser, Little, joining::join),
    call!("register-me", SameUser, Little, joining::register_me),
    call!("formation", SameUser, Little, joining::formation),
    call!("claimed", Member, Little, joining::claimed),
    call!("moved", Member, Little, joining::moved),
    call!("removed", Member, Little, joining::removed),
    call!("stop", Member, Little, joining::stop),
    call!("forward", Member, Request, work::forward),
    call!("forward-batch", Member, Request, work::forward_batch),
    call!("read-index", Member, Little, work::forward),
    call!("entry-memory", Member, Little, work::entry_memory),
    call!("relay", Member, Request, work::relay),
    call!("transaction", Member, Request, work::transaction),
    call!("conflict", Member, Request, work::conflict),
    call!("machine", Member, Little, views::machine),
    call!("nodes", Member, Little, views::nodes),
    call!("digests", Member, Little, views::digests),
    call!("report", Member, Little, views::report),
    call!("doctor", Member, Little, views::doctor),
    call!("activity", Member, Little, views::activity),
    call!("samples", Member, Little, views::samples),
    call!("append", Member, Little, Connects(app, by, body, line), raft::append(&app, by, body, line)),
    call!("vote", Member, Little, raft::vote),
    call!("pre-vote", Member, Little, raft::pre_vote),
    call!("transfer", Member, Little, raft::transfer),
    call!("log-floor", Member, Little, raft::log_floor),
    call!("snapshot", Member, Replication, Receives(app, incoming), raft::snapshot(&app, incoming)),
    call!("fetch-state", Member, Little, Sends(app, admitted, body), raft::fetch_state(&app, admitted, body)),
];

impl Call {
    fn named(name: &str) -> Option<&'static Call> {
        CALLS.iter().find(|call| call.name == name)
    }
}

/// The routes between nodes.
pub fn router() -> Router<Arc<App>> {
    Router::new()
        .route("/raft/rpc/status", get(status).fallback(|| async { wrong_method("GET") }))
        .route("/raft/rpc/{call}", post(entry::enter).fallback(no_such_call))
}

/// Rejects a request whose method is not `POST`.
async fn no_such_call(Path(name): Path<String>) -> HttpResponse {
    if Call::named(&name).is_some() { wrong_method("POST") } else { response::rejection(unknown_call(&name)) }
}

fn wrong_method(allowed: &str) -> HttpResponse {
    let message = format!("this call requires {allowed}");
    response::rejection(Error::new(ErrorCode::Unsupported, message).because(Cause::MethodNotAllowed, allowed))
}

fn unknown_call(name: &str) -> Error {
    let message = format!("this version does not support the call {}", quote_truncated(name));
    crate::peers::not_let_in("unknown_call", Error::new(ErrorCode::Unsupported, message))
}

/// `GET /raft/rpc/status`: the documents of `_clusternodes`, for administrators.
async fn status(State(app): State<Arc<App>>, request: axum::extract::Request) -> HttpResponse {
    let answered = async {
        let (parts, _) = request.into_parts();
        check_one_host(&parts.headers)?;
        check_page(&parts.headers, authority(&parts))?;
        let origin = origin(&app, ConnectionInfo::of(&parts)?, &parts, false);
        let header = parts.headers.get("authorization").and_then(|v| v.to_str().ok());
        app.service.auth.principal(header, &origin, Basis::ThisNode).await?.require(Permission::Administer)?;
        Response::json(&app.service.cluster.status.renderer.live_members()?)
    };
    answered.await.map_or_else(|e| response::error(e, &app.service.environment().random), Response::into_response)
}

/// A call between members, checked: from whom it says, and to this node. It takes the body, so that a large one is
/// freed before the work starts.
fn between_members<T: DeserializeOwned>(app: &App, from: u64, body: Bytes) -> Result<(Arc<Consensus>, Envelope<T>)> {
    let call: Envelope<T> = parse(&body)?;
    drop(body);

    let consensus = app.service.cluster.consensus()?;
    incoming::check(&consensus, &call, from)?;
    Ok((consensus, call))
}

fn parse<T: DeserializeOwned>(body: &[u8]) -> Result<T> {
    serde_json::from_slice(body).map_err(|e| incoming::unreadable(&e))
}

fn json_bytes(value: &impl Serialize) -> Result<Vec<u8>> {
    serde_json::to_vec(value).map_err(|e| Error::internal(e.to_string()))
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn a_call_has_one_row_and_only_two_need_no_authentication() {
        let mut names: Vec<_> = CALLS.iter().map(|call| call.name).collect();
        names.sort_unstable();
        names.dedup();
        assert_eq!(names.len(), CALLS.len());
        let of = |who| CALLS.iter().filter(|call| call.who == who).map(|call| call.name).collect::<Vec<_>>();
        assert_eq!(of(Audience::Unauthenticated), ["identity", "prove"]);
        assert_eq!(of(Audience::SameUser), ["join", "register-me", "formation"]);
    }
}
