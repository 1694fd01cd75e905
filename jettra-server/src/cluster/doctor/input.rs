//! The input of the health checks: one node's observation of the cluster.

use jettra_client::wire::{ClusterEvent, Quorum};

use crate::cluster::health::Fault;
use crate::cluster::local::moves::WaitingMove;
use crate::cluster::local::split_brain::Claim;
use crate::cluster::status::report::Report;
use crate::peers::Other;
use crate::raft::Replication;

/// One node's view of the cluster at one moment, from which the checks derive their findings.
#[derive(Debug, Clone)]
pub struct HealthInput {
    pub now_ms: u64,
    /// The name of the observing node.
    pub asked: String,
    /// The URL at which it runs, which may not be its registered one.
    pub own_url: String,
    pub standing: NodePhase,
    /// Whether the observing node is the leader.
    pub leads: bool,
    /// The leader's name, if known.
    pub leader: Option<String>,
    /// When the cluster lost its leader, if known.
    pub leaderless_since: Option<u64>,
    pub members: Vec<MemberHealth>,
    /// Stalled nodes and broken links.
    pub faults: Vec<Fault>,
    /// The nodes that wait to be accepted at their URLs, which may include the observing node.
    pub moves: Vec<WaitingMove>,
    /// The open alarms in the cluster event log.
    pub alarms: Vec<ClusterEvent>,
    /// How often the archive was interrupted within the last interval of the backup schedule.
    pub archive_interruptions: usize,
    /// The claim of another cluster that this node is its member.
    pub claim: Option<Claim>,
    /// The observing node's data directory.
    pub data_dir: String,
}

/// The phase of a node's life in its cluster.
#[derive(Debug, Clone, PartialEq, Eq)]
pub enum NodePhase {
    /// The node is a member of a distributed cluster.
    Member,
    /// The node is standalone: a single-node cluster that accepts no members.
    Alone,
    /// The node is opening its stores.
    Starts,
    /// It is replacing its corrupt or lost state.
    Repairs,
    /// It fetches a state that includes an entry for which it lacks the memory.
    SkipsEntry,
    /// It fetches a state, because its own differs.
    Refetches,
    /// It upgrades the data directory of an earlier release. `status` includes the next step.
    Upgrades { status: String },
    /// The node is waiting to be registered.
    Waits { url: String },
    /// It waits for its peers before it founds a cluster.
    Founds { reason: String },
    /// It runs on a copied or diverged data directory.
    Fenced { reason: String },
    /// The node was removed from the cluster at or before log index `index`.
    Removed { index: u64, data_dir: String },
}

/// The health of one member, as the observing node sees it.
#[derive(Debug, Clone)]
pub struct MemberHealth {
    pub id: String,
    pub url: String,
    pub voter: bool,
    /// Whether the member is designated as a read replica, which does not vote.
    pub replica: bool,
    /// Whether the member has been added to the Raft membership.
    pub is_member: bool,
    /// Whether the member document has the status INACTIVE.
    pub inactive: bool,
    pub heard: bool,
    pub silent_since: Option<u64>,
    pub paused: bool,
    /// The number of log entries that the member lacks, if known.
    pub lag: Option<u64>,
    pub joined_at: Option<u64>,
    pub report: Option<Report>,
    /// The kind of node that responds at the member's URL in its place, if any.
    pub other: Option<Other>,
    /// Whether it runs a version with another RPC protocol.
    pub incompatible: bool,
    /// How far the member's clock is ahead of the observing node's, in milliseconds.
    pub clock_ahead_ms: i64,
    /// The index of the last known log entry.
    pub last: u64,
    /// The member's replication progress, if the observing node is the leader.
    pub replication: Replication,
}

pub(super) fn quorum(input: &HealthInput) -> Quorum {
    let voters = input.members.iter().filter(|m| m.voter);
    Quorum::new(voters.clone().count() as u64, voters.filter(|m| m.heard).count() as u64)
}

/// The wait of `member` at a new URL, where it responds. An old directory does not stand for the member.
pub(super) fn move_of<'a>(input: &'a HealthInput, member: &MemberHealth) -> Option<&'a WaitingMove> {
    input.moves.iter().find(|waiting| waiting.name == member.id && !waiting.wait.is_old_directory())
}

/// Whether the cluster has no leader, or no reachable majority of voters.
pub(super) fn is_headless(input: &HealthInput) -> bool {
    input.leader.is_none() || !quorum(input).holds()
}
