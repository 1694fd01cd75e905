//! Background jobs and their progress.

use serde::{Deserialize, Serialize};

/// The background jobs of the cluster.
#[derive(Debug, Clone, Default, PartialEq, Eq, Serialize, Deserialize)]
#[cfg_attr(feature = "schemars", derive(schemars::JsonSchema))]
#[serde(rename_all = "camelCase")]
#[non_exhaustive]
pub struct JobList {
    /// The jobs in progress, oldest first.
    pub jobs: Vec<BackgroundJob>,
    /// The members that are not included, because they did not respond.
    pub missing_nodes: Vec<String>,
}

/// A job in progress on one node.
#[derive(Debug, Clone, Default, PartialEq, Eq, Serialize, Deserialize)]
#[cfg_attr(feature = "schemars", derive(schemars::JsonSchema))]
#[serde(rename_all = "camelCase")]
#[non_exhaustive]
pub struct BackgroundJob {
    /// The node that runs it.
    pub node: String,
    /// `reclaim`, `history_sweep`, `purge`, `space_release`, `scrub`, `backup`, `snapshot`, `index_build`, `expiry`,
    /// `large_write` or `vector_cache`. Later versions may add kinds.
    pub kind: String,
    /// The file, member or collection that it works on; empty if there is no single one.
    pub subject: String,
    /// The work so far.
    pub done: u64,
    /// An estimate of all work, if there is one.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    pub total: Option<u64>,
    /// The unit of `done` and `total`, such as `keys`.
    pub unit: String,
    /// The time since its start.
    pub elapsed_ms: u64,
    /// The part of that time in which it was not resting or waiting.
    pub worked_ms: u64,
}
