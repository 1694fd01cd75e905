//! A collection as a transaction sees it: the snapshot, overlaid with the transaction's own writes. Reads are added to the
//! read set. A scan adds only the part of its range that it has read.

use std::collections::HashMap;
use std::iter::Peekable;
use std::ops::Bound;
use std::sync::Arc;

use bytes::Bytes;
use parking_lot::Mutex;

use super::entries::{Entries, EntryOrder};
use super::reads::{Read, Recorder};
use super::recorded_scan::RecordedScan;
use super::session::{Session, failed};
use super::work::TransactionState;
use super::writes::{Documents, Namespace};
use crate::document::index::contents::Contents;
use crate::document::options::CollectionOptions;
use crate::document::path::set::PathSet;
use crate::document::sort::NaturalOrder;
use crate::document::vector::VectorField;
use crate::document::{CollectionName, DatabaseName, ValueModel};
use crate::error::Result;
use crate::query::source::{Entry, Found, Index, Items, Observable, Source};
use crate::query::{Database, MemoryCollection, Pinned};
use crate::state::{Definition, InsertPosition, VectorReader};
use crate::storage::Order;

impl Session {
    /// A database as the transaction sees it now. It records what is read, and does not show later writes, so a cursor
    /// can keep it.
    #[allow(clippy::disallowed_methods, reason = "a session comes from a frame")]
    pub fn database(&self, db: DatabaseName, model: ValueModel) -> Database {
        // System collections change all the time, and cannot be written in a transaction.
        if db.is_system() {
            return Database::at(self.state.clone(), db, self.pin.clone(), model);
        }
        let (state, pin, work) = (self.state.clone(), self.pin.clone(), self.work.clone());
        let written = work.lock().writes.documents();
        let write_count = work.lock().writes.count();
        Database::new(model, move |name| {
            let Ok(col) = CollectionName::parse_in(name, model) else {
                return Arc::new(MemoryCollection::new([], model));
            };
            let (view, place) = (state.collection_at(&db, col.as_str(), &pin), (db.clone(), col));
            let (mark, stored) = (view.mark(), Arc::new(Pinned::new(view, model)));
            let index = |index: &Index| Index {
                multikey: work.lock().writes.multikey(&place, index),
                // A commit cannot validate an assumption about them.
                contents: Contents::UNKNOWN,
                ..index.clone()
            };
            let source = TransactionSource {
                indexes: stored.indexes().iter().map(index).collect(),
                own: written.get(&place).cloned().unwrap_or_default(),
                noting: Arc::new(ReadRecorder { work: work.clone(), place, mark }),
                stored,
                write_count,
                earlier_entries: Arc::default(),
                is_recorded: true,
                feature_level: state.feature_level(),
            };
            source.use_definition(Definition::Reading);
            Arc::new(source)
        })
    }
}

/// The query source for one collection in a transaction.
#[derive(Clone)]
pub(super) struct TransactionSource {
    pub noting: Arc<ReadRecorder>,
    stored: Arc<Pinned>,
    pub own: Arc<Documents>,
    /// The number of the transaction's writes that `own` reflects.
    write_count: usize,
    /// The entries of `own` by index, once the transaction has written more.
    earlier_entries: Arc<Mutex<HashMap<Option<u64>, Arc<Entries>>>>,
    indexes: Arc<[Index]>,
    pub feature_level: u64,
    /// Whether the examined documents and ranges are recorded. Otherwise an observer records the scan.
    is_recorded: bool,
}

/// Records the reads of one collection.
pub(super) struct ReadRecorder {
    pub work: Arc<Mutex<TransactionState>>,
    place: Namespace,
    mark: String,
}

impl ReadRecorder {
    pub fn record<T>(&self, record: impl FnOnce(&mut Recorder<'_>) -> T) -> T {
        self.work.lock().record(&self.place, || self.mark.clone(), record)
    }

    fn note(&self, read: Read) -> Result<()> {
        self.record(|reads| reads.read_in_scan(read))
    }

    fn document(&self, id: &str, rev: u64) -> Result<()> {
        self.note(Read::Document(id.to_owned(), rev))
    }
}

impl TransactionSource {
    pub fn without_records(&self) -> TransactionSource {
        TransactionSource { is_recorded: false, ..self.clone() }
    }

    fn use_definition(&self, part: Definition) {
        self.noting.record(|reads| reads.use_definition(part, self.stored.view()));
    }

    /// A scan of stored items. `range` returns the part up to an item, or all of it.
    fn recorded<T: Clone + Send + 'static>(
        &self,
        items: Items<T>,
        range: impl Fn(Option<&T>) -> Read + Send + Sync + 'static,
    ) -> Items<T> {
        if !self.is_recorded {
            return items;
        }
        if !self.own.is_empty() {
            self.noting.record(|reads| reads.scan_own(&PathSet::All));
        }

        // If the read set has no room for the range, the commit fails.
        let noting = Arc::clone(&self.noting);
        Box::new(RecordedScan::new(items, &self.noting.work, move |last| noting.note(range(last)).unwrap_or_default()))
    }

    fn own_entries(&self, order: EntryOrder<'_>) -> Result<Arc<Entries>> {
        let mut work = self.noting.work.lock();
        if work.writes.count() == self.write_count {
            return work.own_entries(&self.noting.place, order);
        }

        let mut earlier = self.earlier_entries.lock();
        if let Some(entries) = earlier.get(&order.index_id()) {
            return Ok(Arc::clone(entries));
        }
        let mut entries = Entries::new(work.memory.sibling());
        for (id, document) in self.own.iter() {
            document.iter().try_for_each(|document| entries.add(order, id, document, 0))?;
        }
        Ok(Arc::clone(earlier.entry(order.index_id()).or_insert(Arc::new(entries))))
    }
}

impl Source for TransactionSource {
    fn model(&self) -> ValueModel {
        self.stored.model()
    }

    fn indexes(&self) -> &[Index] {
        &self.indexes
    }

    fn options(&self) -> Option<&Arc<CollectionOptions>> {
        self.stored.options()
    }

    fn natural_order(&self) -> NaturalOrder {
        self.stored.natural_order()
    }

    fn position(&self, id: &str) -> Result<Option<InsertPosition>> {
        if let Some(own) = self.own.get(id) {
            return Ok(own.as_ref().and_then(|document| document.position));
        }

        if self.is_recorded {
            // The revision of the document covers its position.
            self.document(id)?;
        }
        self.stored.position(id)
    }

    fn by_position(&self, start: Option<InsertPosition>, order: Order) -> Items<Entry> {
        let entries = match self.own_entries(EntryOrder::Insertion) {
            Ok(entries) => entries,
            Err(error) => return Box::new(std::iter::once(Err(error))),
        };
        let own = walk_entries(entries, Entry::default(), None, order).skip_while(move |entry| match order {
            Order::Ascending => entry.position < start,
            Order::Descending => start.is_some() && entry.position > start,
        });

        // A read set has no ranges of positions.
        let stored = self.recorded(self.stored.by_position(start, order), |_| Read::COLLECTION);
        let hidden = Arc::clone(&self.own);
        let stored = stored.filter(move |entry| !entry.as_ref().is_ok_and(|entry| hidden.contains_key(&entry.id)));
        merged(stored, own, order, |a, b| a < b)
    }

    fn unrecorded(&self) -> Option<Arc<dyn Source>> {
        Some(self.stored.clone())
    }

    fn unobserved(&self) -> Option<Arc<dyn Source>> {
        Some(Arc::new(self.without_records()))
    }

    fn vectors(&self, field: &VectorField) -> Option<VectorReader> {
        if self.is_recorded { None } else { self.stored.vectors(field) }
    }

    fn uncommitted_ids(&self) -> Box<dyn Iterator<Item = &str> + '_> {
        Box::new(self.own.keys().map(String::as_str))
    }

    fn observable(&self) -> Option<&dyn Observable> {
        self.is_recorded.then_some(self)
    }

    /// If the read set cannot hold the assumption, the commit fails.
    fn assume_single_key(&self, index: u64) {
        if self.is_recorded {
            self.noting.note(Read::SingleKey(index)).ok();
        }
    }

    fn depend_on_indexes(&self) {
        self.use_definition(Definition::Indexes);
    }

    fn count(&self) -> u64 {
        // The error can be ignored here: if the read set is full, the commit fails.
        self.noting.note(Read::Count(self.stored.count())).ok();

        let is_stored = |id: &str| self.stored.document(id).is_ok_and(|document| document.is_some());
        let change = self.noting.work.lock().writes.count_change(&self.noting.place, is_stored);
        self.stored.count().saturating_add_signed(change)
    }

    /// The estimate is not added to the read set, because it affects only the plan and not the result.
    fn estimated_count(&self) -> u64 {
        self.stored.count()
    }

    fn document(&self, id: &str) -> Result<Option<Bytes>> {
        if let Some(own) = self.own.get(id) {
            if self.is_recorded {
                self.noting.record(|reads| reads.observe_own(id, &PathSet::All));
            }
            return Ok(own.as_ref().map(|document| document.body.clone()));
        }
        if !self.is_recorded {
            return self.stored.document(id);
        }

        let found = self.stored.view().document_with_rev(id).map_err(failed)?;
        self.noting.document(id, found.as_ref().map_or(0, |(rev, _)| *rev))?;
        Ok(found.map(|(_, body)| body))
    }

    fn documents(&self, from: Bound<&str>, to: Bound<&str>, order: Order) -> Items<Found> {
        let range = (lower(from), upper(to));
        let documents = Arc::clone(&self.own);
        let own = walk(range.clone(), order, move |bounds| {
            let saved = documents.range::<String, _>(bounds);
            let saved = saved.filter_map(|(id, document)| Some((id.clone(), document.as_ref()?.body.clone())));
            first(saved, order)
        });
        let own = own.map(|(id, body)| Found { id, body });
        let read = move |last: Option<&Found>| {
            let last = last.map(|found| found.id.clone());
            let range = match (last, order) {
                (None, _) => range.clone(),
                (Some(last), Order::Ascending) => (range.0.clone(), Some(format!("{last}\0"))),
                (Some(last), Order::Descending) => (last, range.1.clone()),
            };
            Read::Ids(range)
        };
        let stored = self.recorded(self.stored.documents(from, to, order), read);
        let hidden = Arc::clone(&self.own);
        let stored = stored.filter(move |found| !found.as_ref().is_ok_and(|found| hidden.contains_key(&found.id)));
        merged(stored, own, order, |a, b| a.id < b.id)
    }

    fn entries(&self, index: u64, from: &[u8], to: Option<&[u8]>, order: Order) -> Items<Entry> {
        let known = self.indexes.iter().find(|known| known.id == index);
        let entries = match known.map(|index| self.own_entries(EntryOrder::Index(index))).transpose() {
            Ok(entries) => entries.unwrap_or_default(),
            Err(error) => return Box::new(std::iter::once(Err(error))),
        };
        let at = |key: &[u8]| Entry { key: Bytes::copy_from_slice(key), ..Entry::default() };
        let own = walk_entries(entries, at(from), to.map(at), order);
        let (from_key, to_key) = (from.to_vec(), to.map(<[u8]>::to_vec));
        let read = move |last: Option<&Entry>| {
            let (mut from, mut to) = (&from_key[..], to_key.as_deref());
            let behind = last.map(|entry| [&entry.key[..], &[0]].concat());
            match order {
                Order::Ascending => to = behind.as_deref().or(to),
                Order::Descending => from = last.map_or(from, |entry| &entry.key[..]),
            }
            Read::Keys(index, (hex::encode(from), to.map(hex::encode)))
        };
        let stored = self.recorded(self.stored.entries(index, from, to, order), read);
        let hidden = Arc::clone(&self.own);
        // The range detects documents that enter it. A document that leaves it is detected by its revision, recorded here.
        let (noting, view) = (Arc::clone(&self.noting), Arc::clone(self.stored.view()));
        let is_recorded = self.is_recorded;
        let stored = stored.filter_map(move |entry| {
            let look = |entry: Entry| {
                if hidden.contains_key(&entry.id) {
                    return Ok(None);
                }
                if is_recorded {
                    let found = view.document_with_rev(&entry.id).map_err(failed)?;
                    noting.document(&entry.id, found.map_or(0, |(rev, _)| rev))?;
                }
                Ok(Some(entry))
            };
            entry.and_then(look).transpose()
        });
        merged(stored, own, order, |a, b| a < b)
    }
}

fn walk_entries(entries: Arc<Entries>, from: Entry, to: Option<Entry>, order: Order) -> impl Iterator<Item = Entry> {
    let pairs = walk((from, to), order, move |bounds| {
        first(entries.set.range::<Entry, _>(bounds), order).map(|entry| (entry.clone(), ()))
    });
    pairs.map(|(entry, ())| entry)
}

/// Iterates over the keys from `from` on and before `to` without borrowing their map: `next` returns the first item, in
/// `order`, between two bounds.
fn walk<K: Ord + Clone, V>(
    (from, to): (K, Option<K>),
    order: Order,
    next: impl Fn((Bound<&K>, Bound<&K>)) -> Option<(K, V)>,
) -> impl Iterator<Item = (K, V)> {
    // `BTreeMap::range` panics if a range ends before it begins.
    let is_empty = to.as_ref().is_some_and(|to| *to <= from);
    let (mut from, mut to) = (Bound::Included(from), to.map_or(Bound::Unbounded, Bound::Excluded));
    std::iter::from_fn(move || {
        if is_empty {
            return None;
        }
        let (key, value) = next((from.as_ref(), to.as_ref()))?;
        *(if order == Order::Ascending { &mut from } else { &mut to }) = Bound::Excluded(key.clone());
        Some((key, value))
    })
}

fn first<T>(mut items: impl DoubleEndedIterator<Item = T>, order: Order) -> Option<T> {
    if order == Order::Ascending { items.next() } else { items.next_back() }
}

/// Converts a lower bound on ids to an inclusive one.
fn lower(bound: Bound<&str>) -> String {
    match bound {
        Bound::Included(id) => id.to_owned(),
        Bound::Excluded(id) => format!("{id}\0"),
        Bound::Unbounded => String::new(),
    }
}

/// Converts an upper bound on ids to an exclusive one; `None` is unbounded.
fn upper(bound: Bound<&str>) -> Option<String> {
    match bound {
        Bound::Included(id) => Some(format!("{id}\0")),
        Bound::Excluded(id) => Some(id.to_owned()),
        Bound::Unbounded => None,
    }
}

/// Merges the snapshot's items with the transaction's own. Both must be sorted in `order`.
fn merged<T: Send + 'static>(
    stored: impl Iterator<Item = Result<T>> + Send + 'static,
    own: impl Iterator<Item = T> + Send + 'static,
    order: Order,
    is_less: fn(&T, &T) -> bool,
) -> Items<T> {
    Box::new(Merged { stored: stored.peekable(), own: own.peekable(), order, is_less })
}

struct Merged<T, S: Iterator<Item = Result<T>>, O: Iterator<Item = T>> {
    stored: Peekable<S>,
    own: Peekable<O>,
    order: Order,
    is_less: fn(&T, &T) -> bool,
}

impl<T, S: Iterator<Item = Result<T>>, O: Iterator<Item = T>> Iterator for Merged<T, S, O> {
    type Item = Result<T>;

    fn next(&mut self) -> Option<Self::Item> {
        let Some(own) = self.own.peek() else { return self.stored.next() };
        let own_first = match self.stored.peek() {
            None => true,
            Some(Err(_)) => false,
            Some(Ok(stored)) => (self.is_less)(own, stored) == (self.order == Order::Ascending),
        };
        if own_first { self.own.next().map(Ok) } else { self.stored.next() }
    }
}
