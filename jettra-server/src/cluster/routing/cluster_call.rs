//! The membership changes that the leader can be asked for. These types are part of the RPC format.

use serde::{Deserialize, Serialize};

use crate::document::names::quote_truncated;

/// An administrative operation on the cluster, which the leader executes.
#[derive(Debug, Clone, Serialize, Deserialize)]
#[serde(tag = "call", rename_all = "snake_case")]
pub enum ClusterCall {
    /// Add the node at `url` to the cluster.
    Register {
        /// The node's URL.
        url: String,
        /// A free-text description for the member document.
        description: Option<String>,
        /// The URL of the node that received the client's request. A node cannot be asked to register itself.
        #[serde(default)]
        asked: Option<String>,
        /// Whether the node should vote. By default, a new node votes and an existing member keeps its role.
        #[serde(default, skip_serializing_if = "Option::is_none")]
        voter: Option<bool>,
    },
    /// Promote a read replica to voter.
    Promote {
        /// The member's id or URL.
        node: String,
    },
    /// Demote a voter to read replica.
    Demote {
        /// The member's id or URL.
        node: String,
    },
    /// Remove a member from the cluster.
    Deregister {
        /// The member's id or URL.
        node: String,
        /// Overrides a rejection if that is possible. A removal that would leave no active majority cannot be forced.
        force: bool,
    },
    /// Stop a node's process.
    Stop {
        /// The member's id or URL.
        node: String,
        /// Stops the node even if the cluster can no longer commit writes afterwards.
        force: bool,
    },
    /// Prevent a node from leading.
    Pause {
        /// The member's id or URL.
        node: String,
    },
    /// Allow a paused node to lead again.
    Resume {
        /// The member's id or URL.
        node: String,
    },
    /// Transfer leadership to a node.
    Transfer {
        /// The member's id or URL.
        node: String,
    },
    /// Raise the feature level.
    Upgrade {
        /// The new level. The default is the highest level that all members support.
        level: Option<u64>,
    },
}

impl ClusterCall {
    /// The name of the operation, for logs. The arguments are omitted, because a URL may contain a password.
    pub fn name(&self) -> &'static str {
        match self {
            ClusterCall::Register { .. } => "register",
            ClusterCall::Promote { .. } => "promote",
            ClusterCall::Demote { .. } => "demote",
            ClusterCall::Deregister { .. } => "deregister",
            ClusterCall::Stop { .. } => "stop",
            ClusterCall::Pause { .. } => "pause",
            ClusterCall::Resume { .. } => "resume",
            ClusterCall::Transfer { .. } => "transfer",
            ClusterCall::Upgrade { .. } => "upgrade",
        }
    }

    /// The target of the operation as the caller named it, for the audit log.
    pub fn target(&self) -> String {
        // Omit the text before an @, which may contain a password.
        let named =
            |node: &str| quote_truncated(node.rsplit('@').next().unwrap_or_default()).trim_matches('"').to_owned();
        match self {
            ClusterCall::Register { url, .. } => named(url),
            ClusterCall::Promote { node }
            | ClusterCall::Demote { node }
            | ClusterCall::Deregister { node, .. }
            | ClusterCall::Stop { node, .. }
            | ClusterCall::Pause { node }
            | ClusterCall::Resume { node }
            | ClusterCall::Transfer { node } => named(node),
            ClusterCall::Upgrade { level } => level.map_or_else(String::new, |level| level.to_string()),
        }
    }

    /// Whether the call can succeed without a write because the cluster is already in the requested state. A majority must
    /// then confirm the leader, because a partitioned leader has a stale view.
    pub fn may_succeed_without_write(&self) -> bool {
        match self {
            ClusterCall::Register { .. }
            | ClusterCall::Promote { .. }
            | ClusterCall::Demote { .. }
            | ClusterCall::Deregister { .. }
            | ClusterCall::Pause { .. }
            | ClusterCall::Resume { .. } => true,
            // These either act on nodes even without a majority, or always write.
            ClusterCall::Stop { .. } | ClusterCall::Transfer { .. } | ClusterCall::Upgrade { .. } => false,
        }
    }
}

/// A cluster call, or its dry run.
#[derive(Debug, Clone, Serialize, Deserialize)]
pub struct ClusterRequest {
    /// The call.
    pub call: ClusterCall,
    /// Whether to report the expected effect without changing anything.
    #[serde(default)]
    pub dry_run: bool,
}
