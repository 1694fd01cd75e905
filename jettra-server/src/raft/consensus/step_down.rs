//! Ends the leadership of a node that is no longer a member. A leader hands over before it is deregistered, so this happens only
//! if a leaving node is elected before its removal is complete.
//!
//! openraft can do this itself, but its task for it wakes on every append and heartbeat that a follower receives, and each
//! time wakes a second thread.

use std::sync::Weak;
use std::time::Duration;

use openraft::async_runtime::WatchReceiver as _;
use openraft::metrics::RaftServerMetrics;
use tokio::time::sleep;

use super::Consensus;
use crate::raft::log::{LogId, Vote};
use crate::raft::types::TypeConfig;

/// A leader's committed removal from the membership.
#[derive(Clone, Copy, PartialEq, Eq)]
pub(super) struct Removal {
    vote: Vote,
    membership: LogId,
}

impl Removal {
    /// The removal of this node, if it still leads.
    pub fn of(metrics: &RaftServerMetrics<TypeConfig>) -> Option<Removal> {
        let membership = &metrics.membership_config;
        let is_committed = membership.log_id() == metrics.committed_membership_config.log_id();
        if !metrics.state.is_leader() || !is_committed || membership.get_node(&metrics.id).is_some() {
            return None;
        }
        Some(Removal { vote: metrics.vote, membership: (*membership.log_id())? })
    }

    /// Steps down after `delay`, in which the followers learn that the removal is committed.
    pub async fn step_down(self, consensus: Weak<Consensus>, delay: Duration) {
        sleep(delay).await;
        let Some(consensus) = consensus.upgrade() else { return };
        let current = Removal::of(&consensus.raft.server_metrics().borrow_watched());
        if current != Some(self) {
            return;
        }

        // A transfer spares the cluster an election timeout. Triggers fail only if Raft has stopped.
        let raft_status = consensus.raft_status();
        let successor =
            raft_status.voters().into_iter().max_by_key(|id| raft_status.matched.get(id).copied().flatten());
        if let Some(successor) = successor {
            consensus.raft.trigger().transfer_leader(successor).await.ok();
        }

        // The transfer may fail. openraft ignores this trigger if the vote or the membership has changed.
        sleep(consensus.heartbeat).await;
        consensus.raft.trigger().refresh_server_state(Some(self.vote), Some(self.membership)).await.ok();
    }
}

#[cfg(test)]
mod tests {
    use std::collections::BTreeMap;
    use std::sync::Arc;

    use openraft::{Membership, ServerState};

    use super::*;
    use crate::raft::log::Member;
    use crate::raft::types::StoredMembership;

    /// The membership at `index`, in which only node 2 votes.
    fn membership(index: u64, ids: &[u64]) -> Arc<StoredMembership> {
        let nodes: BTreeMap<u64, Member> = ids.iter().map(|id| (*id, Member::default())).collect();
        let membership = Membership::new(vec![[2].into()], nodes).unwrap();
        Arc::new(StoredMembership::new(Some(LogId::new_term_index(3, index)), membership))
    }

    #[test]
    fn only_a_committed_removal_ends_a_leadership() {
        let vote = Vote::new_committed(3, 1);
        let mut metrics = RaftServerMetrics::<TypeConfig> {
            id: 1,
            vote,
            state: ServerState::Leader,
            current_leader: Some(1),
            last_leader_contact: None,
            membership_config: membership(7, &[1, 2]),
            committed_membership_config: membership(7, &[1, 2]),
        };
        assert!(Removal::of(&metrics).is_none(), "a learner is still a member");

        metrics.membership_config = membership(8, &[2]);
        assert!(Removal::of(&metrics).is_none(), "the leader must replicate its removal");

        metrics.committed_membership_config = membership(8, &[2]);
        assert!(Removal::of(&metrics) == Some(Removal { vote, membership: LogId::new_term_index(3, 8) }));

        metrics.state = ServerState::Learner;
        assert!(Removal::of(&metrics).is_none());
    }
}
