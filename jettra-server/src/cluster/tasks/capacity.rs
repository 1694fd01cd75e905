//! Stores this node's capacity for a large entry in its member document, where it stands for the node while that is down.

use std::sync::Arc;
use std::time::Duration;

use super::context::TaskContext;
use super::runner::{Due, PeriodicTask};
use crate::cluster::local::task_table::Task;
use crate::cluster::routing::call::Call;
use crate::document::NodeName;
use crate::error::Result;
use crate::raft::Consensus;
use crate::state::{Command, NodeChange, Op};

/// The pause between runs until the capacity is stored, and afterwards.
const FIRST_INTERVAL: Duration = Duration::from_millis(100);
const INTERVAL: Duration = Duration::from_secs(5);
const PROPOSE_TIMEOUT: Duration = Duration::from_secs(10);

#[derive(Default)]
pub(super) struct CapacityRecorder {
    is_stored: bool,
    /// The log index of the last report. The local document is outdated until that is applied.
    reported_at: u64,
}

impl PeriodicTask for CapacityRecorder {
    const NAME: &'static str = "the task that reports this node's capacity";

    fn due(&self) -> Due {
        Due::After(if self.is_stored { INTERVAL } else { FIRST_INTERVAL })
    }

    async fn run(&mut self, cx: &TaskContext, consensus: &Arc<Consensus>) {
        if consensus.applied_index() < self.reported_at {
            return;
        }

        let members = consensus.state().members();
        let Some(own) = members.iter().find(|doc| doc.raft_id == consensus.id()) else { return };
        let capacity = cx.local.options().memory.entry_capacity();
        self.is_stored = own.entry_capacity == Some(capacity);
        if self.is_stored {
            return cx.local.failures.clear(&Task::MEMBER_CAPACITY);
        }

        // No other node writes without the only member.
        if members.len() == 1 || consensus.raft_status().live_leader.is_none() {
            return;
        }
        match cx.local.failures.track(&Task::MEMBER_CAPACITY, report(cx, &own.id, capacity).await) {
            Ok(index) => self.reported_at = index,
            Err(error) => tracing::debug!(%error, "failed to report this node's capacity; retrying"),
        }
    }
}

/// Returns the log index of the report.
async fn report(cx: &TaskContext, name: &str, capacity: u64) -> Result<u64> {
    let change = NodeChange { entry_capacity: Some(capacity), ..NodeChange::of(NodeName::parse(name)?) };
    let command = Command::new(Op::ClusterUpdateNode { nodes: vec![change] });
    Ok(cx.writer.commit_or_recall(&Call::internal(PROPOSE_TIMEOUT), &command).await?.index)
}
