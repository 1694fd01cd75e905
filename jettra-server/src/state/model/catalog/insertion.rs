//! The position of a document in a collection that keeps insertion order.
//!
//! Each index entry of such a collection has the position between its key and its id, so equal keys are in insertion
//! order. The order of the whole collection is an index with an empty key, under the id of the options. Expiry entries
//! have no position.

use std::borrow::Cow;

use bytes::Bytes;
use serde::{Deserialize, Serialize};

use crate::state::model::halt::Halt;

/// The revision that inserted a document, and its rank among the inserts of that revision.
#[derive(Debug, Clone, Copy, PartialEq, Eq, PartialOrd, Ord, Serialize, Deserialize)]
#[serde(from = "(u64, u32)", into = "(u64, u32)")]
pub struct InsertPosition([u8; InsertPosition::BYTES]);

impl InsertPosition {
    pub const BYTES: usize = 12;

    pub fn new(created: u64, ordinal: u32) -> Self {
        let [_, _, _, _, bytes @ ..] = (u128::from(created) << 32 | u128::from(ordinal)).to_be_bytes();
        InsertPosition(bytes)
    }

    /// The position of a transaction's insert before its commit: after every stored document.
    pub fn uncommitted(ordinal: u32) -> Self {
        InsertPosition::new(u64::MAX, ordinal)
    }

    /// A position in a capped collection, which numbers its own writes instead of using revisions.
    pub fn in_capped(number: u64) -> Self {
        InsertPosition::new(number, 0)
    }

    pub fn created(self) -> u64 {
        let [created @ .., _, _, _, _] = self.0;
        u64::from_be_bytes(created)
    }

    pub fn ordinal(self) -> u32 {
        let [_, _, _, _, _, _, _, _, ordinal @ ..] = self.0;
        u32::from_be_bytes(ordinal)
    }

    /// Bytes that sort as the positions do.
    pub fn to_bytes(self) -> [u8; Self::BYTES] {
        self.0
    }

    /// Bytes that sort as the positions do in a direction.
    pub fn sort_key(self, is_descending: bool) -> [u8; Self::BYTES] {
        if is_descending { self.0.map(|byte| !byte) } else { self.0 }
    }

    /// The position with which `bytes` begin, and the rest.
    pub fn split_first(bytes: &[u8]) -> Option<(Self, &[u8])> {
        bytes.split_first_chunk().map(|(position, rest)| (InsertPosition(*position), rest))
    }

    /// Removes the position from a [`stored_key`].
    pub fn pop(key: &mut Bytes) -> Result<Self, Halt> {
        let position = *key.last_chunk().ok_or_else(|| Halt::damage("an index entry has no position"))?;
        key.truncate(key.len() - Self::BYTES);
        Ok(InsertPosition(position))
    }
}

impl From<(u64, u32)> for InsertPosition {
    fn from(pair: (u64, u32)) -> Self {
        InsertPosition::new(pair.0, pair.1)
    }
}

impl From<InsertPosition> for (u64, u32) {
    fn from(position: InsertPosition) -> Self {
        (position.created(), position.ordinal())
    }
}

/// The part of an index entry before its id. `position` is `None` unless the collection keeps insertion order.
pub fn stored_key(key: &[u8], position: Option<InsertPosition>) -> Cow<'_, [u8]> {
    match position {
        Some(position) => [key, &position.0].concat().into(),
        None => key.into(),
    }
}
