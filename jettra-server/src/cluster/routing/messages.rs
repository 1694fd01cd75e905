//! The work that is forwarded to the leader, and its results. These types are part of the RPC format.

use std::collections::BTreeMap;

use bytes::Bytes;
use jettra_client::json::{JsonSlice, JsonText};
use serde::{Deserialize, Deserializer, Serialize, Serializer};

use super::cluster_call::ClusterRequest;
use super::leases::{Claims, LeaseId};
use crate::error::Error;
use crate::raft::Committed;
use crate::state::{AuthContext, PlacementUpdate};
use crate::sys::blocking::{MAX_WORKER_BYTES, off_runtime_if};

/// Work that only the leader can execute.
#[derive(Debug, Serialize, Deserialize)]
#[serde(rename_all = "snake_case")]
pub enum Work {
    /// Propose this unstamped command.
    Command(EncodedCommand),
    /// Change the membership.
    Cluster(ClusterRequest),
    /// Return the autopilot's status.
    Autopilot(AutopilotPreview),
    /// Wait for a lease, and return the index that its holder must have applied.
    Lease(LeaseRequest),
    /// End a lease without a command.
    Release(LeaseId),
    /// Confirm leadership and return the read index. If true, the leader's lease suffices as confirmation.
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
        let json = off_runtime_if(self.0.len() > MAX_WORKER_BYTES, || serde_json::from_slice::<JsonSlice<'_>>(&self.0));
        json.map_err(serde::ser::Error::custom)?.serialize(serializer)
    }
}

impl<'de> Deserialize<'de> for EncodedCommand {
    fn deserialize<D: Deserializer<'de>>(deserializer: D) -> Result<Self, D::Error> {
        let json = JsonText::deserialize(deserializer)?.into_inner();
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

/// The request of `forward`: work for the leader, with the client's principal and time limit.
#[derive(Debug, Serialize, Deserialize)]
pub struct Forward {
    /// The user on whose behalf the work runs.
    pub principal: String,
    /// The caller's authorization. A command also carries it.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    pub by: Option<AuthContext>,
    /// The request id for log lines.
    #[serde(default, skip_serializing_if = "String::is_empty")]
    pub id: String,
    /// The remaining time limit in milliseconds.
    pub limit_ms: u64,
    /// The lease under which a command is proposed.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    pub lease: Option<LeaseId>,
    /// The work.
    pub work: Work,
}

/// The result of forwarded work.
#[derive(Debug, Serialize, Deserialize)]
#[serde(rename_all = "snake_case")]
pub enum Forwarded {
    /// A command was applied.
    Committed(Committed),
    /// The response to a cluster call.
    Answer(serde_json::Value),
    /// The log index that a node must apply before it serves the read.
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
mod tests {
    use super::*;

    #[test]
    fn a_forwarded_command_may_have_private_keys() {
        let message = r#"{"command":{"doc":{"\u0024serde_json::private::RawValue":"1"}}}"#;
        let work: Work = serde_json::from_str(message).unwrap();
        assert_eq!(serde_json::to_string(&work).unwrap(), message);
    }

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
