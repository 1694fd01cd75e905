//! The state as queries read it: collections at a pinned revision, and the few that are laid over it.

use std::collections::BTreeMap;
use std::ops::Bound;
use std::sync::Arc;

use bytes::Bytes;
use parking_lot::Mutex;

use super::exec::{Executor, Sources};
use super::memory::Budget;
use super::source::{Entry, Found, Index, Items, Source};
use crate::document::index_contents::Contents;
use crate::document::{DatabaseName, ValueModel};
use crate::error::{Error, Result};
use crate::state::{CollectionView, Halt, Pin, State};
use crate::storage::Order;
use crate::storage::keys::CollectionId;

/// A collection at a pinned revision.
pub struct Pinned {
    view: Arc<CollectionView>,
    indexes: Vec<Index>,
    model: ValueModel,
}

impl Pinned {
    /// What `view` shows.
    pub fn new(view: CollectionView, model: ValueModel) -> Self {
        let indexes = view.indexes().iter().map(|index| Index::from(&**index));
        Pinned { indexes: indexes.collect(), view: Arc::new(view), model }
    }

    /// What it shows.
    pub fn view(&self) -> &Arc<CollectionView> {
        &self.view
    }
}

impl From<&crate::state::Index> for Index {
    fn from(index: &crate::state::Index) -> Self {
        Index {
            id: index.id.0,
            definition: index.definition.clone(),
            is_ready: index.is_ready(),
            is_multikey: index.is_multikey,
            contents: index.contents.unwrap_or(Contents::UNKNOWN),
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

    fn count(&self) -> u64 {
        self.view.count()
    }

    fn announce(&self, documents: usize) {
        self.view.announce(documents);
    }

    fn at_positions(&self, positions: &[u64], budget: &Budget) -> Result<Option<Vec<String>>> {
        self.view.ids_at(positions, &|| budget.step())
    }

    fn document(&self, id: &str) -> Result<Option<Bytes>> {
        self.view.document(id).map_err(failed)
    }

    fn documents(&self, from: Bound<&str>, to: Bound<&str>, order: Order) -> Items<Found> {
        let found = self.view.documents(from, to, order);
        Box::new(found.map(|doc| doc.map(|doc| Found { id: doc.id.into(), body: doc.body }).map_err(failed)))
    }

    fn entries(&self, index: u64, from: &[u8], to: Option<&[u8]>, order: Order) -> Items<Entry> {
        let entries = self.view.entries(CollectionId(index), from, to, order);
        Box::new(entries.map(|entry| entry.map(|(key, id)| Entry { key, id }).map_err(failed)))
    }
}

type OpenCollection = Box<dyn Fn(&str) -> Arc<dyn Source> + Send + Sync>;

/// The collections of a database at one revision. Each is opened once.
pub struct Database {
    open: OpenCollection,
    sources: Mutex<BTreeMap<String, Arc<dyn Source>>>,
    model: ValueModel,
}

impl Database {
    /// The collections that `open` returns, such as those of a transaction.
    pub fn new(model: ValueModel, open: impl Fn(&str) -> Arc<dyn Source> + Send + Sync + 'static) -> Self {
        Database { open: Box::new(open), sources: Mutex::default(), model }
    }

    /// The stored collections of `db` at the revision of `pin`.
    pub fn at(state: State, db: DatabaseName, pin: Pin, model: ValueModel) -> Self {
        Database::new(model, move |name| Arc::new(Pinned::new(state.collection_at(&db, name, &pin), model)))
    }

    /// Replaces one collection.
    #[must_use]
    pub fn with(mut self, collection: &str, source: Arc<dyn Source>) -> Self {
        self.sources.get_mut().insert(collection.to_owned(), source);
        self
    }

    pub fn model(&self) -> ValueModel {
        self.model
    }

    /// A collection, which is empty if it does not exist.
    pub fn source(&self, collection: &str) -> Arc<dyn Source> {
        self.sources.lock().entry(collection.to_owned()).or_insert_with(|| (self.open)(collection)).clone()
    }

    /// Runs plans on these collections.
    pub fn executor(self: &Arc<Self>, budget: Budget) -> Executor {
        let database = self.clone();
        Executor { collections: Arc::new(Sources(move |name: &str| Ok(database.source(name)))), budget }
    }
}

fn failed(halt: Halt) -> Error {
    Error::internal(halt.to_string())
}
