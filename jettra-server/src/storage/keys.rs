//! The layout of storage keys.
//!
//! The first byte selects the key space. Numbers are big-endian, so keys sort in numeric order.
//!
//! | space | key | value |
//! |---|---|---|
//! | [`META`] | name | the format of the state, or its applied position |
//! | [`CURRENT`] | collection u64, document id | the envelope of the newest version, which may be a tombstone |
//! | [`HISTORY`] | collection u64, length of id u16, document id, !rev u64 | a previous version: see `state/model/history/version.rs`; or a moved [`tombstone`] |
//! | [`CHANGES`] | rev u64, n u32 | collection u64, operation u8, names, document id: see `state/model/history/change.rs` |
//! | [`GARBAGE`] | rev u64, n u32 | the records to delete once no view is older than rev |
//! | [`EXPIRY`] | due ms u64, rev u64, n u32 | the records to delete once cluster time has reached due |
//! | [`STATS`] | collection or index u64 | the count, size and digest of the live documents or index entries |
//! | [`ENTRIES`] | index u64, key, document id | the revisions in which the entry existed: see `state/model/catalog/index.rs` |
//! | [`BACKLOG`] | rev u64, n u32 | a part of a redo record: see `state/model/backup/redo.rs` |
//!
//! `!rev` is the bitwise complement of the revision, so the newest version sorts first.

use std::fmt;

use serde::{Deserialize, Serialize};
use smallvec::SmallVec;

/// The format of the state and its applied position.
pub const META: u8 = 0x01;
/// The newest version of each document.
pub const CURRENT: u8 = 0x02;
/// The previous versions of documents.
pub const HISTORY: u8 = 0x03;
/// The change log.
pub const CHANGES: u8 = 0x04;
/// Garbage notes that become due once no view is older than their revision.
pub const GARBAGE: u8 = 0x05;
/// Garbage notes that become due at a given cluster time.
pub const EXPIRY: u8 = 0x06;
/// The count, size and digest of each collection and index.
pub const STATS: u8 = 0x07;

/// The entries of indexes.
pub const ENTRIES: u8 = 0x08;
/// The offset of the index key within an `ENTRIES` key.
pub const ENTRY_KEY: usize = 9;

/// The redo records that this node holds for the continuous backup.
pub const BACKLOG: u8 = 0x10;

/// The id of a collection or an index, which prefixes its keys. It survives a rename and is never reused.
#[derive(Debug, Clone, Copy, PartialEq, Eq, PartialOrd, Ord, Hash, Serialize, Deserialize)]
#[serde(transparent)]
pub struct CollectionId(pub u64);

impl fmt::Display for CollectionId {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        self.0.fmt(f)
    }
}

/// A key that is built for one lookup or write. It needs an allocation only for a long id.
pub type ShortKey = SmallVec<u8, 64>;

/// `META`, name.
pub fn meta(name: &str) -> Vec<u8> {
    join(META, &[name.as_bytes()])
}

/// `CURRENT`, collection, document id.
pub fn current(collection: CollectionId, id: &str) -> Vec<u8> {
    short_current(collection, id).to_vec()
}

/// [`current`] as a [`ShortKey`].
pub fn short_current(collection: CollectionId, id: &str) -> ShortKey {
    join_short(CURRENT, &[&collection.0.to_be_bytes(), id.as_bytes()])
}

/// Whether `key` equals `current(collection, id)`, without building that key.
pub fn is_current(key: &[u8], collection: CollectionId, id: &str) -> bool {
    let rest = key.strip_prefix(&[CURRENT]).and_then(|key| key.strip_prefix(&collection.0.to_be_bytes()));
    rest == Some(id.as_bytes())
}

/// The common prefix of a collection's `CURRENT` keys.
pub fn current_prefix(collection: CollectionId) -> Vec<u8> {
    join(CURRENT, &[&collection.0.to_be_bytes()])
}

/// The exclusive upper bound of a collection's `CURRENT` keys.
pub fn current_end(collection: CollectionId) -> Vec<u8> {
    current_prefix(CollectionId(collection.0 + 1))
}

/// `HISTORY`, collection, document id, !rev. The length of an id fits into 16 bits.
pub fn history(collection: CollectionId, id: &str, rev: u64) -> Vec<u8> {
    join(
        HISTORY,
        &[&collection.0.to_be_bytes(), &(id.len() as u16).to_be_bytes(), id.as_bytes(), &(!rev).to_be_bytes()],
    )
}

/// The common prefix of a collection's `HISTORY` keys.
pub fn history_prefix(collection: CollectionId) -> Vec<u8> {
    join(HISTORY, &[&collection.0.to_be_bytes()])
}

/// The first key after the history of a collection.
pub fn history_end(collection: CollectionId) -> Vec<u8> {
    history_prefix(CollectionId(collection.0 + 1))
}

/// Takes the place of the revision in a [`tombstone`] key.
pub const TOMBSTONE_REV: u64 = u64::MAX;

/// The key of a tombstone that has left `CURRENT`. It precedes the document's previous versions.
pub fn tombstone(collection: CollectionId, id: &str) -> Vec<u8> {
    history(collection, id, TOMBSTONE_REV)
}

/// Whether queries scan the key: it is a user's document or an index entry.
pub fn is_queried(key: &[u8]) -> bool {
    matches!(key.first(), Some(&(CURRENT | ENTRIES))) && collection(key).is_some_and(|id| id.0 >= 1 << 16)
}

/// The prefix of `key` that names its collection or index, or only its key space if that is not divided.
pub fn group(key: &[u8]) -> &[u8] {
    let length = if matches!(key.first(), Some(&(CURRENT | HISTORY | ENTRIES))) { ENTRY_KEY } else { 1 };
    &key[..length.min(key.len())]
}

/// `CHANGES`, rev, n.
pub fn change(rev: u64, n: u32) -> Vec<u8> {
    short_change(rev, n).to_vec()
}

/// [`change`] as a [`ShortKey`].
pub fn short_change(rev: u64, n: u32) -> ShortKey {
    join_short(CHANGES, &[&rev.to_be_bytes(), &n.to_be_bytes()])
}

/// `BACKLOG`, rev, n.
pub fn backlog(rev: u64, n: u32) -> Vec<u8> {
    join(BACKLOG, &[&rev.to_be_bytes(), &n.to_be_bytes()])
}

/// `GARBAGE`, rev, n.
pub fn garbage(rev: u64, n: u32) -> Vec<u8> {
    join(GARBAGE, &[&rev.to_be_bytes(), &n.to_be_bytes()])
}

/// `EXPIRY`, due, rev, n.
pub fn expiry(due_ms: u64, rev: u64, n: u32) -> Vec<u8> {
    join(EXPIRY, &[&due_ms.to_be_bytes(), &rev.to_be_bytes(), &n.to_be_bytes()])
}

/// `STATS`, collection.
pub fn stats(collection: CollectionId) -> Vec<u8> {
    join(STATS, &[&collection.0.to_be_bytes()])
}

/// `ENTRIES`, index, key, document id.
pub fn entry(index: CollectionId, key: &[u8], id: &str) -> Vec<u8> {
    join(ENTRIES, &[&index.0.to_be_bytes(), key, id.as_bytes()])
}

/// The document id in the last `length` bytes of an `ENTRIES` key.
pub fn entry_id(place: &[u8], length: u16) -> Option<&str> {
    let begin = place.len().checked_sub(usize::from(length)).filter(|begin| *begin >= ENTRY_KEY)?;
    std::str::from_utf8(&place[begin..]).ok()
}

/// The document id of a `CURRENT` key.
pub fn current_id(key: &[u8]) -> Option<&str> {
    std::str::from_utf8(key.get(9..)?).ok()
}

/// Collection, document id and rev of a `HISTORY` key.
pub fn history_parts(key: &[u8]) -> Option<(CollectionId, &str, u64)> {
    let collection = collection(key)?;
    let length = usize::from(u16::from_be_bytes(key.get(9..11)?.try_into().ok()?));
    let id = std::str::from_utf8(key.get(11..11 + length)?).ok()?;
    Some((collection, id, !number(key, 11 + length)?))
}

/// The collection of a `CURRENT`, `HISTORY` or `STATS` key.
pub fn collection(key: &[u8]) -> Option<CollectionId> {
    number(key, 1).map(CollectionId)
}

/// The big-endian `u64` at `offset` in a key, such as a revision or a time.
pub fn number(key: &[u8], offset: usize) -> Option<u64> {
    Some(u64::from_be_bytes(key.get(offset..offset + 8)?.try_into().ok()?))
}

/// The exclusive upper bound of the keys that start with `prefix`; `None` if the prefix has only 0xFF bytes.
pub fn after_prefix(prefix: &[u8]) -> Option<Vec<u8>> {
    let keep = prefix.iter().rposition(|byte| *byte != u8::MAX)?;
    let mut next = prefix[..=keep].to_vec();
    next[keep] += 1;
    Some(next)
}

fn join_short(space: u8, parts: &[&[u8]]) -> ShortKey {
    let mut key = ShortKey::from([space]);
    for part in parts {
        key.extend_from_slice_copy(part);
    }
    key
}

fn join(space: u8, parts: &[&[u8]]) -> Vec<u8> {
    let mut key = Vec::with_capacity(1 + parts.iter().map(|part| part.len()).sum::<usize>());
    key.push(space);
    for part in parts {
        key.extend_from_slice(part);
    }
    key
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn newest_history_sorts_first_and_ids_do_not_mix() {
        let (seven, eight) = (CollectionId(7), CollectionId(8));
        assert!(history(seven, "a", 9) < history(seven, "a", 3));
        let end = after_prefix(&history_prefix(seven)).unwrap();
        assert!(history(seven, "zz", 0) < end && end <= history(eight, "", u64::MAX));
        assert_eq!(history_parts(&history(seven, "a\u{0}b", 9)), Some((seven, "a\u{0}b", 9)));
    }

    #[test]
    fn the_key_after_a_prefix_of_ones_carries_over() {
        assert_eq!(after_prefix(&[1, 255, 255]), Some(vec![2]));
        assert_eq!(after_prefix(&[255]), None);
    }
}
