//! A collection as a transaction sees it: as it was at its revision, with its own documents over that. What is read is noted,
//! and of a range no more than was looked at.

use std::iter::Peekable;
use std::ops::Bound;
use std::rc::Rc;
use std::sync::Arc;

use bytes::Bytes;

use super::session::{Session, failed};
use super::work::Read;
use super::writes::{Documents, Place};
use crate::document::ValueModel;
use crate::error::Result;
use crate::feature;
use crate::query::Pinned;
use crate::query::source::{Entry, Found, Index, Items, Source};
use crate::state::CollectionView;
use crate::storage::Order;
use crate::sys::random::to_hex;

impl Session {
    /// A collection as it is for the transaction; what is read of it is noted.
    pub fn source(self: &Rc<Self>, place: &Place, model: ValueModel) -> Rc<dyn Source> {
        let view = self.state.collection_at(&place.0, place.1.as_str(), &self.pin);
        // What the system keeps of itself changes all the time, and cannot be written here.
        if place.0.is_system() {
            return Rc::new(Pinned::new(view, model));
        }
        Rc::new(Within::new(Rc::clone(self), place.clone(), view, model))
    }
}

/// A collection within a transaction.
struct Within {
    noting: Rc<Noting>,
    stored: Pinned,
    own: Arc<Documents>,
    indexes: Vec<Index>,
}

/// Where what is read is noted.
struct Noting {
    session: Rc<Session>,
    place: Place,
    mark: String,
}

impl Noting {
    fn note(&self, read: Read) -> Result<()> {
        self.session.work.borrow_mut().read(&self.place, || self.mark.clone(), read)
    }

    fn document(&self, id: &str, rev: u64) -> Result<()> {
        self.note(Read::Document(id.to_owned(), rev))
    }
}

impl Within {
    pub fn new(session: Rc<Session>, place: Place, view: CollectionView, model: ValueModel) -> Self {
        let noting = Rc::new(Noting { session, place, mark: view.mark() });
        let stored = Pinned::new(view, model);
        let mut work = noting.session.work.borrow_mut();
        let index = |index: &Index| Index {
            is_multikey: index.is_multikey || work.writes.is_multikey(&noting.place, index),
            ..index.clone()
        };
        let indexes = stored.indexes().iter().map(index).collect();
        let own = work.writes.documents(&noting.place);
        drop(work);
        Within { noting, stored, own, indexes }
    }
}

impl Source for Within {
    fn model(&self) -> ValueModel {
        self.stored.model()
    }

    fn indexes(&self) -> &[Index] {
        &self.indexes
    }

    fn tracks_reads(&self) -> bool {
        true
    }

    /// Where there is no room left to record it, committing fails.
    fn assume_single_key(&self, index: u64, otherwise: &[(Vec<u8>, Option<Vec<u8>>)]) {
        if self.noting.session.state.feature_level() >= feature::MULTIKEY_CONFLICTS {
            self.noting.note(Read::SingleKey(index)).ok();
            return;
        }
        // `apply` cannot check the assumption, so validate the wider ranges, without reading them.
        for (from, to) in otherwise {
            self.noting.note(Read::Keys(index, (to_hex(from), to.as_deref().map(to_hex)))).ok();
        }
    }

    fn count(&self) -> u64 {
        // Where there is no room left for it, committing fails.
        self.noting.note(Read::Ids((String::new(), None))).ok();
        let is_stored = |id: &str| self.stored.document(id).is_ok_and(|document| document.is_some());
        let change = self.noting.session.work.borrow_mut().writes.count_change(&self.noting.place, is_stored);
        self.stored.count().saturating_add_signed(change)
    }

    /// Nothing is noted: how many there are decides no answer.
    fn about(&self) -> u64 {
        self.stored.count()
    }

    fn document(&self, id: &str) -> Result<Option<Bytes>> {
        if let Some(own) = self.own.get(id) {
            return Ok(own.clone());
        }
        let found = self.stored.view().document_with_rev(id).map_err(failed)?;
        self.noting.document(id, found.as_ref().map_or(0, |(rev, _)| *rev))?;
        Ok(found.map(|(_, body)| body))
    }

    fn documents(&self, from: Bound<&str>, to: Bound<&str>, order: Order) -> Items<'static, Found> {
        let range = (lower(from), upper(to));
        let documents = Arc::clone(&self.own);
        let own = walk(range.clone(), order, move |bounds| {
            let saved = documents.range::<String, _>(bounds);
            let saved = saved.filter_map(|(id, body)| Some((id.clone(), body.clone()?)));
            first(saved, order)
        });
        let own = own.map(|(id, body)| Found { id, body });
        let noting = Rc::clone(&self.noting);
        let note = move |last: Option<&Found>| {
            let last = last.map(|found| found.id.clone());
            let range = match (last, order) {
                (None, _) => range.clone(),
                (Some(last), Order::Ascending) => (range.0.clone(), Some(format!("{last}\0"))),
                (Some(last), Order::Descending) => (last, range.1.clone()),
            };
            noting.note(Read::Ids(range))
        };
        let stored = Looked::new(self.stored.documents(from, to, order), note);
        let hidden = Arc::clone(&self.own);
        let stored = stored.filter(move |found| !found.as_ref().is_ok_and(|found| hidden.contains_key(&found.id)));
        merged(stored, own, order, |found| (Bytes::new(), found.id.clone()))
    }

    fn entries(&self, index: u64, from: &[u8], to: Option<&[u8]>, order: Order) -> Items<'static, Entry> {
        let known = self.indexes.iter().find(|known| known.id == index);
        let entries = known.map(|index| self.noting.session.work.borrow_mut().own_entries(&self.noting.place, index));
        let entries = entries.unwrap_or_default();
        let at = |key: &[u8]| (Bytes::copy_from_slice(key), String::new());
        let own = walk((at(from), to.map(at)), order, move |bounds| {
            first(entries.range::<(Bytes, String), _>(bounds), order).map(|entry| (entry.clone(), ()))
        });
        let own = own.map(|((key, id), ())| Entry { key, id });
        let (from_key, to_key) = (from.to_vec(), to.map(<[u8]>::to_vec));
        let noting = Rc::clone(&self.noting);
        let note = move |last: Option<&Entry>| {
            let (mut from, mut to) = (&from_key[..], to_key.as_deref());
            let behind = last.map(|entry| [&entry.key[..], &[0]].concat());
            match order {
                Order::Ascending => to = behind.as_deref().or(to),
                Order::Descending => from = last.map_or(from, |entry| &entry.key[..]),
            }
            noting.note(Read::Keys(index, (to_hex(from), to.map(to_hex))))
        };
        let stored = Looked::new(self.stored.entries(index, from, to, order), note);
        let hidden = Arc::clone(&self.own);
        // Who leaves the range has changed: that is seen by its revision.
        let (noting, view) = (Rc::clone(&self.noting), Rc::clone(self.stored.view()));
        let stored = stored.filter_map(move |entry| {
            let look = |entry: Entry| {
                if hidden.contains_key(&entry.id) {
                    return Ok(None);
                }
                let found = view.document_with_rev(&entry.id).map_err(failed)?;
                noting.document(&entry.id, found.map_or(0, |(rev, _)| rev))?;
                Ok(Some(entry))
            };
            entry.and_then(look).transpose()
        });
        merged(stored, own, order, |entry| (entry.key.clone(), entry.id.clone()))
    }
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

/// The first id of a range.
fn lower(bound: Bound<&str>) -> String {
    match bound {
        Bound::Included(id) => id.to_owned(),
        Bound::Excluded(id) => format!("{id}\0"),
        Bound::Unbounded => String::new(),
    }
}

/// The first id behind a range.
fn upper(bound: Bound<&str>) -> Option<String> {
    match bound {
        Bound::Included(id) => Some(format!("{id}\0")),
        Bound::Excluded(id) => Some(id.to_owned()),
        Bound::Unbounded => None,
    }
}

/// Items of a range, which notes in the end how far it was looked at.
struct Looked<T: Clone, N: Fn(Option<&T>) -> Result<()>> {
    items: Items<'static, T>,
    last: Option<T>,
    has_begun: bool,
    note: N,
    is_noted: bool,
}

impl<T: Clone, N: Fn(Option<&T>) -> Result<()>> Looked<T, N> {
    fn new(items: Items<'static, T>, note: N) -> Self {
        Looked { items, last: None, has_begun: false, note, is_noted: false }
    }
}

impl<T: Clone, N: Fn(Option<&T>) -> Result<()>> Iterator for Looked<T, N> {
    type Item = Result<T>;

    fn next(&mut self) -> Option<Self::Item> {
        self.has_begun = true;
        match self.items.next() {
            Some(Ok(item)) => {
                self.last = Some(item.clone());
                Some(Ok(item))
            }
            Some(Err(error)) => Some(Err(error)),
            None if self.is_noted => None,
            None => {
                self.is_noted = true;
                (self.note)(None).err().map(Err)
            }
        }
    }
}

impl<T: Clone, N: Fn(Option<&T>) -> Result<()>> Drop for Looked<T, N> {
    fn drop(&mut self) {
        if self.has_begun && !self.is_noted {
            // Nobody can be told here. Where there is no room left for it, committing fails.
            (self.note)(self.last.as_ref()).ok();
        }
    }
}

/// Stored items and own ones in one order.
fn merged<T: 'static>(
    stored: impl Iterator<Item = Result<T>> + 'static,
    own: impl Iterator<Item = T> + 'static,
    order: Order,
    place: fn(&T) -> (Bytes, String),
) -> Items<'static, T> {
    Box::new(Merged { stored: stored.peekable(), own: own.peekable(), order, place })
}

struct Merged<T, S: Iterator<Item = Result<T>>, O: Iterator<Item = T>> {
    stored: Peekable<S>,
    own: Peekable<O>,
    order: Order,
    place: fn(&T) -> (Bytes, String),
}

impl<T, S: Iterator<Item = Result<T>>, O: Iterator<Item = T>> Iterator for Merged<T, S, O> {
    type Item = Result<T>;

    fn next(&mut self) -> Option<Self::Item> {
        let Some(own) = self.own.peek() else { return self.stored.next() };
        let own_first = match self.stored.peek() {
            None => true,
            Some(Err(_)) => false,
            Some(Ok(stored)) => {
                let is_before = (self.place)(own) < (self.place)(stored);
                is_before == (self.order == Order::Ascending)
            }
        };
        if own_first { self.own.next().map(Ok) } else { self.stored.next() }
    }
}
