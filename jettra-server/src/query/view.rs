//! Presents the state to queries: stored collections at a pinned revision, and the computed collections that overlay them.

use std::collections::BTreeMap;
use std::ops::Bound;
use std::sync::Arc;

use bytes::Bytes;
use parking_lot::Mutex;
use smol_str::SmolStr;

use super::cursor::Cursor;
use super::exec::{Collections, Executor, Sources};
use super::logical::Scan;
use super::memory::Budget;
use super::source::{Entry, Found, Index, Items, MemoryCollection, Positioned, Source};
use super::views::{Reporter, WithViews};
use crate::document::index::contents::Contents;
use crate::document::options::CollectionOptions;
use crate::document::sort::NaturalOrder;
use crate::document::vector::{Scoring, VectorField};
use crate::document::{DatabaseName, ValueModel};
use crate::error::{Error, Result};
use crate::state::{CappedOrder, CollectionView, Doc, Halt, InsertPosition, Pin, State, VectorReader};
use crate::storage::keys::{CollectionId, after_prefix};
use crate::storage::{Order, Screen, Screened};

/// A [`Source`] for a stored collection at a pinned revision.
pub struct Pinned {
    view: Arc<CollectionView>,
    indexes: Vec<Index>,
    model: ValueModel,
}

impl Pinned {
    pub fn new(view: CollectionView, model: ValueModel) -> Self {
        let indexes = view.indexes().iter().map(|index| Index::from(&**index));
        Pinned { indexes: indexes.collect(), view: Arc::new(view), model }
    }

    pub fn view(&self) -> &Arc<CollectionView> {
        &self.view
    }

    /// Splits the positions from the stored keys of entries, if they have some.
    fn decoded(&self, entries: impl Iterator<Item = Result<(Bytes, String), Halt>> + Send + 'static) -> Items<Entry> {
        let has_positions = self.natural_order() == NaturalOrder::ByInsertion;
        Box::new(entries.map(move |entry| {
            let (mut key, id) = entry.map_err(failed)?;
            let position = if has_positions { Some(InsertPosition::pop(&mut key).map_err(failed)?) } else { None };
            Ok(Entry { key, position, id })
        }))
    }
}

impl From<&crate::state::Index> for Index {
    fn from(index: &crate::state::Index) -> Self {
        Index {
            id: index.id.0,
            definition: index.definition.clone(),
            is_ready: index.is_ready(),
            multikey: index.multikey.clone(),
            contents: index.contents.unwrap_or(Contents::UNKNOWN).under(index.definition.collation()),
        }
    }
}

impl Source for Pinned {
    fn model(&self) -> ValueModel {
        self.model
    }

    fn indexes(&self) -> &[Index] {
        &self.indexes
    }

    fn primary_index(&self) -> Option<u64> {
        self.view.id()
    }

    fn exists(&self) -> bool {
        self.view.exists()
    }

    fn stored_view(&self) -> Option<&CollectionView> {
        Some(&*self.view)
    }

    fn options(&self) -> Option<&Arc<CollectionOptions>> {
        self.view.options()
    }

    fn natural_order(&self) -> NaturalOrder {
        self.view.natural_order()
    }

    fn position(&self, id: &str) -> Result<Option<InsertPosition>> {
        if self.natural_order() == NaturalOrder::ByInsertion {
            return self.view.position(id).map_err(failed);
        }
        let Some(capped) = self.capped_order() else { return Ok(None) };
        Ok(capped.position(id).map_err(failed)?.map(InsertPosition::in_capped))
    }

    fn last_position(&self, id: &str) -> Result<Option<InsertPosition>> {
        match self.position(id)? {
            None => self.view.position_before_delete(id).map_err(failed),
            position => Ok(position),
        }
    }

    fn by_position(&self, first: Option<InsertPosition>, order: Order) -> Items<Entry> {
        if let Some(capped) = self.capped_order() {
            return capped_entries(&capped, first, order).unwrap_or_else(|error| Box::new(std::iter::once(Err(error))));
        }

        let Some(index) = self.view.order_index() else { return Box::new(std::iter::empty()) };
        match (first.map(InsertPosition::to_bytes), order) {
            (None, _) => self.entries(index.0, &[], None, order),
            (Some(first), Order::Ascending) => self.entries(index.0, &first, None, order),
            (Some(first), Order::Descending) => self.entries(index.0, &[], after_prefix(&first).as_deref(), order),
        }
    }

    fn capped_order(&self) -> Option<CappedOrder> {
        self.view.capped_order()
    }

    fn count(&self) -> u64 {
        self.view.count()
    }

    fn announce(&self, documents: usize) {
        self.view.announce(documents);
    }

    fn gather(&self, ids: &[&str]) -> Result<()> {
        self.view.gather(ids).map_err(failed)
    }

    fn at_positions(&self, positions: &[u64], budget: &Budget) -> Result<Option<Vec<String>>> {
        self.view.ids_at(positions, &|| budget.step())
    }

    fn vectors(&self, field: &VectorField) -> Option<VectorReader> {
        self.view.vectors(field, self.model)
    }

    fn document(&self, id: &str) -> Result<Option<Bytes>> {
        self.view.document(id).map_err(failed)
    }

    fn documents(&self, from: Bound<&str>, to: Bound<&str>, order: Order) -> Items<Found> {
        let found = self.view.documents(from, to, order);
        Box::new(found.map(|doc| doc.map(|doc| Found { id: doc.id.into(), body: doc.body }).map_err(failed)))
    }

    fn screened(
        &self,
        from: Bound<&str>,
        to: Bound<&str>,
        order: Order,
        screen: Option<Screen>,
    ) -> Items<Screened<Positioned>> {
        let has_positions = self.natural_order() == NaturalOrder::ByInsertion;
        let positioned =
            move |doc: Doc<String>| (Found { id: doc.id, body: doc.body }, has_positions.then_some(doc.position));

        let items = self.view.documents(from, to, order).screened(screen);
        Box::new(items.map(move |item| Ok(item.map_err(failed)?.map(positioned))))
    }

    fn mean_bytes(&self) -> usize {
        self.view.mean_bytes()
    }

    fn count_entries(&self, index: u64, from: &[u8], to: Option<&[u8]>, budget: &Budget) -> Result<Option<u64>> {
        let mut total = 0;
        for count in self.view.entry_counts(CollectionId(index), from, to) {
            budget.check()?;
            let Some(count) = count.map_err(failed)? else { return Ok(None) };
            total += count;
        }
        Ok(Some(total))
    }

    fn first_entries(&self, index: u64, from: &[u8], to: Option<&[u8]>, order: Order) -> Items<Entry> {
        self.decoded(self.view.entries_in_chunks(CollectionId(index), from, to, order, Some(2)))
    }

    fn entries(&self, index: u64, from: &[u8], to: Option<&[u8]>, order: Order) -> Items<Entry> {
        self.decoded(self.view.entries(CollectionId(index), from, to, order))
    }
}

fn capped_entries(capped: &CappedOrder, first: Option<InsertPosition>, order: Order) -> Result<Items<Entry>> {
    let mut range = capped.retained().map_err(failed)?;
    match (first.map(InsertPosition::created), order) {
        (None, _) => {}
        (Some(first), Order::Ascending) => range.start = range.start.max(first),
        (Some(first), Order::Descending) => range.end = first.saturating_add(1),
    }

    Ok(Box::new(capped.ids(range, order).map(|entry| {
        let (number, id) = entry.map_err(failed)?;
        Ok(Entry { key: Bytes::new(), position: Some(InsertPosition::in_capped(number)), id })
    })))
}

type OpenCollection = Box<dyn Fn(&str) -> Arc<dyn Source> + Send + Sync>;

/// The collections of a database at one revision. Each is opened once.
pub struct Database {
    open: OpenCollection,
    reporter: Option<Arc<Reporter>>,
    scoring: Scoring,
    sources: Mutex<BTreeMap<SmolStr, Arc<dyn Source>>>,
    model: ValueModel,
}

impl Database {
    /// The collections that `open` returns, such as those of a transaction.
    pub fn new(model: ValueModel, open: impl Fn(&str) -> Arc<dyn Source> + Send + Sync + 'static) -> Self {
        Database { open: Box::new(open), reporter: None, scoring: Scoring::Native, sources: Mutex::default(), model }
    }

    /// The stored collections of `db` at the revision of `pin`.
    pub fn at(state: State, db: DatabaseName, pin: Pin, model: ValueModel) -> Self {
        Database::new(model, move |name| Arc::new(Pinned::new(state.collection_at(&db, name, &pin), model)))
    }

    /// Lets plans read statistics.
    #[must_use]
    pub fn with_reporter(self, reporter: Option<Arc<Reporter>>) -> Self {
        Database { reporter, ..self }
    }

    /// Sets the formulas for the scores of vector searches.
    #[must_use]
    pub fn with_scoring(self, scoring: Scoring) -> Self {
        Database { scoring, ..self }
    }

    /// Adds a collection that is computed when a query reads it, unless one of that name is stored.
    #[must_use]
    pub fn with_computed(
        self,
        name: &'static str,
        compute: impl Fn() -> MemoryCollection + Send + Sync + 'static,
    ) -> Self {
        let stored = self.open;
        let open = move |wanted: &str| -> Arc<dyn Source> {
            let source = stored(wanted);
            if wanted == name && !source.exists() { Arc::new(compute()) } else { source }
        };
        Database { open: Box::new(open), ..self }
    }

    /// Replaces one collection.
    #[must_use]
    pub fn with(mut self, collection: &str, source: Arc<dyn Source>) -> Self {
        self.sources.get_mut().insert(collection.into(), source);
        self
    }

    pub fn model(&self) -> ValueModel {
        self.model
    }

    /// A collection, which is empty if it does not exist.
    pub fn source(&self, collection: &str) -> Arc<dyn Source> {
        self.sources.lock().entry(collection.into()).or_insert_with(|| (self.open)(collection)).clone()
    }

    /// The same documents, for reads that a transaction does not validate at its commit.
    pub fn unobserved(self: &Arc<Self>) -> Arc<Database> {
        let database = self.clone();
        let open = move |name: &str| {
            let source = database.source(name);
            source.unobserved().unwrap_or(source)
        };
        Arc::new(Database {
            open: Box::new(open),
            reporter: self.reporter.clone(),
            sources: Mutex::default(),
            ..**self
        })
    }

    /// Runs plans on these collections.
    pub fn executor(self: &Arc<Self>, budget: Budget) -> Executor {
        let database = self.clone();
        self.executor_on(Arc::new(Sources(move |name: &str| Ok(database.source(name)))), budget)
    }

    /// Runs plans on the views of this database, and on `stored` for everything else.
    pub(super) fn executor_on(self: &Arc<Self>, stored: Arc<dyn Collections>, budget: Budget) -> Executor {
        let database = self.clone();
        let options_of = Arc::new(move |name: &str| database.source(name).options().cloned());
        let mut executor =
            Executor::new(Arc::new(WithViews::new(stored, options_of, self.reporter.clone(), self.scoring)), budget);
        executor.database = Some(self.clone());
        executor
    }

    pub fn is_view(&self, name: &str) -> bool {
        self.source(name).options().is_some_and(|options| options.view.is_some())
    }

    /// The cursor after `last`, which ends a page of `rows` results of a scan.
    pub fn cursor_after(&self, scan: &Scan, rows: usize, last: &Found) -> Result<Cursor> {
        if self.is_view(&scan.collection) {
            let earlier = scan.after.as_ref().and_then(Cursor::position).unwrap_or(0);
            return Ok(Cursor::at(earlier + (scan.offset + rows) as u64));
        }

        let source = self.source(&scan.collection);
        if source.natural_order() == NaturalOrder::Capped
            && scan.sort.is_natural()
            && !scan.filter.has_search()
            && let Some(position) = source.position(&last.id)?
        {
            return Ok(Cursor::at(position.created()));
        }
        Cursor::in_source(&*source, last, &scan.sort)
    }
}

fn failed(halt: Halt) -> Error {
    Error::internal(halt.to_string())
}
