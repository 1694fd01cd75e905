//! Whether this node keeps up with the leader, which is a condition of its readiness.
//!
//! Lag is measured in time, because a few large entries can take minutes to arrive.

use std::sync::Arc;
use std::sync::atomic::Ordering;
use std::time::Duration;

use super::ReadBarrier;
use crate::cluster::routing::call::Call;
use crate::raft::Consensus;

/// A node has caught up once it applies a confirmed commit index within this time.
const CAUGHT_UP_WITHIN: Duration = Duration::from_secs(2);
/// A follower has fallen behind if it does not apply a committed entry within this time.
const BEHIND_AFTER: Duration = Duration::from_secs(5);

impl ReadBarrier {
    /// Whether this node has caught up since it last had no leader, has not fallen behind again, and has no fault.
    pub fn is_current(&self) -> bool {
        let health = self.local.health.verdicts();
        self.keeps_up() && !health.is_impaired(health.own_id)
    }

    fn keeps_up(&self) -> bool {
        self.is_current.load(Ordering::Relaxed)
    }

    /// Like [`Self::is_current`], but ignores faults. A node that has a leader gets `limit` to prove that it has caught up.
    pub async fn confirm_current(self: &Arc<Self>, consensus: &Consensus, limit: Duration) -> bool {
        if consensus.standing().1.is_none() {
            self.is_current.store(false, Ordering::Relaxed);
        } else if !self.keeps_up()
            && let Err(error) = self.catch_up(&Call::internal(limit), consensus, false).await
        {
            tracing::debug!(%error, "this node has not caught up yet");
        }
        self.keeps_up()
    }

    /// Updates [`Self::is_current`]. Sends nothing to the leader while the node keeps up.
    pub async fn check_progress(self: &Arc<Self>, consensus: &Consensus) {
        if !self.confirm_current(consensus, BEHIND_AFTER).await {
            return;
        }
        let raft_status = consensus.raft_status();
        // The leader is exempt, or one expensive command would take all nodes out of service.
        if raft_status.live_leader != Some(raft_status.id)
            && !consensus.wait_applied(raft_status.committed, BEHIND_AFTER).await
        {
            self.is_current.store(false, Ordering::Relaxed);
        }
    }

    /// Records that a confirmed commit index was applied after `wait`.
    pub(super) fn note_applied_after(&self, wait: Duration) {
        if !self.keeps_up() && wait < CAUGHT_UP_WITHIN {
            self.is_current.store(true, Ordering::Relaxed);
        }
    }
}
