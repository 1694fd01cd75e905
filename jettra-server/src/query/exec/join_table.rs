//! The table over the foreign collection of a `$lookup` that no index serves.
//!
//! It is keyed by hashes and only narrows the search. The join condition is evaluated for each candidate, so a collision
//! cannot change a result.

use std::hash::{BuildHasher, RandomState};
use std::sync::Arc;

use bytes::Bytes;

use crate::document::{Collation, Value, ValueModel};
use crate::error::Result;
use crate::query::memory::{Reservation, Sorter, Table};
use crate::query::source::{Found, Items};

/// Receives a join key, which may be missing, and the data to return for it.
pub(super) type AddEntry<'a> = &'a mut dyn FnMut(Option<&[u8]>, &[u8]) -> Result<()>;

pub(super) struct JoinTable {
    table: Arc<Table>,
    hasher: RandomState,
    collation: Collation,
    model: ValueModel,
}

fn hash(hasher: &RandomState, key: Option<&[u8]>, model: ValueModel, collation: &Collation) -> [u8; 8] {
    let mut bytes = Vec::new();
    collation.push_key(&mut bytes, key, false, model);
    hasher.hash_one(bytes).to_be_bytes()
}

impl JoinTable {
    /// Collects the entries of all documents.
    pub fn build(
        documents: Items<Found>,
        model: ValueModel,
        collation: &Collation,
        memory: Reservation,
        entries: impl Fn(Value<'_>, AddEntry<'_>) -> Result<()>,
    ) -> Result<JoinTable> {
        let mut sorter = Sorter::new(memory, None);
        let hasher = RandomState::new();
        for found in documents {
            entries(model.value(&found?.body), &mut |key, data| {
                sorter.push(&hash(&hasher, key, model, collation), data)
            })?;
        }
        Ok(JoinTable { table: Table::new(sorter)?, hasher, model, collation: collation.clone() })
    }

    /// The data of the entries that may have this key, in the order of their documents.
    pub fn candidates(&self, key: Option<&[u8]>) -> Items<Bytes> {
        self.table.get(hash(&self.hasher, key, self.model, &self.collation))
    }
}
