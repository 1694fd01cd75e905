//! The calls with which members read this node's status, metrics and digests.

use std::sync::Arc;

use bytes::Bytes;
use serde::Deserialize;

use super::joining::Nothing;
use super::{Caller, between_members, json_bytes};
use crate::cluster::{DigestRequest, NodeTraffic, Probe};
use crate::error::Result;
use crate::http::app::App;
use crate::service::activity::node;

/// A request for the samples after the time `after`, in milliseconds on the leader's clock.
#[derive(Deserialize)]
struct After {
    #[serde(default)]
    after: u64,
    /// The caller's clock.
    #[serde(default)]
    clock: u64,
    /// The caller's reads and connections.
    traffic: Option<NodeTraffic>,
}

/// `machine`: returns the metrics of this node's machine.
pub(super) async fn machine(app: &Arc<App>, caller: Caller, body: Bytes) -> Result<Vec<u8>> {
    between_members::<Nothing>(app, caller.member()?, body)?;
    json_bytes(&app.service.cluster.status.machines.own().await)
}

/// `nodes`: the members as this node sees them, or its vitals if the caller sends its own.
pub(super) async fn nodes(app: &Arc<App>, caller: Caller, body: Bytes) -> Result<Vec<u8>> {
    let (_, call) = between_members::<Probe>(app, caller.member()?, body)?;
    let observer = &app.service.cluster.local.health.observer;
    let is_probe = call.body.vitals.is_some();
    observer.lock().receive(call.from, call.body.vitals);

    if is_probe {
        let vitals = Some(observer.lock().own().clone());
        return json_bytes(&Probe { vitals });
    }
    json_bytes(&app.service.cluster.status.renderer.own_nodes()?)
}

/// `digests`: returns the digests of this node's data.
pub(super) async fn digests(app: &Arc<App>, caller: Caller, body: Bytes) -> Result<Vec<u8>> {
    let (_, call) = between_members::<DigestRequest>(app, caller.member()?, body)?;
    json_bytes(&app.service.cluster.digests(call.body)?)
}

/// `report`: returns this node's status report.
pub(super) async fn report(app: &Arc<App>, caller: Caller, body: Bytes) -> Result<Vec<u8>> {
    between_members::<Nothing>(app, caller.member()?, body)?;
    json_bytes(&app.service.cluster.status.reports.own().await)
}

/// `doctor`: returns this node's diagnosis of the cluster.
pub(super) async fn doctor(app: &Arc<App>, caller: Caller, body: Bytes) -> Result<Vec<u8>> {
    between_members::<Nothing>(app, caller.member()?, body)?;
    json_bytes(&app.service.cluster.doctor.examine_for_peer().await?)
}

/// `samples`: returns the cluster's recent statistics.
pub(super) async fn samples(app: &Arc<App>, caller: Caller, body: Bytes) -> Result<Vec<u8>> {
    let (_, call) = between_members::<After>(app, caller.member()?, body)?;
    if let Some(traffic) = call.body.traffic {
        app.service.cluster.samples.traffic.report(call.from, traffic);
    }

    if call.body.clock == 0 {
        return json_bytes(&app.service.cluster.samples.after(call.body.after));
    }
    json_bytes(&app.service.cluster.samples_for_peer(call.from, call.body.after, call.body.clock))
}

/// `activity`: reports this node's operations, slow queries or index usage, or kills an operation.
pub(super) async fn activity(app: &Arc<App>, caller: Caller, body: Bytes) -> Result<Vec<u8>> {
    let (_, call) = between_members::<node::Request>(app, caller.member()?, body)?;
    json_bytes(&node::respond(&app.service, call.body).await?)
}
