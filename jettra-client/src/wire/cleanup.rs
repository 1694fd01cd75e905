//! The removal of erased data from the members' files.

use serde::{Deserialize, Serialize};

/// The progress of removing erased data from the files of every member.
#[derive(Debug, Clone, Default, PartialEq, Eq, Serialize, Deserialize)]
#[cfg_attr(feature = "schemars", derive(schemars::JsonSchema))]
#[serde(rename_all = "camelCase")]
#[non_exhaustive]
pub struct CleanupStatus {
    /// The revision of the erasure; absent if no cleanup was ever requested.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    pub rev: Option<u64>,
    /// When it was requested, in milliseconds since 1970.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    pub requested_time: Option<u64>,
    /// Whether every member is done. The places in `remaining` are not clean even then.
    pub complete: bool,
    /// The progress of each member.
    pub members: Vec<MemberCleanup>,
    /// The places that may contain the data and that the cleanup does not reach.
    pub remaining: Vec<UncleanedPlace>,
}

/// The progress of a cleanup on one member.
#[derive(Debug, Clone, Default, PartialEq, Eq, Serialize, Deserialize)]
#[cfg_attr(feature = "schemars", derive(schemars::JsonSchema))]
#[serde(rename_all = "camelCase")]
#[non_exhaustive]
pub struct MemberCleanup {
    /// The member's `NodeID`.
    pub node: String,
    /// Whether it has removed the data from its files.
    pub done: bool,
    /// When it finished this or a later cleanup, in milliseconds since 1970.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    pub done_time: Option<u64>,
    /// Unless it is done: `member`, `readers`, `store`, `archive`, `log` or `files`.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    pub waiting_for: Option<String>,
}

/// A place that a cleanup cannot clean.
#[derive(Debug, Clone, Default, PartialEq, Eq, Serialize, Deserialize)]
#[cfg_attr(feature = "schemars", derive(schemars::JsonSchema))]
#[serde(rename_all = "camelCase")]
#[non_exhaustive]
pub struct UncleanedPlace {
    /// `backup`, `archive`, `store`, `files` or `member`.
    pub kind: String,
    /// The member that has it; absent if it is outside the cluster or on every member.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    pub node: Option<String>,
    /// The file, directory or bucket.
    pub location: String,
    /// When the data there disappears, or how to remove it.
    pub removal: String,
    /// The time by which the backup schedule's retention deletes it, in milliseconds since 1970.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    pub until_time: Option<u64>,
}
