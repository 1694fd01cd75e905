//! The input of the health checks: one node's observation of the cluster.

use jettra_client::wire::{ClusterEvent, Quorum};

use crate::cluster::health::Fault;
use crate::cluster::local::split_brain::Claim;
use crate::cluster::status::report::Report;
use crate::peers::Other;
use crate::raft::Replication;

/// What one node sees of the cluster at one moment.
#[derive(Debug, Clone)]
pub struct HealthInput {
    pub now_ms: u64,
    /// Which node sees it.
    pub asked: String,
    pub standing: Standing,
    /// Whether it leads.
    pub leads: bool,
    /// Who leads, where known.
    pub leader: Option<String>,
    /// Since when nobody leads, where that can be known.
    pub leaderless_since: Option<u64>,
    pub members: Vec<MemberHealth>,
    /// Stalled nodes and broken links.
    pub faults: Vec<Fault>,
    /// Alarms of the journal that are not over.
    pub alarms: Vec<ClusterEvent>,
    /// How often the archive was interrupted within the last interval of the backup schedule.
    pub archive_interruptions: usize,
    /// Another cluster that counts this node as its member.
    pub claim: Option<Claim>,
    /// Where this node keeps its data.
    pub data_dir: String,
}

/// What a node is in its cluster.
#[derive(Debug, Clone, PartialEq, Eq)]
pub enum Standing {
    /// A member.
    Member,
    /// Standalone: a cluster of one that is to stay so.
    Alone,
    /// It opens its stores.
    Starts,
    /// It is replacing its corrupt or lost state.
    Repairs,
    /// It waits to be registered.
    Waits { url: String },
    /// It waits for the other founders.
    Founds { reason: String },
    /// It runs on a copied or diverged data directory.
    Fenced { reason: String },
    /// It was removed, at this index at the latest.
    Removed { index: u64, data_dir: String },
}

/// A member, as it is seen.
#[derive(Debug, Clone)]
pub struct MemberHealth {
    pub id: String,
    pub url: String,
    pub voter: bool,
    /// Whether it is a read replica, which is not to vote.
    pub replica: bool,
    /// Whether it is in the Raft membership yet.
    pub is_member: bool,
    /// Whether its document says that it is INACTIVE.
    pub inactive: bool,
    pub heard: bool,
    pub silent_since: Option<u64>,
    pub paused: bool,
    /// Entries of the log that it does not have, where known.
    pub lag: Option<u64>,
    pub joined_at: Option<u64>,
    pub report: Option<Report>,
    /// Who answers at its URL instead, where it is another node.
    pub other: Option<Other>,
    /// Whether it runs a version with another RPC protocol.
    pub incompatible: bool,
    /// How far its clock is ahead of the one that looks, in milliseconds.
    pub clock_ahead_ms: i64,
    /// The last entry of the log that is known.
    pub last: u64,
    /// How well it follows the node that looks, if that node leads.
    pub replication: Replication,
}

pub(super) fn quorum(input: &HealthInput) -> Quorum {
    let voters = input.members.iter().filter(|m| m.voter);
    Quorum::new(voters.clone().count() as u64, voters.filter(|m| m.heard).count() as u64)
}

/// Whether nobody leads, or a leader leads no majority.
pub(super) fn is_headless(input: &HealthInput) -> bool {
    input.leader.is_none() || !quorum(input).holds()
}
