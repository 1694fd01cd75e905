//! Administration of the cluster: membership, leadership, the feature level and the replicated settings.
//!
//! - [`users`], [`audit`]: users, tokens and the audit log; [`autopilot`]: its policy, and the placement of members
//! - [`history`]: the size, retention and erasure of history; [`integrity`]: a scrub on request
//! - [`cleanup`]: whether erased data has left the files
//! - [`health`], [`log_level`], [`driver_addresses`]: the state of a node, its log, and its addresses for drivers
//! - [`limit_table`], [`metric_table`]: the limits and metrics that a node reports

pub mod audit;
pub mod autopilot;
pub mod cleanup;
pub mod driver_addresses;
pub mod erasure;
pub mod health;
pub mod history;
pub mod integrity;
pub mod limit_table;
pub mod log_level;
pub mod metric_table;
pub mod users;

use std::sync::Arc;
use std::time::Duration;

use futures_util::FutureExt as _;
use jettra_client::wire::ErrorCode;
use serde_json::{Map, Value};
use tokio::time::Instant;

use super::access::{ADMINISTER, MANAGE_CLUSTER, MONITOR, STOP_NODES};
use super::catalog::Applied;
use super::context::Context;
use super::frame::Need;
use super::shared::{Service, internal};
use super::stored_results;
use crate::cluster::{ClusterCall, ClusterRequest};
use crate::document::names::quote_truncated;
use crate::error::{Error, Result};
use crate::state::{Op, Settings};

/// Runs a cluster operation on the leader, or with `dry_run` reports what it would do.
pub async fn run(service: &Service, context: &Context, call: ClusterCall, dry_run: bool) -> Result<Value> {
    context.principal.require(match call {
        // A new member receives all data, and an upgrade cannot be undone.
        ClusterCall::Register { .. } | ClusterCall::Upgrade { .. } => ADMINISTER,
        ClusterCall::Stop { .. } => STOP_NODES,
        _ => MANAGE_CLUSTER,
    })?;

    match &call {
        ClusterCall::Stop { node, .. } if !service.config.distributed => {
            let stopped = service.cluster.stop_standalone(node, &context.principal.name, dry_run).await?;
            return serde_json::to_value(stopped).map_err(internal);
        }
        // A standalone node is a cluster of one member, so it has a feature level too.
        ClusterCall::Upgrade { .. } => {}
        _ => check_distributed(service)?,
    }
    let mut limit = context.call.clone();
    if !context.deadline.is_chosen() {
        limit.deadline = Instant::now() + default_timeout(&call);
    }
    let work = service.cluster.membership.dispatcher.call(&limit, ClusterRequest { call, dry_run }).boxed();
    // Until a move is confirmed, there may be no leader to look up a key.
    if dry_run || !service.cluster.local.moves.waiting().is_empty() {
        return work.await;
    }
    stored_results::once(service, context, work).await
}

fn default_timeout(call: &ClusterCall) -> Duration {
    Duration::from_secs(match call {
        ClusterCall::Register { .. } | ClusterCall::Promote { .. } => 60,
        ClusterCall::Demote { .. } | ClusterCall::Deregister { .. } => 30,
        _ => 15,
    })
}

pub(super) fn check_distributed(service: &Service) -> Result<()> {
    if service.config.distributed {
        return Ok(());
    }
    Err(Error::conflict("this node is standalone: set \"distributed\": true in its config.json and restart it"))
}

/// Checks that the cluster keeps its quorum without a node, and returns the dry run of the stop.
///
/// # Errors
/// `quorum_at_risk`.
pub async fn check_safe_to_stop(service: &Service, context: &Context, node: &str) -> Result<Value> {
    context.principal.require(STOP_NODES)?;
    check_distributed(service)?;
    let call = ClusterCall::Stop { node: node.to_owned(), force: false };
    let mut verdict =
        service.cluster.membership.dispatcher.call(&context.call, ClusterRequest { call, dry_run: true }).await?;
    if verdict["allowed"] == Value::Bool(true) {
        verdict["safe"] = Value::Bool(true);
        return Ok(verdict);
    }
    let reason = verdict["reason"].as_str().unwrap_or("the cluster would lose its quorum").to_owned();
    let next = verdict["next"].as_str().unwrap_or_default().to_owned();
    Err(Error::new(
        ErrorCode::QuorumAtRisk,
        format!("{} is not safe to stop: {reason}; next: {next}", quote_truncated(node)),
    )
    .with("before", verdict["before"].take())
    .with("after", verdict["after"].take())
    .with("next", next))
}

/// The replicated settings, with the log index that they reflect.
pub async fn settings(service: &Service, context: &Context) -> Result<(Arc<Settings>, u64)> {
    let index = service.read_catalog(context, Need::Cluster(MONITOR)).await?.index;
    Ok((effective_settings(service)?, index))
}

fn effective_settings(service: &Service) -> Result<Arc<Settings>> {
    let state = service.cluster.state()?;
    // A client must be able to send back what it has read, so a removed setting is not shown.
    let settings = Settings { manual_moves: 0, ..Settings::clone(&state.settings()) };
    Ok(Arc::new(settings.with_window().with_scrub_interval()))
}

/// Changes the named settings. Returns all settings and the effect.
pub async fn change_settings(
    service: &Service,
    context: &Context,
    changes: Map<String, Value>,
) -> Result<(Arc<Settings>, Applied)> {
    let writing = service.write(context, Need::Cluster(ADMINISTER))?;
    Settings::check(&changes)?;
    let names: Vec<&str> = changes.keys().map(String::as_str).collect();
    if !names.is_empty() {
        service.cluster.status.events.record_request(&context.principal.name, "change", &names.join(", ")).await;
    }
    let committed = writing.propose(service, context, Op::SetSettings(changes)).await?;
    let applied = Applied::of(committed.outcome, committed.index)?;
    service.cluster.wait_for_write(applied.index, context.call.left()).await;
    Ok((effective_settings(service).map_err(Error::after_write)?, applied))
}

/// The effective configuration with its secrets masked, and the fixed limits under `limits`.
pub fn configuration(service: &Service, context: &Context) -> Result<Map<String, Value>> {
    context.principal.require(MONITOR)?;
    let mut all: Map<String, Value> = serde_json::from_str(&service.config.masked_json()).map_err(internal)?;
    if let Some(log) = &service.log {
        all.insert("LogLevel".to_owned(), log.levels().current.into());
    }
    let limits = self::limit_table::TABLE.iter().map(|(name, limit)| ((*name).to_owned(), Value::from(*limit)));
    all.insert("limits".to_owned(), limits.collect());
    Ok(all)
}
