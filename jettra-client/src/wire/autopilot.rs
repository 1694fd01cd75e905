//! Autopilot: leader priorities, zones and the replacement of dead voters.

use serde::{Deserialize, Serialize};

/// The autopilot's policy, the placement of each member, and the steps that follow from them.
#[derive(Debug, Clone, Default, PartialEq, Eq, Serialize, Deserialize)]
#[cfg_attr(feature = "schemars", derive(schemars::JsonSchema))]
#[serde(rename_all = "camelCase")]
#[non_exhaustive]
pub struct AutopilotStatus {
    /// The settings in effect.
    pub policy: AutopilotPolicy,
    /// The leader that computed this status. If it is absent, the contacted node answered from its own state, and `steps`
    /// is empty.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    pub leader: Option<String>,
    /// All members, sorted by id.
    pub members: Vec<MemberPlacement>,
    /// The zones that members name, sorted by name.
    pub zones: Vec<ZoneStatus>,
    /// What the leader will do if nothing changes, and what it cannot do.
    pub steps: Vec<AutopilotStep>,
    /// Whether this is the result of a change that was not stored.
    #[serde(default, skip_serializing_if = "std::ops::Not::not")]
    pub dry_run: bool,
}

/// The cluster-wide settings of the autopilot.
#[derive(Debug, Clone, Copy, PartialEq, Eq, Serialize, Deserialize)]
#[cfg_attr(feature = "schemars", derive(schemars::JsonSchema))]
#[serde(rename_all = "camelCase")]
#[non_exhaustive]
pub struct AutopilotPolicy {
    /// The wanted number of voters; 0 disables replacement.
    pub voters: u64,
    /// How long a voter must be unreachable before it is replaced, in milliseconds.
    pub replace_after_ms: u64,
    /// How long a replaced voter must stay unreachable before it is removed, in milliseconds.
    pub remove_after_ms: u64,
    /// How long a member must be healthy before it receives leadership or a vote, in milliseconds.
    pub stable_ms: u64,
}

impl Default for AutopilotPolicy {
    fn default() -> Self {
        AutopilotPolicy { voters: 0, replace_after_ms: 300_000, remove_after_ms: 3_600_000, stable_ms: 30_000 }
    }
}

/// A change of the autopilot's policy. Absent fields keep their values.
#[derive(Debug, Clone, Default, PartialEq, Eq, Serialize, Deserialize)]
#[cfg_attr(feature = "schemars", derive(schemars::JsonSchema))]
#[serde(rename_all = "camelCase", deny_unknown_fields)]
#[non_exhaustive]
pub struct AutopilotChange {
    /// The wanted number of voters, from 3 to 9; 0 disables replacement.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    pub voters: Option<u64>,
    /// How long a voter must be unreachable before it is replaced, in milliseconds; at least 1,000.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    pub replace_after_ms: Option<u64>,
    /// How long a replaced voter must stay unreachable before it is removed, in milliseconds; at least 1,000.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    pub remove_after_ms: Option<u64>,
    /// How long a member must be healthy before it receives leadership or a vote, in milliseconds; at least 1,000.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    pub stable_ms: Option<u64>,
}

/// A change of one member's placement. Absent fields keep their values.
#[derive(Debug, Clone, PartialEq, Eq, Serialize, Deserialize)]
#[cfg_attr(feature = "schemars", derive(schemars::JsonSchema))]
#[serde(deny_unknown_fields)]
#[non_exhaustive]
pub struct PlacementChange {
    /// The member's id, URL or `host:port`.
    pub node: String,
    /// The zone: up to 63 ASCII letters, digits, `-`, `_` and `.`. An empty string removes it.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    pub zone: Option<String>,
    /// The leader priority, from 0 to 1,000. The healthy voter with the highest priority leads.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    pub priority: Option<u32>,
    /// Whether this read replica may be promoted in place of a dead voter.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    pub spare: Option<bool>,
}

impl PlacementChange {
    /// A change of `node` that sets nothing yet.
    pub fn new(node: impl Into<String>) -> Self {
        PlacementChange { node: node.into(), zone: None, priority: None, spare: None }
    }
}

/// A member as the autopilot sees it.
#[derive(Debug, Clone, Default, PartialEq, Eq, Serialize, Deserialize)]
#[cfg_attr(feature = "schemars", derive(schemars::JsonSchema))]
#[non_exhaustive]
pub struct MemberPlacement {
    /// The member's `NodeID`.
    pub id: String,
    /// Its zone, if it has one.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    pub zone: Option<String>,
    /// Its leader priority.
    pub priority: u32,
    /// Whether it votes.
    pub voter: bool,
    /// Whether it is a read replica that may be promoted.
    pub spare: bool,
    /// Whether it is reachable, has caught up and makes progress.
    pub healthy: bool,
    /// Whether an operator has stopped it, so that it is neither replaced nor removed.
    pub stopped: bool,
    /// Whether it has lost its vote to the autopilot, and will be removed unless it returns.
    pub replaced: bool,
}

/// The votes in one zone.
#[derive(Debug, Clone, Default, PartialEq, Eq, Serialize, Deserialize)]
#[cfg_attr(feature = "schemars", derive(schemars::JsonSchema))]
#[serde(rename_all = "camelCase")]
#[non_exhaustive]
pub struct ZoneStatus {
    /// The zone's name.
    pub name: String,
    /// The number of voters in the zone.
    pub voters: u64,
    /// How many of them are active.
    pub active: u64,
    /// Whether the zone has an active voter, and the active voters outside it are not a majority.
    pub loss_ends_majority: bool,
}

/// An action that the autopilot has planned, or cannot take.
#[derive(Debug, Clone, Default, PartialEq, Eq, Serialize, Deserialize)]
#[cfg_attr(feature = "schemars", derive(schemars::JsonSchema))]
#[serde(rename_all = "camelCase")]
#[non_exhaustive]
pub struct AutopilotStep {
    /// `transfer`, `replace`, `rebalance`, `promote`, `demote` or `remove`; `none` if the autopilot cannot or must not act.
    pub action: String,
    /// The member concerned, if the step is about one.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    pub node: Option<String>,
    /// The step and its reason, as a sentence.
    pub reason: String,
    /// The time until the step is taken, in milliseconds. Absent for `none`.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    pub due_in_ms: Option<u64>,
}
