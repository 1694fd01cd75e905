//! The membership changes that the leader can be asked for. These types are part of the RPC format.

use serde::{Deserialize, Serialize};

use crate::document::names::shown;

/// A change of membership, as the leader is asked for it.
#[derive(Debug, Clone, Serialize, Deserialize)]
#[serde(tag = "call", rename_all = "snake_case")]
pub enum ClusterCall {
    /// Make the node at `url` a member.
    Register {
        /// Where it is.
        url: String,
        /// What to say of it.
        description: Option<String>,
        /// The URL of the node that a client asked for this: it cannot be made a member of its own cluster.
        #[serde(default)]
        asked: Option<String>,
        /// Whether it is to vote; where nothing is said a new node does, and a member stays what it is.
        #[serde(default, skip_serializing_if = "Option::is_none")]
        voter: Option<bool>,
    },
    /// Make a read replica a voter.
    Promote {
        /// Its id or URL.
        node: String,
    },
    /// Make a voter a read replica.
    Demote {
        /// Its id or URL.
        node: String,
    },
    /// Make a node a member no more.
    Deregister {
        /// Its id or URL.
        node: String,
        /// Even if writing stops then.
        force: bool,
    },
    /// End a node's process.
    Stop {
        /// Its id or URL.
        node: String,
        /// Even if writing stops then.
        force: bool,
    },
    /// Let a node lead no more.
    Pause {
        /// Its id or URL.
        node: String,
    },
    /// Let a paused node lead again.
    Resume {
        /// Its id or URL.
        node: String,
    },
    /// Hand leadership to a node.
    Transfer {
        /// Its id or URL.
        node: String,
    },
    /// Raise the feature level.
    Upgrade {
        /// To what; to the highest that all members support, where nothing is said.
        level: Option<u64>,
    },
}

impl ClusterCall {
    /// A word for the log: what the caller sent may hold a password.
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

    /// The member it is about, as it was called.
    pub fn target(&self) -> String {
        // What stands before an @ may be a password.
        let named = |node: &str| shown(node.rsplit('@').next().unwrap_or_default()).trim_matches('"').to_owned();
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

    /// Whether it is answered without a write where the cluster is as it wants already. Only a leader that a majority
    /// confirms can say so: one that was cut off knows the cluster as it was.
    pub fn may_find_it_done(&self) -> bool {
        match self {
            ClusterCall::Register { .. }
            | ClusterCall::Promote { .. }
            | ClusterCall::Demote { .. }
            | ClusterCall::Deregister { .. }
            | ClusterCall::Pause { .. }
            | ClusterCall::Resume { .. } => true,
            // These do something to nodes, also where there is no majority, or always write.
            ClusterCall::Stop { .. } | ClusterCall::Transfer { .. } | ClusterCall::Upgrade { .. } => false,
        }
    }
}

/// A cluster call, or the question what it would do.
#[derive(Debug, Clone, Serialize, Deserialize)]
pub struct ClusterRequest {
    /// The call.
    pub call: ClusterCall,
    /// Change nothing, tell what would happen.
    #[serde(default)]
    pub dry_run: bool,
}
