//! The ids of the documents that are being erased, and what an erasure has found.

use std::collections::{BTreeMap, BTreeSet};
use std::ops::Bound;

use base64::Engine as _;
use base64::engine::general_purpose::URL_SAFE_NO_PAD as BASE64;
use serde::{Deserialize, Serialize};

use crate::document::ValueModel;
use crate::document::extended::id;
use crate::document::names::quote_for_model;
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
pub struct ErasedIds {
    keys: BTreeMap<String, usize>,
    /// The ids as error messages quote them.
    quoted: BTreeSet<String>,
}

impl ErasedIds {
    /// `texts` are the ids as clients write them.
    pub fn new(texts: &[String]) -> ErasedIds {
        let mut keys = BTreeMap::new();
        for (n, text) in texts.iter().enumerate() {
            keys.insert(text.clone(), n);
            keys.extend(bson_key(text).map(|key| (key, n)));
        }

        let quote = |key: &String| [ValueModel::Json, ValueModel::Bson].map(|model| quote_for_model(key, model));
        let quoted = keys.keys().flat_map(quote).collect();
        ErasedIds { keys, quoted }
    }

    /// The stored forms, each with the position of its text.
    pub fn keys(&self) -> impl Iterator<Item = (&str, usize)> {
        self.keys.iter().map(|(key, n)| (key.as_str(), *n))
    }

    /// The position of the text that has this stored form.
    pub fn position(&self, key: &str) -> Option<usize> {
        self.keys.get(key).copied()
    }

    pub fn has_key(&self, key: &str) -> bool {
        self.keys.contains_key(key)
    }

    /// Whether a client's text names one of the ids. In a `bson` database, `5` and `5.0` are the same id.
    pub fn has_text(&self, text: &str) -> bool {
        self.has_key(text) || bson_key(text).is_some_and(|key| self.has_key(&key))
    }

    /// Whether an error message quotes one of the ids, or a long id that begins like one.
    pub fn is_quoted_in(&self, message: &str) -> bool {
        message.match_indices('"').any(|(start, _)| {
            // A quotation ends with its only unescaped mark, so the one that begins `rest` sorts directly before it.
            let rest = &message[start..];
            let mut before = self.quoted.range::<str, _>((Bound::Unbounded, Bound::Included(rest)));
            before.next_back().is_some_and(|quoted| rest.starts_with(quoted))
        })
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
