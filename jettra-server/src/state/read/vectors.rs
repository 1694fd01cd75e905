//! Fills the vector cache from the documents, updates it from the change log, and relates it to a pinned revision.
//!
//! The work has bounded steps, and each publishes its table. A canceled query therefore loses nothing, and concurrent
//! queries share the work.

use std::collections::BTreeSet;
use std::time::Duration;

use jettra_client::wire::Position;

use super::changes::ChangesLimit;
use super::documents::DocScan;
use crate::document::ValueModel;
use crate::document::vector::VectorField;
use crate::error::{Error, Result};
use crate::state::machine::State;
use crate::state::model::{Halt, Stats, system};
use crate::state::pins::Pin;
use crate::state::vectors::{
    CacheKey, Candidate, Extent, FilterKey, QuantizedQuery, Row, RowChange, RowSet, VectorTable, max_rows, quantize,
};
use crate::state::versions::Versions;
use crate::state::view::View;
use crate::storage::keys::CollectionId;

/// A smaller collection is not worth a table.
const MIN_DOCUMENTS: u64 = 64;
/// One step loads at most this many segments, from at most this many bytes of documents.
const LOAD_SEGMENTS: usize = 16;
const LOAD_BYTES: usize = 6 << 20;
const LOG_STEP: ChangesLimit = ChangesLimit { records: 256, bytes: 256 << 10 };
/// Reading the changes of this many revisions costs about as much as reading the vector of one document.
const REVISIONS_PER_DOCUMENT: u64 = 8;
/// A query that waits for the step of another checks its deadline this often.
const WAIT_INTERVAL: Duration = Duration::from_millis(20);

/// A field of a vector index on a stored collection.
#[derive(Clone)]
pub(in crate::state) struct IndexedField {
    pub key: CacheKey,
    field: VectorField,
    model: ValueModel,
}

impl IndexedField {
    pub fn new(collection: CollectionId, field: &VectorField, model: ValueModel) -> IndexedField {
        IndexedField { key: CacheKey::new(collection, field), field: field.clone(), model }
    }

    /// Whether the field still has its index, and enough documents. The change log omits some system collections.
    pub fn is_cacheable(&self, view: &View) -> bool {
        let collection = self.key.collection;
        let indexes = view.core.catalog.indexes(collection);
        indexes.iter().filter_map(|index| index.definition.vector()).any(|index| index.fields.contains(&self.field))
            && view.stats.get(collection).count >= MIN_DOCUMENTS
            && !system::is_system(collection)
    }

    fn row_change(&self, id: String, body: &[u8], buffer: &mut Vec<f64>) -> RowChange {
        if self.field.read(self.model.value(body), buffer).is_err() {
            return RowChange::Remove(id);
        }

        let (codes, scaling) = quantize(buffer, self.field.similarity);
        let filter_keys = FilterKey::all_of(&self.field.filters, self.model.value(body));
        RowChange::Put(Row { id, codes: codes.into(), scaling, filter_keys })
    }
}

/// The cached vectors of one field, for a reader at a pinned revision.
pub struct VectorReader {
    state: State,
    pin: Pin,
    indexed: IndexedField,
}

/// A table, and the ids of its extent for which it may differ from the pinned revision.
pub struct CachedVectors {
    pub table: VectorTable,
    pub changed: BTreeSet<String>,
}

impl CachedVectors {
    /// The memory of an id in `changed`.
    pub fn id_bytes(id: &str) -> usize {
        2 * size_of::<String>() + id.len()
    }
}

impl State {
    pub(crate) fn vector_cache_bytes(&self) -> usize {
        self.vector_cache().bytes()
    }
}

impl VectorReader {
    /// `None` if the field is not cached.
    pub(in crate::state) fn new(state: &State, pin: &Pin, indexed: IndexedField) -> Option<VectorReader> {
        let is_cached = state.vector_cache().max_bytes > 0 && state.owns(pin) && indexed.is_cacheable(pin.view());
        is_cached.then(|| VectorReader { state: state.clone(), pin: pin.clone(), indexed })
    }

    /// Protects the table from eviction for a while, and lets it evict others.
    pub fn record_query(&self) {
        self.state.vector_cache().record_query(&self.indexed.key);
    }

    /// Whether [`Self::load`] has work.
    pub fn can_load(&self) -> bool {
        self.state.vector_cache().can_grow(&self.indexed.key) && self.indexed.is_cacheable(&self.state.view())
    }

    /// Applies the writes up to the pinned revision. An error of `check` cancels the work.
    pub fn catch_up(&self, check: &dyn Fn() -> Result<()>) -> Result<()> {
        self.repeat(|| self.is_behind(&self.table()), Self::catch_up_step, check)
    }

    /// Loads as many of the missing documents as fit. An error of `check` cancels the work.
    pub fn load(&self, check: &dyn Fn() -> Result<()>) -> Result<()> {
        // With a very short change log, later queries could discard the table again and again.
        let generation = self.table().generation;
        self.repeat(|| self.can_load() && self.table().generation == generation, Self::load_step, check)
    }

    /// The current table. `reserve` is asked for the memory of the changed ids. Returns `None` if it refuses, if the
    /// changes are no longer retained, or if the table would save no work.
    pub fn read(&self, reserve: &mut dyn FnMut(usize) -> Result<bool>) -> Result<Option<CachedVectors>> {
        let table = self.table();
        let mut changed = BTreeSet::new();
        if table.extent == Extent::Empty {
            return Ok(None);
        }
        if table.stats == Some(self.stats()) {
            return Ok(Some(CachedVectors { table, changed }));
        }

        let mut position = table.synced.min(Position::after(self.pin.rev()));
        let upto = table.newest_rev.max(self.pin.rev());
        while position < Position::after(upto) {
            let Some((ids, through)) = self.next_written(&table, position, upto).map_err(failed)? else {
                return Ok(None);
            };
            let bytes = ids.difference(&changed).map(|id| CachedVectors::id_bytes(id)).sum();
            changed.extend(ids);
            if !reserve(bytes)? || changed.len() as u64 > self.stats().count / 2 {
                return Ok(None);
            }
            position = through;
        }
        Ok(Some(CachedVectors { table, changed }))
    }

    /// The `count` of `rows` whose distances have the lowest bounds, in ascending order. Idle cores take part.
    pub fn nearest(&self, table: &VectorTable, query: &QuantizedQuery, rows: &RowSet, count: usize) -> Vec<Candidate> {
        table.nearest(query, rows, count, &self.state.store().cores)
    }

    /// Does one step of each kind, unless a query is doing so. Returns whether there is more work.
    pub(in crate::state) fn warm_step(&self) -> Result<bool, Halt> {
        let lock = self.state.vector_cache().update_lock(&self.indexed.key);
        let Some(guard) = lock.try_lock() else { return Ok(false) };

        self.catch_up_step()?;
        let is_behind = self.is_behind(&self.table());
        if !is_behind && self.can_load() {
            self.load_step()?;
        }

        parking_lot::MutexGuard::unlock_fair(guard);
        Ok(is_behind || self.can_load())
    }

    fn repeat(
        &self,
        is_needed: impl Fn() -> bool,
        step: fn(&Self) -> Result<(), Halt>,
        check: &dyn Fn() -> Result<()>,
    ) -> Result<()> {
        while is_needed() {
            check()?;
            self.record_query();
            let lock = self.state.vector_cache().update_lock(&self.indexed.key);
            let Some(_guard) = lock.try_lock_for(WAIT_INTERVAL) else { continue };
            if is_needed() {
                step(self).map_err(failed)?;
            }
        }
        Ok(())
    }

    fn table(&self) -> VectorTable {
        self.state.vector_cache().table(&self.indexed.key)
    }

    fn stats(&self) -> Stats {
        self.pin.view().stats.get(self.indexed.key.collection)
    }

    fn is_behind(&self, table: &VectorTable) -> bool {
        table.extent != Extent::Empty && table.synced < Position::after(self.pin.rev())
    }

    fn catch_up_step(&self) -> Result<(), Halt> {
        let mut table = self.table();
        if !self.is_behind(&table) {
            return Ok(());
        }

        let rev = self.pin.rev();
        if table.stats == Some(self.stats()) {
            table.synced = Position::after(rev);
            table.newest_rev = rev;
        } else if let Some((ids, through)) = self.next_written(&table, table.synced, rev)? {
            table.apply(self.reread(ids)?, self.indexed.field.dimensions);
            table.synced = through;
            table.newest_rev = table.newest_rev.max(rev);
            table.stats = (through == Position::after(table.newest_rev)).then(|| self.stats());
        } else {
            table = VectorTable::empty(table.generation + 1);
        }

        self.state.vector_cache().publish(&self.indexed.key, table);
        Ok(())
    }

    /// The ids of the table's extent in the next changes, and the position after those. `None` if the changes are no
    /// longer retained, or if reading the whole collection is cheaper.
    fn next_written(
        &self,
        table: &VectorTable,
        after: Position,
        upto: u64,
    ) -> Result<Option<(BTreeSet<String>, Position)>, Halt> {
        if (upto - after.rev) / REVISIONS_PER_DOCUMENT > self.stats().count {
            return Ok(None);
        }

        let mut ids = BTreeSet::new();
        let note = |id: &str| ids.extend(table.extent.contains(id).then(|| id.to_owned()));
        let through = self.state.written_ids(self.indexed.key.collection, after, upto, LOG_STEP, note)?;
        Ok(through.map(|through| (ids, through)))
    }

    fn reread(&self, ids: BTreeSet<String>) -> Result<Vec<RowChange>, Halt> {
        let mut buffer = Vec::new();
        let mut changes = Vec::with_capacity(ids.len());
        for id in ids {
            let version = Versions::of(self.state.store(), self.indexed.key.collection, &id).at(self.pin.rev())?;
            changes.push(match version.as_ref().and_then(|version| version.body()) {
                Some(body) => self.indexed.row_change(id, body, &mut buffer),
                None => RowChange::Remove(id),
            });
        }

        metrics::counter!("jettra_vector_cache_reads_total", "reason" => "update").increment(changes.len() as u64);
        Ok(changes)
    }

    /// Extends the table. It reads the newest revision, because the reader's may precede the table's.
    fn load_step(&self) -> Result<(), Halt> {
        let mut table = self.table();
        let pin = self.state.pin();
        if !self.indexed.is_cacheable(pin.view()) {
            return Ok(());
        }

        let collection = self.indexed.key.collection;
        let stats = pin.view().stats.get(collection);
        let after = match &table.extent {
            Extent::Empty => None,
            Extent::Through(last) => Some(last.as_str()),
            Extent::All => return Ok(()),
        };
        let documents = DocScan::uncached(self.state.store().clone(), collection, after, pin.clone());

        debug_assert!(table.newest_rev <= pin.rev());
        table.newest_rev = pin.rev();
        if table.extent == Extent::Empty || table.stats == Some(stats) {
            table.synced = Position::after(pin.rev());
            table.stats = Some(stats);
        } else {
            table.stats = None;
        }

        let (changes, extent) = self.read_first(documents)?;
        table.extent = extent;
        table.apply(changes, self.indexed.field.dimensions);
        self.state.vector_cache().publish(&self.indexed.key, table);
        Ok(())
    }

    /// The rows of one step of loading, and the extent that they complete.
    fn read_first(&self, documents: DocScan) -> Result<(Vec<RowChange>, Extent), Halt> {
        let max_documents = LOAD_SEGMENTS * max_rows(self.indexed.field.dimensions);
        let mut buffer = Vec::new();
        let mut changes = Vec::new();
        let mut bytes = 0;
        let mut extent = Extent::All;

        for document in documents {
            let document = document?;
            changes.push(self.indexed.row_change(document.id.as_str().to_owned(), &document.body, &mut buffer));
            bytes += document.body.len();
            if changes.len() == max_documents || bytes >= LOAD_BYTES {
                extent = Extent::Through(document.id.into());
                break;
            }
        }

        metrics::counter!("jettra_vector_cache_reads_total", "reason" => "load").increment(changes.len() as u64);
        Ok((changes, extent))
    }
}

fn failed(halt: Halt) -> Error {
    Error::internal(halt.to_string())
}
