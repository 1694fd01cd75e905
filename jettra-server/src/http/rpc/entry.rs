//! Handles an incoming call: authenticates and decrypts it, dispatches it to its handler, and encrypts the response.

use std::sync::Arc;
use std::time::Duration;

use axum::body::{Body, BodyDataStream};
use axum::extract::{Path, State};
use axum::http::header::{CONNECTION, ORIGIN, UPGRADE};
use axum::http::request::Parts;
use axum::http::{HeaderMap, HeaderValue, StatusCode};
use bytes::Bytes;
use hyper::upgrade::OnUpgrade;
use jettra_client::wire::ErrorCode;
use parking_lot::Mutex;

use super::{Audience, Bound, Call, Caller, Handler, unknown_call};
use crate::error::{Error, Result};
use crate::http::app::App;
use crate::http::body;
use crate::http::conn::info::{ConnectionInfo, Ends, ends};
use crate::http::response::{self, HttpResponse, Response};
use crate::limits;
use crate::net::connection::{AuthLevel, Connection};
use crate::peers::{Admitted, LINE, PEER_HEADER, Refused, SEALED, far_end_is_ours, not_let_in};
use crate::raft::incoming;
use crate::service::budgets::permit::Payer;
use crate::sys::memory::Class;

/// The time in which a caller without a session must send its body.
const UNAUTHENTICATED_TIMEOUT: Duration = Duration::from_secs(5);
/// The maximum body size of an unauthenticated call.
const MAX_UNAUTHENTICATED_BYTES: usize = 16 << 10;
/// The maximum body size of a member's small call. It does not limit responses, such as those of `samples` and `digests`.
const MAX_CONTROL_BYTES: usize = 1 << 20;

/// A caller that has not proved the cluster secret.
pub(super) struct Unauthenticated {
    pub(super) ends: Ends,
}

impl Unauthenticated {
    /// Fails with `forbidden` unless the caller is a local process of the same operating system user.
    pub(super) async fn is_same_user(&self, app: &App) -> Result<()> {
        let Ends { peer, local } = self.ends;
        let blocking = &app.service.environment().blocking;
        if blocking.spawn(move || far_end_is_ours(peer, local)).await.unwrap_or(false) {
            return Ok(());
        }
        let message = "without a cluster secret only nodes of the same user on the same machine may do this: \
                       set the same ClusterSecret (config) or JETTRA_CLUSTER_SECRET on every node";
        Err(not_let_in("other_user", Error::forbidden(message)))
    }
}

/// A call with a streamed body.
pub(super) struct Incoming {
    pub(super) head: SealedHead,
    pub(super) stream: BodyDataStream,
}

/// The context for authenticating the encrypted head of a streamed call.
pub(super) struct SealedHead {
    header: String,
    path: String,
    connection: Option<Arc<Connection>>,
    /// The caller, once it is authenticated. The response is then encrypted with its session key.
    by: Arc<Mutex<Option<Admitted>>>,
}

impl SealedHead {
    /// Authenticates and decrypts the head of the stream, with the same checks as for any other call.
    pub(super) fn admit(&self, app: &App, head: Bytes) -> Result<(Admitted, Bytes)> {
        let opened = app.service.cluster.sessions.admit(&self.header, &self.path, head).map_err(refused)?;
        *self.by.lock() = Some(opened.0.clone());
        if let Some(connection) = &self.connection {
            connection.raise_auth_level(AuthLevel::Node);
        }
        end_if_removed(app, opened.0.from)?;
        Ok(opened)
    }
}

enum Reply {
    Whole(Vec<u8>),
    Stream(Body),
    /// The connection is upgraded to a replication stream.
    Line,
}

/// Answers a call.
pub(super) async fn enter(
    State(app): State<Arc<App>>,
    Path(name): Path<String>,
    request: axum::extract::Request,
) -> HttpResponse {
    let (parts, body) = request.into_parts();
    let (peer, by) = (ends(&parts).map(|ends| ends.peer), Arc::default());
    let answered = answer_call(&app, &name, parts, body, &by).await;
    let by = by.lock().take();
    match answered {
        Ok(Reply::Stream(stream)) => HttpResponse::new(stream),
        Ok(Reply::Line) => {
            let mut response = HttpResponse::new(Body::empty());
            *response.status_mut() = StatusCode::SWITCHING_PROTOCOLS;
            response.headers_mut().insert(CONNECTION, HeaderValue::from_static("upgrade"));
            response.headers_mut().insert(UPGRADE, HeaderValue::from_static(LINE));
            response
        }
        Ok(Reply::Whole(body)) => match by {
            Some(by) => sealed(Response::raw_json(Bytes::new()).into_response(), &body, &by),
            None => Response::raw_json(body.into()).into_response(),
        },
        Err(e) => {
            let (reason, why) = (e.code(), e.message().to_owned());
            let response = response::error(e, &app.service.environment().random);
            let Some(by) = by else {
                // An unauthenticated client must not be able to fill the log.
                app.service.cluster.sessions.refused.log(move |times| {
                    let from = peer.map(|peer| peer.to_string()).unwrap_or_default();
                    tracing::info!(times, from, code = reason.as_str(), why, "rejected unauthenticated node calls");
                });
                return response;
            };
            let (parts, body) = response.into_parts();
            let body = axum::body::to_bytes(body, usize::MAX).await.unwrap_or_default();
            sealed(HttpResponse::from_parts(parts, Body::empty()), &body, &by)
        }
    }
}

/// Encrypts a response with the caller's session key.
fn sealed(mut response: HttpResponse, body: &[u8], by: &Admitted) -> HttpResponse {
    let sealed = by.key.seal_answer(response.status().as_u16(), by.sequence, body);
    response.headers_mut().insert(PEER_HEADER, HeaderValue::from_static(SEALED));
    response.headers_mut().insert("content-type", HeaderValue::from_static("application/octet-stream"));
    *response.body_mut() = Body::from(sealed);
    response
}

async fn answer_call(
    app: &Arc<App>,
    name: &str,
    mut parts: Parts,
    body: Body,
    by: &Arc<Mutex<Option<Admitted>>>,
) -> Result<Reply> {
    // Browsers send one of these headers with every POST, and nodes never do.
    if parts.headers.contains_key(ORIGIN) || parts.headers.contains_key("sec-fetch-site") {
        return Err(refused(Refused::WebPage));
    }
    let header = parts.headers.get(PEER_HEADER).map(|v| v.to_str().unwrap_or_default().to_owned());
    let Some(header) = header.filter(|header| app.service.cluster.sessions.knows(header)) else {
        return serve_unauthenticated(app, name, &parts, body).await;
    };
    let call = Call::named(name).ok_or_else(|| unknown_call(name))?;
    let path = parts.uri.path().to_owned();
    let connection = ConnectionInfo::of(&parts).ok().map(|info| info.connection.clone());
    if let Handler::Receives(handler) = call.handler {
        let stream = body.into_data_stream();
        let head = SealedHead { header, path, connection, by: by.clone() };
        return handler(app.clone(), Incoming { head, stream }).await.map(Reply::Whole);
    }
    let is_known = connection.as_ref().is_some_and(|connection| connection.auth_level() == AuthLevel::Node);
    let mut read = read_members(app, call.bound, &parts.headers, body, is_known).await?;
    let sealed = std::mem::take(&mut read.bytes);
    let (admitted, body) = app.service.cluster.sessions.admit(&header, &path, sealed).map_err(refused)?;
    *by.lock() = Some(admitted.clone());
    if let Some(connection) = &connection {
        connection.raise_auth_level(AuthLevel::Node);
    }
    end_if_removed(app, admitted.from)?;
    match call.handler {
        Handler::Whole(handler) => {
            let result = handler(app.clone(), Caller::Member(admitted), body).await;
            result.map(Reply::Whole).map_err(|error| app.service.cluster.local.retryable_if_corrupt(error))
        }
        Handler::Sends(handler) => handler(app.clone(), admitted, body).await.map(Reply::Stream),
        Handler::Connects(handler) => {
            let line = parts.extensions.remove::<OnUpgrade>();
            let line =
                line.ok_or_else(|| Error::bad_request("this call requires a connection that can be upgraded"))?;
            handler(app.clone(), admitted, body, line).await.map(|()| Reply::Line)
        }
        Handler::Receives(_) => Err(Error::internal("a streaming call was dispatched as an ordinary one")),
    }
}

/// A session ends with its member, and when the two histories turn out to differ.
fn end_if_removed(app: &App, from: u64) -> Result<()> {
    if app.service.cluster.incumbents.note_call(from).is_none() && from != 0 {
        return Err(refused(Refused::UnknownSession));
    }
    let Some(consensus) = app.service.cluster.running() else { return Ok(()) };
    match incoming::removed(&consensus, from) {
        Some(index) => {
            app.service.cluster.sessions.close(from);
            Err(incoming::was_removed(from, index))
        }
        None => Ok(()),
    }
}

/// The maximum size of an append or a forwarded request. A command adds names and ids to the documents of its request.
pub(super) fn append_bytes(app: &App) -> usize {
    app.service.config.max_body_bytes.saturating_mul(2).max(limits::FORWARDED)
}

/// Reads the body of a call that names a session. The caller is authenticated only once the body is decrypted, so the body
/// is charged to the shared memory budget until the connection is known to be a member's. Forwarded requests always are.
async fn read_members(app: &App, bound: Bound, headers: &HeaderMap, body: Body, is_known: bool) -> Result<body::Body> {
    let limit = match bound {
        Bound::Little => MAX_CONTROL_BYTES,
        Bound::Request | Bound::Replication => append_bytes(app),
    };
    if bound == Bound::Request || !is_known {
        let class = if bound == Bound::Little { Class::Control } else { Class::Forwarded };
        let payer = Payer { service: &app.service, class, quota: None };
        return body::read(payer, headers, body, limit, app.service.config.request_timeout / 2).await;
    }
    let read = tokio::time::timeout(limits::BODY, axum::body::to_bytes(body, limit)).await;
    let read = read.map_err(|_| not_let_in("unreadable", Error::bad_request("the call did not arrive within 60 s")))?;
    read.map(body::Body::from).map_err(|e| unread(&e))
}

fn unread(e: &axum::Error) -> Error {
    not_let_in("unreadable", Error::bad_request(format!("the call could not be read: {e}")))
}

/// Serves a caller without a session, with limits on the body's size, its time and the connection's rate.
async fn serve_unauthenticated(app: &Arc<App>, name: &str, parts: &Parts, body: Body) -> Result<Reply> {
    if !ConnectionInfo::of(parts)?.pace.take().await {
        return Err(busy());
    }
    if parts.headers.contains_key(PEER_HEADER) {
        // A member then opens a new session.
        return Err(refused(Refused::UnknownSession));
    }
    let call = Call::named(name).ok_or_else(|| unknown_call(name))?;
    let Handler::Whole(handler) = call.handler else { return Err(refused(Refused::UnknownSession)) };
    let caller = Unauthenticated { ends: ends(parts)? };
    match call.who {
        Audience::Unauthenticated => {}
        Audience::SameUser if app.service.cluster.local.identity.may_share_secret() => caller.is_same_user(app).await?,
        Audience::SameUser | Audience::Member => return Err(refused(Refused::UnknownSession)),
    }
    let read =
        tokio::time::timeout(UNAUTHENTICATED_TIMEOUT, axum::body::to_bytes(body, MAX_UNAUTHENTICATED_BYTES)).await;
    let read = read.map_err(|_| not_let_in("slow", Error::bad_request("the call did not arrive in time")))?;
    let read = read.map_err(|e| unread(&e))?;
    handler(app.clone(), Caller::Unauthenticated(caller), read).await.map(Reply::Whole)
}

/// The error for unauthenticated calls that exceed their rate limit.
pub(super) fn busy() -> Error {
    metrics::counter!("jettra_rpc_refused_total", "reason" => "pace").increment(1);
    Error::busy("too many calls without a session: try again in a moment")
}

/// Builds the error for a rejected call.
pub(super) fn refused(why: Refused) -> Error {
    let (code, message) = match why {
        Refused::BadProof => (
            ErrorCode::Unauthorized,
            "the cluster secrets differ: set the same ClusterSecret (config) or JETTRA_CLUSTER_SECRET on every node",
        ),
        Refused::WebPage => (ErrorCode::Forbidden, "calls between nodes are not for web pages"),
        _ => (ErrorCode::Unauthorized, "calls between nodes need a session: prove the cluster secret first"),
    };
    not_let_in(why.as_str(), Error::new(code, message))
}
