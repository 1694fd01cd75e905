//! Which members are known to be down. A request that calls another member asks here first, so that it never waits for one.

use std::time::Duration;

use jettra_client::wire::Status;

use super::node::LocalNode;
use crate::raft::Consensus;

const POLL_INTERVAL: Duration = Duration::from_millis(100);

/// One run of a member, until it restarts.
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub struct Process {
    raft_id: u64,
    tenure: u64,
}

impl LocalNode {
    /// Whether a call to the member `raft_id` is known to be futile: the leader has lost it, or this node's link to it is
    /// blocked.
    pub fn is_down(&self, consensus: &Consensus, raft_id: u64) -> bool {
        if raft_id == consensus.id() {
            return false;
        }

        // The leader knows of a silence before the member's document records it.
        let limit = self.options().inactive_after;
        let silence = consensus.raft_status().silence.get(&raft_id).copied().flatten();
        let is_inactive = silence.is_some_and(|silence| silence >= limit)
            || consensus.state().members().iter().any(|doc| doc.raft_id == raft_id && doc.status == Status::Inactive);

        let observer = self.health.observer.lock();
        match observer.own().failing.iter().find(|link| link.to == raft_id) {
            Some(link) => is_inactive || (link.is_blocked && Duration::from_millis(link.for_ms) >= limit),
            // A member that has returned sends its vitals before its document changes.
            None => is_inactive && observer.vitals_of(raft_id).is_none(),
        }
    }

    /// Runs `work`, unless the member `raft_id` is known to be down before it starts or completes.
    pub async fn unless_down<T>(
        &self,
        consensus: &Consensus,
        raft_id: u64,
        work: impl Future<Output = T>,
    ) -> Option<T> {
        unless(|| self.is_down(consensus, raft_id), work).await
    }

    /// Identifies the process that now runs as the member `raft_id`.
    pub fn process_of(&self, raft_id: u64) -> Process {
        let tenure = self.peers.gatekeeper().map_or(0, |gatekeeper| gatekeeper.tenure(raft_id));
        Process { raft_id, tenure }
    }

    /// Like [`Self::unless_down`], for one process. A member that restarts quickly is never known to be down.
    pub async fn unless_gone<T>(
        &self,
        consensus: &Consensus,
        process: Process,
        work: impl Future<Output = T>,
    ) -> Option<T> {
        unless(|| self.process_of(process.raft_id) != process || self.is_down(consensus, process.raft_id), work).await
    }
}

async fn unless<T>(is_futile: impl Fn() -> bool, work: impl Future<Output = T>) -> Option<T> {
    let futile = async {
        while !is_futile() {
            tokio::time::sleep(POLL_INTERVAL).await;
        }
    };

    tokio::select! {
        biased;
        () = futile => None,
        output = work => Some(output),
    }
}
