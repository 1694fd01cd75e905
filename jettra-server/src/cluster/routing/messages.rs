//! The work that is forwarded to the leader, and its results. These types are part of the RPC format.

use serde::{Deserialize, Serialize};
use serde_json::value::RawValue;

use super::cluster_call::ClusterRequest;
use crate::error::Error;
use crate::raft::Committed;
use crate::state::By;

/// A collection by its database's name and its own.
pub type Namespace = (String, String);

/// Work that only the leader does.
#[derive(Debug, Serialize, Deserialize)]
#[serde(rename_all = "snake_case")]
pub enum Work {
    /// Propose this unstamped command.
    Command(Box<RawValue>),
    /// Change the membership.
    Cluster(ClusterRequest),
    /// Keep other writes away from a collection until one `amend` there is done.
    Hold(Namespace),
    /// Confirm leadership (by the lease if true) and tell the read index.
    ReadIndex(bool),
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
}

pub fn wrong_answer() -> Error {
    Error::internal("the leader returned an unexpected type of response")
}
