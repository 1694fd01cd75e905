//! Runs the autopilot on the leader, and records each node's configured zone.

use std::sync::Arc;
use std::time::Duration;

use tokio::time::Instant;

use super::context::TaskContext;
use super::runner::{Due, PeriodicTask};
use crate::cluster::local::task_table::Task;
use crate::document::NodeName;
use crate::error::Result;
use crate::raft::Consensus;
use crate::state::{NodeChange, Op, PlacementUpdate};

const INTERVAL: Duration = Duration::from_millis(500);
/// Each attempt writes an event, so the pause after a failed step doubles, up to this many times.
const MAX_DOUBLINGS: u32 = 6;

/// Takes the autopilot's steps.
#[derive(Default)]
pub(super) struct Steps {
    consecutive_failures: u32,
    retry_at: Option<Instant>,
}

impl PeriodicTask for Steps {
    const NAME: &'static str = "the autopilot";
    const LEADER_ONLY: bool = true;

    fn due(&self) -> Due {
        Due::After(INTERVAL)
    }

    fn reset(&mut self) {
        *self = Steps::default();
    }

    async fn run(&mut self, cx: &TaskContext, consensus: &Arc<Consensus>) {
        let may_act = self.retry_at.is_none_or(|retry_at| Instant::now() >= retry_at);
        match cx.autopilot.advance(consensus, may_act).await {
            Ok(()) if may_act => {
                cx.local.failures.clear(&Task::AUTOPILOT);
                self.reset();
            }
            Ok(()) => {}
            Err(error) => {
                tracing::warn!(%error, "the autopilot did not complete a step");
                cx.local.failures.fail(&Task::AUTOPILOT, &error);
                self.consecutive_failures = MAX_DOUBLINGS.min(self.consecutive_failures + 1);
                self.retry_at = Some(Instant::now() + INTERVAL * 2_u32.pow(self.consecutive_failures));
            }
        }
    }
}

/// Stores `Zone` in this node's member document, once after each start.
#[derive(Default)]
pub(super) struct ZoneRecorder {
    is_recorded: bool,
}

impl PeriodicTask for ZoneRecorder {
    const NAME: &'static str = "the registration of this node's zone";

    fn due(&self) -> Due {
        Due::After(INTERVAL)
    }

    async fn run(&mut self, cx: &TaskContext, _: &Arc<Consensus>) {
        let Some(zone) = &cx.local.options().zone else { return };
        if self.is_recorded {
            return;
        }
        match cx.local.failures.track(&Task::MEMBER_ZONE, record_zone(cx, zone).await) {
            Ok(()) => self.is_recorded = true,
            Err(error) => tracing::debug!(%error, "failed to record this node's zone; retrying"),
        }
    }
}

/// Writes even if the local document has the zone already, because that copy may be outdated.
async fn record_zone(cx: &TaskContext, zone: &str) -> Result<()> {
    let placement = Some(PlacementUpdate { zone: Some(zone.to_owned()), ..PlacementUpdate::default() });
    let change = NodeChange { placement, ..NodeChange::of(NodeName::parse(&cx.local.name())?) };
    cx.writer.propose(Op::ClusterUpdateNode { nodes: vec![change] }).await.map(drop)
}
