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
    /// The members that are not included, because they did not respond.
    pub missing_nodes: Vec<String>,
    /// One entry for each database and user, by descending `applyMs`. Present only if requested.
    #[serde(default, skip_serializing_if = "Vec::is_empty")]
    pub writers: Vec<WriteUsage>,
}

/// The writes of one user to one database in the last 30 to 60 seconds.
#[derive(Debug, Clone, Default, PartialEq, Eq, Serialize, Deserialize)]
#[cfg_attr(feature = "schemars", derive(schemars::JsonSchema))]
#[serde(rename_all = "camelCase")]
#[non_exhaustive]
pub struct WriteUsage {
    /// The database.
    pub database: String,
    /// The user. Other users are summed without a name, unless the caller may monitor the cluster.
    pub user: Option<String>,
    /// The commands that were applied. One command may write many documents.
    pub writes: u64,
    /// Their size in the log.
    pub bytes: u64,
    /// The milliseconds that the leader spent applying them.
    pub apply_ms: u64,
    /// The milliseconds that this entry covers. `applyMs` divided by it is the share of the write capacity.
    pub period_ms: u64,
    /// The commands that waited for admission.
    pub waits: u64,
    /// Their total waiting time in milliseconds.
    pub waited_ms: u64,
    /// The longest waiting time of one command in milliseconds.
    pub max_waited_ms: u64,
    /// The commands that were not admitted before their deadline.
    pub timeouts: u64,
}

impl WriteUsage {
    /// The share of the period that the leader spent applying these writes, from 0 to 1.
    pub fn capacity_share(&self) -> f64 {
        (self.apply_ms as f64 / self.period_ms.max(1) as f64).min(1.0)
    }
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
