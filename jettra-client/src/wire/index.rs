//! The responses of `/api/index`. `GET /api/index` lists each index in this form:
//!
//! ```text
//! {"field":"email","unique":true,"sequential":false,"name":"email","state":"ready","keys":[["email",1]],"entries":812}
//! ```

use std::collections::BTreeMap;

use serde::{Deserialize, Serialize};
use serde_json::value::RawValue;

/// The response to a request that creates or previews an index.
#[derive(Debug, Clone, PartialEq, Eq, Serialize, Deserialize)]
#[cfg_attr(feature = "schemars", derive(schemars::JsonSchema))]
#[non_exhaustive]
pub struct IndexReport {
    /// `created`, `building` or `dry_run`.
    pub status: String,
    /// `ttl` as a sentence.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    pub message: Option<String>,
    /// Present for a TTL index that did not exist before.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    pub ttl: Option<TtlReport>,
}

/// The effect of a TTL index on the existing documents.
#[derive(Debug, Clone, Default, PartialEq, Eq, Serialize, Deserialize)]
#[cfg_attr(feature = "schemars", derive(schemars::JsonSchema))]
#[serde(default, rename_all = "camelCase")]
#[non_exhaustive]
pub struct TtlReport {
    /// The number of documents that were examined.
    pub examined: u64,
    /// The number of them that expire immediately.
    pub expire_now: u64,
    /// The number of them that have no usable date, and so never expire.
    pub without_date: u64,
    /// False if the scan stopped at its time limit.
    pub complete: bool,
}

/// The build state of an index.
#[derive(Debug, Clone, Copy, PartialEq, Eq, Hash, Serialize, Deserialize)]
#[cfg_attr(feature = "schemars", derive(schemars::JsonSchema))]
#[serde(rename_all = "snake_case")]
pub enum IndexState {
    /// The index is being built; queries do not use it yet.
    Building,
    /// Queries use the index.
    Ready,
    /// The build failed; drop the index.
    Failed,
    /// A state that this version of the client does not know.
    #[serde(other)]
    #[cfg_attr(feature = "schemars", schemars(skip))]
    Unknown,
}

impl IndexState {
    /// The default for a response without a `state` field.
    fn ready() -> IndexState {
        IndexState::Ready
    }

    /// Returns the name of the state in JSON, such as `ready`.
    pub fn as_str(self) -> &'static str {
        match self {
            IndexState::Building => "building",
            IndexState::Ready => "ready",
            IndexState::Failed => "failed",
            IndexState::Unknown => "unknown",
        }
    }
}

/// The definition and the build state of an index.
#[derive(Debug, Clone, Serialize, Deserialize)]
#[cfg_attr(feature = "schemars", derive(schemars::JsonSchema))]
#[serde(rename_all = "camelCase")]
pub struct IndexView {
    /// The indexed paths, separated by commas.
    pub field: String,
    /// Whether the index rejects documents with duplicate keys.
    pub unique: bool,
    /// Stored for JettraDBVM clients; it has no effect.
    #[serde(default)]
    pub sequential: bool,
    /// The name of the index.
    #[serde(default)]
    pub name: String,
    /// The build state.
    #[serde(default = "IndexState::ready")]
    pub state: IndexState,
    /// The indexed paths, each with 1 (ascending) or -1 (descending).
    #[serde(default)]
    pub keys: Vec<(String, i8)>,
    /// The number of entries.
    #[serde(default)]
    pub entries: u64,
    /// The completed fraction of a running build, from 0 to 1.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    pub progress: Option<f64>,
    /// Why the build failed.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    pub error: Option<String>,
    /// Whether documents that have none of the paths are skipped.
    #[serde(default, skip_serializing_if = "std::ops::Not::not")]
    pub sparse: bool,
    /// The filter of a partial index.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    #[cfg_attr(feature = "schemars", schemars(with = "Option<serde_json::Map<String, serde_json::Value>>"))]
    pub filter: Option<Box<RawValue>>,
    /// For a TTL index, the seconds after the indexed date at which a document is deleted.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    pub expire_after_seconds: Option<u64>,
}

/// An index with the types of its keys and their options.
#[derive(Debug, Clone, Serialize)]
#[cfg_attr(feature = "schemars", derive(schemars::JsonSchema))]
#[non_exhaustive]
pub struct IndexDetails {
    /// The properties that every index has.
    #[serde(flatten)]
    pub index: IndexView,
    /// `text`, `2dsphere`, `2d`, `hashed` or `vector`, for each path that has such a type.
    #[serde(default, skip_serializing_if = "BTreeMap::is_empty")]
    pub types: BTreeMap<String, String>,
    /// Further options, such as `hidden` and `weights`.
    #[serde(default, skip_serializing_if = "BTreeMap::is_empty")]
    pub options: BTreeMap<String, serde_json::Value>,
}

// A flattened struct cannot read a `RawValue`.
impl<'de> Deserialize<'de> for IndexDetails {
    fn deserialize<D: serde::Deserializer<'de>>(deserializer: D) -> Result<Self, D::Error> {
        #[derive(Default, Deserialize)]
        #[serde(default)]
        struct Additions {
            types: BTreeMap<String, String>,
            options: BTreeMap<String, serde_json::Value>,
        }
        let json = Box::<RawValue>::deserialize(deserializer)?;
        let Additions { types, options } = serde_json::from_str(json.get()).map_err(serde::de::Error::custom)?;
        Ok(IndexDetails { index: serde_json::from_str(json.get()).map_err(serde::de::Error::custom)?, types, options })
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn an_index_is_read_and_written_as_the_contract_shows_it() {
        let json = r#"{"field":"email","unique":true,"sequential":false,"name":"email","state":"ready","keys":[["email",1]],"entries":812}"#;
        let index: IndexView = serde_json::from_str(json).unwrap();
        assert_eq!(serde_json::to_string(&index).unwrap(), json);
        let later: IndexState = serde_json::from_str("\"resting\"").unwrap();
        assert_eq!(later, IndexState::Unknown);
    }
}
