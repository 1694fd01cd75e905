//! An index, as `GET /api/index` tells it.
//!
//! ```text
//! {"field":"email","unique":true,"sequential":false,"name":"email","state":"ready","keys":[["email",1]],"entries":812}
//! ```

use serde::{Deserialize, Serialize};
use serde_json::value::RawValue;

/// The response to a request that creates or previews an index.
#[derive(Debug, Clone, PartialEq, Eq, Serialize, Deserialize)]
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

/// How far an index is.
#[derive(Debug, Clone, Copy, PartialEq, Eq, Hash, Serialize, Deserialize)]
#[serde(rename_all = "snake_case")]
pub enum IndexState {
    /// It is being filled; queries do not use it yet.
    Building,
    /// Queries use it.
    Ready,
    /// It could not be made, and is of no use until it is dropped.
    Failed,
    /// A state that this version of the client does not know.
    #[serde(other)]
    Unknown,
}

impl IndexState {
    /// What a server that tells no state means.
    fn ready() -> IndexState {
        IndexState::Ready
    }

    /// The state as it stands on the wire.
    pub fn as_str(self) -> &'static str {
        match self {
            IndexState::Building => "building",
            IndexState::Ready => "ready",
            IndexState::Failed => "failed",
            IndexState::Unknown => "unknown",
        }
    }
}

/// One index of a collection.
#[derive(Debug, Clone, Serialize, Deserialize)]
#[serde(rename_all = "camelCase")]
pub struct IndexView {
    /// Its paths with commas between them, as old clients read it.
    pub field: String,
    /// Whether no two documents may have an equal key.
    pub unique: bool,
    /// Kept and reported for old clients, without effect.
    #[serde(default)]
    pub sequential: bool,
    /// Its name, by which it is dropped; the old product's have none.
    #[serde(default)]
    pub name: String,
    /// How far it is.
    #[serde(default = "IndexState::ready")]
    pub state: IndexState,
    /// Its paths, each with 1 (ascending) or -1 (descending).
    #[serde(default)]
    pub keys: Vec<(String, i8)>,
    /// How many entries it has.
    #[serde(default)]
    pub entries: u64,
    /// While it is building: the part that is done, from 0 to 1.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    pub progress: Option<f64>,
    /// Why it could not be made.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    pub error: Option<String>,
    /// Whether documents are left out in which every path is missing.
    #[serde(default, skip_serializing_if = "std::ops::Not::not")]
    pub sparse: bool,
    /// Which documents it has; none: all.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    pub filter: Option<Box<RawValue>>,
    /// Seconds after the moment at its path at which a document is deleted.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    pub expire_after_seconds: Option<u64>,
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
