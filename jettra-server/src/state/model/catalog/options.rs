//! The options of a collection as the catalog keeps them, and the insertion order of a capped collection.
//!
//! The order consists of index entries under the id of the options, so snapshots, digests and pinned views cover it:
//!
//! | key | document id | purpose |
//! |---|---|---|
//! | `0, position u64` | the document | reading in order |
//! | `1, length u16, id, position u64` | none | the position of a document |
//! | `2, !writes u64, evicted u64, bytes u64` | none | the [`Usage`]; the newest comes first |

use std::sync::Arc;

use crate::document::options::CollectionOptions;
use crate::document::sort::NaturalOrder;
use crate::state::model::halt::Halt;
use crate::storage::keys::{self, CollectionId};

const BY_POSITION: u8 = 0;
const BY_ID: u8 = 1;
const USAGE: u8 = 2;

/// The options of one collection.
#[derive(Debug, Clone)]
pub struct StoredOptions {
    /// The id of their document in the catalog.
    pub id: CollectionId,
    pub options: Arc<CollectionOptions>,
}

impl StoredOptions {
    /// The id of the entries that hold the order of the documents, unless that is by `_id`.
    pub fn order(&self) -> Option<CollectionId> {
        self.capped_order().or(self.insertion_order())
    }

    /// [`Self::order`], if the collection has the option `insertionOrder`.
    pub fn insertion_order(&self) -> Option<CollectionId> {
        (self.options.natural_order() == NaturalOrder::ByInsertion).then_some(self.id)
    }

    /// [`Self::order`], if the collection is capped.
    pub fn capped_order(&self) -> Option<CollectionId> {
        self.options.cap.map(|_| self.id)
    }
}

/// The counters of a capped collection.
#[derive(Debug, Clone, Copy, Default, PartialEq, Eq)]
pub struct Usage {
    /// The number of writes so far. The position of a document is the number of the write that inserted it.
    pub writes: u64,
    /// The position of the last document that was evicted.
    pub evicted: u64,
    /// The size of the documents.
    pub bytes: u64,
}

impl Usage {
    pub const PREFIX: &[u8] = &[USAGE];

    pub fn key(self) -> Vec<u8> {
        [Self::PREFIX, [!self.writes, self.evicted, self.bytes].map(u64::to_be_bytes).as_flattened()].concat()
    }

    pub fn of_key(key: &[u8]) -> Result<Usage, Halt> {
        Ok(Usage { writes: !number(key, 1)?, evicted: number(key, 9)?, bytes: number(key, 17)? })
    }
}

pub fn position_key(position: u64) -> Vec<u8> {
    [&[BY_POSITION][..], &position.to_be_bytes()].concat()
}

pub fn id_prefix(id: &str) -> Vec<u8> {
    // The length of an id fits into 16 bits.
    [&[BY_ID][..], &(id.len() as u16).to_be_bytes(), id.as_bytes()].concat()
}

pub fn id_key(id: &str, position: u64) -> Vec<u8> {
    [&id_prefix(id)[..], &position.to_be_bytes()].concat()
}

/// The position in a [`position_key`] or an [`id_key`].
pub fn position_in(key: &[u8]) -> Result<u64, Halt> {
    number(key, key.len().saturating_sub(8))
}

/// The position and the document id in a storage key, if it has the form of an entry by position.
pub fn positioned(place: &[u8]) -> Option<(u64, &str)> {
    let (position, id) = place.get(keys::ENTRY_KEY..)?.strip_prefix(&[BY_POSITION])?.split_first_chunk()?;
    Some((u64::from_be_bytes(*position), std::str::from_utf8(id).ok()?))
}

fn number(key: &[u8], offset: usize) -> Result<u64, Halt> {
    keys::number(key, offset).ok_or_else(|| Halt::damage("an entry of an insertion order is invalid"))
}
