//! Diagnostics for a bug report.

use std::collections::BTreeMap;

use serde::{Deserialize, Serialize};
use serde_json::{Map, Value};

/// The diagnostics of one node. They contain no secrets and no documents.
#[derive(Debug, Clone, Default, PartialEq, Eq, Serialize, Deserialize)]
#[cfg_attr(feature = "schemars", derive(schemars::JsonSchema))]
#[serde(rename_all = "camelCase")]
#[non_exhaustive]
pub struct NodeReport {
    /// The node's `NodeID`.
    pub node: String,
    /// The URL that the node advertises.
    pub url: String,
    /// The member that collected the sections, if it is not the node itself.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    pub relayed_by: Option<String>,
    /// The reason for each missing section, by its name.
    pub errors: BTreeMap<String, String>,
    /// The node's responses by name, such as `status`, `doctor`, `events`, `metrics` and `config`. Empty if the node did
    /// not respond.
    pub sections: Map<String, Value>,
}

impl NodeReport {
    /// A report without sections.
    pub fn new(node: impl Into<String>, url: impl Into<String>) -> Self {
        NodeReport { node: node.into(), url: url.into(), ..NodeReport::default() }
    }
}
