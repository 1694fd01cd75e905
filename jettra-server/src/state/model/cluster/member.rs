//! The stored record of a cluster member.

use std::collections::BTreeSet;

use jettra_client::wire::{Role, Status};
use serde::{Deserialize, Serialize};

use super::placement::Placement;
use crate::error::Error;
use crate::storage::keys::CollectionId;

/// A document of `_clusternodes`. The order of the fields is part of the stored format.
#[derive(Debug, Clone, PartialEq, Eq, Serialize, Deserialize)]
#[serde(rename_all = "camelCase")]
pub struct MemberDoc {
    /// The member's `NodeID`.
    #[serde(rename = "_id")]
    pub id: String,
    /// The URL at which other members reach the node.
    pub url: String,
    /// The Raft role, as the leader last recorded it.
    pub role: Role,
    /// Whether the member is reachable, as the leader last recorded it.
    pub status: Status,
    #[serde(default, skip_serializing_if = "Option::is_none")]
    pub description: Option<String>,
    /// Whether the member is a voter; `None` if it is registered but not yet in the Raft membership.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    pub voter: Option<bool>,
    /// Whether the member is barred from becoming the leader.
    #[serde(default, skip_serializing_if = "std::ops::Not::not")]
    pub paused: bool,
    /// Whether the member should be a read replica. `voter` follows once the leader has changed the membership.
    #[serde(default, skip_serializing_if = "std::ops::Not::not")]
    pub replica: bool,
    pub raft_id: u64,
    /// The id of its data directory.
    pub incarnation: String,
    #[serde(default, skip_serializing_if = "Placement::is_empty")]
    pub placement: Placement,
    /// The collections and indexes in which the member differs from a majority of the voters. The catalog stands for all.
    #[serde(default, skip_serializing_if = "BTreeSet::is_empty")]
    pub quarantine: BTreeSet<CollectionId>,
    /// The URL under which it was registered, if that still led to it when its own URL replaced that one.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    pub alias: Option<String>,
    /// The bytes of memory that the member has for one log entry, as it last reported them.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    pub entry_capacity: Option<u64>,
    /// Whether the member has yet to be found equal to the others after the upgrade of an old data directory.
    #[serde(default, skip_serializing_if = "std::ops::Not::not")]
    pub upgrading: bool,
}

/// Checks that the state of the member `raft_id` may leave it: as a snapshot, for a repair, in a backup or as a new cluster.
///
/// # Errors
/// `unavailable` if the member is in quarantine and `members` has a sound one, whether or not that one responds. With a
/// second copy, wrong data could become the majority's.
pub fn check_source(members: &[MemberDoc], raft_id: u64) -> Result<(), Error> {
    let has_sound_member = members.iter().any(|doc| doc.voter.is_some() && doc.quarantine.is_empty());
    match members.iter().find(|doc| doc.raft_id == raft_id) {
        Some(source) if has_sound_member && !source.quarantine.is_empty() => Err(Error::unavailable(format!(
            "{} is in quarantine, because its data differs from that of the majority",
            source.id
        ))),
        _ => Ok(()),
    }
}
