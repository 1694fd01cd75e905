//! Moves leadership away from a full disk. Only the leader's disk decides whether a write is accepted, so one full disk
//! would otherwise stop a cluster whose majority has space.

use std::sync::Arc;
use std::time::Duration;

use super::context::TaskContext;
use super::runner::{Due, PeriodicTask};
use crate::cluster::local::timeouts;
use crate::cluster::membership::leadership::transfer_leadership_among;
use crate::cluster::status::report::Report;
use crate::raft::Consensus;

const INTERVAL: Duration = Duration::from_secs(1);

/// Transfers leadership if this node's disk is full and those of a majority are not.
pub(super) struct FullLeader;

impl PeriodicTask for FullLeader {
    const NAME: &'static str = "the transfer of leadership from a full disk";
    const LEADER_ONLY: bool = true;

    fn due(&self) -> Due {
        Due::Every(INTERVAL)
    }

    async fn run(&mut self, cx: &TaskContext, consensus: &Arc<Consensus>) {
        if !cx.disk.is_full() {
            return;
        }
        let reports = cx.reports.all(consensus, &consensus.state().members()).await;
        let mut voters = consensus.picture().voters();
        let majority = voters.len() / 2 + 1;
        voters.retain(|id| {
            *id != consensus.id() && reports.get(id).and_then(|told| told.report.as_ref()).is_some_and(has_space)
        });
        if voters.len() < majority {
            return;
        }
        // A change of membership that is in progress goes first.
        let Some(_queue) = cx.changes.try_lock() else { return };
        let limit = timeouts::transfer(&cx.local.options().raft);
        if transfer_leadership_among(&cx.local, consensus, limit, |id| voters.contains(&id)).await {
            tracing::warn!("transferred leadership because the disk of this node is full");
        }
    }
}

/// The margin keeps leadership from circling among disks that fill up together.
fn has_space(report: &Report) -> bool {
    report.disk_free >= report.disk_reserve.saturating_add(report.disk_reserve / 8)
}
