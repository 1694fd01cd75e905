//! The handshake with which another node opens a session.

use std::sync::Arc;
use std::time::Duration;

use bytes::Bytes;
use serde_json::value::RawValue;

use super::entry::{Unauthenticated, busy, refused};
use super::{Caller, json_bytes, parse};
use crate::error::{Error, Result};
use crate::http::app::App;
use crate::peers::{
    CallerHello, Gatekeeper as _, Handshake, IdentityAnswer, IdentityRequest, Nonce, ProveAnswer, ProveRequest,
    RPC_VERSION, Refused, ResponderHello, Secret, Secrets, not_let_in,
};

/// How long a handshake waits for a starting node to learn its membership. Such a node listens for one second before it
/// creates a cluster.
const MEMBERSHIP_WAIT: Duration = Duration::from_millis(1_500);

/// `identity`: returns this node's version and a nonce, without storing any state.
pub(super) async fn identity(app: &Arc<App>, _: Caller, body: Bytes) -> Result<Vec<u8>> {
    let request: IdentityRequest = parse(&body)?;
    let caller = Nonce::parse(&request.nonce).ok_or_else(|| Error::bad_request("nonce: 16 to 64 hex digits"))?;
    json_bytes(&IdentityAnswer {
        rpc_version: RPC_VERSION,
        version: env!("CARGO_PKG_VERSION").to_owned(),
        nonce: app.service.cluster.sessions.nonce(&caller).as_str().to_owned(),
        secret: app.service.cluster.local.identity.secrets().is_some(),
    })
}

/// `prove`: opens a session for a caller that proves the cluster secret. A node without a secret instead describes itself
/// to a local process of the same user.
pub(super) async fn prove(app: &Arc<App>, caller: Caller, body: Bytes) -> Result<Vec<u8>> {
    let hello: CallerHello = parse(&body)?;
    let request = &hello.request;
    let Caller::Unauthenticated(client) = caller else {
        return Err(Error::bad_request("there is a session already"));
    };
    let cluster = &app.service.cluster;
    if request.to == 0 && !request.cluster.is_empty() {
        // A node that has just started may be about to begin a cluster of its own. Empty callers take part in
        // that decision, so they must not wait for it.
        cluster.local.wait_for_membership(MEMBERSHIP_WAIT).await;
    }
    let Some(secrets) = cluster.local.identity.secrets() else {
        client.is_same_user(app).await?;
        cluster.membership.admission.note_claim(request).await;
        return json_bytes(&ProveAnswer {
            proof: String::new(),
            removed: None,
            node: raw_json(&cluster.local.info())?,
        });
    };
    let secret = match proved(app, &client, &secrets, request).await {
        Ok(secret) => secret,
        Err(e) => {
            // With a generated secret, another cluster on this machine fails the proof. Record its claim anyway.
            if request.to != 0 && cluster.local.identity.may_share_secret() && client.is_same_user(app).await.is_ok() {
                cluster.membership.admission.note_claim(request).await;
            }
            return Err(e);
        }
    };
    json_bytes(&admit(app, &client, &hello, secret).await?)
}

/// Opens a session for a caller that has proved `secret`, unless it was removed or runs on a copied data directory.
async fn admit(app: &App, client: &Unauthenticated, hello: &CallerHello, secret: &Secret) -> Result<ProveAnswer> {
    let cluster = &app.service.cluster;
    let request = &hello.request;
    let caller = hello.introduction(secret);
    cluster.incumbents.check_called_id(request, caller.as_ref());
    let mut removed = cluster.membership.admission.may_open_session(request, client.ends.local).await?;

    let rejection = cluster.incumbents.check_caller(request, caller.as_ref()).await.err();
    if let Some(rejection) = &rejection {
        // An older version understands only an error. Others need the reason under this node's proof.
        let error = not_let_in("copy", Error::unavailable(rejection.to_string()));
        if caller.is_none() {
            return Err(error);
        }
        removed = None;
    } else if removed.is_none() {
        cluster.sessions.open(secret, request, client.ends.peer.ip()).map_err(refused)?;
    }

    let introduction = caller.and_then(|_| cluster.incumbents.introduction());
    let node = raw_json(&ResponderHello { info: cluster.local.info(), introduction, rejection })?;
    let proof = Handshake::of(request).called_proof(secret, node.get(), removed);
    Ok(ProveAnswer { proof, removed, node })
}

/// Returns the secret that `request` proves. Failed proofs are logged and rate-limited, without locking out members.
async fn proved<'a>(
    app: &App,
    client: &Unauthenticated,
    secrets: &'a Secrets,
    request: &ProveRequest,
) -> Result<&'a Secret> {
    let sessions = &app.service.cluster.sessions;
    let peer = client.ends.peer;
    if !sessions.is_under_way(request) {
        return Err(refused(Refused::UnknownSession));
    }
    let lane = sessions.lane(peer.ip());
    if !lane.take().await {
        return Err(busy());
    }
    let checked = sessions.check(secrets, request);
    match checked {
        Ok(_) => lane.give_back(),
        Err(_) => sessions.guessed.log(move |times| {
            tracing::warn!(times, from = %peer, "rejected handshakes with a different cluster secret");
        }),
    }
    checked.map_err(refused)
}

fn raw_json(value: &impl serde::Serialize) -> Result<Box<RawValue>> {
    serde_json::value::to_raw_value(value).map_err(|e| Error::internal(e.to_string()))
}
