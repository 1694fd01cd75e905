//! The status of the cluster, membership changes and the replicated settings.

use std::sync::Arc;

use jettra_client::wire::{AutopilotChange, ClusterView, NodeFault, PlacementChange, RecoveryWindow};
use serde::Serialize;

use crate::cluster::ClusterCall;
use crate::error::{Error, Result};
use crate::http::app::App;
use crate::http::body_fields::BodyKind;
use crate::http::request::Request;
use crate::http::request_bodies::{MemberRequest, RegisterRequest, UpgradeRequest};
use crate::http::response::Response;
use crate::http::route::{Access, Route, route};
use crate::service::access::{ADMINISTER, MANAGE_CLUSTER, MONITOR, READ, STOP_NODES};
use crate::service::admin;
use crate::service::admin::autopilot;

/// The registration of a node, which also confirms a member's move.
pub const REGISTER_PATH: &str = "/api/cluster/register";

pub(super) const ROUTES: &[Route] = &[
    route!(GET "/api/cluster", Access::Role(READ), Plain, [], show),
    route!(POST "/api/cluster/register", Access::Role(ADMINISTER), Membership, [], register, REGISTER),
    route!(POST "/api/cluster/promote", Access::Role(MANAGE_CLUSTER), Membership, [], promote, NODE),
    route!(POST "/api/cluster/demote", Access::Role(MANAGE_CLUSTER), Membership, [], demote, NODE),
    route!(POST "/api/cluster/deregister", Access::Role(MANAGE_CLUSTER), Membership, [], deregister, NODE),
    route!(POST "/api/cluster/stop", Access::Role(STOP_NODES), Membership, [], stop, NODE),
    route!(POST "/api/cluster/pause", Access::Role(MANAGE_CLUSTER), Membership, [], pause, NODE),
    route!(POST "/api/cluster/resume", Access::Role(MANAGE_CLUSTER), Membership, [], resume, NODE),
    route!(POST "/api/cluster/upgrade", Access::Role(ADMINISTER), Membership, [], upgrade, BodyKind::optional::<UpgradeRequest>()),
    route!(GET "/api/cluster/settings", Access::Role(MONITOR), Read, [], settings),
    route!(PUT "/api/cluster/settings", Access::Role(ADMINISTER), Write, [], change_settings, BodyKind::strict::<serde_json::Value>()),
    route!(POST "/api/cluster/transfer", Access::Role(MANAGE_CLUSTER), Membership, [], transfer, NODE),
    route!(GET "/api/cluster/safe-to-stop", Access::Role(STOP_NODES), Plain, ["node"], safe_to_stop),
    route!(GET "/api/cluster/autopilot", Access::Role(MONITOR), Plain, [], show_autopilot),
    route!(POST "/api/cluster/autopilot", Access::Role(MANAGE_CLUSTER), Membership, [], change_autopilot, BodyKind::strict::<AutopilotChange>()),
    route!(POST "/api/cluster/placement", Access::Role(MANAGE_CLUSTER), Membership, [], change_placement, BodyKind::strict::<PlacementChange>()),
];

pub(super) const REGISTER: BodyKind = BodyKind::strict::<RegisterRequest>();
pub(super) const NODE: BodyKind = BodyKind::strict::<MemberRequest>();

#[derive(Serialize)]
#[serde(rename_all = "camelCase")]
struct Status {
    #[serde(flatten)]
    view: ClusterView,
    #[serde(skip_serializing_if = "Option::is_none")]
    recovery_window: Option<RecoveryWindow>,
    #[serde(skip_serializing_if = "Vec::is_empty")]
    faults: Vec<NodeFault>,
}

async fn show(app: &Arc<App>, _: &Request) -> Result<Response> {
    let recovery_window = app.service.cluster.state().ok().and_then(|state| state.recovery_window());
    let renderer = &app.service.cluster.status.renderer;
    Response::json(&Status { view: renderer.view().await?, recovery_window, faults: renderer.faults() })
}

impl MemberRequest {
    fn named(self) -> Result<(String, bool)> {
        let node = self.node.or(self.url);
        let node =
            node.ok_or_else(|| Error::bad_request("node is missing: give a node's id, URL or host:port as \"node\""))?;
        Ok((node, self.force))
    }
}

pub(super) async fn register(app: &Arc<App>, request: &Request) -> Result<Response> {
    register_node(app, request, request.json()?).await
}

pub(super) async fn register_node(app: &App, request: &Request, body: RegisterRequest) -> Result<Response> {
    let url = body.url.ok_or_else(|| Error::bad_request("url is missing: give the new node's URL as \"url\""))?;
    if body.description.as_ref().is_some_and(|d| d.len() > 1000) {
        return Err(Error::bad_request("description: must be at most 1000 bytes"));
    }
    let asked = Some(app.service.cluster.url().to_owned());
    let (description, voter) = (body.description, body.voter);
    run(app, request, ClusterCall::Register { url, description, asked, voter }).await
}

async fn promote(app: &Arc<App>, request: &Request) -> Result<Response> {
    let (node, _) = request.json::<MemberRequest>()?.named()?;
    run(app, request, ClusterCall::Promote { node }).await
}

async fn demote(app: &Arc<App>, request: &Request) -> Result<Response> {
    let (node, _) = request.json::<MemberRequest>()?.named()?;
    run(app, request, ClusterCall::Demote { node }).await
}

pub(super) async fn deregister(app: &Arc<App>, request: &Request) -> Result<Response> {
    let (node, force) = request.json::<MemberRequest>()?.named()?;
    run(app, request, ClusterCall::Deregister { node, force }).await
}

pub(super) async fn stop(app: &Arc<App>, request: &Request) -> Result<Response> {
    let (node, force) = request.json::<MemberRequest>()?.named()?;
    run(app, request, ClusterCall::Stop { node, force }).await
}

async fn pause(app: &Arc<App>, request: &Request) -> Result<Response> {
    let (node, _) = request.json::<MemberRequest>()?.named()?;
    run(app, request, ClusterCall::Pause { node }).await
}

async fn resume(app: &Arc<App>, request: &Request) -> Result<Response> {
    let (node, _) = request.json::<MemberRequest>()?.named()?;
    run(app, request, ClusterCall::Resume { node }).await
}

async fn upgrade(app: &Arc<App>, request: &Request) -> Result<Response> {
    let body: UpgradeRequest =
        if request.body.is_empty() { UpgradeRequest { feature_level: None } } else { request.json()? };
    run(app, request, ClusterCall::Upgrade { level: body.feature_level }).await
}

async fn settings(app: &Arc<App>, request: &Request) -> Result<Response> {
    let (settings, index) = admin::settings(&app.service, &request.context).await?;
    Ok(Response::json(&*settings)?.index(index))
}

async fn change_settings(app: &Arc<App>, request: &Request) -> Result<Response> {
    let changes: serde_json::Map<String, serde_json::Value> = request.json()?;
    let affects_backups = changes.keys().any(|name| name.starts_with("backup"));
    let (settings, applied) = admin::change_settings(&app.service, &request.context, changes).await?;

    // The change has succeeded, even if its warnings cannot be read.
    let warnings = if affects_backups { app.service.cluster.backup_warnings().await.ok() } else { None };
    let warning = warnings.filter(|all| !all.is_empty()).map(|all| all.join("; "));
    Ok(Response::json(&*settings)?.applied(&applied).warning(warning.as_deref()))
}

async fn safe_to_stop(app: &Arc<App>, request: &Request) -> Result<Response> {
    Response::json(&admin::check_safe_to_stop(&app.service, &request.context, request.query.required("node")?).await?)
}

async fn show_autopilot(app: &Arc<App>, _: &Request) -> Result<Response> {
    Response::json(&app.service.cluster.autopilot.status().await?)
}

async fn change_autopilot(app: &Arc<App>, request: &Request) -> Result<Response> {
    let change: AutopilotChange = request.json()?;
    let dry_run = request.query.flag("dry_run")?;
    autopilot_changed(&autopilot::change_policy(&app.service, &request.context, &change, dry_run).await?)
}

async fn change_placement(app: &Arc<App>, request: &Request) -> Result<Response> {
    let dry_run = request.query.flag("dry_run")?;
    autopilot_changed(&autopilot::change_placement(&app.service, &request.context, request.json()?, dry_run).await?)
}

fn autopilot_changed(changed: &autopilot::Changed) -> Result<Response> {
    Ok(changed.effect.iter().fold(Response::json(&changed.status)?, Response::effect))
}

async fn transfer(app: &Arc<App>, request: &Request) -> Result<Response> {
    let (node, _) = request.json::<MemberRequest>()?.named()?;
    run(app, request, ClusterCall::Transfer { node }).await
}

async fn run(app: &App, request: &Request, call: ClusterCall) -> Result<Response> {
    let is_dry_run = request.query.flag("dry_run")?;
    let changes_member =
        !matches!(call, ClusterCall::Stop { .. } | ClusterCall::Transfer { .. } | ClusterCall::Upgrade { .. });

    let mut reply = admin::run(&app.service, &request.context, call, is_dry_run).await?;
    if is_dry_run || !changes_member {
        return Response::json(&reply);
    }
    let effect = ClusterCall::take_effect(&mut reply);
    Ok(Response::json(&reply)?.effect(&effect))
}
