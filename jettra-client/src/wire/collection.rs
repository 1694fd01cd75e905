//! Collections with options.

use serde::{Deserialize, Serialize};
use serde_json::value::RawValue;

/// A collection or a view, with its options.
#[derive(Debug, Clone, Serialize, Deserialize)]
#[cfg_attr(feature = "schemars", derive(schemars::JsonSchema))]
#[non_exhaustive]
pub struct CollectionInfo {
    /// The name.
    pub name: String,
    /// `collection` or `view`.
    #[serde(rename = "type")]
    pub kind: String,
    /// The options as a JSON object, under MongoDB's names.
    #[cfg_attr(feature = "schemars", schemars(with = "serde_json::Map<String, serde_json::Value>"))]
    #[serde(deserialize_with = "crate::json::deserialize_raw")]
    pub options: Box<RawValue>,
}

/// The next documents of a capped collection.
#[derive(Debug, Clone, Deserialize)]
#[non_exhaustive]
pub struct TailBatch<T> {
    /// The documents, in insertion order.
    pub documents: Vec<T>,
    /// The position at which the next call continues, on any node.
    pub position: String,
}
