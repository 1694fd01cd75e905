//! Indexes and their entries.
//!
//! The key of an entry is `index u64 | key | document id`. Its value lists the revisions in which it existed, for
//! pinned views: `id length u16 | (since u64, gone u64)+`, newest first. `gone` is 0 for a live entry. Spans that no
//! view needs are dropped.

use std::sync::Arc;

use bytes::Bytes;
use serde::{Deserialize, Serialize};

use crate::document::IndexDefinition;
use crate::document::index::contents::Contents;
use crate::document::index::multikey::Multikey;
use crate::state::model::{CatalogDoc, Halt, created_revision, id_text, parse_id};
use crate::storage::keys::CollectionId;

#[derive(Debug, Clone)]
pub struct Index {
    /// The key prefix of its entries. It is never reused.
    pub id: CollectionId,
    pub collection: CollectionId,
    pub definition: Arc<IndexDefinition>,
    pub state: IndexState,
    pub multikey: Multikey,
    /// The values that any document has had at its paths; `None` if it predates [`crate::replay::INDEX_CONTENTS`].
    pub contents: Option<Contents>,
    /// For a TTL index, the id of its expiry index, which orders documents by their deadline.
    pub due: Option<CollectionId>,
    /// After a change of the TTL: the id up to which existing documents have their new expiry entries.
    pub backfill: Option<String>,
}

#[derive(Debug, Clone, PartialEq, Eq, Serialize, Deserialize)]
#[serde(tag = "state", rename_all = "lowercase")]
pub enum IndexState {
    /// Covers the documents up to `after`, and all that were written since the index was created.
    Building {
        /// The last indexed id; empty at the start.
        after: String,
        /// The number of documents that the build has examined.
        looked_at: u64,
    },
    /// Covers all documents.
    Ready,
    /// The build failed, and its entries are discarded.
    Failed {
        why: String,
        /// The documents that caused the failure.
        ids: Vec<String>,
    },
}

impl Index {
    /// The revision that created the index.
    pub fn created_revision(&self) -> u64 {
        created_revision(self.id.0)
    }

    /// Whether writes maintain the index, which they do unless its build has failed.
    pub fn is_maintained(&self) -> bool {
        !matches!(self.state, IndexState::Failed { .. })
    }

    /// Why its build has failed, without the ids and values of documents.
    pub fn failure_summary(&self) -> Option<String> {
        match &self.state {
            IndexState::Failed { ids, .. } if ids.len() > 1 => {
                Some(format!("documents have the same {}", self.definition.field()))
            }
            IndexState::Failed { .. } => Some("a document cannot be indexed".to_owned()),
            IndexState::Ready | IndexState::Building { .. } => None,
        }
    }

    /// Whether the index is completely built, so that queries may use it.
    pub fn is_ready(&self) -> bool {
        self.state == IndexState::Ready
    }

    /// The catalog document that describes the index.
    pub(in crate::state) fn to_doc(&self) -> CatalogDoc {
        CatalogDoc::Index {
            collection: id_text(self.collection.0),
            // Stored as text to preserve the exact spelling of numbers.
            definition: String::from_utf8_lossy(&self.definition.to_json()).into_owned(),
            progress: self.state.clone(),
            multikey: self.multikey.is_set(),
            arrays: self.multikey.arrays().cloned(),
            contents: self.contents,
            due: self.due.map(|due| id_text(due.0)),
            backfill: self.backfill.clone(),
        }
    }

    /// Builds the index `id` from the fields of its catalog document.
    pub(in crate::state) fn of_doc(
        id: CollectionId,
        collection: &str,
        definition: &str,
        state: IndexState,
        multikey: Multikey,
        contents: Option<Contents>,
        due: Option<&str>,
    ) -> Result<Index, Halt> {
        let broken = |what: &str| Halt::damage(format!("the catalog's index {}: {what}", id_text(id.0)));
        let number = |text: &str| parse_id(text).map(CollectionId).ok_or_else(|| broken("an id is invalid"));
        let definition = IndexDefinition::parse(definition.as_bytes()).map_err(|error| broken(error.message()))?;
        let due = due.map(number).transpose()?;
        Ok(Index {
            id,
            collection: number(collection)?,
            definition: Arc::new(definition),
            state,
            multikey,
            contents,
            due,
            backfill: None,
        })
    }
}

/// The value of an index entry: the revisions in which it existed.
#[derive(Debug, Clone, PartialEq, Eq, Default)]
pub struct EntrySpans {
    /// The length in bytes of the document id, which ends the entry's key.
    pub id_length: u16,
    /// Half-open ranges of revisions, newest first. The first ends with 0 if the entry is live.
    pub spans: Vec<(u64, u64)>,
}

impl EntrySpans {
    /// Whether the entry exists at the newest revision.
    pub fn is_alive(&self) -> bool {
        self.spans.first().is_some_and(|(_, gone)| *gone == 0)
    }

    pub fn encode(&self) -> Bytes {
        let mut out = Vec::with_capacity(2 + 16 * self.spans.len());
        out.extend_from_slice(&self.id_length.to_be_bytes());
        for (since, gone) in &self.spans {
            out.extend_from_slice(&since.to_be_bytes());
            out.extend_from_slice(&gone.to_be_bytes());
        }
        out.into()
    }

    pub fn decode(bytes: &[u8]) -> Result<EntrySpans, Halt> {
        let (id_length, spans) = split_lives(bytes)?;
        Ok(EntrySpans { id_length, spans: spans.collect() })
    }

    /// The id length of a stored entry, if the entry existed at `rev`. Unlike [`EntrySpans::decode`], it does not allocate.
    #[inline]
    pub fn id_length_at(bytes: &[u8], rev: u64) -> Result<Option<u16>, Halt> {
        let (id_length, mut spans) = split_lives(bytes)?;
        Ok(spans.any(|(since, gone)| since <= rev && (gone == 0 || rev < gone)).then_some(id_length))
    }
}

/// The id length and the spans of a stored [`EntrySpans`].
#[inline]
fn split_lives(bytes: &[u8]) -> Result<(u16, impl Iterator<Item = (u64, u64)>), Halt> {
    let broken = || Halt::damage("an index entry is invalid");
    let (length, spans) = bytes.split_first_chunk().ok_or_else(broken)?;
    let (spans, rest) = spans.as_chunks::<16>();
    if spans.is_empty() || !rest.is_empty() {
        return Err(broken());
    }
    let spans = spans.iter().map(|span| {
        let both = u128::from_be_bytes(*span);
        ((both >> 64) as u64, both as u64)
    });
    Ok((u16::from_be_bytes(*length), spans))
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn an_entry_knows_when_it_was_there() {
        let lives = EntrySpans { id_length: 3, spans: vec![(9, 0), (2, 5)] };
        assert_eq!(EntrySpans::decode(&lives.encode()).unwrap(), lives);
        let there: Vec<u64> =
            (0..12).filter(|rev| EntrySpans::id_length_at(&lives.encode(), *rev).unwrap() == Some(3)).collect();
        assert_eq!(there, [2, 3, 4, 9, 10, 11]);

        for broken in [&[][..], &[0, 3], &[0; 20]] {
            assert!(EntrySpans::decode(broken).is_err() && EntrySpans::id_length_at(broken, 9).is_err());
        }
    }
}
