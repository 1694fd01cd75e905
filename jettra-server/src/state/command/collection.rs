//! The command that creates, alters or replaces a collection with options.

use serde::{Deserialize, Serialize};

/// What a `collection` command does. Options are JSON text in the value model of the database.
#[derive(Debug, Clone, PartialEq, Eq, Serialize, Deserialize)]
#[serde(rename_all = "snake_case")]
pub enum CollectionAction {
    /// Creates the collection, unless it exists with the same options.
    Create {
        options: String,
        /// See [`crate::document::options::CollectionOptions::stored_level`], which also covers views.
        #[serde(default, skip_serializing_if = "Option::is_none")]
        validator_level: Option<u64>,
    },
    /// Changes options and an index together.
    Alter { changes: String, index: Option<IndexChange> },
    /// Drops the collection, if it exists, and gives its name to `from`.
    Replace {
        from: String,
        /// For the output of a pipeline: the revision that created `from`. Both collections must then have the same
        /// options and indexes.
        created_at: Option<u64>,
    },
    /// Replaces the collection with a copy that has other options, unless it has changed since it was copied.
    Convert {
        from: String,
        /// The revision that created `from`.
        created_at: u64,
        /// The digest of the documents that were copied.
        digest: String,
        /// The options of the collection at that time.
        old_options: String,
    },
    /// Gives the name of the collection to the copy `from`, which the revision `created_at` created.
    Install { from: String, created_at: u64, drops_target: bool },
    /// Drops the collection if its documents still have the digest with which they were copied.
    DropCopied { digest: String },
}

/// New settings for an index; `None` leaves one as it is.
#[derive(Debug, Clone, Default, PartialEq, Eq, Serialize, Deserialize)]
pub struct IndexChange {
    pub name: String,
    #[serde(default, skip_serializing_if = "Option::is_none")]
    pub prepares_unique: Option<bool>,
    /// The name of a unique index with the same definition, which takes the place and the name of this one.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    pub replacement: Option<String>,
    pub expire_after: Option<u64>,
    pub hidden: Option<bool>,
    /// The `fields` of a vector index, as JSON text.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    pub vector_fields: Option<String>,
}
