//! Keeps the documents of the small collections that `modify` scans in memory.
//!
//! A collection with few documents may have any number of deleted keys, which differ between replicas and so cannot be
//! charged. With this cache, only the first scan passes them. It is local to the node and affects only speed.

use std::collections::{BTreeMap, VecDeque};
use std::ops::Bound;

use bytes::Bytes;

use super::Stage;
use crate::state::model::{ApplyError, Envelope, Halt, InsertPosition};
use crate::storage::ChunkLimit;
use crate::storage::keys::{self, CollectionId};

const MAX_COLLECTIONS: usize = 32;
/// A collection is evicted when writes have given it more ids than this.
const MAX_IDS: usize = 4_096;
const CHUNK: ChunkLimit = ChunkLimit { pairs: 1_024, bytes: 1 << 20 };

/// The position and the body of a document.
type Cached = (InsertPosition, Bytes);

/// Documents by id. `None` marks one that was written since the last scan, perhaps by a discarded command.
type Documents = BTreeMap<String, Option<Cached>>;

/// The cached collections, the most recently scanned first.
#[derive(Debug, Default)]
pub struct ScanCache(VecDeque<(CollectionId, Documents)>);

impl ScanCache {
    pub(super) fn invalidate(&mut self, collection: CollectionId, id: &str) {
        let Some((_, documents)) = self.0.iter_mut().find(|(cached, _)| *cached == collection) else { return };

        documents.insert(id.to_owned(), None);
        if documents.len() > MAX_IDS {
            self.take(collection);
        }
    }

    /// Checks that the next scan of each collection would return the stored documents.
    pub fn check(&self, stage: &Stage<'_>) -> Result<(), Halt> {
        let existing = stage.core.catalog.collection_ids();
        for (collection, cached) in self.0.iter().filter(|(collection, _)| existing.contains(collection)) {
            if stage.refresh(*collection, cached.clone())? != stage.read_collection(*collection)? {
                return Err(Halt::damage(format!("the cached documents of {collection} are not the stored ones")));
            }
        }
        Ok(())
    }

    fn take(&mut self, collection: CollectionId) -> Option<Documents> {
        let position = self.0.iter().position(|(cached, _)| *cached == collection)?;
        self.0.remove(position).map(|(_, documents)| documents)
    }
}

impl Stage<'_> {
    /// The documents of a collection in the order of their ids. The caller must have checked that it is small, and the
    /// current command must not have written to it.
    pub fn scan(&mut self, collection: CollectionId) -> Result<impl Iterator<Item = (&str, &Cached)>, ApplyError> {
        let documents = match self.scan_cache.take(collection) {
            Some(cached) => self.refresh(collection, cached)?,
            None => {
                self.budget.require_blocking_thread()?;
                self.read_collection(collection)?
            }
        };
        debug_assert_eq!(documents.len() as u64, self.stats(collection).count);

        let cache = &mut self.scan_cache.0;
        cache.push_front((collection, documents));
        cache.truncate(MAX_COLLECTIONS);
        Ok(cache[0].1.iter().filter_map(|(id, body)| Some((id.as_str(), body.as_ref()?))))
    }

    fn refresh(&self, collection: CollectionId, mut documents: Documents) -> Result<Documents, Halt> {
        for (id, body) in documents.iter_mut().filter(|(_, body)| body.is_none()) {
            *body = self.live(collection, id)?.as_ref().and_then(copy_body);
        }
        documents.retain(|_, body| body.is_some());
        Ok(documents)
    }

    fn read_collection(&self, collection: CollectionId) -> Result<Documents, Halt> {
        let mut documents = Documents::new();
        let mut from = Bound::Included(keys::current_prefix(collection));
        let end = keys::current_end(collection);

        loop {
            let chunk = self.chunk(from, &end, CHUNK)?;
            let Some((last, _)) = chunk.last() else { return Ok(documents) };
            from = Bound::Excluded(last.clone());

            for (key, value) in &chunk {
                let id = keys::current_id(key).ok_or_else(|| Halt::damage("the id of a document is invalid"))?;
                if let Some(body) = copy_body(&Envelope::decode(value)?) {
                    documents.insert(id.to_owned(), Some(body));
                }
            }
        }
    }
}

/// A slice would keep a whole block of the engine in memory.
fn copy_body(envelope: &Envelope) -> Option<Cached> {
    envelope.body().map(|body| (envelope.position(), Bytes::copy_from_slice(body)))
}
