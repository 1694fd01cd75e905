//! The recovery window, retention, sizes and purges.

use serde::{Deserialize, Serialize};

/// The recent past for which all versions, changes and dropped collections are retained.
#[derive(Debug, Clone, Copy, Default, PartialEq, Eq, Serialize, Deserialize)]
#[cfg_attr(feature = "schemars", derive(schemars::JsonSchema))]
#[serde(rename_all = "camelCase")]
pub struct RecoveryWindow {
    /// The oldest restorable time, in milliseconds since 1970.
    pub oldest_restorable_time: u64,
    /// The revision at that time.
    pub oldest_restorable_rev: u64,
    /// The length that the settings ask for.
    pub length_ms: u64,
    /// The size of the window, with every version counted at its full length.
    pub bytes: u64,
    /// The size beyond which the window is shortened.
    pub max_bytes: u64,
}

/// The limits on the history of one collection. The default applies the cluster's settings.
#[derive(Debug, Clone, Copy, Default, PartialEq, Eq, Serialize, Deserialize)]
#[cfg_attr(feature = "schemars", derive(schemars::JsonSchema))]
#[serde(rename_all = "camelCase")]
pub struct Retention {
    /// Previous versions per document. A value below 100 overrides the recovery window.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    pub max_versions: Option<u32>,
    /// The longest time for which a replaced or deleted version is retained. It overrides the recovery window.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    pub max_age_ms: Option<u64>,
}

/// The sizes of a collection before the storage engine's compression, and its retention.
#[derive(Debug, Clone, Default, PartialEq, Eq, Serialize, Deserialize)]
#[cfg_attr(feature = "schemars", derive(schemars::JsonSchema))]
#[serde(rename_all = "camelCase")]
pub struct CollectionUsage {
    /// The database.
    pub db: String,
    /// The collection.
    pub col: String,
    /// The number of documents.
    pub documents: u64,
    /// The size of the documents. Those of a dropped collection count as history.
    pub document_bytes: u64,
    /// The size of the index entries.
    pub index_bytes: u64,
    /// The approximate size of the previous versions and tombstones that the responding node stores.
    pub history_bytes: u64,
    /// The collection's own limits.
    pub retention: Retention,
    /// When it was dropped, in milliseconds since 1970.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    pub dropped_time: Option<u64>,
    /// The revision that dropped it.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    pub dropped_rev: Option<u64>,
}

/// The recovery window and the sizes of collections.
#[derive(Debug, Clone, Default, PartialEq, Eq, Serialize, Deserialize)]
#[cfg_attr(feature = "schemars", derive(schemars::JsonSchema))]
#[serde(rename_all = "camelCase")]
#[non_exhaustive]
pub struct HistoryReport {
    /// Absent until the cluster has been formed.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    pub window: Option<RecoveryWindow>,
    /// The existing collections, then the dropped ones that are retained.
    pub collections: Vec<CollectionUsage>,
    /// Whether the responding node is still removing purged data from its store.
    pub purging: bool,
}

/// The result of an erasure of documents.
#[derive(Debug, Clone, Copy, Default, PartialEq, Eq, Serialize, Deserialize)]
#[cfg_attr(feature = "schemars", derive(schemars::JsonSchema))]
#[non_exhaustive]
pub struct Erased {
    /// The revision that has completed the erasure, and has requested the cleanup of the members' files.
    pub rev: u64,
    /// The number of ids that had a document, a previous version or a change.
    pub documents: u64,
    /// The number of changes that have lost their ids and values.
    pub changes: u64,
    /// The number of records for retried writes that have lost an id, a document or the text of an error.
    pub results: u64,
}

/// The result of a purge.
#[derive(Debug, Clone, Default, PartialEq, Eq, Serialize, Deserialize)]
#[cfg_attr(feature = "schemars", derive(schemars::JsonSchema))]
#[non_exhaustive]
pub struct Purged {
    /// The revision of the purge.
    pub rev: u64,
    /// The places that may still contain the purged data.
    pub copies: Vec<RemainingCopy>,
}

/// A place that a purge does not erase immediately.
#[derive(Debug, Clone, Default, PartialEq, Eq, Serialize, Deserialize)]
#[cfg_attr(feature = "schemars", derive(schemars::JsonSchema))]
pub struct RemainingCopy {
    /// `store`, `log`, `backup`, `archive` or `results`.
    pub kind: String,
    /// The member that has the copy; absent if it is outside the cluster or on every member.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    pub node: Option<String>,
    /// The file, directory or bucket.
    pub location: String,
    /// When the copy disappears, or how to remove it.
    pub removal: String,
}
