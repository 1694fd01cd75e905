//! The input of a query: the documents and indexes of one collection at one revision.

use std::collections::BTreeMap;
use std::ops::Bound;
use std::sync::Arc;

use bytes::Bytes;

use super::logical::Scan;
use super::memory::Budget;
use crate::document::extended::id::for_client;
use crate::document::index::IndexDefinition;
use crate::document::index::contents::Contents;
use crate::document::index::key::KeyVersion;
use crate::document::index::multikey::Multikey;
use crate::document::options::CollectionOptions;
use crate::document::path::Path;
use crate::document::sort::NaturalOrder;
use crate::document::vector::VectorField;
use crate::document::{Collation, ValueModel};
use crate::error::{Error, Result};
use crate::state::{CappedOrder, CollectionView, InsertPosition, VectorReader, is_operation_error};
use crate::storage::{Order, Screen, Screened};

/// An index and its state, as the planner sees it.
#[derive(Debug, Clone)]
pub struct Index {
    /// The id under which its entries are stored.
    pub id: u64,
    pub definition: Arc<IndexDefinition>,
    /// Whether its build has finished, so that it covers every document.
    pub is_ready: bool,
    /// The paths at which a document may have several keys.
    pub multikey: Multikey,
    /// The values that may occur at its paths.
    pub contents: Contents,
}

impl Index {
    /// Whether the keys of one document may differ at a position.
    pub fn is_multikey_at(&self, position: usize) -> bool {
        self.multikey.is_set() && self.multikey.covers(&self.definition.keys[position].path)
    }

    /// The depth of the innermost array from which each key takes the same element at both positions. `None` if every
    /// value at one position occurs with every value at the other.
    pub fn shared_array(&self, one: usize, other: usize) -> Option<usize> {
        if one != other && self.definition.key_version == KeyVersion::PerPath {
            return None;
        }
        self.multikey.shared_depth(&self.definition.keys[one].path, &self.definition.keys[other].path)
    }
}

/// A document that was read from a [`Source`].
#[derive(Debug, Clone, PartialEq, Eq)]
pub struct Found {
    pub id: String,
    /// Checked, compact JSON, including `_id`.
    pub body: Bytes,
}

/// Adds the document that has caused `error`. Other errors, such as a timeout, stay as they are.
pub fn blame_document(error: Error, id: &str, body: Option<&[u8]>, model: ValueModel) -> Error {
    if !is_operation_error(&error) {
        return error;
    }
    error.with_failed_document(&for_client(id, body, model))
}

/// A document with its position in insertion order, if the source has read that too.
pub type Positioned = (Found, Option<InsertPosition>);

/// An entry of an index. Entries compare in the order of their index.
#[derive(Debug, Clone, Default, PartialEq, Eq, PartialOrd, Ord)]
pub struct Entry {
    /// The key in the encoding of `document::index::key`.
    pub key: Bytes,
    /// The position of its document, if the index is ordered by that.
    pub position: Option<InsertPosition>,
    /// The id of its document.
    pub id: String,
}

/// A stream of results that ends after the first error.
pub type Items<T> = Box<dyn Iterator<Item = Result<T>> + Send>;

/// Read access to a collection at one revision.
pub trait Source: Send + Sync {
    /// The value model of the documents.
    fn model(&self) -> ValueModel;

    /// The secondary indexes, which do not include the `_id` index.
    fn indexes(&self) -> &[Index];

    /// The id under which uses of the `_id` index are counted; `None` if the collection is not stored.
    fn primary_index(&self) -> Option<u64> {
        self.unrecorded()?.primary_index()
    }

    /// Whether the collection exists, even if it is empty.
    fn exists(&self) -> bool {
        true
    }

    /// The collection in the state, if this source adds nothing to it.
    fn stored_view(&self) -> Option<&CollectionView> {
        None
    }

    /// The options of the collection, if it has some.
    fn options(&self) -> Option<&Arc<CollectionOptions>> {
        None
    }

    fn natural_order(&self) -> NaturalOrder {
        NaturalOrder::ById
    }

    /// The position of a document; `None` if it is absent, or if the natural order is by `_id`.
    fn position(&self, _id: &str) -> Result<Option<InsertPosition>> {
        Ok(None)
    }

    /// Like [`Source::position`], but also for a deleted document if its position is still known.
    fn last_position(&self, id: &str) -> Result<Option<InsertPosition>> {
        match (self.position(id)?, self.unrecorded()) {
            (None, Some(stored)) => stored.last_position(id),
            (position, _) => Ok(position),
        }
    }

    /// An entry without a key for each document that has a position, starting at `first`.
    fn by_position(&self, _first: Option<InsertPosition>, _order: Order) -> Items<Entry> {
        Box::new(std::iter::empty())
    }

    /// The order of a capped collection, for a reader that follows its inserts.
    fn capped_order(&self) -> Option<CappedOrder> {
        None
    }

    /// The collation of queries that name none.
    fn collation(&self) -> Collation {
        self.options().map(|options| options.collation.clone()).unwrap_or_default()
    }

    /// The exact number of documents.
    fn count(&self) -> u64;

    /// An estimate of the number of documents, for cost decisions.
    fn estimated_count(&self) -> u64 {
        self.count()
    }

    /// A hint that this many documents will be fetched in id order, so that the source can batch its reads.
    fn announce(&self, _documents: usize) {}

    /// These documents are about to be asked for, in this order: they may be looked up together.
    fn gather(&self, _ids: &[&str]) -> Result<()> {
        Ok(())
    }

    /// If reads are recorded for later validation: the stored data, which the planner can probe without that.
    fn unrecorded(&self) -> Option<Arc<dyn Source>> {
        None
    }

    /// Like [`Source::unrecorded`], but with the transaction's own writes.
    fn unobserved(&self) -> Option<Arc<dyn Source>> {
        None
    }

    /// The collection, if a transaction records the results of its scans.
    fn observable(&self) -> Option<&dyn Observable> {
        None
    }

    /// Whether no document has an array on `path`, as far as the indexes show.
    fn is_scalar(&self, path: &Path) -> bool {
        let shows = |index: &&Index| index.is_ready && !index.contents.has(Contents::ARRAYS);
        path.is_id()
            || self.indexes().iter().filter(shows).flat_map(|index| &index.definition.keys).any(|key| key.path == *path)
    }

    /// The ids at ascending positions in the order of ids; `None` if only a scan can find them.
    fn at_positions(&self, _positions: &[u64], _budget: &Budget) -> Result<Option<Vec<String>>> {
        Ok(None)
    }

    /// The node's cached vectors of the stored documents, unless reads are recorded.
    fn vectors(&self, _field: &VectorField) -> Option<VectorReader> {
        None
    }

    /// The ids that a transaction has written or deleted.
    fn uncommitted_ids(&self) -> Box<dyn Iterator<Item = &str> + '_> {
        Box::new(std::iter::empty())
    }

    /// The result of a query depends on which indexes exist, and on their definitions.
    fn depend_on_indexes(&self) {}

    /// A plan relies on no further path of `index` being multikey.
    fn assume_single_key(&self, _index: u64) {}

    /// Fetches a document by its id.
    fn document(&self, id: &str) -> Result<Option<Bytes>>;

    /// Scans the documents whose ids are within the bounds.
    fn documents(&self, from: Bound<&str>, to: Bound<&str>, order: Order) -> Items<Found>;

    /// Like [`Source::documents`], but the source may apply `screen` to the bodies, on any thread.
    fn screened(
        &self,
        from: Bound<&str>,
        to: Bound<&str>,
        order: Order,
        _screen: Option<Screen>,
    ) -> Items<Screened<Positioned>> {
        Box::new(self.documents(from, to, order).map(|found| Ok(Screened::Undecided((found?, None)))))
    }

    /// The mean size of the stored documents, or 0 if it is unknown.
    fn mean_bytes(&self) -> usize {
        self.unrecorded().map_or(0, |stored| stored.mean_bytes())
    }

    /// The entries of an index from the key `from` on and before `to`.
    fn entries(&self, index: u64, from: &[u8], to: Option<&[u8]>, order: Order) -> Items<Entry>;

    /// The number of [`Self::entries`]. `None` if the caller must read them, for example because a key is truncated.
    fn count_entries(&self, _index: u64, _from: &[u8], _to: Option<&[u8]>, _budget: &Budget) -> Result<Option<u64>> {
        Ok(None)
    }

    /// [`Self::entries`] for a caller that expects to read only one or two.
    fn first_entries(&self, index: u64, from: &[u8], to: Option<&[u8]>, order: Order) -> Items<Entry> {
        self.entries(index, from, to, order)
    }
}

/// A collection whose scans can be validated by their results instead of by the ranges that they examine.
pub trait Observable {
    /// Begins to record a collated scan; `None` if its ranges must be recorded instead. `is_narrowed` says whether the
    /// scan can avoid reading the whole collection.
    fn observe(&self, scan: &Scan, is_narrowed: &dyn Fn() -> bool) -> Option<Box<dyn Observer>>;
}

/// Records one scan.
pub trait Observer {
    /// The same documents, including the transaction's own, without a record of what is examined.
    fn source(&self) -> Arc<dyn Source>;

    /// Records whole matching documents as they are consumed. They include those that the offset skips.
    ///
    /// # Errors
    /// `too_large` if the transaction has read too much.
    fn record(self: Box<Self>, matches: Items<Found>, candidates: Candidates<'_>) -> Result<Items<Found>>;

    /// Records a scan without its matches, so that any write that leaves a document matching is a conflict. The caller
    /// must record the documents whose removal would change its result.
    fn record_unread_matches(&self);

    /// Records that the scan has failed, which any document may have caused.
    fn record_failure(&self);
}

/// The documents that can match a scan, according to its access path.
pub enum Candidates<'a> {
    Ids(Vec<&'a str>),
    Ranges,
    Collection,
}

/// A small in-memory collection without indexes.
pub struct MemoryCollection {
    documents: BTreeMap<String, Bytes>,
    model: ValueModel,
}

impl MemoryCollection {
    /// These documents, by id.
    pub fn new(documents: impl IntoIterator<Item = (String, Bytes)>, model: ValueModel) -> Self {
        MemoryCollection { documents: documents.into_iter().collect(), model }
    }
}

impl Source for MemoryCollection {
    fn model(&self) -> ValueModel {
        self.model
    }

    fn indexes(&self) -> &[Index] {
        &[]
    }

    fn count(&self) -> u64 {
        self.documents.len() as u64
    }

    fn document(&self, id: &str) -> Result<Option<Bytes>> {
        Ok(self.documents.get(id).cloned())
    }

    fn documents(&self, from: Bound<&str>, to: Bound<&str>, order: Order) -> Items<Found> {
        let is_inside = |id: &str| {
            let is_behind = match from {
                Bound::Included(from) => id >= from,
                Bound::Excluded(from) => id > from,
                Bound::Unbounded => true,
            };
            is_behind
                && match to {
                    Bound::Included(to) => id <= to,
                    Bound::Excluded(to) => id < to,
                    Bound::Unbounded => true,
                }
        };
        let found = self.documents.iter().filter(|(id, _)| is_inside(id));
        let mut found: Vec<_> = found.map(|(id, body)| Ok(Found { id: id.clone(), body: body.clone() })).collect();
        if order == Order::Descending {
            found.reverse();
        }
        Box::new(found.into_iter())
    }

    fn entries(&self, _: u64, _: &[u8], _: Option<&[u8]>, _: Order) -> Items<Entry> {
        Box::new(std::iter::empty())
    }
}
