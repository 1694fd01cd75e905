//! The planner's input: the leader's observation of the cluster.

use std::time::Duration;

use jettra_client::wire::{AutopilotPolicy, Quorum};

use crate::state::Placement;

#[derive(Debug, Clone)]
pub struct Input {
    pub policy: AutopilotPolicy,
    /// The setting `autopilotRebalance`.
    pub rebalances: bool,
    /// Sorted by name, so that ties are always broken alike.
    pub members: Vec<Member>,
    /// Whether a membership change has begun and is not completely applied.
    pub is_changing: bool,
    /// Whether this node must wait after a recent attempt to transfer leadership.
    pub is_backing_off: bool,
    /// How long the cluster has had too few voters under this leader.
    pub short_for: Duration,
}

#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub enum Condition {
    /// It responds, has caught up and makes progress.
    Healthy,
    /// Like `Healthy`, but its disk is nearly full. It still stores entries, and gets no new role.
    Full,
    /// In none of the other conditions.
    Impaired,
    /// It is recorded as inactive, and no member reaches it or it cannot store entries.
    Dead,
}

#[derive(Debug, Clone)]
pub struct Member {
    pub name: String,
    pub raft_id: u64,
    pub placement: Placement,
    pub is_leader: bool,
    pub is_voter: bool,
    /// Whether it is, or is about to become, a read replica.
    pub is_replica: bool,
    pub is_paused: bool,
    pub condition: Condition,
    /// How long this leader has seen the member in this condition and role.
    pub unchanged_for: Duration,
    /// Whether its disk and its links to the other voters allow it to lead.
    pub may_lead: bool,
    /// Whether it has recently reported a time with which it would keep leadership.
    pub has_correct_clock: bool,
    /// Whether any member has just had contact with it.
    pub is_running: bool,
    /// Whether it runs, and its link with the leader is broken.
    pub is_cut_off: bool,
    /// Whether it would be connected to every running member as the leader.
    pub reaches_everyone: bool,
}

impl Input {
    /// The votes, of which only those that store entries count as active.
    pub fn quorum(&self) -> Quorum {
        let voters = self.members.iter().filter(|member| member.is_voter);
        let healthy = voters.clone().filter(|member| matches!(member.condition, Condition::Healthy | Condition::Full));
        Quorum::new(voters.count() as u64, healthy.count() as u64)
    }

    /// Whether there are too few voters, even with the live nodes that are still joining.
    pub fn is_short(&self) -> bool {
        let will_vote =
            |member: &&Member| member.is_voter || (!member.is_replica && member.condition != Condition::Dead);
        (self.members.iter().filter(will_vote).count() as u64) < self.policy.voters
    }

    /// Whether there are too many voters, even without those that are being demoted.
    pub fn has_surplus(&self) -> bool {
        self.members.iter().filter(|member| member.is_voter && !member.is_replica).count() as u64 > self.policy.voters
    }
}

impl Member {
    /// Whether an operator has taken charge of the member.
    pub fn is_exempt(&self) -> bool {
        self.placement.stopped || self.is_paused
    }
}
