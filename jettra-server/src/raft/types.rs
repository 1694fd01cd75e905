//! openraft's type configuration.

use std::time::Duration;

use openraft::rt::deterministic_rng::DeterministicRng;
use openraft_rt_tokio::TokioRuntime;

use super::log::{LeaderId, Member, Proposal};
use crate::state::Outcome;

/// tokio, with election timeouts drawn from a seed. Calls of openraft that start tasks must run in `Runtime::scope`.
pub type Runtime = DeterministicRng<TokioRuntime>;

openraft::declare_raft_types!(
    /// The type parameters of openraft.
    pub TypeConfig:
        D = Proposal,
        R = Reply,
        NodeId = u64,
        Node = Member,
        LeaderId = LeaderId,
        AsyncRuntime = Runtime,
);

/// A membership, with the id of the log entry that established it.
pub(crate) type StoredMembership = openraft::alias::StoredMembershipOf<TypeConfig>;
/// A snapshot's last log id and membership.
pub(crate) type SnapshotMeta = openraft::alias::SnapshotMetaOf<TypeConfig>;

/// The result of applying an entry.
#[derive(Debug, Clone)]
pub struct Reply {
    /// `None` if the entry is not a command.
    pub outcome: Option<Outcome>,
    /// The time that this node took to apply it.
    pub apply_time: Duration,
}
