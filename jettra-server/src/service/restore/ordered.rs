//! Brings documents from the order of their ids into insertion order.

use std::sync::Arc;

use crate::document::{CollectionName, DocumentId, IdentifiedDocument};
use crate::error::{Error, Result};
use crate::query::memory::{Budget, Consumer, Pool, Sorter, pack, unpack};
use crate::state::InsertPosition;

/// Sorts documents, on disk if necessary.
pub(super) struct OrderedDocuments(Sorter);

impl OrderedDocuments {
    pub fn new(pool: &Arc<Pool>) -> Self {
        let budget = Budget::new(pool, || Ok(()));
        OrderedDocuments(Sorter::new(budget.reservation(Consumer::Named("restoring insertion order")), None))
    }

    pub fn add(&mut self, col: &CollectionName, inserted: InsertPosition, document: &IdentifiedDocument) -> Result<()> {
        let mut payload = Vec::new();
        pack(&mut payload, col.as_str().as_bytes());
        let key = [&payload[..], &inserted.to_bytes()].concat();
        pack(&mut payload, document.id.as_str().as_bytes());
        pack(&mut payload, &document.json);
        self.0.push(&key, &payload)
    }

    /// Passes the documents of each collection to `save` in insertion order.
    pub fn drain(self, mut save: impl FnMut(&CollectionName, IdentifiedDocument) -> Result<()>) -> Result<()> {
        for record in self.0.finish()? {
            let payload = record?.into_payload();
            let [col, id, body] = Vec::from_iter(unpack(&payload))[..] else {
                return Err(Error::internal("a sorted record is invalid"));
            };
            let (col, id) = (String::from_utf8_lossy(col), DocumentId::parse(&String::from_utf8_lossy(id))?);
            save(&CollectionName::parse(&col)?, IdentifiedDocument { id, json: payload.slice_ref(body) })?;
        }
        Ok(())
    }
}
