//! The types in the log: votes, log ids and entries.
//!
//! They instantiate openraft's types, and `raft/types.rs` combines them.

use std::fmt;

use bytes::Bytes;
use openraft::EntryPayload;
use serde::{Deserialize, Serialize};

/// A term and the candidate voted for. A term has at most one leader.
pub type LeaderId = openraft::impls::leader_id_std::LeaderId<u64, u64>;

/// The term of a log entry.
pub type Term = openraft::vote::leader_id_std::CommittedLeaderId<u64>;

/// The term and index that identify a log entry.
pub type LogId = openraft::LogId<Term>;
/// A node's vote, which is marked as committed once a majority has granted it.
pub type Vote = openraft::Vote<LeaderId>;
/// One log entry.
pub type Entry = openraft::Entry<Term, Content>;
/// An entry's payload: blank, a command or a membership.
pub type Content = EntryPayload<Proposal, Membership>;
/// The members, and which of them vote.
pub type Membership = openraft::Membership<u64, Member>;

/// The first entry of a term starts with this text from feature level 12: see `raft::leaderships`. No command has this `op`.
pub const LEADERSHIP_PREFIX: &[u8] = br#"{"op":"lead","leadership":"#;

/// Whether an entry's content identifies a leadership, and so is not a command.
pub fn is_leadership(content: &[u8]) -> bool {
    content.starts_with(LEADERSHIP_PREFIX)
}

/// A command encoded as a JSON object. The same bytes pass from the request to the log, the followers and the state machine.
#[derive(Clone, PartialEq, Eq)]
pub struct Proposal(pub Bytes);

impl fmt::Debug for Proposal {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        write!(f, "Proposal({} bytes)", self.0.len())
    }
}

impl fmt::Display for Proposal {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        write!(f, "{} bytes", self.0.len())
    }
}

/// A member's record in the Raft membership.
#[derive(Debug, Clone, PartialEq, Eq, Default, Serialize, Deserialize)]
pub struct Member {
    /// The member's `NodeID`.
    pub name: String,
    /// Its URL.
    pub url: String,
    /// The incarnation of its data directory.
    pub incarnation: String,
}
