//! Cluster status, members, and the results of membership changes.

use std::collections::BTreeMap;

use serde::{Deserialize, Serialize};

/// The Raft role of a node.
#[derive(Debug, Clone, Copy, PartialEq, Eq, Hash, Serialize, Deserialize)]
#[cfg_attr(feature = "schemars", derive(schemars::JsonSchema), schemars(rename = "NodeRole"))]
#[serde(rename_all = "UPPERCASE")]
pub enum Role {
    /// Processes every write.
    Leader,
    /// Replicates the leader's log and votes in elections.
    Follower,
    /// Requests votes in an election.
    Candidate,
    /// A joining member, which replicates the leader's log but does not vote yet.
    Learner,
    /// A read replica, which replicates the leader's log and serves reads but does not vote.
    Replica,
}

impl Role {
    /// Returns the name of the role in JSON, such as `LEADER`.
    pub fn as_str(self) -> &'static str {
        match self {
            Role::Leader => "LEADER",
            Role::Follower => "FOLLOWER",
            Role::Candidate => "CANDIDATE",
            Role::Learner => "LEARNER",
            Role::Replica => "REPLICA",
        }
    }

    /// Maps the role to the three that JettraDBVM clients know: learners and replicas become followers.
    #[must_use]
    pub fn of_three(self) -> Role {
        match self {
            Role::Learner | Role::Replica => Role::Follower,
            other => other,
        }
    }
}

impl std::fmt::Display for Role {
    fn fmt(&self, f: &mut std::fmt::Formatter<'_>) -> std::fmt::Result {
        f.write_str(self.as_str())
    }
}

/// Whether a member is reachable.
#[derive(Debug, Clone, Copy, PartialEq, Eq, Hash, Serialize, Deserialize)]
#[cfg_attr(feature = "schemars", derive(schemars::JsonSchema), schemars(rename = "NodeStatus"))]
#[serde(rename_all = "UPPERCASE")]
pub enum Status {
    /// The leader can reach the member; without a leader, this node can.
    Active,
    /// The member has been unreachable for three seconds, or was stopped.
    Inactive,
    /// The member replicates and votes, but is not elected leader.
    Paused,
}

impl Status {
    /// Returns the name of the status in JSON, such as `ACTIVE`.
    pub fn as_str(self) -> &'static str {
        match self {
            Status::Active => "ACTIVE",
            Status::Inactive => "INACTIVE",
            Status::Paused => "PAUSED",
        }
    }
}

impl std::fmt::Display for Status {
    fn fmt(&self, f: &mut std::fmt::Formatter<'_>) -> std::fmt::Result {
        f.write_str(self.as_str())
    }
}

/// The cluster as one node sees it. A standalone node reports only `enabled`, `version` and `featureLevel`.
#[derive(Debug, Clone, Default, PartialEq, Serialize, Deserialize)]
#[cfg_attr(feature = "schemars", derive(schemars::JsonSchema))]
#[serde(rename_all = "camelCase")]
pub struct ClusterView {
    /// Whether the node runs in distributed mode; false for a standalone node.
    pub enabled: bool,
    /// The id of the cluster; absent until the node has been registered.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    pub cluster_id: Option<String>,
    /// This node's `NodeID`.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    pub node_id: Option<String>,
    /// This node's Raft role.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    pub state: Option<Role>,
    /// The leader's `NodeID`, if known.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    pub leader_id: Option<String>,
    /// The leader's URL, if known.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    pub leader_url: Option<String>,
    /// The current Raft term.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    pub term: Option<u64>,
    /// The index of the last log entry that this node has applied.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    pub applied_index: Option<u64>,
    /// The index of the last log entry that this node knows to be committed.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    pub commit_index: Option<u64>,
    /// The number of additional voters that can fail without stopping writes.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    pub failure_tolerance: Option<u64>,
    /// The vote counts.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    pub quorum: Option<Quorum>,
    /// The version of this node.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    pub version: Option<String>,
    /// The uptime of this node in milliseconds.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    pub uptime_ms: Option<u64>,
    /// The cluster's feature level, which selects the formats that all nodes write.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    pub feature_level: Option<u64>,
    /// The members, by id.
    #[serde(default, skip_serializing_if = "Vec::is_empty")]
    pub nodes: Vec<NodeView>,
}

/// The address, role and replication status of a cluster member.
#[derive(Debug, Clone, PartialEq, Serialize, Deserialize)]
#[cfg_attr(feature = "schemars", derive(schemars::JsonSchema))]
#[serde(rename_all = "camelCase")]
pub struct NodeView {
    /// The member's `NodeID` again, so that the member can be handled like a document.
    #[serde(rename = "_id")]
    pub doc_id: String,
    /// The member's `NodeID`.
    pub id: String,
    /// The member's URL.
    pub url: String,
    /// Whether the member is reachable.
    pub status: Status,
    /// The member's Raft role.
    pub role: Role,
    /// Whether the member votes.
    pub voter: bool,
    /// The description given at registration.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    pub description: Option<String>,
    /// The last log index that the leader knows to be on the member's disk.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    pub matched_index: Option<u64>,
    /// The number of log entries by which the member is behind the leader.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    pub lag_entries: Option<u64>,
    /// Milliseconds since the last contact with the leader or, without a leader, with this node.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    pub last_contact_ms: Option<u64>,
    /// The progress of a member that does not vote yet.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    pub joining: Option<JoinProgress>,
    /// The member's host, if known.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    pub metrics: Option<MachineMetrics>,
}

/// The progress of a joining node. It becomes a voter when it has almost all entries.
#[derive(Debug, Clone, Copy, PartialEq, Eq, Serialize, Deserialize)]
#[cfg_attr(feature = "schemars", derive(schemars::JsonSchema))]
pub struct JoinProgress {
    /// The number of log entries that the node has.
    pub entries: u64,
    /// The total number of log entries.
    pub of: u64,
}

/// The resource usage of a node's host.
#[derive(Debug, Clone, PartialEq, Default, Serialize, Deserialize)]
#[cfg_attr(feature = "schemars", derive(schemars::JsonSchema))]
#[serde(rename_all = "camelCase", default)]
pub struct MachineMetrics {
    /// CPU usage in percent, to one decimal place.
    pub cpu_usage: f64,
    /// Total memory, bytes.
    pub ram_total: u64,
    /// Memory in use, bytes.
    pub ram_used: u64,
    /// Memory free, bytes.
    pub ram_free: u64,
    /// Memory usage in percent, to one decimal place.
    pub ram_usage: f64,
    /// Size of the data directory's disk, bytes.
    pub disk_total: u64,
    /// Used space on the data directory's disk, bytes.
    pub disk_used: u64,
    /// Free space on the data directory's disk, bytes.
    pub disk_free: u64,
    /// Used space on the data directory's disk, percent, to one decimal.
    pub disk_usage: f64,
    /// Total memory as text, such as `5.3 GB`.
    pub ram_total_str: String,
    /// Used memory as text.
    pub ram_used_str: String,
    /// Free memory as text.
    pub ram_free_str: String,
    /// Disk size as text.
    pub disk_total_str: String,
    /// Used disk space as text.
    pub disk_used_str: String,
    /// Free disk space as text.
    pub disk_free_str: String,
    /// The number of CPUs available to the node.
    pub available_processors: u64,
    /// The operating system's name.
    pub os_name: String,
    /// The operating system's version.
    pub os_version: String,
    /// The round-trip time from the leader in milliseconds; 0 if unknown.
    pub latency: f64,
}

/// The cluster in the format of JettraDBVM's federated mode.
#[derive(Debug, Clone, PartialEq, Serialize, Deserialize)]
#[cfg_attr(feature = "schemars", derive(schemars::JsonSchema))]
#[serde(rename_all = "camelCase")]
pub struct FederatedView {
    /// The leader's `NodeID`, or null if no leader is known.
    pub leader_id: Option<String>,
    /// The members.
    pub nodes: Vec<FederatedNode>,
    /// This node's Raft role.
    pub raft_state: Role,
    /// The current term.
    pub raft_term: u64,
    /// The leader's `NodeID`, or null if no leader is known.
    pub raft_leader_id: Option<String>,
    /// The leader's URL, or null if no leader is known.
    pub raft_leader_url: Option<String>,
    /// This node's `NodeID`.
    pub raft_self_id: String,
    /// This node's URL.
    pub raft_self_url: String,
    /// The other members' URLs.
    pub raft_peers: Vec<String>,
    /// The other members' `NodeID`s, by URL.
    #[serde(default)]
    pub raft_peer_ids: BTreeMap<String, String>,
    /// The status of each other member, by URL.
    #[serde(default)]
    pub raft_peer_states: BTreeMap<String, Status>,
    /// The last contact with each other member, by URL, in milliseconds since 1970; 0 if unknown.
    #[serde(default)]
    pub raft_peer_last_seen: BTreeMap<String, u64>,
    /// The number of voters that form a majority.
    pub raft_quorum: u64,
    /// The number of reachable voters, including this node.
    pub raft_active_peers: u64,
    /// Whether this node is the leader.
    #[serde(default)]
    pub is_federated_leader: bool,
}

/// A member in the format of JettraDBVM's federated mode.
#[derive(Debug, Clone, PartialEq, Serialize, Deserialize)]
#[cfg_attr(feature = "schemars", derive(schemars::JsonSchema))]
#[serde(rename_all = "camelCase")]
pub struct FederatedNode {
    /// The member's `NodeID`.
    pub id: String,
    /// The member's URL.
    pub url: String,
    /// Whether the member is reachable.
    pub status: Status,
    /// The member's Raft role.
    pub role: Role,
    /// The time of the last contact, in milliseconds since 1970; 0 if unknown.
    #[serde(default)]
    pub last_seen: u64,
    /// The member's host.
    #[serde(default)]
    pub metrics: MachineMetrics,
}

/// The addresses of the cluster.
#[derive(Debug, Clone, PartialEq, Eq, Serialize, Deserialize)]
#[cfg_attr(feature = "schemars", derive(schemars::JsonSchema))]
#[serde(rename_all = "camelCase")]
pub struct FederatedConfig {
    /// The URLs of all members.
    pub federated_servers: Vec<String>,
}

/// The outcome of registering a node.
#[derive(Debug, Clone, PartialEq, Serialize, Deserialize)]
#[cfg_attr(feature = "schemars", derive(schemars::JsonSchema), schemars(rename = "RegisterResponse"))]
pub struct RegisterAnswer {
    /// `registered` if the node has caught up, or `joining` if it continues in the background.
    pub status: String,
    /// The new member.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    pub node: Option<NodeView>,
}

/// The outcome of a leadership transfer.
#[derive(Debug, Clone, PartialEq, Eq, Serialize, Deserialize)]
#[cfg_attr(feature = "schemars", derive(schemars::JsonSchema), schemars(rename = "TransferResponse"))]
#[serde(rename_all = "camelCase")]
pub struct TransferAnswer {
    /// `transferred`.
    pub status: String,
    /// The new leader's `NodeID`.
    pub leader_id: String,
}

/// The outcome of raising the feature level.
#[derive(Debug, Clone, PartialEq, Eq, Serialize, Deserialize)]
#[cfg_attr(feature = "schemars", derive(schemars::JsonSchema), schemars(rename = "UpgradeResponse"))]
#[serde(rename_all = "camelCase")]
pub struct UpgradeAnswer {
    /// `upgraded`.
    pub status: String,
    /// The new feature level.
    pub feature_level: u64,
}

/// The predicted effect of a membership change.
#[derive(Debug, Clone, PartialEq, Eq, Serialize, Deserialize)]
#[cfg_attr(feature = "schemars", derive(schemars::JsonSchema))]
pub struct ChangePlan {
    /// Whether the change would be accepted.
    #[serde(alias = "safe")]
    pub allowed: bool,
    /// The current vote counts.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    pub before: Option<Quorum>,
    /// The vote counts after the change.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    pub after: Option<Quorum>,
    /// The reason for the decision.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    pub reason: Option<String>,
    /// What to do first, if the change would be rejected.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    pub next: Option<String>,
}

/// The vote counts of a cluster. Members that do not vote are not included.
#[derive(Debug, Clone, Copy, PartialEq, Eq, Serialize, Deserialize)]
#[cfg_attr(feature = "schemars", derive(schemars::JsonSchema))]
#[serde(rename_all = "camelCase")]
pub struct Quorum {
    /// The number of voters.
    pub voters: u64,
    /// The number of voters that are reachable and not stopping, including paused ones.
    pub active: u64,
    /// The number of voters that form a majority.
    pub majority: u64,
    /// The number of additional voters that can fail without stopping writes.
    pub failure_tolerance: u64,
}

/// The name of [`Quorum`] in the first release.
pub type Votes = Quorum;

impl Quorum {
    /// Computes the counts for a cluster with `voters` voters, of which `active` are reachable.
    #[must_use]
    pub fn new(voters: u64, active: u64) -> Self {
        let majority = voters / 2 + 1;
        Quorum { voters, active, majority, failure_tolerance: active.saturating_sub(majority) }
    }

    /// Whether a majority of the voters is active.
    #[must_use]
    pub fn holds(self) -> bool {
        self.voters > 0 && self.active >= self.majority
    }
}

impl std::fmt::Display for Quorum {
    fn fmt(&self, f: &mut std::fmt::Formatter<'_>) -> std::fmt::Result {
        let Quorum { voters, active, majority, failure_tolerance } = self;
        write!(f, "{voters} voters, {active} active, {majority} are a majority, {failure_tolerance} can be lost")
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn a_standalone_node_says_only_that() {
        let view: ClusterView = serde_json::from_str(r#"{"enabled":false}"#).unwrap();
        assert_eq!(serde_json::to_string(&view).unwrap(), r#"{"enabled":false}"#);
    }

    #[test]
    fn status_stands_right_after_url() {
        let text = r#"{"_id":"node2","id":"node2","url":"http://localhost:8081","status":"ACTIVE","role":"FOLLOWER","voter":true,"lagEntries":0}"#;
        let node: NodeView = serde_json::from_str(text).unwrap();
        assert_eq!(serde_json::to_string(&node).unwrap(), text);
    }

    #[test]
    fn plans_and_safe_to_stop_are_one_shape() {
        let votes = r#"{"voters":3,"active":3,"majority":2,"failureTolerance":1}"#;
        for name in ["allowed", "safe"] {
            let plan: ChangePlan = serde_json::from_str(&format!(r#"{{"{name}":true,"before":{votes}}}"#)).unwrap();
            assert!(plan.allowed);
            assert_eq!(plan.before.map(|votes| votes.failure_tolerance), Some(1));
        }
    }
}
