//! Running operations, slow queries and index usage.

use serde::{Deserialize, Serialize};

/// The operations that are running in the cluster.
#[derive(Debug, Clone, Default, PartialEq, Eq, Serialize, Deserialize)]
#[cfg_attr(feature = "schemars", derive(schemars::JsonSchema))]
#[serde(rename_all = "camelCase")]
#[non_exhaustive]
pub struct OperationList {
    /// The operations, oldest first.
    pub operations: Vec<RunningOperation>,
    /// The members that are not included, because they did not respond.
    pub missing_nodes: Vec<String>,
}

/// A query without its values.
#[derive(Debug, Clone, Default, PartialEq, Eq, PartialOrd, Ord, Hash, Serialize, Deserialize)]
#[cfg_attr(feature = "schemars", derive(schemars::JsonSchema))]
#[non_exhaustive]
pub struct QueryShape {
    /// The database.
    pub database: String,
    /// The first collection that the query reads; empty if there is none.
    pub collection: String,
    /// The kind of operation, such as `find`, `aggregate`, `select`, `getMore`, `update` or `delete`.
    pub kind: String,
    /// The fields and operators, with `?` for each value. The notation may change between releases.
    pub shape: String,
}

/// A query, update or delete that has not ended.
#[derive(Debug, Clone, Default, PartialEq, Eq, Serialize, Deserialize)]
#[cfg_attr(feature = "schemars", derive(schemars::JsonSchema))]
#[serde(rename_all = "camelCase")]
#[non_exhaustive]
pub struct RunningOperation {
    /// The id with which any node can kill the operation.
    pub id: String,
    /// The node that runs it.
    pub node: String,
    /// The query.
    pub query: QueryShape,
    /// `queued`, `running`, `committing` or `killing`.
    pub state: String,
    /// Milliseconds since it arrived, including waits.
    pub elapsed_ms: u64,
    /// The index entries that it has read so far.
    pub keys_examined: u64,
    /// The documents that it has read so far.
    pub documents_examined: u64,
    /// Whether it is part of a transaction.
    pub in_transaction: bool,
    /// Whether the caller may kill it: the caller is its user or an administrator.
    pub may_kill: bool,
    /// Its user, if the caller may kill it.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    pub user: Option<String>,
    /// Its client's IP address, if that is known and the caller may kill it.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    pub client: Option<String>,
}

/// The slow queries of the cluster.
#[derive(Debug, Clone, Default, PartialEq, Eq, Serialize, Deserialize)]
#[cfg_attr(feature = "schemars", derive(schemars::JsonSchema))]
#[serde(rename_all = "camelCase")]
#[non_exhaustive]
pub struct SlowQueryList {
    /// One entry for each shape, by descending total time.
    pub queries: Vec<SlowQuery>,
    /// `SlowQueryMs` of the responding node.
    pub threshold_ms: u64,
    /// The members that are not included, because they did not respond.
    pub missing_nodes: Vec<String>,
}

/// The runs of one query shape that were slow, timed out or were killed.
#[derive(Debug, Clone, Default, PartialEq, Eq, Serialize, Deserialize)]
#[cfg_attr(feature = "schemars", derive(schemars::JsonSchema))]
#[serde(rename_all = "camelCase")]
#[non_exhaustive]
pub struct SlowQuery {
    /// The query.
    pub query: QueryShape,
    /// The number of runs, with any outcome.
    pub count: u64,
    /// The runs that were killed.
    pub killed: u64,
    /// The runs that timed out.
    pub timed_out: u64,
    /// The runs that ended with another error, or whose client disconnected.
    pub failed: u64,
    /// The duration of all runs in milliseconds, including waits.
    pub total_ms: u64,
    /// The duration of the longest run in milliseconds.
    pub max_ms: u64,
    /// The index entries that all runs read.
    pub keys_examined: u64,
    /// The documents that all runs read.
    pub documents_examined: u64,
    /// The rows that all runs returned, or the documents that they counted or matched for a write.
    pub returned: u64,
    /// When the last run ended, in milliseconds since 1970.
    pub last_seen: u64,
    /// Indexes that would serve the query and do not exist.
    pub suggested_indexes: Vec<SuggestedIndex>,
}

/// An index that would serve a query.
#[derive(Debug, Clone, Default, PartialEq, Eq, Serialize, Deserialize)]
#[cfg_attr(feature = "schemars", derive(schemars::JsonSchema))]
#[non_exhaustive]
pub struct SuggestedIndex {
    /// The query's collection, or one that it joins.
    pub collection: String,
    /// The paths, each with 1 for ascending or -1 for descending order.
    pub keys: Vec<(String, i8)>,
    /// The collation that the index needs, unless that is the default of its collection.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    pub collation: Option<serde_json::Map<String, serde_json::Value>>,
}

impl SuggestedIndex {
    /// The keys in the notation of `create_index` and the shell, such as `city,born:desc`.
    pub fn paths(&self) -> String {
        let path = |(path, direction): &(String, i8)| match direction {
            ..0 => format!("{path}:desc"),
            _ if path.contains(':') => format!("{path}:asc"),
            _ => path.clone(),
        };
        self.keys.iter().map(path).collect::<Vec<_>>().join(",")
    }
}

/// The usage of secondary indexes, summed over the cluster.
#[derive(Debug, Clone, Default, PartialEq, Eq, Serialize, Deserialize)]
#[cfg_attr(feature = "schemars", derive(schemars::JsonSchema))]
#[serde(rename_all = "camelCase")]
#[non_exhaustive]
pub struct IndexUsageList {
    /// The indexes, least used first.
    pub indexes: Vec<IndexUsage>,
    /// The members that are not included, because they did not respond.
    pub missing_nodes: Vec<String>,
}

/// The usage of one index.
#[derive(Debug, Clone, Default, PartialEq, Eq, Serialize, Deserialize)]
#[cfg_attr(feature = "schemars", derive(schemars::JsonSchema))]
#[non_exhaustive]
pub struct IndexUsage {
    /// The database.
    pub database: String,
    /// The collection.
    pub collection: String,
    /// The name of the index.
    pub name: String,
    /// The number of queries, updates and deletes that searched it.
    pub uses: u64,
    /// The time from which all nodes have counted, in milliseconds since 1970. A restart resets a node's counts.
    pub since: u64,
    /// The size of its entries on one node.
    pub bytes: u64,
    /// Whether it enforces uniqueness, which does not count as a use.
    pub unique: bool,
    /// Whether it expires documents, which does not count as a use.
    pub ttl: bool,
}
