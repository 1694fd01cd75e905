//! Reads the documents and index entries of a collection at a pinned revision.

use std::collections::BTreeSet;
use std::ops::Bound;
use std::sync::Arc;

use bytes::{Buf as _, Bytes};
use jettra_client::wire::{Position, Retention};
use parking_lot::Mutex;

use super::changes::ChangesLimit;
use super::documents::DocScan;
use super::near::Near;
use super::positions::PositionReader;
use super::vectors::{IndexedField, VectorReader};
use crate::document::Collation;
use crate::document::index::key::KEY_PREFIX_BYTES;
use crate::document::options::CollectionOptions;
use crate::document::sort::NaturalOrder;
use crate::document::vector::VectorField;
use crate::document::{CollectionName, DatabaseName, ValueModel};
use crate::error::Error;
use crate::state::machine::State;
use crate::state::model::{EntrySpans, Envelope, Halt, Index, IndexState, InsertPosition, StoredOptions};
use crate::state::pins::Pin;
use crate::state::versions::Versions;
use crate::storage::keys::{self, CollectionId};
use crate::storage::{Order, Pair, Scan, Store};

/// A collection at a pinned revision. A missing collection is empty.
pub struct CollectionView {
    state: State,
    collection: Option<CollectionId>,
    indexes: Arc<[Arc<Index>]>,
    natural_order: NaturalOrder,
    pin: Pin,
    near: Mutex<Near>,
}

impl State {
    /// A view of a collection at the revision of `at`.
    pub fn collection_at(&self, db: &DatabaseName, col: &str, at: &Pin) -> CollectionView {
        let catalog = &at.view().core.catalog;
        let collection = catalog.collection(db.as_str(), col);
        let indexes = collection.map_or_else(|| Arc::from([]), |collection| catalog.indexes(collection));
        let natural_order = match collection {
            Some(id) => catalog.options(id).map_or(NaturalOrder::ById, |stored| stored.options.natural_order()),
            None if catalog.defaults_to_insertion_order(db.as_str(), col, &at.view().core.settings) => {
                NaturalOrder::ByInsertion
            }
            None => NaturalOrder::ById,
        };
        CollectionView {
            state: self.clone(),
            collection,
            indexes,
            natural_order,
            pin: at.clone(),
            near: Mutex::default(),
        }
    }

    /// The indexes of a collection, each with its number of entries.
    pub fn indexes(&self, db: &DatabaseName, col: &CollectionName) -> Vec<(Arc<Index>, u64)> {
        let view = self.view();
        let collection = view.core.catalog.collection(db.as_str(), col.as_str());
        let indexes = collection.map(|collection| view.core.catalog.indexes(collection));
        let indexes = indexes.iter().flat_map(|indexes| indexes.iter());
        indexes.map(|index| (Arc::clone(index), view.stats.get(index.id).count)).collect()
    }

    /// The options of a collection, if it has some.
    pub(crate) fn collection_options(&self, db: &DatabaseName, col: &str) -> Option<Arc<CollectionOptions>> {
        self.view().core.catalog.options_of(db.as_str(), col).cloned()
    }

    /// The default of a database for `insertionOrder`, if it has its own.
    pub(crate) fn default_insertion_order(&self, db: &DatabaseName) -> Option<bool> {
        self.view().core.catalog.database(db.as_str())?.insertion_order
    }

    /// The limits on a collection's history that it does not take from the cluster settings.
    pub(crate) fn collection_retention(&self, db: &DatabaseName, col: &str) -> Retention {
        let view = self.view();
        let collection = view.core.catalog.collection(db.as_str(), col);
        collection.map(|id| view.core.policies.of(id).own).unwrap_or_default()
    }

    /// The number of databases that count towards `maxDatabases`.
    pub(crate) fn database_count(&self) -> usize {
        self.view().core.catalog.database_count()
    }

    /// The number of collections that count towards `maxCollections`.
    pub(crate) fn collection_count(&self) -> usize {
        self.view().core.catalog.collection_count()
    }

    /// The default collation of a collection.
    pub(crate) fn collation(&self, db: &DatabaseName, col: &str) -> Collation {
        self.view().core.catalog.collation(db.as_str(), col)
    }

    /// Fails if the collection is a view.
    pub(crate) fn check_stored(&self, db: &DatabaseName, col: &CollectionName) -> Result<(), Error> {
        self.view().core.catalog.check_stored(db.as_str(), col.as_str())
    }

    /// The ids of the indexes of all collections. A collection's own id stands for its `_id` index.
    pub fn index_ids(&self) -> BTreeSet<u64> {
        let catalog = &self.view().core.catalog;
        catalog.all_indexes().map(|index| index.id).chain(catalog.collection_ids()).map(|id| id.0).collect()
    }

    /// The id of a collection's `_id` index among [`State::index_ids`]; `None` for a view or a missing collection.
    pub(crate) fn primary_index(&self, db: &str, col: &str) -> Option<u64> {
        let catalog = &self.view().core.catalog;
        catalog.collection(db, col).filter(|_| catalog.check_stored(db, col).is_ok()).map(|id| id.0)
    }

    /// The size of the entries of an index.
    pub(crate) fn index_bytes(&self, index: &Index) -> u64 {
        self.view().stats.get(index.id).bytes
    }

    /// The collection and index ids of the builds in progress, oldest first.
    pub fn builds(&self) -> Vec<(CollectionId, CollectionId)> {
        self.view().core.catalog.builds()
    }

    /// The documents that these builds have passed, and those that their collections have.
    pub fn build_progress(&self, builds: &[(CollectionId, CollectionId)]) -> (u64, u64) {
        let view = self.view();
        let indexes = builds.iter().filter_map(|(collection, id)| view.core.catalog.index(*collection, *id));
        let passed = indexes.map(|index| match index.state {
            IndexState::Building { looked_at, .. } => looked_at,
            _ => index.due.map_or(0, |due| view.stats.get(due).count),
        });
        (passed.sum(), builds.iter().map(|(collection, _)| view.stats.get(*collection).count).sum())
    }
}

impl Pin {
    /// The options of a collection or view, if it has some.
    pub(crate) fn collection_options(&self, db: &DatabaseName, col: &str) -> Option<&Arc<CollectionOptions>> {
        self.view().core.catalog.options_of(db.as_str(), col)
    }

    /// The views of a database, with their definitions.
    pub(crate) fn views(&self, db: &DatabaseName) -> Vec<(&CollectionName, &CollectionOptions)> {
        let catalog = &self.view().core.catalog;
        let collections = catalog.database(db.as_str()).into_iter().flat_map(|database| database.collections.iter());
        let described = collections.filter_map(|(name, id)| Some((name, &*catalog.options(*id)?.options)));
        described.filter(|(_, options)| options.view.is_some()).collect()
    }
}

impl CollectionView {
    pub fn indexes(&self) -> &[Arc<Index>] {
        &self.indexes
    }

    /// The id of the collection, if it existed.
    pub fn id(&self) -> Option<u64> {
        self.collection.map(|collection| collection.0)
    }

    /// Whether the collection existed.
    pub fn exists(&self) -> bool {
        self.collection.is_some()
    }

    /// Its options, if it had some.
    pub fn options(&self) -> Option<&Arc<CollectionOptions>> {
        self.stored_options().map(|stored| &stored.options)
    }

    pub(super) fn stored_options(&self) -> Option<&StoredOptions> {
        self.pin.view().core.catalog.options(self.collection?)
    }

    /// Its order. For a missing collection, that is the order which its first write would give it.
    pub fn natural_order(&self) -> NaturalOrder {
        self.natural_order
    }

    /// The id of the index that holds its order, if it had the option `insertionOrder`.
    pub fn order_index(&self) -> Option<CollectionId> {
        self.stored_options()?.insertion_order()
    }

    /// The limits on its history, if it has its own.
    pub(crate) fn own_retention(&self) -> Option<Retention> {
        Some(self.pin.view().core.policies.of(self.collection?).own).filter(|own| *own != Retention::default())
    }

    /// The first key of an index between two keys, with its document id. Unlike a scan, it does not read ahead.
    pub(super) fn first_key(&self, index: CollectionId, from: &[u8], to: &[u8]) -> Result<Option<Bytes>, Halt> {
        let (mut from, to) = (Bytes::from(keys::entry(index, from, "")), keys::entry(index, to, ""));
        while let Some((key, value)) =
            self.state.store().first(Bound::Excluded(&from), Bound::Excluded(&to), Order::Ascending)?
        {
            if EntrySpans::id_length_at(&value, self.pin.rev())?.is_some() {
                return Ok(Some(key.slice(keys::ENTRY_KEY..)));
            }
            from = key;
        }
        Ok(None)
    }

    pub fn count(&self) -> u64 {
        self.collection.map_or(0, |collection| self.pin.view().stats.get(collection).count)
    }

    /// The mean size of the documents.
    pub fn mean_bytes(&self) -> usize {
        let stats = self.collection.map(|collection| self.pin.view().stats.get(collection)).unwrap_or_default();
        (stats.bytes / stats.count.max(1)) as usize
    }

    /// A fingerprint of the collection's documents and their revisions.
    pub fn mark(&self) -> String {
        self.collection.map(|collection| self.pin.view().stats.get(collection)).unwrap_or_default().mark()
    }

    /// The part of the [mark](Self::mark) that changes with every write.
    pub fn digest(&self) -> u128 {
        self.collection.map_or(0, |collection| self.pin.view().stats.get(collection).digest)
    }

    pub fn rev(&self) -> u64 {
        self.pin.rev()
    }

    /// The collections and views of a database at this revision.
    pub fn collection_names(&self, db: &DatabaseName) -> Vec<CollectionName> {
        let database = self.pin.view().core.catalog.database(db.as_str());
        database.map(|database| database.collections.keys().cloned().collect()).unwrap_or_default()
    }

    /// The ids that were written between its revision and an earlier or later one. `None` if the change log has none,
    /// or has more than `records` changes of all collections in between.
    pub fn written_since(&self, rev: u64, records: usize) -> Result<Option<BTreeSet<String>>, Error> {
        const MAX_BYTES_PER_RECORD: usize = 256;

        let Some(collection) = self.collection else { return Ok(None) };
        let after = Position::after(rev.min(self.rev()));
        let upto = rev.max(self.rev());
        let limit = ChangesLimit { records, bytes: records * MAX_BYTES_PER_RECORD };

        let mut ids = BTreeSet::new();
        let reached = self.state.written_ids(collection, after, upto, limit, |id| {
            ids.insert(id.to_owned());
        });
        let reached = reached.map_err(|halt| Error::internal(halt.to_string()))?;
        Ok((reached == Some(Position::after(upto)) && !ids.is_empty()).then_some(ids))
    }

    /// Hints that this many documents will be read next, in id order.
    pub fn announce(&self, documents: usize) {
        self.near.lock().announce(documents);
    }

    /// Looks up documents together that will be read next, in this order.
    pub(crate) fn gather(&self, ids: &[&str]) -> Result<(), Halt> {
        let Some(collection) = self.collection else { return Ok(()) };
        Ok(self.near.lock().gather(self.state.store(), collection, ids)?)
    }

    pub fn document(&self, id: &str) -> Result<Option<Bytes>, Halt> {
        Ok(self.document_with_rev(id)?.map(|(_, body)| body))
    }

    /// The revision and the body of a document.
    pub fn document_with_rev(&self, id: &str) -> Result<Option<(u64, Bytes)>, Halt> {
        Ok(self.version(id)?.and_then(|version| Some((version.rev, version.into_body()?))))
    }

    /// The position of a document, if it existed. It is meaningful with the option `insertionOrder`.
    pub fn position(&self, id: &str) -> Result<Option<InsertPosition>, Halt> {
        Ok(self.version(id)?.filter(|version| version.body().is_some()).map(|version| version.position()))
    }

    /// Like [`Self::position`] for a deleted document, as long as its last version is stored.
    pub fn position_before_delete(&self, id: &str) -> Result<Option<InsertPosition>, Halt> {
        let Some(collection) = self.collection.filter(|_| self.order_index().is_some()) else { return Ok(None) };
        let versions = Versions::of(self.state.store(), collection, id);
        let Some(tombstone) = versions.at(self.pin.rev())? else { return Ok(None) };

        let last = versions.before(&tombstone, u64::MAX).next().transpose()?;
        Ok(last.and_then(|last| last.position()))
    }

    fn version(&self, id: &str) -> Result<Option<Envelope>, Halt> {
        let Some(collection) = self.collection else { return Ok(None) };
        let Some(bytes) = self.near.lock().get(self.state.store(), collection, id)? else { return Ok(None) };
        let newest = Envelope::decode_owned(bytes)?;
        if newest.rev <= self.pin.rev() {
            return Ok(Some(newest));
        }
        Versions::of(self.state.store(), collection, id).previous_at(self.pin.rev())
    }

    /// The ids at strictly ascending positions in id order, or `None` if the caller must scan. `step` is called for each
    /// unit of work, and its error cancels the search.
    pub fn ids_at(
        &self,
        positions: &[u64],
        step: &dyn Fn() -> Result<(), Error>,
    ) -> Result<Option<Vec<String>>, Error> {
        let Some(collection) = self.collection else { return Ok(None) };
        PositionReader { state: &self.state, collection, pin: &self.pin, step }.ids_at(positions)
    }

    /// The cached vectors of a field, if it has a vector index and the cache serves it.
    pub fn vectors(&self, field: &VectorField, model: ValueModel) -> Option<VectorReader> {
        VectorReader::new(&self.state, &self.pin, IndexedField::new(self.collection?, field, model))
    }

    /// The documents whose ids lie between the bounds.
    pub fn documents(&self, from: Bound<&str>, to: Bound<&str>, order: Order) -> DocScan {
        DocScan::new(Arc::clone(self.state.store()), self.collection, (from, to), order, self.pin.clone())
    }

    /// The keys and document ids of an index, from `from` (inclusive) to `to` (exclusive).
    pub fn entries(
        &self,
        index: CollectionId,
        from: &[u8],
        to: Option<&[u8]>,
        order: Order,
    ) -> impl Iterator<Item = Result<(Bytes, String), Halt>> + use<> {
        self.entries_in_chunks(index, from, to, order, None)
    }

    /// The number of [`Self::entries`] in each chunk of a range; `None` for a chunk whose keys may be truncated.
    pub(crate) fn entry_counts(
        &self,
        index: CollectionId,
        from: &[u8],
        to: Option<&[u8]>,
    ) -> impl Iterator<Item = Result<Option<u64>, Halt>> + use<> {
        const FIRST_CHUNK: usize = 128;

        let rev = self.pin.rev();
        let mut scan = self.scan_index(index, from, to, Order::Ascending).with_first_chunk(Some(FIRST_CHUNK));
        std::iter::from_fn(move || scan.next_chunk()).map(move |chunk| count_visible(&chunk?, rev))
    }

    fn scan_index(&self, index: CollectionId, from: &[u8], to: Option<&[u8]>, order: Order) -> Scan<Arc<Store>> {
        let start = keys::entry(index, from, "");
        let end = match to {
            Some(to) => keys::entry(index, to, ""),
            None => keys::entry(CollectionId(index.0 + 1), &[], ""),
        };
        Scan::new(Arc::clone(self.state.store()), Bound::Included(start), Bound::Excluded(end), order)
    }

    /// [`Self::entries`], optionally with the number of entries that the first read of the store fetches.
    pub fn entries_in_chunks(
        &self,
        index: CollectionId,
        from: &[u8],
        to: Option<&[u8]>,
        order: Order,
        first_chunk: Option<usize>,
    ) -> impl Iterator<Item = Result<(Bytes, String), Halt>> + use<> {
        let rev = self.pin.rev();
        let scan = self.scan_index(index, from, to, order);
        scan.with_first_chunk(first_chunk).filter_map(move |pair| {
            let read = || -> Result<Option<(Bytes, String)>, Halt> {
                let (mut key, value) = pair?;
                let Some(id_length) = EntrySpans::id_length_at(&value, rev)? else { return Ok(None) };
                let id = keys::entry_id(&key, id_length)
                    .ok_or_else(|| Halt::damage("the id of an index entry is invalid"))?
                    .to_owned();
                key.truncate(key.len() - id.len());
                key.advance(keys::ENTRY_KEY);
                Ok(Some((key, id)))
            };
            read().transpose()
        })
    }
}

/// The number of stored entries that existed at `rev`, unless one of their keys may be truncated.
fn count_visible(entries: &[Pair], rev: u64) -> Result<Option<u64>, Halt> {
    let mut count = 0;
    for (key, value) in entries {
        let Some(id_length) = EntrySpans::id_length_at(value, rev)? else { continue };
        if key.len() >= keys::ENTRY_KEY + KEY_PREFIX_BYTES + usize::from(id_length) {
            return Ok(None);
        }
        count += 1;
    }
    Ok(Some(count))
}
