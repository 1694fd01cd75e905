//! The ids of the documents that are being erased, and what an erasure has found.

use std::collections::BTreeMap;

use base64::Engine as _;
use base64::engine::general_purpose::URL_SAFE_NO_PAD as BASE64;
use serde::{Deserialize, Serialize};

use crate::document::ValueModel;
use crate::document::extended::id;
use crate::state::model::catalog::index::IndexState;

/// Replaces an erased id.
pub const ERASED_ID: &str = "(erased)";
/// The hashes that precede the id in the token of a query's cursor.
const CURSOR_HEAD_BYTES: usize = 16;

/// What an erasure has found.
#[derive(Debug, Clone, Copy, Default, PartialEq, Eq, Serialize, Deserialize)]
pub struct ErasureCounts {
    /// The ids that had a document, a tombstone or a change.
    pub documents: u64,
    /// The changes that have lost their ids and values.
    pub changes: u64,
    /// The records of requests and sessions that have lost a part of their outcomes.
    pub results: u64,
}

/// The ids in the stored forms of both value models, because the model of a dropped database is no longer known.
///
/// The forms cannot be confused: the key of a `bson` id starts with a control character.
#[derive(Debug, Clone)]
pub struct ErasedIds(BTreeMap<String, usize>);

impl ErasedIds {
    /// `texts` are the ids as clients write them.
    pub fn new(texts: &[String]) -> ErasedIds {
        let mut keys = BTreeMap::new();
        for (n, text) in texts.iter().enumerate() {
            keys.insert(text.clone(), n);
            keys.extend(bson_key(text).map(|key| (key, n)));
        }
        ErasedIds(keys)
    }

    /// The stored forms, each with the position of its text.
    pub fn keys(&self) -> impl Iterator<Item = (&str, usize)> {
        self.0.iter().map(|(key, n)| (key.as_str(), *n))
    }

    /// The position of the text that has this stored form.
    pub fn position(&self, key: &str) -> Option<usize> {
        self.0.get(key).copied()
    }

    pub fn has_key(&self, key: &str) -> bool {
        self.0.contains_key(key)
    }

    /// Whether a client's text names one of the ids. In a `bson` database, `5` and `5.0` are the same id.
    pub fn has_text(&self, text: &str) -> bool {
        self.has_key(text) || bson_key(text).is_some_and(|key| self.has_key(&key))
    }

    /// Whether the JSON of an `_id` is one of the ids.
    pub fn has_value(&self, json: &[u8]) -> bool {
        self.has_key(&ValueModel::Json.value(json).text()) || self.has_text(&id::text(json))
    }

    /// Whether `token` is the position after one of the documents in a search.
    pub fn has_cursor(&self, token: &str) -> bool {
        let bytes = BASE64.decode(token).unwrap_or_default();
        let Some((length, rest)) = bytes.get(CURSOR_HEAD_BYTES..).and_then(<[u8]>::split_first_chunk::<2>) else {
            return false;
        };
        let key = rest.get(..usize::from(u16::from_be_bytes(*length)));
        key.and_then(|key| std::str::from_utf8(key).ok()).is_some_and(|key| self.has_key(key))
    }

    /// Whether the position or the failure of an index build names one of the ids.
    pub fn is_named_by(&self, state: &IndexState, backfill: Option<&str>) -> bool {
        let is_in_state = match state {
            IndexState::Building { after, .. } => self.has_key(after),
            IndexState::Failed { ids, .. } => ids.iter().any(|id| self.has_text(id)),
            IndexState::Ready => false,
        };
        is_in_state || backfill.is_some_and(|after| self.has_key(after))
    }
}

fn bson_key(text: &str) -> Option<String> {
    id::parse(text).ok().map(|json| id::key(&json))
}
