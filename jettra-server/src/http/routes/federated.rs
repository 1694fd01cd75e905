//! The routes and response shapes of JettraDBVM's federated mode.

use std::sync::Arc;

use jettra_client::wire::{FederatedConfig, FederatedView, Status};
use serde::de::IgnoredAny;
use serde::{Deserialize, Serialize};

use super::{cluster, sessions};
use crate::error::{Error, Result};
use crate::http::app::App;
use crate::http::body_fields::BodyKind;
use crate::http::request::Request;
use crate::http::request_bodies::{MemberRequest, RegisterRequest};
use crate::http::response::Response;
use crate::http::route::{Access, Route, route};
use crate::service::access::{ADMINISTER, MANAGE_CLUSTER, READ, STOP_NODES};
use crate::service::admin::driver_addresses::DriverAddresses;

pub(super) const ROUTES: &[Route] = &[
    route!(GET "/api/federated", Access::Role(READ), Plain, [], federated),
    route!(GET "/api/federated/node-leader", Access::Role(READ), Plain, [], node_leader),
    route!(GET "/api/federated/config", Access::Role(READ), Plain, ["drivers?"], federated_config),
    route!(GET "/federated/status", Access::Role(READ), Plain, [], status),
    route!(GET "/federated/node-leader", Access::Role(READ), Plain, [], node_leader),
    route!(POST "/federated/login", Access::Public, Plain, [], sessions::login, sessions::LOGIN),
    route!(POST "/federated/addPeer", Access::Role(ADMINISTER), Membership, [], cluster::register, cluster::REGISTER),
    route!(POST "/federated/removePeer", Access::Role(MANAGE_CLUSTER), Membership, [], cluster::deregister, cluster::NODE),
    route!(POST "/federated/stop", Access::Role(STOP_NODES), Membership, [], stop, BodyKind::optional::<MemberRequest>()),
    route!(POST "/federated/raft/addPeer", Access::Role(ADMINISTER), Membership, [], cluster::register, cluster::REGISTER),
    route!(POST "/federated/raft/removePeer", Access::Role(MANAGE_CLUSTER), Membership, [], cluster::deregister, cluster::NODE),
    route!(POST "/api/federated/raft/addPeer", Access::Role(ADMINISTER), Membership, [], add_peer, BodyKind::strict::<AddPeerRequest>()),
    route!(POST "/api/federated/raft/removePeer", Access::Role(MANAGE_CLUSTER), Membership, [], cluster::deregister, cluster::NODE),
];

/// JettraDBVM's Java programs read `raftPeerStates` of this route as Raft states, and the Rust client can decode only
/// a [`Status`] there. The `User-Agent` tells them apart.
async fn federated(app: &Arc<App>, request: &Request) -> Result<Response> {
    let view = app.service.cluster.status.renderer.federated().await?;
    let is_java = request.headers.get("user-agent").is_some_and(|agent| agent.as_bytes().starts_with(b"Java"));
    let answer = if is_java { with_raft_states(&view) } else { Response::json(&view) };
    Ok(answer?.header("vary", "User-Agent"))
}

async fn status(app: &Arc<App>, _: &Request) -> Result<Response> {
    with_raft_states(&app.service.cluster.status.renderer.federated().await?)
}

/// The view with the Raft state of each reachable peer in `raftPeerStates`. Unreachable peers stay `INACTIVE`.
fn with_raft_states(view: &FederatedView) -> Result<Response> {
    let mut json = serde_json::to_value(view).map_err(|e| Error::internal(e.to_string()))?;
    for node in view.nodes.iter().filter(|node| node.status != Status::Inactive) {
        if let Some(state) = json["raftPeerStates"].get_mut(&node.url) {
            *state = node.role.of_three().as_str().into();
        }
    }
    Response::json(&json)
}

/// A [`RegisterRequest`] with the two fields that JettraDBVM's web UI adds, which have no effect.
#[derive(Deserialize)]
#[serde(deny_unknown_fields)]
struct AddPeerRequest {
    url: Option<String>,
    description: Option<String>,
    voter: Option<bool>,
    #[serde(rename = "name")]
    _name: Option<IgnoredAny>,
    #[serde(rename = "token")]
    _token: Option<IgnoredAny>,
}

async fn add_peer(app: &Arc<App>, request: &Request) -> Result<Response> {
    let AddPeerRequest { url, description, voter, .. } = request.json()?;
    cluster::register_node(app, request, RegisterRequest { url, description, voter }).await
}

async fn stop(app: &Arc<App>, request: &Request) -> Result<Response> {
    let mut request = request.without_upload();
    if request.body.trim_ascii().is_empty() {
        request.body = serde_json::json!({ "node": app.service.cluster.name() }).to_string().into();
    }
    cluster::stop(app, &request).await
}

async fn node_leader(app: &Arc<App>, _: &Request) -> Result<Response> {
    let view = app.service.cluster.status.renderer.federated().await?;
    let leader = view.nodes.into_iter().find(|n| Some(&n.id) == view.leader_id.as_ref());
    Response::json(&leader.ok_or_else(|| Error::not_found("there is no leader now: try again in a moment"))?)
}

#[derive(Serialize)]
struct Addresses {
    #[serde(flatten)]
    config: FederatedConfig,
    #[serde(skip_serializing_if = "Option::is_none")]
    drivers: Option<DriverAddresses>,
}

async fn federated_config(app: &Arc<App>, request: &Request) -> Result<Response> {
    let config = app.service.cluster.status.renderer.federated_config()?;
    let drivers = if request.query.flag("drivers")? { Some(DriverAddresses::of(&app.service).await?) } else { None };
    let response = Response::json(&Addresses { config, drivers })?;

    let level = app.service.cluster.state()?.feature_level();
    Ok(response.header("x-jettra-feature-level", level.to_string()))
}
