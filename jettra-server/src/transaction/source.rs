//! A collection as a transaction sees it: as it was at its revision, with its own documents over that. What is read is noted,
//! and of a range no more than was looked at.

use std::collections::{BTreeMap, HashSet};
use std::iter::Peekable;
use std::ops::Bound;
use std::rc::Rc;

use bytes::Bytes;

use super::session::{Session, failed};
use super::work::{Place, Read};
use crate::error::Result;
use crate::query::Pinned;
use crate::query::source::{Entry, Found, Index, Items, Source};
use crate::random::to_hex;
use crate::state::CollectionView;
use crate::storage::Order;

/// A collection within a transaction.
pub(super) struct Within {
    noting: Rc<Noting>,
    stored: Pinned,
    own: BTreeMap<String, Option<Bytes>>,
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
    pub fn new(session: Rc<Session>, place: Place, view: CollectionView, own: BTreeMap<String, Option<Bytes>>) -> Self {
        let noting = Rc::new(Noting { session, place, mark: view.mark() });
        let stored = Pinned::new(view);
        let has_many = |index: &Index| {
            own.values().flatten().any(|body| index.definition.keys_of(body).is_ok_and(|keys| keys.len() > 1))
        };
        let index = |index: &Index| Index { is_multikey: index.is_multikey || has_many(index), ..index.clone() };
        let indexes = stored.indexes().iter().map(index).collect();
        Within { noting, stored, own, indexes }
    }
}

impl Source for Within {
    fn indexes(&self) -> &[Index] {
        &self.indexes
    }

    fn count(&self) -> u64 {
        // Where there is no room left for it, committing fails.
        self.noting.note(Read::Ids((String::new(), None))).ok();
        let stored = |id: &String| self.stored.document(id).is_ok_and(|document| document.is_some());
        let (mut more, mut fewer) = (0, 0);
        for (id, body) in &self.own {
            match (stored(id), body.is_some()) {
                (false, true) => more += 1,
                (true, false) => fewer += 1,
                _ => {}
            }
        }
        self.stored.count() + more - fewer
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
        let own = (!from_is_behind(from, to)).then(|| self.own.range::<str, _>((from, to)));
        let own =
            own.into_iter().flatten().filter_map(|(id, body)| Some(Found { id: id.clone(), body: body.clone()? }));
        let own: Vec<Found> = own.collect();
        let range = (lower(from), upper(to));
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
        let hidden: HashSet<String> = self.own.keys().cloned().collect();
        let stored = stored.filter(move |found| !found.as_ref().is_ok_and(|found| hidden.contains(&found.id)));
        merged(stored, own, order, |found| (Bytes::new(), found.id.clone()))
    }

    fn entries(&self, index: u64, from: &[u8], to: Option<&[u8]>, order: Order) -> Items<'static, Entry> {
        let definition = self.indexes.iter().find(|known| known.id == index).map(|known| &known.definition);
        let mut own = Vec::new();
        for (id, body) in &self.own {
            let Some((body, definition)) = body.as_ref().zip(definition) else { continue };
            let keys = definition.keys_of(body).unwrap_or_default();
            let inside = keys.into_iter().filter(|key| &key[..] >= from && to.is_none_or(|to| &key[..] < to));
            own.extend(inside.map(|key| Entry { key: key.into(), id: id.clone() }));
        }
        own.sort_by(|a, b| (&a.key, &a.id).cmp(&(&b.key, &b.id)));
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
        let hidden: HashSet<String> = self.own.keys().cloned().collect();
        // Who leaves the range has changed: that is seen by its revision.
        let (noting, view) = (Rc::clone(&self.noting), Rc::clone(self.stored.view()));
        let stored = stored.filter_map(move |entry| {
            let look = |entry: Entry| {
                if hidden.contains(&entry.id) {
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

/// `BTreeMap::range` does not take a range that ends before it begins.
fn from_is_behind(from: Bound<&str>, to: Bound<&str>) -> bool {
    let text = |bound| match bound {
        Bound::Included(text) | Bound::Excluded(text) => Some(text),
        Bound::Unbounded => None,
    };
    let is_open = matches!((from, to), (Bound::Excluded(_), _) | (_, Bound::Excluded(_)));
    text(from).zip(text(to)).is_some_and(|(from, to)| from > to || (from == to && is_open))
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
    mut own: Vec<T>,
    order: Order,
    place: fn(&T) -> (Bytes, String),
) -> Items<'static, T> {
    if order == Order::Descending {
        own.reverse();
    }
    Box::new(Merged { stored: stored.peekable(), own: own.into_iter().peekable(), order, place })
}

struct Merged<T, S: Iterator<Item = Result<T>>> {
    stored: Peekable<S>,
    own: Peekable<std::vec::IntoIter<T>>,
    order: Order,
    place: fn(&T) -> (Bytes, String),
}

impl<T, S: Iterator<Item = Result<T>>> Iterator for Merged<T, S> {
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
