//! Membership changes.

use std::collections::{BTreeMap, BTreeSet};
use std::future::Future;
use std::time::Duration;

use openraft::errors::{ClientWriteError, RaftError};
use openraft::vote::leader_id_std::CommittedLeaderId;
use openraft::{ChangeMembers, Precondition, RaftMetrics};
use tokio::time::Instant;

use super::Consensus;
use super::raft_status::RaftStatus;
use crate::error::{Error, Result};
use crate::raft::log::Member;
use crate::raft::types::TypeConfig;
use crate::sys::task;

impl Consensus {
    /// Adds a learner, which receives the log but does not vote. Idempotent.
    pub async fn add_learner(&self, id: u64, member: Member, limit: Duration) -> Result<()> {
        let raft = self.raft.clone();
        self.change(limit, async move { raft.add_learner(id, member, false).await }).await
    }

    /// Updates the record of member `id`, such as its URL. The caller must have verified that it is the same incarnation.
    /// Idempotent.
    pub async fn set_member(&self, id: u64, member: Member, limit: Duration) -> Result<()> {
        let raft = self.raft.clone();
        let change = ChangeMembers::SetNodes(BTreeMap::from([(id, member)]));
        self.change(limit, async move { raft.change_membership(change, true).await }).await
    }

    /// Promotes a learner to voter. Idempotent.
    pub async fn promote(&self, id: u64, limit: Duration) -> Result<()> {
        let raft = self.raft.clone();
        let change = ChangeMembers::AddVoterIds([id].into());
        self.change(limit, async move { raft.change_membership(change, true).await }).await
    }

    /// Makes a voter a learner. Idempotent.
    pub async fn demote(&self, id: u64, limit: Duration) -> Result<()> {
        let raft = self.raft.clone();
        let change = ChangeMembers::RemoveVoters([id].into());
        self.change(limit, async move { raft.change_membership(change, true).await }).await
    }

    /// Makes `voters` the voters in one joint change, provided that the term and the membership are still those of
    /// `basis`. Outgoing voters stay as learners.
    ///
    /// # Errors
    /// `conflict` if `basis` is outdated; otherwise as [`Consensus::propose`].
    pub async fn replace_voters(&self, basis: &RaftStatus, voters: BTreeSet<u64>, limit: Duration) -> Result<()> {
        debug_assert!(!basis.is_joint(), "a joint configuration must end before the next change");
        let raft = self.raft.clone();
        let change = ChangeMembers::ReplaceAllVoters(voters);
        // openraft checks these when it makes the change, so a decision based on an outdated membership has no effect.
        let preconditions: [Precondition<TypeConfig>; 2] = [
            Precondition::CommittedLeaderId { committed_leader_id: CommittedLeaderId::new(basis.term) },
            Precondition::LastMembershipLogId { last_membership_log_id: *basis.membership.log_id() },
        ];
        self.change(limit, async move { raft.change_membership_if(change, true, preconditions).await }).await
    }

    /// Leaves a joint configuration that an earlier leader began. Outgoing voters stay as learners if `retain` is set.
    pub async fn finish_change(&self, retain: bool, limit: Duration) -> Result<()> {
        let raft = self.raft.clone();
        // An empty change adds no voter, and only moves from the joint configuration to its new half.
        let change = ChangeMembers::AddVoterIds(BTreeSet::new());
        self.change(limit, async move { raft.change_membership(change, retain).await }).await
    }

    /// Removes a voter or a learner. Idempotent.
    pub async fn remove(&self, id: u64, limit: Duration) -> Result<()> {
        let raft_status = self.raft_status();
        let change = if raft_status.voters().contains(&id) {
            ChangeMembers::RemoveVoters([id].into())
        } else if raft_status.member(id).is_some() {
            ChangeMembers::RemoveNodes([id].into())
        } else {
            return Ok(());
        };
        let raft = self.raft.clone();
        self.change(limit, async move { raft.change_membership(change, false).await }).await
    }

    async fn change<T: Send + 'static>(
        &self,
        limit: Duration,
        change: impl Future<Output = std::result::Result<T, RaftError<TypeConfig, ClientWriteError<TypeConfig>>>>
        + Send
        + 'static,
    ) -> Result<()> {
        // A leader may change the membership only after it has committed an entry of its own term. Otherwise an uncommitted
        // change of its predecessor could form a second majority.
        let deadline = Instant::now() + limit;
        let is_settled = |metrics: &RaftMetrics<TypeConfig>| {
            let committed_term = metrics.cluster_committed.map(|id| id.committed_leader_id().term);
            !metrics.state.is_leader() || committed_term == Some(metrics.current_term)
        };
        if self.raft.wait(Some(limit)).metrics(is_settled, "the leader's first commit").await.is_err() {
            return Err(Error::no_leader("no majority confirmed the new leader in time: try again"));
        }

        // The change runs in its own task, so that it finishes even if the caller has gone.
        let changed = tokio::time::timeout_at(deadline, task::spawn(change)).await;
        let changed = changed.map_err(|_| Error::in_doubt("no majority confirmed the membership change in time"))?;
        match changed.map_err(|_| Error::in_doubt("the membership task failed: see the node's log"))? {
            Ok(_) => Ok(()),
            Err(RaftError::APIError(ClientWriteError::PreconditionFailed(_))) => {
                Err(Error::conflict("the leader or the membership has changed meanwhile: see GET /api/cluster"))
            }
            Err(e) => {
                self.not_leader(e)?;
                Err(Error::no_leader("leadership was lost during the membership change: try again"))
            }
        }
    }
}
