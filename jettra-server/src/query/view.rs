//! The state as queries read it: collections at a pinned revision, and the few that are laid over it.

use std::cell::RefCell;
use std::collections::BTreeMap;
use std::ops::Bound;
use std::rc::Rc;

use bytes::Bytes;

use super::collections::{Access, Collections, Documents};
use super::source::{Entry, Found, Index, Items, Source};
use super::{Budget, Find, find};
use crate::document::{DatabaseName, Filter, Sort, ValueModel};
use crate::error::{Error, Result};
use crate::state::{CollectionView, Halt, Pin, State};
use crate::storage::Order;
use crate::storage::keys::CollectionId;

/// A collection at a pinned revision.
pub struct Pinned {
    view: Rc<CollectionView>,
    indexes: Vec<Index>,
    model: ValueModel,
}

impl Pinned {
    /// What `view` shows.
    pub fn new(view: CollectionView, model: ValueModel) -> Self {
        let indexes = view.indexes().iter().map(|index| Index::from(&**index));
        Pinned { indexes: indexes.collect(), view: Rc::new(view), model }
    }

    /// What it shows.
    pub fn view(&self) -> &Rc<CollectionView> {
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

    fn document(&self, id: &str) -> Result<Option<Bytes>> {
        self.view.document(id).map_err(failed)
    }

    fn documents(&self, from: Bound<&str>, to: Bound<&str>, order: Order) -> Items<'static, Found> {
        let found = self.view.documents(from, to, order);
        Box::new(found.map(|doc| doc.map(|doc| Found { id: doc.id.into(), body: doc.body }).map_err(failed)))
    }

    fn entries(&self, index: u64, from: &[u8], to: Option<&[u8]>, order: Order) -> Items<'static, Entry> {
        let entries = self.view.entries(CollectionId(index), from, to, order);
        Box::new(entries.map(|entry| entry.map(|(key, id)| Entry { key, id }).map_err(failed)))
    }
}

/// A few documents that are in memory.
pub struct Held {
    documents: BTreeMap<String, Bytes>,
    model: ValueModel,
}

impl Held {
    /// These documents, by id.
    pub fn new(documents: impl IntoIterator<Item = (String, Bytes)>, model: ValueModel) -> Self {
        Held { documents: documents.into_iter().collect(), model }
    }
}

impl Source for Held {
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

    fn documents(&self, from: Bound<&str>, to: Bound<&str>, order: Order) -> Items<'static, Found> {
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

    fn entries(&self, _: u64, _: &[u8], _: Option<&[u8]>, _: Order) -> Items<'static, Entry> {
        Box::new(std::iter::empty())
    }
}

/// Gives a collection as somebody sees it.
pub type Seen = Box<dyn Fn(&str) -> Rc<dyn Source>>;

/// The collections of a database at a pinned revision, for pipelines and statements.
pub struct Database {
    state: State,
    db: DatabaseName,
    pin: Pin,
    /// Collections whose documents are not those of the state.
    member_overlay: BTreeMap<String, Rc<dyn Source>>,
    /// How all others are seen, where that is not as they are stored.
    seen: Option<Seen>,
    sources: RefCell<BTreeMap<String, Rc<dyn Source>>>,
    model: ValueModel,
}

impl Database {
    /// What `db` held when `pin` was taken.
    pub fn new(state: State, db: DatabaseName, pin: Pin, model: ValueModel) -> Self {
        Database { state, db, pin, member_overlay: BTreeMap::new(), seen: None, sources: RefCell::default(), model }
    }

    /// The value model of the database.
    pub fn model(&self) -> ValueModel {
        self.model
    }

    /// The same with other documents in one collection.
    #[must_use]
    pub fn with(mut self, collection: &str, source: Rc<dyn Source>) -> Self {
        self.member_overlay.insert(collection.to_owned(), source);
        self
    }

    /// The same as somebody sees it who has changed it for himself.
    #[must_use]
    pub fn seen(self, seen: Seen) -> Self {
        Database { seen: Some(seen), ..self }
    }

    /// One of its collections; an empty one where it is not there.
    pub fn source(&self, collection: &str) -> Rc<dyn Source> {
        if let Some(source) = self.member_overlay.get(collection) {
            return Rc::clone(source);
        }
        let view = || match &self.seen {
            Some(seen) => seen(collection),
            None => Rc::new(Pinned::new(self.state.collection_at(&self.db, collection, &self.pin), self.model)),
        };
        Rc::clone(self.sources.borrow_mut().entry(collection.to_owned()).or_insert_with(view))
    }
}

impl Database {
    fn some<'a>(
        &self,
        collection: &str,
        filter: &Filter,
        sort: &Sort,
        limit: Option<usize>,
        budget: &'a Budget<'a>,
    ) -> Result<Documents<'a>> {
        documents(self.source(collection), &Find { limit, ..Find::of(filter, sort) }, budget)
    }
}

fn documents<'a>(source: Rc<dyn Source>, query: &Find<'_>, budget: &'a Budget<'a>) -> Result<Documents<'a>> {
    Ok(Box::new(find(source, query, budget)?.map(|found| found.map(|found| found.body))))
}

/// Collections that a function opens by name, such as those of a transaction.
pub struct Sources<F>(pub F);

impl<F: Fn(&str) -> Result<Rc<dyn Source>>> Collections for Sources<F> {
    fn find<'a>(
        &'a self,
        collection: &str,
        filter: &Filter,
        sort: &Sort,
        budget: &'a Budget<'a>,
    ) -> Result<Documents<'a>> {
        documents((self.0)(collection)?, &Find::of(filter, sort), budget)
    }

    fn access(&self, collection: &str, filter: &Filter, sort: &Sort) -> Result<Access> {
        super::plan::access(&*(self.0)(collection)?, filter, sort)
    }
}

impl Collections for Database {
    fn find<'a>(
        &'a self,
        collection: &str,
        filter: &Filter,
        sort: &Sort,
        budget: &'a Budget<'a>,
    ) -> Result<Documents<'a>> {
        self.some(collection, filter, sort, None, budget)
    }

    fn access(&self, collection: &str, filter: &Filter, sort: &Sort) -> Result<Access> {
        super::plan::access(&*self.source(collection), filter, sort)
    }

    fn find_first<'a>(
        &'a self,
        collection: &str,
        filter: &Filter,
        sort: &Sort,
        first: usize,
        budget: &'a Budget<'a>,
    ) -> Result<Documents<'a>> {
        self.some(collection, filter, sort, Some(first), budget)
    }
}

fn failed(halt: Halt) -> Error {
    Error::internal(halt.to_string())
}
