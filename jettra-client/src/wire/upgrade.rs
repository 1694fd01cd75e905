//! The dry run of raising the feature level.

use serde::{Deserialize, Serialize};

/// The predicted effect of an upgrade.
#[derive(Debug, Clone, PartialEq, Eq, Serialize, Deserialize)]
#[cfg_attr(feature = "schemars", derive(schemars::JsonSchema))]
#[serde(rename_all = "camelCase")]
#[non_exhaustive]
pub struct UpgradePlan {
    /// Whether the upgrade would be accepted.
    pub allowed: bool,
    /// The current level.
    pub before: FeatureLevel,
    /// The level after the upgrade.
    pub after: FeatureLevel,
    /// The reason for the decision.
    pub reason: String,
    /// What each member supports.
    pub nodes: Vec<MemberVersion>,
}

/// A feature level.
#[derive(Debug, Clone, PartialEq, Eq, Serialize, Deserialize)]
#[cfg_attr(feature = "schemars", derive(schemars::JsonSchema))]
#[serde(rename_all = "camelCase")]
#[non_exhaustive]
pub struct FeatureLevel {
    /// The number of the level.
    pub feature_level: u64,
}

/// The version of a member, or the reason why it is unknown.
#[derive(Debug, Clone, PartialEq, Eq, Serialize, Deserialize)]
#[cfg_attr(feature = "schemars", derive(schemars::JsonSchema))]
#[serde(rename_all = "camelCase")]
#[non_exhaustive]
pub struct MemberVersion {
    /// The member's `NodeID`.
    pub id: String,
    /// The member's version.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    #[cfg_attr(feature = "schemars", schemars(with = "String"))]
    pub version: Option<String>,
    /// The highest feature level that the member supports.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    #[cfg_attr(feature = "schemars", schemars(with = "u64"))]
    pub feature_level: Option<u64>,
    /// Why the member could not be queried.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    #[cfg_attr(feature = "schemars", schemars(with = "String"))]
    pub error: Option<String>,
}
