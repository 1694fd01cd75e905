//! Lets the commit of an update confirm the read that precedes it, which saves a distant leader one round trip.
//!
//! The leader of term T applies up to its commit index, reads without a confirmation, and appends the command only if it
//! still leads in T ([`Call::term`]). A later leader that had committed anything before the read has an entry of its own at
//! or before that position, so the command is never committed. A commit therefore proves that the read was linearizable,
//! whatever `apply` validates. Every other outcome of the read needs [`ReadBarrier::confirm_term`].

use std::sync::Arc;

use jettra_client::wire::ErrorCode;
use tokio::time::timeout;

use super::{Consistency, ReadBarrier, not_applied, timed_out};
use crate::cluster::routing::call::Call;
use crate::cluster::routing::permission::check_permission;
use crate::error::{Cause, Error, Result};
use crate::limits;
use crate::probes::probe;
use crate::raft::{Consensus, LeaderView};

impl ReadBarrier {
    /// Waits until a distant leader has applied its own commit index, and returns its term. `None` means that the caller needs
    /// the ordinary barrier, which costs little on short links.
    ///
    /// # Errors
    /// `timeout` or `no_leader` if this node does not catch up in time.
    pub async fn catch_up_unconfirmed(&self, call: &Call, min_index: Option<u64>) -> Result<Option<u64>> {
        let consensus = self.local.consensus()?;
        if consensus.check_leading().is_err() || consensus.long_read_latency().is_none() {
            return Ok(None);
        }
        let Some(view) = leader_view(&consensus, call).await else { return Ok(None) };
        if min_index > Some(view.committed) {
            return Ok(None);
        }

        if !consensus.wait_applied(view.committed, call.left()).await {
            let applied = consensus.applied_index();
            return Err(timed_out(&consensus, &not_applied(applied, view.committed)).with("appliedIndex", applied));
        }

        // Only a confirmed state may reject the caller. `apply` checks the permission again.
        Ok(check_permission(&self.local, call.by.as_ref()).is_ok().then_some(view.term()))
    }

    /// Confirms a read that followed [`Self::catch_up_unconfirmed`] in `term`.
    ///
    /// # Errors
    /// Those of [`Self::ready_to_read`]; [`term_ended`] if the read may have been stale.
    pub async fn confirm_term(self: &Arc<Self>, call: &Call, term: u64) -> Result<()> {
        self.ready_to_read(call, Consistency::Linearizable, None).await?;

        // If a later leader has given the read index, this node has applied an entry of that leader by now.
        let consensus = self.local.consensus()?;
        match leader_view(&consensus, call).await {
            Some(view) if view.term() == term => Ok(()),
            _ => Err(term_ended()),
        }
    }
}

async fn leader_view(consensus: &Consensus, call: &Call) -> Option<LeaderView> {
    timeout(call.left().min(limits::LEADER_ROUND), consensus.leader_view()).await.ok()?
}

/// Makes an update read again, after the ordinary barrier.
pub fn term_ended() -> Error {
    probe!(UpdateRestarted);
    Error::internal("the leader has changed since the update read its documents").because(Cause::NeedsRestart, true)
}

/// Whether an error can result from the documents that were read, and not only from the condition of the cluster.
pub fn may_depend_on_data(error: &Error) -> bool {
    use ErrorCode::{Busy, NoLeader, NotLeader, StorageFull, Timeout, Unavailable};
    !matches!(error.code(), Busy | NoLeader | NotLeader | StorageFull | Timeout | Unavailable)
        && !error.has_cause(Cause::NeedsRestart)
}
