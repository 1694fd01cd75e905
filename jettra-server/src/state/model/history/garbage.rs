//! Garbage notes: `apply` writes them, and the reclaimer deletes the records that they name once no view needs those.
//!
//! `kind u8 | collection or index u64 | rev u64 | document id, or an entry's key`

use bytes::Bytes;

use crate::storage::keys::CollectionId;

/// Names records for the reclaimer to delete.
#[derive(Debug, Clone, PartialEq, Eq)]
pub enum Note {
    /// The previous versions of a document up to and including `rev`.
    Versions { collection: CollectionId, id: String, rev: u64 },
    /// The tombstone written at `rev` and all earlier versions, unless the document was recreated. A tombstone that is
    /// still retained moves to the history instead, out of the way of scans.
    Tombstone { collection: CollectionId, id: String, rev: u64 },
    /// The documents and history of a dropped collection.
    Collection { collection: CollectionId },
    /// The ended spans of an index entry. `key` is its storage key after the index id.
    Entry { index: CollectionId, key: Vec<u8> },
    /// The entries of a dropped index.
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
