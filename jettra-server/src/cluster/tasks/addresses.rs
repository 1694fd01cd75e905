//! Stores the members' addresses whenever they change.

use std::io;
use std::sync::Arc;
use std::time::Duration;

use super::context::TaskContext;
use super::runner::{Due, PeriodicTask};
use crate::cluster::local::addresses::{Address, Addresses, path};
use crate::raft::Consensus;
use crate::sys::checksummed;
use crate::sys::task;

/// How often the members are looked at.
const EVERY: Duration = Duration::from_secs(1);

/// What is on disk.
#[derive(Default)]
pub(super) struct AddressRecorder(Option<Addresses>);

impl PeriodicTask for AddressRecorder {
    const NAME: &'static str = "the task that stores the members' addresses";

    fn due(&self) -> Due {
        Due::Every(EVERY)
    }

    async fn run(&mut self, cx: &TaskContext, consensus: &Arc<Consensus>) {
        let members = consensus.state().members();
        let mut now: Vec<Address> =
            members.into_iter().map(|doc| Address { raft_id: doc.raft_id, name: doc.id, url: doc.url }).collect();
        now.sort_by_key(|member| member.raft_id);
        let now = Addresses { members: now };
        if now.members.is_empty() || self.0.as_ref() == Some(&now) {
            return;
        }
        let (path, content) = (path(&cx.local.options().data_dir), checksummed::json(&now));
        let written = task::spawn_blocking(move || crate::sys::files::write(&path, &content?)).await;
        match written.map_err(io::Error::other).flatten() {
            Ok(()) => self.0 = Some(now),
            Err(e) => tracing::warn!(error = %e, "failed to store the members' addresses; retrying"),
        }
    }
}
