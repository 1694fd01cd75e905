//! Syncs an idle log every two seconds, so that a hung disk is known before a write or a stop depends on it.

use std::sync::Arc;
use std::time::Duration;

use super::context::TaskContext;
use super::runner::{Due, PeriodicTask};
use crate::raft::Consensus;

/// A probe's own sync counts as activity, so only every other run starts one.
const INTERVAL: Duration = Duration::from_secs(1);

#[derive(Default)]
pub(super) struct DiskProbe {
    /// The number of completed syncs at the start of the previous run.
    completed: Option<u64>,
}

impl PeriodicTask for DiskProbe {
    const NAME: &'static str = "the disk probe";

    fn due(&self) -> Due {
        Due::After(INTERVAL)
    }

    async fn run(&mut self, cx: &TaskContext, consensus: &Arc<Consensus>) {
        let syncs = consensus.log().sync_progress();
        let is_idle = self.completed.replace(syncs.completed) == Some(syncs.completed) && !syncs.is_waiting;

        // On a slow disk, a probe would delay the vote in an imminent election. That vote tests the disk too.
        let timeout = cx.local.options().raft.election_min;
        let silence = consensus.raft_status().quorum_silence.or(consensus.contact().silence());
        let is_election_near = silence.is_some_and(|silence| (timeout..4 * timeout).contains(&silence));

        if is_idle
            && !is_election_near
            && let Err(error) = consensus.log().probe_disk().await
        {
            tracing::debug!(%error, "the disk probe failed; the log reports the error");
        }
    }
}
