//! The uncommitted writes of a transaction, and what its queries derive from them.
//!
//! Derived data is updated from the write log when a query needs it, so a statement costs time in proportion to what it
//! reads and to the writes since the last statement, not to the size of the transaction.

use std::collections::{BTreeMap, HashMap};
use std::sync::{Arc, Weak};

use bytes::Bytes;

use super::entries::Entries;
use super::memory::Charge;
use crate::document::multikey::Multikey;
use crate::document::{CollectionName, DatabaseName, DocumentId, IdentifiedDocument, ValueModel};
use crate::error::Result;
use crate::feature;
use crate::query::source::Index;
use crate::state::{Action, DeferredUpdate, Write};

/// A collection.
pub(super) type Place = (DatabaseName, CollectionName);

/// The documents that a transaction wrote to one collection, by id; `None` is a deletion.
pub(super) type Documents = BTreeMap<String, Option<Bytes>>;

/// The approximate memory of an entry of [`Documents`], without its body.
const DOCUMENT_BYTES: usize = 160;

/// The writes of a transaction.
#[derive(Debug, Default)]
pub(super) struct Writes {
    documents: BTreeMap<Place, Arc<Documents>>,
    log: Vec<Logged>,
    /// The size of all ids and bodies in the log.
    bytes: usize,
    /// Per index: the log position up to which writes were examined, and the arrays so far.
    multikey: HashMap<u64, (usize, Multikey)>,
    entries: HashMap<u64, IndexEntries>,
    /// Earlier versions of `documents` that cursors still read.
    copies: Vec<(Weak<Documents>, Charge)>,
    /// Per collection: the log position up to which writes were counted, and the change in the number of documents.
    counts: BTreeMap<Place, (usize, i64)>,
}

#[derive(Debug)]
struct Logged {
    place: Place,
    id: String,
    body: Option<Bytes>,
    /// The transaction's previous write of this document, if any.
    previous: Option<Option<Bytes>>,
    kind: WriteKind,
}

/// How a write is committed.
#[derive(Debug)]
pub(super) struct WriteKind {
    pub model: ValueModel,
    /// Whether it is the result of update operators in a `bson` database.
    pub is_update: bool,
    /// The update that produced it, if `apply` can repeat that on another version.
    pub deferred: Option<DeferredUpdate>,
}

#[derive(Debug)]
struct IndexEntries {
    position: usize,
    entries: Arc<Entries>,
}

impl Logged {
    fn bytes(&self) -> usize {
        self.id.len() + self.body.as_ref().map_or(0, Bytes::len)
    }
}

/// The writes to `place` from `position` on, which is advanced past them.
fn since<'a>(log: &'a [Logged], place: &'a Place, position: &mut usize) -> impl Iterator<Item = &'a Logged> + use<'a> {
    let from = std::mem::replace(position, log.len());
    log[from..].iter().filter(move |write| write.place == *place)
}

/// A document that the index rejects has no keys; the commit fails for it.
pub(super) fn keys(index: &Index, body: Option<&Bytes>) -> Vec<Vec<u8>> {
    body.and_then(|body| index.definition.keys_of(body).ok()).unwrap_or_default()
}

impl Writes {
    /// The number of writes, counting each write of the same document.
    pub fn count(&self) -> usize {
        self.log.len()
    }

    /// The size of all ids and bodies written.
    pub fn bytes(&self) -> usize {
        self.bytes
    }

    /// Frees the index entries. They are derived again if a query needs them.
    pub fn clear_entries(&mut self) {
        self.entries.clear();
    }

    /// Saves a document, or deletes it if `body` is `None`.
    pub fn push(&mut self, place: &Place, id: &str, body: Option<Bytes>, kind: WriteKind, memory: &Charge) {
        let documents = self.documents.entry(place.clone()).or_default();
        if Arc::strong_count(documents) > 1 {
            let mut charge = memory.sibling();
            charge.set(documents.len() * DOCUMENT_BYTES);
            self.copies.retain(|(copy, _)| copy.strong_count() > 0);
            self.copies.push((Arc::downgrade(documents), charge));
        }

        let previous = Arc::make_mut(documents).insert(id.to_owned(), body.clone());
        let write = Logged { place: place.clone(), id: id.to_owned(), body, previous, kind };
        self.bytes += write.bytes();
        self.log.push(write);
    }

    /// Undoes all writes after the first `count`. Only [`Self::entries`] may have been derived since they were made.
    pub fn truncate(&mut self, count: usize) {
        if self.entries.values().any(|entries| entries.position > count) {
            self.entries.clear();
        }
        for write in self.log.drain(count..).rev() {
            self.bytes -= write.bytes();
            let documents = Arc::make_mut(self.documents.entry(write.place).or_default());
            match write.previous {
                Some(previous) => documents.insert(write.id, previous),
                None => documents.remove(&write.id),
            };
        }
    }

    /// The last write of a document, if any; the inner `None` is a deletion.
    pub fn document(&self, place: &Place, id: &str) -> Option<Option<Bytes>> {
        self.documents.get(place)?.get(id).cloned()
    }

    /// The documents written so far. Later writes do not change the result.
    pub fn documents(&self) -> BTreeMap<Place, Arc<Documents>> {
        self.documents.clone()
    }

    /// The arrays in `index`, including those of the written documents.
    pub fn multikey(&mut self, place: &Place, index: &Index) -> Multikey {
        let (position, multikey) = self.multikey.entry(index.id).or_insert_with(|| (0, index.multikey.clone()));
        for body in since(&self.log, place, position).filter_map(|write| write.body.as_ref()) {
            // Assuming several keys is safe, and saves computing them.
            let count = if multikey.is_set() { 2 } else { keys(index, Some(body)).len() };
            multikey.record(&index.definition, body, count, feature::LEVEL, 0);
        }
        multikey.clone()
    }

    /// The entries of the written documents in `index`.
    pub fn entries(&mut self, place: &Place, index: &Index, memory: &Charge) -> Result<Arc<Entries>> {
        // They are taken out of the map, so that an error frees them.
        let empty = || IndexEntries { position: 0, entries: Arc::new(Entries::new(memory.sibling())) };
        let IndexEntries { mut position, mut entries } = self.entries.remove(&index.id).unwrap_or_else(empty);

        let mut writes = since(&self.log, place, &mut position).peekable();
        if writes.peek().is_some() {
            let other_bytes = self.entries.values().map(|other| other.entries.bytes()).sum();
            let mut changed = Arc::try_unwrap(entries).or_else(|shared| shared.try_clone())?;
            for write in writes {
                changed.remove(&write.id, keys(index, write.previous.as_ref().and_then(Option::as_ref)));
                changed.add(&write.id, keys(index, write.body.as_ref()), other_bytes)?;
            }
            entries = Arc::new(changed);
        }

        self.entries.insert(index.id, IndexEntries { position, entries: Arc::clone(&entries) });
        Ok(entries)
    }

    /// The change in the number of documents of a collection. `is_stored` says whether an id is in the snapshot.
    pub fn count_change(&mut self, place: &Place, is_stored: impl Fn(&str) -> bool) -> i64 {
        let (position, change) = self.counts.entry(place.clone()).or_default();
        for write in since(&self.log, place, position) {
            let existed = write.previous.as_ref().map_or_else(|| is_stored(&write.id), Option::is_some);
            *change += i64::from(write.body.is_some()) - i64::from(existed);
        }
        *change
    }

    /// The collection and the id of each write, and whether it has a deferred update.
    pub fn iter(&self) -> impl Iterator<Item = (&Place, &str, bool)> {
        self.log.iter().map(|write| (&write.place, write.id.as_str(), write.kind.deferred.is_some()))
    }

    /// The writes to commit, in order. Those of one document are combined at the position of the last, unless the change
    /// feed reports each. `allows_merge` selects the documents that are committed as deferred updates.
    pub fn to_commit(&self, feature_level: u64, allows_merge: impl Fn(&Place, &str) -> bool) -> Vec<Write> {
        let mut by_document: HashMap<_, Vec<&Logged>> = HashMap::new();
        self.log.iter().for_each(|write| by_document.entry((&write.place, &write.id)).or_default().push(write));

        let mut writes = Vec::new();
        for write in self.log.iter().rev() {
            let is_reported = !write.kind.model.is_json() && feature_level >= feature::BSON_EVENTS;
            let parts = if is_reported { Some(vec![write]) } else { by_document.remove(&(&write.place, &write.id)) };
            writes.extend(parts.and_then(|parts| combined(&parts, allows_merge(&write.place, &write.id))));
        }
        writes.reverse();
        writes
    }
}

/// One write with the effect of consecutive writes of a document.
fn combined(parts: &[&Logged], is_deferred: bool) -> Option<Write> {
    let last = parts.last()?;
    // It was an id when it was written.
    let id = DocumentId::parse(&last.id).ok()?;

    let action = match last.body.clone() {
        _ if is_deferred => {
            debug_assert!(parts.iter().all(|part| part.kind.deferred.is_some()));
            Action::Edit { id, updates: parts.iter().filter_map(|part| part.kind.deferred.clone()).collect() }
        }
        Some(json) if parts.iter().all(|part| part.kind.is_update) => Action::Rewrite(IdentifiedDocument { id, json }),
        Some(json) => Action::Save(IdentifiedDocument { id, json }),
        None => Action::Delete { id },
    };
    Some(Write { db: last.place.0.clone(), col: last.place.1.clone(), action, condition: None })
}
