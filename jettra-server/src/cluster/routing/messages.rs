//! The work that is forwarded to the leader, and its results. These types are part of the RPC format.

use std::collections::BTreeMap;

use bytes::Bytes;
use serde::{Deserialize, Deserializer, Serialize, Serializer};
use serde_json::value::RawValue;

use super::cluster_call::ClusterRequest;
use super::leases::{Claims, LeaseId};
use crate::error::Error;
use crate::raft::Committed;
use crate::state::{By, PlacementUpdate};
use crate::sys::blocking::{MAX_WORKER_BYTES, off_runtime_if};

/// A collection by its database's name and its own.
pub type Namespace = (String, String);

/// Work that only the leader does.
#[derive(Debug, Serialize, Deserialize)]
#[serde(rename_all = "snake_case")]
pub enum Work {
    /// Propose this unstamped command.
    Command(EncodedCommand),
    /// Change the membership.
    Cluster(ClusterRequest),
    /// Return the autopilot's status. Sent only from [`crate::feature::AUTOPILOT`] on.
    Autopilot(AutopilotPreview),
    /// Delay other writes to a collection until its next `amend`. Sent only below [`crate::feature::LEASES`].
    Hold(Namespace),
    /// Wait for a lease, and return the index that its holder must have applied.
    Lease(LeaseRequest),
    /// End a lease without a command.
    Release(LeaseId),
    /// Confirm leadership (by the lease if true) and tell the read index.
    ReadIndex(bool),
}

/// The JSON of a command. It shares its buffer with the proposal, because a request is charged for few copies of it.
#[derive(Debug)]
pub struct EncodedCommand(pub Bytes);

impl EncodedCommand {
    /// Whether the result may contain a whole document.
    pub fn may_return_document(&self) -> bool {
        str::from_utf8(&self.0).is_ok_and(|json| json.contains("\"returns\":"))
    }
}

impl Serialize for EncodedCommand {
    fn serialize<S: Serializer>(&self, serializer: S) -> Result<S::Ok, S::Error> {
        let json = off_runtime_if(self.0.len() > MAX_WORKER_BYTES, || serde_json::from_slice::<&RawValue>(&self.0));
        json.map_err(serde::ser::Error::custom)?.serialize(serializer)
    }
}

impl<'de> Deserialize<'de> for EncodedCommand {
    fn deserialize<D: Deserializer<'de>>(deserializer: D) -> Result<Self, D::Error> {
        let json: Box<str> = Box::<RawValue>::deserialize(deserializer)?.into();
        Ok(EncodedCommand(json.into_boxed_bytes().into()))
    }
}

/// The changes that the autopilot's status should assume. They are not stored.
#[derive(Debug, Clone, Default, Serialize, Deserialize)]
pub struct AutopilotPreview {
    pub settings: serde_json::Map<String, serde_json::Value>,
    /// By `NodeID`.
    pub placements: BTreeMap<String, PlacementUpdate>,
}

/// A request for one lease on all of `claims`.
#[derive(Debug, Clone, Serialize, Deserialize)]
pub struct LeaseRequest {
    pub id: LeaseId,
    pub claims: Claims,
    /// The requester's failed attempts. If the writes of two holders meet, the one with more proceeds.
    pub conflicts: u32,
    /// The duration of the last attempt in milliseconds.
    pub attempt_ms: u64,
}

/// `forward`: work from a node that a client asked, with the client's principal and deadline.
#[derive(Debug, Serialize, Deserialize)]
pub struct Forward {
    /// In whose name.
    pub principal: String,
    /// By which right. From feature level 2 on a command carries it itself, too.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    pub by: Option<By>,
    /// The request's id, for the log.
    #[serde(default, skip_serializing_if = "String::is_empty")]
    pub id: String,
    /// Milliseconds that the work may still take.
    pub limit_ms: u64,
    /// The lease under which a command is proposed.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    pub lease: Option<LeaseId>,
    /// The work.
    pub work: Work,
}

/// What became of forwarded work.
#[derive(Debug, Serialize, Deserialize)]
#[serde(rename_all = "snake_case")]
pub enum Forwarded {
    /// A command was applied.
    Committed(Committed),
    /// A cluster call's answer.
    Answer(serde_json::Value),
    /// The index that a read must have applied.
    ReadIndex(u64),
    /// A lease has ended.
    Released,
    /// A command of a batch must wait for admission or a lease, which would delay the others. It was not proposed: send it alone.
    Deferred,
}

pub fn wrong_answer() -> Error {
    Error::internal("the leader returned an unexpected type of response")
}

#[cfg(test)]
#[allow(clippy::unwrap_used)]
mod tests {
    use super::*;

    #[test]
    fn a_forwarded_command_keeps_its_text_and_is_copied_only_by_the_receiver() {
        let command = Bytes::from(format!(r#"{{"v":1, "n":1.50,"pad":"{}"}}"#, "x".repeat(1 << 20)));
        let work = Work::Command(EncodedCommand(command.clone()));

        let mut message = Vec::with_capacity(2 << 20);
        let sending = allocation_counter::measure(|| serde_json::to_writer(&mut message, &work).unwrap());
        assert!(sending.bytes_total < 4_096, "{sending:?}");
        assert!(message == [br#"{"command":"#, &command[..], b"}"].concat());

        let mut received = None;
        let receiving = allocation_counter::measure(|| received = serde_json::from_slice(&message).ok());
        assert!(receiving.bytes_total < command.len() as u64 + 4_096, "{receiving:?}");
        assert!(matches!(received, Some(Work::Command(received)) if received.0 == command));
    }
}
