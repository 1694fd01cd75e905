//! Stores the members' addresses whenever they change.

use std::sync::Arc;
use std::time::Duration;

use super::context::TaskContext;
use super::runner::{Due, PeriodicTask};
use crate::cluster::local::addresses::{Address, Addresses};
use crate::cluster::local::task_table::Task;
use crate::raft::Consensus;

/// The interval between checks for changed addresses.
const INTERVAL: Duration = Duration::from_secs(1);

/// Stores the members' addresses, and remembers the last stored value.
#[derive(Default)]
pub(super) struct AddressRecorder(Option<Addresses>);

impl PeriodicTask for AddressRecorder {
    const NAME: &'static str = "the task that stores the members' addresses";

    fn due(&self) -> Due {
        Due::Every(INTERVAL)
    }

    async fn run(&mut self, cx: &TaskContext, consensus: &Arc<Consensus>) {
        let docs = consensus.state().members().into_iter();
        let mut members: Vec<Address> =
            docs.map(|doc| Address { raft_id: doc.raft_id, name: doc.id, url: doc.url }).collect();
        members.sort_by_key(|member| member.raft_id);
        let current = Addresses { members };

        // A node that is replaying its log knows no members yet, and must not erase the stored ones.
        if current.members.is_empty() || self.0.as_ref() == Some(&current) {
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
