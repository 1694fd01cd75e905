//! Changes of the autopilot's policy and of a member's placement.

use jettra_client::wire::{AutopilotChange, AutopilotStatus, Effect, PlacementChange};
use serde_json::Map;

use super::check_distributed;
use crate::cluster::AutopilotPreview;
use crate::config;
use crate::document::NodeName;
use crate::error::{Error, Result};
use crate::service::access::MANAGE_CLUSTER;
use crate::service::catalog::Applied;
use crate::service::context::Context;
use crate::service::frame::{Need, Writing};
use crate::service::shared::Service;
use crate::state::{NodeChange, Op, PlacementUpdate, Settings};

const MAX_PRIORITY: u32 = 1_000;

/// The status after a change. A dry run has no effect.
pub struct Changed {
    pub status: AutopilotStatus,
    pub effect: Option<Effect>,
}

/// Changes the policy, or with `dry_run` reports what the autopilot would then do.
pub async fn change_policy(
    service: &Service,
    context: &Context,
    change: &AutopilotChange,
    dry_run: bool,
) -> Result<Changed> {
    let writing = service.write(context, Need::Cluster(MANAGE_CLUSTER))?;
    let fields = [
        (Settings::AUTOPILOT_VOTERS, change.voters),
        (Settings::AUTOPILOT_REPLACE_AFTER, change.replace_after_ms),
        (Settings::AUTOPILOT_REMOVE_AFTER, change.remove_after_ms),
        (Settings::AUTOPILOT_STABLE, change.stable_ms),
    ];
    let settings: Map<_, _> =
        fields.into_iter().filter_map(|(name, value)| Some((name.to_owned(), value?.into()))).collect();
    Settings::check(&settings)?;
    check_available(service, context).await?;

    if dry_run {
        return preview(service, context, &AutopilotPreview { settings, ..AutopilotPreview::default() }).await;
    }
    service.cluster.status.events.record_request(&context.principal.name, "change", "the autopilot's policy").await;
    commit(service, context, writing, Op::SetSettings(settings)).await
}

/// Changes a member's placement, or with `dry_run` reports what the autopilot would then do.
pub async fn change_placement(
    service: &Service,
    context: &Context,
    change: PlacementChange,
    dry_run: bool,
) -> Result<Changed> {
    let writing = service.write(context, Need::Cluster(MANAGE_CLUSTER))?;
    let update = PlacementUpdate { zone: change.zone, priority: change.priority, spare: change.spare };
    check_placement(&update)?;
    check_available(service, context).await?;

    let member = service.cluster.local.known_member(&change.node)?;
    if update.spare == Some(true) && !member.replica {
        return Err(Error::conflict(format!(
            "{:?} is not a read replica, so it cannot be a spare: demote it first",
            member.id
        )));
    }

    if dry_run {
        let placements = [(member.id, update)].into();
        return preview(service, context, &AutopilotPreview { placements, ..AutopilotPreview::default() }).await;
    }
    service.cluster.status.events.record_request(&context.principal.name, "change the placement of", &member.id).await;
    let change = NodeChange { placement: Some(update), ..NodeChange::of(NodeName::parse(&member.id)?) };
    commit(service, context, writing, Op::ClusterUpdateNode { nodes: vec![change] }).await
}

fn check_placement(update: &PlacementUpdate) -> Result<()> {
    if let Some(zone) = update.zone.as_deref() {
        config::check_zone(zone).map_err(|expected| Error::bad_request(format!("zone: expected {expected}")))?;
    }
    if let Some(priority) = update.priority.filter(|priority| *priority > MAX_PRIORITY) {
        return Err(Error::bad_request(format!("priority: {priority} is not an integer from 0 to {MAX_PRIORITY}")));
    }
    Ok(())
}

/// Also waits until this node knows the current members.
async fn check_available(service: &Service, context: &Context) -> Result<()> {
    check_distributed(service)?;
    service.read_catalog(context, Need::Cluster(MANAGE_CLUSTER)).await.map(drop)
}

async fn preview(service: &Service, context: &Context, change: &AutopilotPreview) -> Result<Changed> {
    let mut status = service.cluster.autopilot.preview(&context.call, change).await?;
    status.dry_run = true;
    Ok(Changed { status, effect: None })
}

async fn commit(service: &Service, context: &Context, writing: Writing, op: Op) -> Result<Changed> {
    let committed = writing.propose(service, context, op).await?;
    let Applied { index, effect } = Applied::of(committed.outcome, committed.index)?;

    // The status falls back on this node's state if the leader fails now.
    service.cluster.wait_for_write(index, context.call.left()).await;
    let status = service.cluster.autopilot.status().await.map_err(Error::after_write)?;
    Ok(Changed { status, effect: Some(effect) })
}
