//! Brings the documents of capped collections from the order of their ids into insertion order.
//!
//! The revision that created a document decides, and then its position. A document that was evicted after the restore
//! point has lost its position, so among the documents of one write those come first, by id.

use std::sync::Arc;

use crate::document::{CollectionName, DocumentId, IdentifiedDocument};
use crate::error::{Error, Result};
use crate::query::memory::{Budget, Consumer, Pool, Sorter, pack, unpack};

/// Joins documents with their positions and sorts them, on disk if necessary.
pub(super) struct CappedDocuments {
    budget: Budget,
    /// By collection and id, with the position before its document.
    by_id: Sorter,
}

fn sorter(budget: &Budget) -> Sorter {
    Sorter::new(budget.reservation(Consumer::Named("restoring a capped collection")), None)
}

fn packed(parts: &[&[u8]]) -> Vec<u8> {
    let mut out = Vec::new();
    parts.iter().for_each(|part| pack(&mut out, part));
    out
}

/// The collection, the id, a number, and the document; without a document the number is a position.
fn unpacked(payload: &[u8]) -> Result<[&[u8]; 4]> {
    Vec::from_iter(unpack(payload)).try_into().map_err(|_| Error::internal("a sorted record is invalid"))
}

impl CappedDocuments {
    pub fn new(pool: &Arc<Pool>) -> Self {
        let budget = Budget::new(pool, || Ok(()));
        CappedDocuments { by_id: sorter(&budget), budget }
    }

    pub fn add_document(&mut self, col: &CollectionName, created: u64, document: &IdentifiedDocument) -> Result<()> {
        self.add(col, document.id.as_str(), created, &document.json)
    }

    pub fn add_position(&mut self, col: &CollectionName, id: &str, position: u64) -> Result<()> {
        self.add(col, id, position, &[])
    }

    fn add(&mut self, col: &CollectionName, id: &str, number: u64, body: &[u8]) -> Result<()> {
        let (col, id) = (col.as_str().as_bytes(), id.as_bytes());
        self.by_id
            .push(&packed(&[col, id, &[u8::from(!body.is_empty())]]), &packed(&[col, id, &number.to_be_bytes(), body]))
    }

    /// Passes the documents of each collection to `save` in insertion order.
    pub fn drain(self, mut save: impl FnMut(&CollectionName, IdentifiedDocument) -> Result<()>) -> Result<()> {
        let (mut ordered, mut previous) = (sorter(&self.budget), bytes::Bytes::new());
        for record in self.by_id.finish()? {
            let payload = record?.into_payload();
            let [col, id, created, body] = unpacked(&payload)?;
            if !body.is_empty() {
                let position = unpacked(&previous).ok().filter(|other| other[..2] == [col, id]).map(|other| other[2]);
                ordered.push(&[&packed(&[col]), created, position.unwrap_or(&[0; 8]), id].concat(), &payload)?;
            }
            previous = payload;
        }
        for record in ordered.finish()? {
            let payload = record?.into_payload();
            let [col, id, _, body] = unpacked(&payload)?;
            let id = DocumentId::parse(&String::from_utf8_lossy(id))?;
            save(
                &CollectionName::parse(&String::from_utf8_lossy(col))?,
                IdentifiedDocument { id, json: payload.slice_ref(body) },
            )?;
        }
        Ok(())
    }
}
