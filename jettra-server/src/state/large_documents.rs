//! The collections that have large documents, as far as this process knows. It is not replicated state.

use std::collections::BTreeMap;

use parking_lot::Mutex;

use super::State;
use crate::document::{CollectionName, DatabaseName};
use crate::storage::keys::CollectionId;

pub(super) const LARGE_DOCUMENT_BYTES: usize = 256 << 10;
const MAX_COLLECTIONS: usize = 4_096;

/// The size of the largest document that was written or read, by collection.
#[derive(Default)]
pub(super) struct LargeDocuments(Mutex<BTreeMap<CollectionId, usize>>);

impl LargeDocuments {
    pub fn note(&self, collection: CollectionId, bytes: usize) {
        let mut largest = self.0.lock();
        let known = largest.entry(collection).or_default();
        *known = bytes.max(*known);

        // Ids grow, so this forgets the oldest collection.
        if largest.len() > MAX_COLLECTIONS {
            largest.pop_first();
        }
    }
}

impl State {
    /// The estimated size of a collection's largest document; 0 unless that is large.
    pub(crate) fn large_document_bytes(&self, db: &DatabaseName, col: &CollectionName) -> usize {
        let view = self.view();
        let Some(collection) = view.core.catalog.collection(db.as_str(), col.as_str()) else { return 0 };
        let stats = view.stats.get(collection);

        let seen = self.large_documents().0.lock().get(&collection).copied().unwrap_or(0);
        let bytes = seen.min(stats.bytes as usize).max((stats.bytes / stats.count.max(1)) as usize);
        if bytes > LARGE_DOCUMENT_BYTES { bytes } else { 0 }
    }

    /// Records the size of a document that a query on a collection has read.
    pub(crate) fn note_document_bytes(&self, db: &DatabaseName, col: &CollectionName, bytes: usize) {
        if bytes > LARGE_DOCUMENT_BYTES
            && let Some(collection) = self.view().core.catalog.collection(db.as_str(), col.as_str())
        {
            self.large_documents().note(collection, bytes);
        }
    }
}
