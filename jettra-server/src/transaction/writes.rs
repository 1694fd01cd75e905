//! The uncommitted writes of a transaction, and what its queries derive from them.
//!
//! Derived data is updated from the write log when a query needs it, so a statement costs time in proportion to what it
//! reads and to the writes since the last statement, not to the size of the transaction.

use std::collections::{BTreeMap, HashMap, HashSet};
use std::sync::{Arc, Weak};

use bytes::Bytes;

use super::deferred::MIN_SPARED_BYTES;
use super::entries::{Entries, EntryOrder};
use super::memory::Charge;
use super::own_document::OwnDocument;
use crate::document::index::multikey::Multikey;
use crate::document::{CollectionName, DatabaseName, DocumentId, IdentifiedDocument, ValueModel};
use crate::error::Result;
use crate::feature;
use crate::query::source::Index;
use crate::state::{Action, DeferredUpdate, InsertPosition, Write};

/// A collection.
pub(super) type Namespace = (DatabaseName, CollectionName);

/// The documents that a transaction wrote to one collection, by id; `None` is a deletion.
pub(super) type Documents = BTreeMap<String, Option<OwnDocument>>;

/// The approximate memory of an entry of [`Documents`], without its body.
const DOCUMENT_BYTES: usize = 160;

/// The writes of a transaction.
#[derive(Debug, Default)]
pub(super) struct Writes {
    documents: BTreeMap<Namespace, Arc<Documents>>,
    log: Vec<Logged>,
    /// The size of all ids and bodies in the log.
    bytes: usize,
    /// Per index: the log position up to which writes were examined, and the arrays so far.
    multikey: HashMap<u64, (usize, Multikey)>,
    /// By collection and [`EntryOrder::index_id`].
    entries: HashMap<(Namespace, Option<u64>), IndexEntries>,
    /// Earlier versions of `documents` that cursors still read.
    copies: Vec<(Weak<Documents>, Charge)>,
    /// Per collection: the log position up to which writes were counted, and the change in the number of documents.
    counts: BTreeMap<Namespace, (usize, i64)>,
}

#[derive(Debug)]
struct Logged {
    place: Namespace,
    id: String,
    document: Option<OwnDocument>,
    /// The transaction's previous write of this document, if any.
    previous: Option<Option<OwnDocument>>,
    kind: WriteKind,
}

/// The effect of one write. A body of `None` is a deletion.
pub(super) struct Transition {
    pub place: Namespace,
    pub id: String,
    /// The result of the transaction's previous write of this document, if any.
    pub previous: Option<Option<Bytes>>,
    pub body: Option<Bytes>,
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
        self.id.len() + self.document.as_ref().map_or(0, |document| document.body.len())
    }
}

/// The writes to `place` from `position` on, which is advanced past them.
fn since<'a>(
    log: &'a [Logged],
    place: &'a Namespace,
    position: &mut usize,
) -> impl Iterator<Item = &'a Logged> + use<'a> {
    let from = std::mem::replace(position, log.len());
    log[from..].iter().filter(move |write| write.place == *place)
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

    /// Saves a document, or deletes it if `document` is `None`.
    pub fn push(
        &mut self,
        place: &Namespace,
        id: &str,
        document: Option<OwnDocument>,
        kind: WriteKind,
        memory: &Charge,
    ) {
        let documents = self.documents.entry(place.clone()).or_default();
        if Arc::strong_count(documents) > 1 {
            let mut charge = memory.sibling();
            charge.set(documents.len() * DOCUMENT_BYTES);
            self.copies.retain(|(copy, _)| copy.strong_count() > 0);
            self.copies.push((Arc::downgrade(documents), charge));
        }

        let previous = Arc::make_mut(documents).insert(id.to_owned(), document.clone());
        let write = Logged { place: place.clone(), id: id.to_owned(), document, previous, kind };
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
    pub fn document(&self, place: &Namespace, id: &str) -> Option<Option<Bytes>> {
        Some(self.documents.get(place)?.get(id)?.as_ref().map(|document| document.body.clone()))
    }

    /// The position that the last write of a document gave it, unless that was a deletion.
    pub fn position(&self, place: &Namespace, id: &str) -> Option<InsertPosition> {
        self.documents.get(place)?.get(id)?.as_ref()?.position
    }

    /// The documents written so far. Later writes do not change the result.
    pub fn documents(&self) -> BTreeMap<Namespace, Arc<Documents>> {
        self.documents.clone()
    }

    /// The arrays in `index`, including those of the written documents.
    pub fn multikey(&mut self, place: &Namespace, index: &Index) -> Multikey {
        let (position, multikey) = self.multikey.entry(index.id).or_insert_with(|| (0, index.multikey.clone()));
        for document in since(&self.log, place, position).filter_map(|write| write.document.as_ref()) {
            // Assuming several keys is safe, and saves computing them.
            let count = if multikey.is_set() { 2 } else { EntryOrder::Index(index).keys(document).len() };
            multikey.record(&index.definition, &document.body, count, feature::LEVEL, 0);
        }
        multikey.clone()
    }

    /// The entries of the written documents.
    pub fn entries(&mut self, place: &Namespace, order: EntryOrder<'_>, memory: &Charge) -> Result<Arc<Entries>> {
        let key = (place.clone(), order.index_id());
        // They are taken out of the map, so that an error frees them.
        let empty = || IndexEntries { position: 0, entries: Arc::new(Entries::new(memory.sibling())) };
        let IndexEntries { mut position, mut entries } = self.entries.remove(&key).unwrap_or_else(empty);

        let mut writes = since(&self.log, place, &mut position).peekable();
        if writes.peek().is_some() {
            let other_bytes = self.entries.values().map(|other| other.entries.bytes()).sum();
            let mut changed = Arc::try_unwrap(entries).or_else(|shared| shared.try_clone())?;
            for write in writes {
                if let Some(Some(previous)) = &write.previous {
                    changed.remove(order, &write.id, previous);
                }
                if let Some(document) = &write.document {
                    changed.add(order, &write.id, document, other_bytes)?;
                }
            }
            entries = Arc::new(changed);
        }

        self.entries.insert(key, IndexEntries { position, entries: Arc::clone(&entries) });
        Ok(entries)
    }

    /// The change in the number of documents of a collection. `is_stored` says whether an id is in the snapshot.
    pub fn count_change(&mut self, place: &Namespace, is_stored: impl Fn(&str) -> bool) -> i64 {
        let (position, change) = self.counts.entry(place.clone()).or_default();
        for write in since(&self.log, place, position) {
            let existed = write.previous.as_ref().map_or_else(|| is_stored(&write.id), Option::is_some);
            *change += i64::from(write.document.is_some()) - i64::from(existed);
        }
        *change
    }

    /// The writes after the first `count`.
    pub fn transitions(&self, count: usize) -> Vec<Transition> {
        let body = |document: &Option<OwnDocument>| document.as_ref().map(|document| document.body.clone());
        let transition = |write: &Logged| Transition {
            place: write.place.clone(),
            id: write.id.clone(),
            previous: write.previous.as_ref().map(body),
            body: body(&write.document),
        };
        self.log[count..].iter().map(transition).collect()
    }

    /// The number of documents that were written to a collection.
    pub fn count_in(&self, place: &Namespace) -> usize {
        self.documents.get(place).map_or(0, |documents| documents.len())
    }

    /// The collection and the id of each write, and whether it has a deferred update.
    pub fn iter(&self) -> impl Iterator<Item = (&Namespace, &str, bool)> {
        self.log.iter().map(|write| (&write.place, write.id.as_str(), write.kind.deferred.is_some()))
    }

    /// The documents that have only deferred updates, and whose last version is much longer than those.
    pub fn shorter_as_updates(&self) -> HashSet<(&Namespace, &str)> {
        if self.log.iter().all(|write| write.bytes() < MIN_SPARED_BYTES) {
            return HashSet::new();
        }

        // The length of the updates, unless a write has none, and that of the last version.
        let mut lengths: HashMap<_, (Option<usize>, usize)> = HashMap::new();
        for write in &self.log {
            let (updates, body) = lengths.entry((&write.place, write.id.as_str())).or_insert((Some(0), 0));
            *updates = updates.zip(write.kind.deferred.as_ref()).map(|(sum, update)| sum + update.bytes());
            *body = write.bytes();
        }
        lengths.retain(|_, (updates, body)| updates.is_some_and(|updates| *body >= updates + MIN_SPARED_BYTES));
        lengths.into_keys().collect()
    }

    /// The writes to commit, in order. Those of one document are combined, unless the change feed reports each.
    /// `is_deferred` selects the documents that are committed as deferred updates.
    pub fn to_commit(&self, is_deferred: impl Fn(&Namespace, &str) -> bool) -> Vec<Write> {
        let mut groups: HashMap<_, Vec<usize>> = HashMap::new();
        for (n, write) in self.log.iter().enumerate() {
            let is_reported = !write.kind.model.is_json();
            groups.entry((&write.place, &write.id, is_reported.then_some(n))).or_default().push(n);
        }

        let mut writes = BTreeMap::new();
        for ((place, id, _), numbers) in groups {
            let parts: Vec<&Logged> = numbers.iter().map(|n| &self.log[*n]).collect();
            let mut slot = parts.len() - 1;

            // In insertion order, a document takes its position from its first write after any deletion.
            if parts[slot].document.as_ref().is_some_and(|document| document.position.is_some()) {
                slot = 0;
                if let Some(deletion) = parts.iter().rposition(|part| part.document.is_none()) {
                    writes.insert(numbers[deletion], combined(&parts[..=deletion], false));
                    slot = deletion + 1;
                }
            }
            writes.insert(numbers[slot], combined(&parts, is_deferred(place, id)));
        }
        writes.into_values().flatten().collect()
    }
}

/// One write with the effect of consecutive writes of a document.
fn combined(parts: &[&Logged], is_deferred: bool) -> Option<Write> {
    let last = parts.last()?;
    // This cannot fail: the id came from a `DocumentId` when the write was buffered.
    let id = DocumentId::parse(&last.id).ok()?;

    let action = match last.document.as_ref().map(|document| document.body.clone()) {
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
