//! Partial failures of running nodes.

use serde::{Deserialize, Serialize};

/// A disk or a network link that fails while its node runs.
#[derive(Debug, Clone, Default, PartialEq, Eq, Serialize, Deserialize)]
#[cfg_attr(feature = "schemars", derive(schemars::JsonSchema))]
#[serde(rename_all = "camelCase")]
#[non_exhaustive]
pub struct NodeFault {
    /// `disk` (the log is not synced), `apply` (entries are not applied), `full_disk`, `link`, `fenced` or `move` (the
    /// node waits to be accepted at another URL). Later versions may add kinds.
    pub kind: String,
    /// The `NodeID` of the affected node.
    pub node: String,
    /// For a link, the node that `node` cannot call. A link that fails in both directions is two faults.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    pub peer: Option<String>,
    /// How long the fault has lasted, in milliseconds; 0 if unknown.
    #[serde(default)]
    pub for_ms: u64,
    /// A description for people.
    pub message: String,
}
