//! Checks the writes of a transaction against unique and geospatial indexes. The commit checks the final documents
//! again, and `key_reads` covers the earlier ones.

use super::entries::EntryOrder;
use super::session::Session;
use super::writes::Namespace;
use crate::document::index::duplicate_key::unique_violation;
use crate::error::Result;
use crate::query::Pinned;
use crate::query::source::{Entry, Index, Source};
use crate::state::Write;
use crate::storage::Order;

impl Session {
    /// Fails if a document of a finished statement has a duplicate key or invalid geometry. No read is recorded.
    #[allow(clippy::disallowed_methods, reason = "a session comes from a frame")]
    pub(super) fn check_unique(&self, writes: &[Write]) -> Result<()> {
        for run in writes.chunk_by(|a, b| a.db == b.db && a.col == b.col) {
            let (place, model) = ((run[0].db.clone(), run[0].col.clone()), self.model(&run[0].db));
            let stored = Pinned::new(self.state.collection_at(&place.0, place.1.as_str(), &self.pin), model);
            for index in stored.indexes().iter().filter(|index| index.is_ready && index.definition.is_enforced()) {
                run.iter()
                    .try_for_each(|write| self.check_keys((&place, &stored), index, write.action.id().as_str()))?;
            }
        }
        Ok(())
    }

    fn check_keys(&self, collection: (&Namespace, &Pinned), index: &Index, id: &str) -> Result<()> {
        let Some(body) = self.work.lock().writes.document(collection.0, id).flatten() else { return Ok(()) };
        let mut keys = index.definition.keys_of(&body)?;
        if !index.definition.rejects_duplicates() {
            return Ok(());
        }

        // A prepared index tolerates the duplicates that it already has.
        if index.definition.prepares_unique
            && let Some(old) = collection.1.document(id)?
        {
            let old_keys = index.definition.keys_of(&old)?;
            keys.retain(|key| old_keys.binary_search(key).is_err());
        }

        for key in keys {
            if let Some(other) = self.other_holder(collection, index, &key, id)? {
                return Err(unique_violation(&index.definition, id, &other, Some(&body), Some(&key)));
            }
        }
        Ok(())
    }

    fn other_holder(
        &self,
        (place, stored): (&Namespace, &Pinned),
        index: &Index,
        key: &[u8],
        id: &str,
    ) -> Result<Option<String>> {
        let own = self.work.lock().own_entries(place, EntryOrder::Index(index))?;
        let start = Entry { key: bytes::Bytes::copy_from_slice(key), ..Entry::default() };
        if let Some(other) = own.set.range(start..).take_while(|entry| entry.key == key).find(|entry| entry.id != id) {
            return Ok(Some(other.id.clone()));
        }
        let end = crate::storage::keys::after_prefix(key);
        for entry in stored.entries(index.id, key, end.as_deref(), Order::Ascending) {
            let entry = entry?;
            if entry.key == key && self.work.lock().writes.document(place, &entry.id).is_none() {
                return Ok(Some(entry.id));
            }
        }
        Ok(None)
    }
}
