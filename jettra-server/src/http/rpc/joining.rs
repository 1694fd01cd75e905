//! The calls with which a node joins the cluster, changes its address and leaves.

use std::sync::Arc;

use bytes::Bytes;
use serde::{Deserialize, Serialize};

use super::{Caller, between_members, json_bytes, parse};
use crate::cluster::{ClaimNotice, FormationRequest, JoinRequest};
use crate::error::{Error, Result};
use crate::http::app::App;
use crate::raft::Envelope;

/// A node's address.
#[derive(Deserialize)]
struct At {
    url: String,
}

/// The address of a joining node, and whether it wants to vote.
#[derive(Deserialize)]
struct Joiner {
    url: String,
    /// Versions without read replicas omit this field.
    #[serde(default = "yes")]
    voter: bool,
}

fn yes() -> bool {
    true
}

/// The index of the log entry that removed a node.
#[derive(Deserialize)]
struct Removed {
    #[serde(default)]
    index: u64,
}

#[derive(Serialize)]
struct Done {
    status: &'static str,
}

/// `join`: the leader assigns this node its membership.
pub(super) async fn join(app: &Arc<App>, caller: Caller, body: Bytes) -> Result<Vec<u8>> {
    let call: Envelope<JoinRequest> = parse(&body)?;
    if app.service.cluster.local.identity.secrets().is_some() {
        caller.member()?;
    } else if call.body.secret.is_none() {
        return Err(Error::forbidden("this node has no cluster secret: set ClusterSecret in its config.json"));
    }
    json_bytes(&app.service.cluster.join(call).await?)
}

/// `register-me`: a node that is not a member requests to join.
pub(super) async fn register_me(app: &Arc<App>, _: Caller, body: Bytes) -> Result<Vec<u8>> {
    let call: Envelope<Joiner> = parse(&body)?;
    app.service.cluster.consensus()?;
    app.service.cluster.membership.join_requests.submit(call.body.url, call.body.voter)?;
    json_bytes(&Done { status: "asked" })
}

/// `formation`: an empty node asks whether this one has a cluster or is about to create one.
pub(super) async fn formation(app: &Arc<App>, _: Caller, body: Bytes) -> Result<Vec<u8>> {
    json_bytes(&app.service.cluster.membership.survey.respond(&parse::<FormationRequest>(&body)?))
}

/// `claimed`: a member reports that another cluster claims it.
pub(super) async fn claimed(app: &Arc<App>, caller: Caller, body: Bytes) -> Result<Vec<u8>> {
    let (consensus, call) = between_members::<ClaimNotice>(app, caller.member()?, body)?;
    app.service.cluster.local.split_brain.note_claim_on_member(&consensus, call.from, call.body).await;
    json_bytes(&Done { status: "noted" })
}

/// `moved`: a member reports its new URL.
pub(super) async fn moved(app: &Arc<App>, caller: Caller, body: Bytes) -> Result<Vec<u8>> {
    let (_, call) = between_members::<At>(app, caller.member()?, body)?;
    app.service.cluster.check_move(call.from, &call.body.url).await?;
    json_bytes(&Done { status: "noted" })
}

/// `removed`: a member reports that this node was removed from the cluster.
pub(super) async fn removed(app: &Arc<App>, caller: Caller, body: Bytes) -> Result<Vec<u8>> {
    let (_, call) = between_members::<Removed>(app, caller.member()?, body)?;
    let index = call.body.index;
    tracing::warn!(from = call.from, index, "this node was removed from the cluster");
    app.service.cluster.peers.note_removed(index);
    json_bytes(&Done { status: "noted" })
}

/// `stop`: the leader requests that this node shut down.
pub(super) async fn stop(app: &Arc<App>, caller: Caller, body: Bytes) -> Result<Vec<u8>> {
    let (_, call) = between_members::<Nothing>(app, caller.member()?, body)?;
    tracing::info!(from = call.from, "the leader requested a shutdown");
    app.service.cluster.local.lifecycle.request_drain();
    json_bytes(&Done { status: "stopping" })
}

/// The body of a call without arguments.
#[derive(Deserialize)]
pub(super) struct Nothing {}
