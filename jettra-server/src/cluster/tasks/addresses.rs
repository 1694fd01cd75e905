//! Stores the members' addresses whenever they change.

use std::sync::Arc;
use std::time::Duration;

use super::context::TaskContext;
use super::runner::{Due, PeriodicTask};
use crate::cluster::local::task_table::Task;
use crate::raft::Consensus;

/// The interval between checks for changed addresses.
const INTERVAL: Duration = Duration::from_secs(1);

pub(super) struct AddressRecorder;

impl PeriodicTask for AddressRecorder {
    const NAME: &'static str = "the task that stores the members' addresses";
    const RUNS_DURING_UPGRADE: bool = true;

    fn due(&self) -> Due {
        Due::Every(INTERVAL)
    }

    async fn run(&mut self, cx: &TaskContext, consensus: &Arc<Consensus>) {
        let stored = cx.local.addresses.update(&cx.local.data_dir, &consensus.state(), consensus.id()).await;
        if let Err(error) = cx.local.failures.track(&Task::MEMBER_ADDRESSES, stored) {
            tracing::warn!(%error, "failed to store the members' addresses; retrying");
        }
    }
}
