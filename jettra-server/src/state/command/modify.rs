//! The command that finds one document and changes it inside `apply`.

use bytes::Bytes;
use serde::{Deserialize, Serialize};

use super::Range;
use crate::document::index::key_conditions::KeyCondition;
use crate::document::{CollectionName, DatabaseName, DocumentId, Environment, ValueModel};

/// Updates, replaces, upserts or deletes the first document that matches a filter.
#[derive(Debug, Clone, PartialEq)]
pub struct Modify {
    pub db: DatabaseName,
    pub col: CollectionName,
    /// The value model in which the command was prepared.
    pub model: ValueModel,
    /// The filter as JSON, without regular expressions. `$expr` needs an extension.
    pub filter: Bytes,
    /// Where the documents that may match are, in the order in which they are examined.
    pub access: Access,
    /// The change; `None` deletes the document.
    pub update: Option<Edit>,
    /// Makes it an upsert, and is the id of the new document unless the filter or the update sets one.
    pub upsert_id: Option<DocumentId>,
    /// The version of the document that the answer contains.
    pub returns: Option<Image>,
    /// The command is declined unless the documents that it writes and returns fit into this many bytes of BSON.
    pub max_bson_bytes: Option<usize>,
    /// Present if the command has a pipeline, an SQL condition, `$expr`, a collation or an access that is not basic.
    pub extension: Option<Box<Extension>>,
}

/// The parts of a [`Modify`] that feature level 10 added.
#[derive(Debug, Clone, Default, PartialEq, Eq, Serialize, Deserialize)]
pub struct Extension {
    /// The collation, time and seed of the statement.
    #[serde(default, skip_serializing_if = "Environment::is_default")]
    pub environment: Environment,
    /// Whether the statement named its collation. Otherwise the command is declined if the collection has another one.
    #[serde(default, skip_serializing_if = "std::ops::Not::not")]
    pub has_own_collation: bool,
    /// An encoded SQL expression that must be true in addition to the filter.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    pub condition: Option<String>,
    /// The encoded columns of `RETURNING`. The command is declined if one fails for the returned document.
    #[serde(default, skip_serializing_if = "Vec::is_empty")]
    pub columns: Vec<String>,
    /// The command is declined if the text of the new document is longer.
    pub max_bytes: usize,
}

impl Modify {
    /// The length of its filter, its change and its index ranges.
    pub fn bytes(&self) -> usize {
        self.filter.len() + self.update.as_ref().map_or(0, Edit::bytes) + self.access.bytes()
    }
}

/// The change of a [`Modify`], as JSON.
#[derive(Debug, Clone, PartialEq, Eq)]
pub enum Edit {
    /// Update operators or a replacement, and the `arrayFilters`.
    Update(Bytes, Bytes),
    /// Assignments from `Update::encode_computed`.
    Computed(Bytes),
    /// The stages of an update pipeline, with the values of `let` in place.
    Pipeline(Bytes),
}

impl Edit {
    /// The length of its JSON.
    pub fn bytes(&self) -> usize {
        match self {
            Edit::Update(update, array_filters) => update.len() + array_filters.len(),
            Edit::Computed(json) | Edit::Pipeline(json) => json.len(),
        }
    }
}

/// The candidates of a [`Modify`]. `Id`, `Index`, `Walk` and `Scan` are *streams*, which `Least` combines.
#[derive(Debug, Clone, PartialEq, Eq, Serialize, Deserialize)]
#[serde(rename_all = "snake_case")]
pub enum Access {
    /// One document.
    Id(String),
    /// One of two documents. The command is declined if both match.
    EitherId(String, String),
    /// The entries of an index. Documents with equal keys are examined by id, or in insertion order.
    Index {
        /// The number of the index.
        index: u64,
        /// Ranges of hexadecimal keys, in ascending order.
        ranges: Vec<Range<String>>,
        /// Whether the greatest key comes first.
        is_descending: bool,
        /// Whether the ranges were planned for documents with several keys.
        is_multikey: bool,
        /// The revision of the index's array paths, if the plan relies on them.
        #[serde(default, skip_serializing_if = "Option::is_none")]
        arrays_at: Option<u64>,
    },
    /// The part of an index stream that contains its first match in the order of a sort. It is an unordered stream.
    Walk(Box<Walk>),
    /// All documents in the order of their ids. The command is declined if the collection is large or capped.
    Scan,
    /// The match that sorts first, with ties broken by id, or by insertion if the collection keeps that order.
    Least {
        /// The order as JSON.
        sort: String,
        /// Streams in that order, which are read up to their first match.
        ordered: Vec<Access>,
        /// Streams that are read to their end.
        unordered: Vec<Access>,
    },
    /// The document that the proposer has found. The command conflicts if it no longer matches.
    Found {
        /// Its id.
        id: String,
        /// The command also conflicts if another matching document was saved after this revision.
        only_since: Option<u64>,
    },
}

/// The first run of equal sort values that has a match.
#[derive(Debug, Clone, PartialEq, Eq, Serialize, Deserialize)]
pub struct Walk {
    /// An [`Access::Index`] whose runs are in the order of the sort.
    pub stream: Access,
    /// The number of leading paths of the index whose values are equal within a run.
    pub run_paths: usize,
    /// Whether documents with equal keys are stored in the order of the sort, so that only the first match counts.
    pub has_ordered_ties: bool,
    /// Alternatives with hexadecimal bounds. Unless there are none, the key of a match satisfies one of them.
    pub conditions: Vec<Vec<KeyCondition<String>>>,
}

impl Access {
    /// The documents of the largest collection that `apply` scans.
    pub const MAX_SCAN_DOCUMENTS: u64 = 2_000;
    /// The total size of those documents.
    pub const MAX_SCAN_BYTES: u64 = 512 << 10;

    /// Whether a command can have it without an [`Extension`].
    pub fn is_basic(&self) -> bool {
        matches!(self, Access::Id(_) | Access::EitherId(..) | Access::Index { .. })
    }

    /// The streams that it combines, or else itself. A walk counts as its index stream.
    pub fn streams(&self) -> impl Iterator<Item = &Access> {
        self.parts().map(|part| if let Access::Walk(walk) = part { &walk.stream } else { part })
    }

    fn parts(&self) -> impl Iterator<Item = &Access> {
        let parts: [&[Access]; 2] = match self {
            Access::Least { ordered, unordered, .. } => [ordered, unordered],
            single => [std::slice::from_ref(single), &[]],
        };
        parts.into_iter().flatten()
    }

    /// The ids of all candidates, if it names them.
    pub fn ids(&self) -> Option<Vec<&str>> {
        let mut ids = Vec::new();

        for stream in self.streams() {
            match stream {
                Access::Id(id) | Access::Found { id, .. } => ids.push(id.as_str()),
                Access::EitherId(first, second) => ids.extend([first.as_str(), second.as_str()]),
                _ => return None,
            }
        }
        Some(ids)
    }

    /// The length of its index ranges and key conditions.
    fn bytes(&self) -> usize {
        let ranges =
            self.streams().flat_map(|stream| if let Access::Index { ranges, .. } = stream { &ranges[..] } else { &[] });
        let range_bytes: usize = ranges.map(|(from, to)| from.len() + to.as_ref().map_or(0, String::len)).sum();

        let alternatives =
            self.parts().flat_map(|part| if let Access::Walk(walk) = part { &walk.conditions[..] } else { &[] });
        let bounds = alternatives.flatten().flat_map(|(_, ranges)| ranges);
        range_bytes + bounds.map(|(from, to)| from.len() + to.len()).sum::<usize>()
    }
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
