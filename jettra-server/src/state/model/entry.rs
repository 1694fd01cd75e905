//! Log entries and the applied position, independent of the Raft library.

use bytes::Bytes;

use super::cluster::leadership::Leadership;
use crate::document::NodeName;

/// An entry of the Raft log.
#[derive(Debug, Clone)]
pub struct LogEntry<'a> {
    /// The log index. Entries must be consecutive.
    pub index: u64,
    /// The encoded Raft log id, which is opaque to this module.
    pub position: &'a [u8],
    pub payload: Payload<'a>,
}

#[derive(Debug, Clone)]
pub enum Payload<'a> {
    /// The empty entry with which a leader starts its term.
    Blank,
    /// Takes the place of a blank entry, which only old logs have.
    Leadership(Leadership),
    /// An encoded [`Command`](crate::state::Command).
    Command(&'a Bytes),
    /// An entry that an offline recovery records as failed, with its command if that is safe to decode.
    Skipped(Option<&'a Bytes>),
    /// A Raft membership.
    Membership {
        /// The voters and learners, ordered by Raft id.
        members: Vec<MemberInfo>,
        /// The encoded Raft membership, which is opaque to this module.
        raw: &'a [u8],
    },
}

/// A member of a Raft membership.
#[derive(Debug, Clone, PartialEq, Eq)]
pub struct MemberInfo {
    pub raft_id: u64,
    /// Its `NodeID`.
    pub name: NodeName,
    /// The URL at which other members reach the node.
    pub url: String,
    /// The id of its data directory.
    pub incarnation: String,
    pub voter: bool,
}

/// The last applied entry.
#[derive(Debug, Clone, PartialEq, Eq)]
pub struct Applied {
    /// The last index; `None` if nothing was applied.
    pub index: Option<u64>,
    /// The revision of that entry; 0 if nothing was applied.
    pub rev: u64,
    /// The encoded Raft log id; empty if nothing was applied.
    pub position: Bytes,
    /// The last applied Raft membership, encoded.
    pub membership: Option<Bytes>,
    /// Cluster time: the greatest time of any applied command, in milliseconds since 1970.
    pub time_ms: u64,
}
