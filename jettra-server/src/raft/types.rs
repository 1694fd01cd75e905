//! openraft's type configuration.

use std::fmt;

use serde::{Deserialize, Serialize};

use super::log::{LeaderId, Member, Proposal};
use crate::state::Outcome;

openraft::declare_raft_types!(
    /// The types of this cluster's Raft.
    pub TypeConfig:
        D = Proposal,
        R = Reply,
        NodeId = u64,
        Node = Member,
        LeaderId = LeaderId,
        AsyncRuntime = openraft_rt_tokio::TokioRuntime,
);

/// Membership and the entry it came from.
pub(crate) type StoredMembership = openraft::alias::StoredMembershipOf<TypeConfig>;
/// A snapshot's last log id and membership.
pub(crate) type SnapshotMeta = openraft::alias::SnapshotMetaOf<TypeConfig>;

/// The result of applying an entry; `None` if it is not a command.
#[derive(Debug, Clone, Serialize, Deserialize)]
pub struct Reply(pub Option<Outcome>);

impl fmt::Display for Reply {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        f.write_str("reply")
    }
}
