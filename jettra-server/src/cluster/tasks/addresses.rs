//! Stores the members' addresses whenever they change.

use std::sync::Arc;
use std::time::Duration;

use super::context::TaskContext;
use super::runner::{Due, PeriodicTask};
use crate::cluster::local::addresses::Addresses;
use crate::cluster::local::task_table::Task;
use crate::raft::Consensus;

/// The interval between checks for changed addresses.
const INTERVAL: Duration = Duration::from_secs(1);

/// Stores the members' addresses, and remembers the last stored value.
#[derive(Default)]
pub(super) struct AddressRecorder(Option<Addresses>);

impl PeriodicTask for AddressRecorder {
    const NAME: &'static str = "the task that stores the members' addresses";
    const RUNS_DURING_UPGRADE: bool = true;

    fn due(&self) -> Due {
        Due::Every(INTERVAL)
    }

    async fn run(&mut self, cx: &TaskContext, consensus: &Arc<Consensus>) {
        let current = Addresses::of(&consensus.state());

        // A state from before this node joined lists fewer members than the leader has named, or former ones.
        if current.url_of(consensus.id()).is_none() || self.0.as_ref() == Some(&current) {
            return;
        }

        let stored =
            cx.local.data_dir.write(move |dir, environment| current.store(dir, &*environment.disk).map(|()| current));
        match cx.local.failures.track(&Task::MEMBER_ADDRESSES, stored.await) {
            Ok(stored) => self.0 = Some(stored),
            Err(error) => tracing::warn!(%error, "failed to store the members' addresses; retrying"),
        }
    }
}
