//! Conflicts and waiting time of concurrent writers.

use serde::{Deserialize, Serialize};

use super::QueryShape;

/// The queries of the cluster that conflicted with other writes or waited for them.
#[derive(Debug, Clone, Default, PartialEq, Eq, Serialize, Deserialize)]
#[cfg_attr(feature = "schemars", derive(schemars::JsonSchema))]
#[serde(rename_all = "camelCase")]
#[non_exhaustive]
pub struct ContentionList {
    /// One entry for each collection and shape, by descending waiting time.
    pub queries: Vec<ContendedQuery>,
    /// The members that are not included, because they did not respond or the feature level is below 10.
    pub missing_nodes: Vec<String>,
}

/// The conflicts and waits of one query shape.
#[derive(Debug, Clone, Default, PartialEq, Eq, Serialize, Deserialize)]
#[cfg_attr(feature = "schemars", derive(schemars::JsonSchema))]
#[serde(rename_all = "camelCase")]
#[non_exhaustive]
pub struct ContendedQuery {
    /// The query. Its kind is `transaction`, `update`, `delete`, or `write` for a write by id.
    pub query: QueryShape,
    /// The attempts that failed because of a concurrent write. Outside a transaction, the node retried them.
    pub conflicts: u64,
    /// The requests that waited for a lease.
    pub waits: u64,
    /// Their total waiting time in milliseconds.
    pub waited_ms: u64,
    /// The longest waiting time of one request in milliseconds.
    pub max_waited_ms: u64,
    /// The time of the last conflict or wait, in milliseconds since 1970.
    pub last_seen: u64,
}
