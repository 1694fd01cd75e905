//! The health of nodes and links, and the log level of a node.

use serde::{Deserialize, Serialize};

use super::autopilot::ZoneStatus;
use super::cluster::{ChangePlan, ClusterView};
use super::faults::NodeFault;

/// The cluster as one node sees it, with the partial failures that the node knows of.
#[derive(Debug, Clone, PartialEq, Serialize)]
#[non_exhaustive]
pub struct ClusterHealth {
    /// The members and the leader. A node that is down shows here, and is not a fault.
    #[serde(flatten)]
    pub view: ClusterView,
    /// The partial failures.
    #[serde(skip_serializing_if = "Vec::is_empty")]
    pub faults: Vec<NodeFault>,
}

/// The effect of stopping a member.
#[derive(Debug, Clone, PartialEq, Eq, Serialize, Deserialize)]
#[non_exhaustive]
pub struct StopCheck {
    /// The vote counts before and after.
    #[serde(flatten)]
    pub plan: ChangePlan,
    /// The zones after the member has stopped; empty if no member names a zone.
    #[serde(default, skip_serializing_if = "Vec::is_empty")]
    pub zones: Vec<ZoneStatus>,
}

/// The log level of one node.
#[derive(Debug, Clone, PartialEq, Eq, Serialize, Deserialize)]
#[cfg_attr(feature = "schemars", derive(schemars::JsonSchema))]
#[non_exhaustive]
pub struct LogLevel {
    /// The node's `NodeID`.
    pub node: String,
    /// The level in effect.
    pub level: String,
    /// The level in the node's configuration.
    pub configured: String,
}

impl LogLevel {
    /// The levels of `node`.
    pub fn new(node: String, level: String, configured: String) -> Self {
        LogLevel { node, level, configured }
    }
}
