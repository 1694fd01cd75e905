//! Tracks whether this node keeps up with the leader.

use std::sync::Arc;
use std::time::Duration;

use super::context::TaskContext;
use super::runner::{Due, PeriodicTask};
use crate::raft::Consensus;

pub(super) struct ProgressCheck;

impl PeriodicTask for ProgressCheck {
    const NAME: &'static str = "the task that checks this node's replication progress";
    const RUNS_WHEN_FENCED: bool = true;

    fn due(&self) -> Due {
        Due::Change(Duration::from_millis(250))
    }

    async fn run(&mut self, cx: &TaskContext, consensus: &Arc<Consensus>) {
        cx.reads.check_progress(consensus).await;
    }
}
