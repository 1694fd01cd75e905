//! What may be deleted: noted by `apply`, deleted by the reclaimer when no view needs it any more.
//!
//! `kind u8 | collection or index u64 | rev u64 | document id, or an entry's key`

use bytes::Bytes;

use crate::storage::keys::CollectionId;

/// What may be deleted.
#[derive(Debug, Clone, PartialEq, Eq)]
pub enum Note {
    /// The superseded states of a document up to and with `rev`.
    Versions { collection: CollectionId, id: String, rev: u64 },
    /// A tombstone, if it still is the newest state and has this rev, and all superseded states up to it.
    /// If it is still retained, it moves to the history instead, out of the way of scans.
    Tombstone { collection: CollectionId, id: String, rev: u64 },
    /// Everything of a dropped collection.
    Collection { collection: CollectionId },
    /// What is left of an index entry that is there no more; `key` is what its key has behind the index's number.
    Entry { index: CollectionId, key: Vec<u8> },
    /// Everything of a dropped index.
    Index { index: CollectionId },
}

impl Note {
    pub fn encode(&self) -> Bytes {
        let (kind, collection, rev, rest) = match self {
            Note::Versions { collection, id, rev } => (1u8, collection, *rev, id.as_bytes()),
            Note::Tombstone { collection, id, rev } => (2, collection, *rev, id.as_bytes()),
            Note::Collection { collection } => (3, collection, 0, &[][..]),
            Note::Entry { index, key } => (4, index, 0, &key[..]),
            Note::Index { index } => (5, index, 0, &[][..]),
        };
        let mut out = vec![kind];
        out.extend_from_slice(&collection.0.to_be_bytes());
        out.extend_from_slice(&rev.to_be_bytes());
        out.extend_from_slice(rest);
        out.into()
    }

    pub fn decode(bytes: &[u8]) -> Option<Note> {
        let collection = CollectionId(u64::from_be_bytes(bytes.get(1..9)?.try_into().ok()?));
        let rev = u64::from_be_bytes(bytes.get(9..17)?.try_into().ok()?);
        let id = || Some(std::str::from_utf8(&bytes[17..]).ok()?.to_owned());
        match bytes[0] {
            1 => Some(Note::Versions { collection, id: id()?, rev }),
            2 => Some(Note::Tombstone { collection, id: id()?, rev }),
            3 => Some(Note::Collection { collection }),
            4 => Some(Note::Entry { index: collection, key: bytes[17..].to_vec() }),
            5 => Some(Note::Index { index: collection }),
            _ => None,
        }
    }
}
