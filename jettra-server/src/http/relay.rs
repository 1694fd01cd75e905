//! Requests that only another node can answer, as it holds what they are about: sent there as they came, and answered from
//! there.

use std::sync::Arc;
use std::time::{Duration, Instant};

use axum::http::{HeaderMap, HeaderName, HeaderValue, Method, StatusCode};
use base64::Engine as _;
use base64::engine::general_purpose::STANDARD as BASE64;
use bytes::{Bytes, BytesMut};
use futures_util::StreamExt as _;
use parking_lot::Mutex;
use serde::{Deserialize, Serialize};

use super::answer::Answer;
use super::request::{Query, Request};
use super::room::{self, Held};
use super::{App, routes};
use crate::auth::{Origin, Principal, Role};
use crate::cluster::Call;
use crate::error::{Error, Result};
use crate::peers::PeerError;
use crate::raft::Envelope;
use crate::state::MemberDoc;

/// Headers that a request takes along.
const TAKEN: [&str; 5] = ["if-match", "if-none-match", "idempotency-key", "jettra-session", "range"];
/// Headers that an answer brings along.
const BROUGHT: [&str; 7] = [
    "etag",
    "x-jettra-index",
    "x-jettra-rev",
    "x-jettra-next",
    "x-jettra-warning",
    "content-disposition",
    "content-range",
];
/// What is asked with a body, and changes nothing.
const READING: [&str; 4] = ["/api/query", "/api/aggregate", "/api/rules/check", "/api/backup/verify"];
/// Bytes of an answer that comes this way.
pub const ANSWER: usize = 32 << 20;
/// Longer ones are counted among the answers under way.
const SHORT: usize = 1 << 20;

/// A request as another node got it.
#[derive(Debug, Serialize, Deserialize)]
pub(super) struct Relayed {
    method: String,
    path: String,
    query: Vec<(String, String)>,
    headers: Vec<(String, String)>,
    body: String,
    user: String,
    role: Role,
    rev: u64,
    #[serde(default)]
    token: Option<String>,
    #[serde(default)]
    databases: Option<Vec<String>>,
    limit_ms: u64,
    id: String,
}

/// What was answered there.
#[derive(Debug, Serialize, Deserialize)]
pub(super) struct Reply {
    status: u16,
    headers: Vec<(String, String)>,
    body: String,
}

/// Has a member answer a request.
///
/// # Errors
/// `unavailable` where it does not answer, and then nothing is known of what it did.
pub(super) async fn to(app: &App, member: &MemberDoc, request: &Request) -> Result<Answer> {
    send(app, member, request, None, request.call.left()).await
}

/// The same for what that member alone can say: it asks nobody else.
///
/// # Errors
/// As [`to`].
pub(super) async fn here(app: &App, member: &MemberDoc, request: &Request) -> Result<Answer> {
    here_for(app, member, request, request.call.left()).await
}

/// The same for what may take `limit`, and ends where nobody waits for it.
///
/// # Errors
/// As [`to`].
pub(super) async fn here_for(app: &App, member: &MemberDoc, request: &Request, limit: Duration) -> Result<Answer> {
    send(app, member, request, Some(("here".to_owned(), "true".to_owned())), limit).await
}

async fn send(
    app: &App,
    member: &MemberDoc,
    request: &Request,
    more: Option<(String, String)>,
    limit: Duration,
) -> Result<Answer> {
    let consensus = app.cluster.consensus()?;
    let peer = app.cluster.peers.member(member.raft_id, &member.url);
    let may_write = request.method != Method::GET && !READING.contains(&request.path.as_str());
    let headers = TAKEN.iter().filter_map(|name| {
        let value = request.headers.get(*name)?.to_str().ok()?;
        Some(((*name).to_owned(), value.to_owned()))
    });
    let body = Relayed {
        method: request.method.to_string(),
        path: request.path.clone(),
        query: request.query.pairs().map(|(name, value)| (name.to_owned(), value.to_owned())).chain(more).collect(),
        headers: headers.collect(),
        body: BASE64.encode(&request.body),
        user: request.principal.name.clone(),
        role: request.principal.role,
        rev: request.principal.rev,
        token: request.principal.token.clone(),
        databases: request.principal.databases.clone(),
        limit_ms: u64::try_from(limit.as_millis()).unwrap_or(u64::MAX),
        id: request.call.id.clone(),
    };
    let envelope = Envelope { cluster: consensus.cluster().to_owned(), from: consensus.id(), to: member.raft_id, body };
    let reply: Reply = peer.call_json("/raft/rpc/relay", &envelope, limit).await.map_err(|e| match e {
        PeerError::Refused(e) => e,
        PeerError::NoAnswer { .. } if may_write => {
            Error::in_doubt(&format!("{} holds this and does not answer", member.id))
        }
        e => Error::unavailable(format!("{} holds this and does not answer: {}: try again", member.id, e.outside())),
    })?;
    let body = BASE64.decode(reply.body).map_err(|e| Error::internal(e.to_string()))?;
    let mut answer = Answer::raw_json(body.into());
    answer = answer.status(StatusCode::from_u16(reply.status).unwrap_or(StatusCode::INTERNAL_SERVER_ERROR));
    for (name, value) in reply.headers {
        if let Some(name) = BROUGHT.iter().find(|known| **known == name) {
            answer = answer.header(name, value);
        }
    }
    Ok(answer)
}

/// Answers a request that came to another node; with what the answer takes of the room, until it is sent.
pub(super) async fn answer(app: &Arc<App>, relayed: Relayed) -> Result<(Reply, Option<Held>)> {
    let method = Method::from_bytes(relayed.method.as_bytes()).map_err(|e| Error::bad_request(e.to_string()))?;
    let route = routes().find(|route| route.method == method && route.path == relayed.path);
    let route = route.ok_or_else(|| Error::bad_request("this version does not know what was relayed to it"))?;
    let principal = Principal {
        name: relayed.user,
        role: relayed.role,
        rev: relayed.rev,
        token: relayed.token,
        databases: relayed.databases,
    };
    let limit = Duration::from_millis(relayed.limit_ms.min(600_000));
    let mut headers = HeaderMap::new();
    for (name, value) in relayed.headers {
        if let (Ok(name), Ok(value)) = (HeaderName::try_from(name), HeaderValue::try_from(value)) {
            headers.insert(name, value);
        }
    }
    let call = Call {
        principal: principal.name.clone(),
        by: principal.by(),
        deadline: Instant::now() + limit,
        forward: true,
        id: relayed.id,
        address: None,
        is_step: false,
    };
    let body = BASE64.decode(relayed.body).map_err(|e| Error::bad_request(e.to_string()))?;
    let request = Request {
        method,
        path: relayed.path,
        query: Query::of(relayed.query),
        headers,
        body: Bytes::from(body),
        upload: Mutex::default(),
        principal,
        origin: Origin::internal(),
        call,
    };
    // The node that let it in may not know yet that the right has ended.
    if let Some(consensus) = app.cluster.running() {
        app.cluster.check_right_of(&consensus, request.call.by.as_ref(), limit).await?;
    }
    let response = (route.handler)(app.clone(), request).await?.into_response();
    let (parts, body) = response.into_parts();
    let (mut pieces, mut body, mut held) = (body.into_data_stream(), BytesMut::new(), None);
    while let Some(piece) = pieces.next().await {
        body.extend_from_slice(&piece.map_err(|_| Error::internal("the answer broke off"))?);
        if body.len() > ANSWER {
            let message = format!(
                "the answer has more than {} MiB, which is too much by way of another node: ask {} itself",
                ANSWER >> 20,
                app.cluster.url()
            );
            return Err(Error::too_large(message));
        }
        // Not of the room that all answers share: this one is written there too. And all at once: two that have a part each would
        // wait for each other.
        if held.is_none() && body.len() > SHORT {
            held = Some(app.relays.wait(ANSWER, room::WAIT).await?);
        }
    }
    let headers = BROUGHT.iter().filter_map(|name| {
        let value = parts.headers.get(*name)?.to_str().ok()?;
        Some(((*name).to_owned(), value.to_owned()))
    });
    let reply = Reply { status: parts.status.as_u16(), headers: headers.collect(), body: BASE64.encode(body) };
    Ok((reply, held))
}
