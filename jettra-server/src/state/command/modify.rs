//! The command that finds one document and changes it inside `apply`.

use bytes::Bytes;
use serde::{Deserialize, Serialize};

use super::Range;
use crate::document::{CollectionName, DatabaseName, DocumentId, ValueModel};

/// Updates, replaces, upserts or deletes the first document that matches a filter.
#[derive(Debug, Clone, PartialEq)]
pub struct Modify {
    /// The database.
    pub db: DatabaseName,
    /// The collection.
    pub col: CollectionName,
    /// The value model in which the command was prepared.
    pub model: ValueModel,
    /// The filter as JSON, without regular expressions or `$expr`.
    pub filter: Bytes,
    /// Where the documents that may match are, in the order in which they are examined.
    pub access: Access,
    /// The update as JSON, and its `arrayFilters`; `None` deletes the document.
    pub update: Option<(Bytes, Bytes)>,
    /// Makes it an upsert, and is the id of the new document unless the filter or the update sets one.
    pub upsert_id: Option<DocumentId>,
    /// The version of the document that the answer contains.
    pub returns: Option<Image>,
    /// The command is declined unless the documents that it writes and returns fit into this many bytes of BSON.
    pub max_bson_bytes: Option<usize>,
}

/// The candidates of a [`Modify`].
#[derive(Debug, Clone, PartialEq, Eq, Serialize, Deserialize)]
#[serde(rename_all = "snake_case")]
pub enum Access {
    /// One document.
    Id(String),
    /// The entries of an index. Documents with equal keys are examined in the order of their ids.
    Index {
        /// The number of the index.
        index: u64,
        /// Ranges of hexadecimal keys, in ascending order.
        ranges: Vec<Range<String>>,
        /// Whether the greatest key comes first.
        is_descending: bool,
        /// Whether the ranges were planned for documents with several keys.
        is_multikey: bool,
    },
}

/// A version of a changed document.
#[derive(Debug, Clone, Copy, PartialEq, Eq, Serialize, Deserialize)]
#[serde(rename_all = "snake_case")]
pub enum Image {
    /// The version before the change; none for an upsert.
    Before,
    /// The version after the change; none for a delete.
    After,
}
