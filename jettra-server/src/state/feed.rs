//! The change feed: tells the readers of the change log when, and in which revisions, their collections have changed.
//!
//! The writer looks up the collections of each run and wakes only their subscribers. All others advance their position
//! without reading the log. The feed holds no changes, so a subscriber that it forgets only has more of the log to read.

use std::collections::{BTreeMap, BTreeSet, HashMap};
use std::ops::Bound;
use std::sync::Arc;
use std::task::{Poll, Waker};

use bytes::Bytes;
use jettra_client::wire::Position;
use parking_lot::Mutex;

use super::model::{ALL_DATABASES, Changed};
use crate::document::names::SYSTEM_DATABASE;
use crate::storage::{Batch, keys};

/// A subscriber is forgotten after it has ignored this many runs, so that abandoned cursors do not slow the writer.
const MAX_IGNORED_RUNS: u32 = 1_024;

/// The watched names.
#[derive(Debug, Clone, PartialEq, Eq, PartialOrd, Ord)]
pub struct Scope {
    /// One database, or [`ALL_DATABASES`], which excludes `_system`.
    pub db: String,
    /// One collection, or all of the database.
    pub col: Option<String>,
}

impl Scope {
    /// The values of [`Scope::db`] that cover a database.
    pub fn database_keys(db: &str) -> impl Iterator<Item = &str> {
        std::iter::once(db).chain((db != SYSTEM_DATABASE).then_some(ALL_DATABASES))
    }

    pub fn covers_database(&self, db: &str) -> bool {
        Scope::database_keys(db).any(|key| key == self.db)
    }

    pub fn covers(&self, db: &str, col: &str) -> bool {
        self.covers_database(db) && self.col.as_deref().is_none_or(|own| own == col)
    }

    fn collection_key(&self) -> &str {
        self.col.as_deref().unwrap_or(ALL_COLLECTIONS)
    }
}

/// Stands for a whole database. No collection has this name.
const ALL_COLLECTIONS: &str = "";

/// The part of the change log that a subscriber has not read.
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub enum Unread {
    /// Its scopes have no further change up to this position.
    Nothing { through: Position },
    /// Its next changes, if there are any, follow `after` and end with revision `upto`.
    Range { after: Position, upto: u64 },
}

/// The subscribers of one state.
#[derive(Default)]
pub struct ChangeFeed(Mutex<Registry>);

#[derive(Default)]
struct Registry {
    /// Subscribers know of all changes up to this revision.
    published: u64,
    subscribers: BTreeMap<u64, Subscriber>,
    /// The ids of the subscribers, by database and collection.
    by_name: HashMap<String, HashMap<String, BTreeSet<u64>>>,
    last_id: u64,
    is_closed: bool,
}

#[derive(Default)]
struct Subscriber {
    scopes: BTreeSet<Scope>,
    /// No published change of its scopes follows this revision.
    last_change: u64,
    /// Its scopes have no change after the first of these revisions and up to the second.
    gap: (u64, u64),
    /// Whether it has read up to `last_change`.
    is_current: bool,
    ignored_runs: u32,
    is_signaled: bool,
    waker: Option<Waker>,
}

impl Subscriber {
    fn signal(&mut self) -> Option<Waker> {
        self.is_signaled = true;
        self.waker.take()
    }
}

/// One change record for each stretch of a batch that affects the same collection.
pub(super) fn distinct_records(batch: &Batch) -> Vec<Bytes> {
    let changes = batch.range(Bound::Included(&[keys::CHANGES][..]), Bound::Excluded(&[keys::CHANGES + 1][..]));
    let mut records = Vec::new();
    let mut previous = None;
    for record in changes.filter_map(|(_, write)| write.value()) {
        let names = Changed::only_collection(record);
        if names.is_none() || names != previous {
            records.push(record.clone());
        }
        previous = names;
    }
    records
}

impl ChangeFeed {
    pub(super) fn at(rev: u64) -> Arc<Self> {
        Arc::new(ChangeFeed(Mutex::new(Registry { published: rev, ..Registry::default() })))
    }

    /// Announces the run that ends with `rev`, once it is readable. If users have changed, all subscribers wake up to
    /// check their permission.
    pub(super) fn publish(&self, rev: u64, records: &[Bytes], have_users_changed: bool) {
        let mut registry = self.0.lock();
        let previous = std::mem::replace(&mut registry.published, rev);
        let mut wakers = Vec::new();

        for id in registry.subscribers_of(records) {
            let Some(subscriber) = registry.subscribers.get_mut(&id) else { continue };
            if std::mem::take(&mut subscriber.is_current) {
                subscriber.gap = (subscriber.last_change, previous);
            }
            subscriber.last_change = rev;
            subscriber.ignored_runs += 1;
            wakers.extend(subscriber.signal());
            if subscriber.ignored_runs > MAX_IGNORED_RUNS {
                registry.remove(id);
            }
        }
        if have_users_changed {
            wakers.extend(registry.subscribers.values_mut().filter_map(Subscriber::signal));
        }

        drop(registry);
        wakers.into_iter().for_each(Waker::wake);
    }

    /// Wakes all subscribers after a snapshot has replaced the state, so that they move to the new feed.
    pub fn close(&self) {
        let mut registry = self.0.lock();
        registry.is_closed = true;
        registry.subscribers.values_mut().filter_map(Subscriber::signal).for_each(Waker::wake);
    }
}

impl Registry {
    fn subscribers_of(&self, records: &[Bytes]) -> Vec<u64> {
        let mut watched = BTreeSet::new();
        let mut ids = Vec::new();
        let names = records.iter().flat_map(|record| Changed::collections(record));
        for (db, col) in names.flat_map(|(db, col)| Scope::database_keys(db).map(move |db| (db, col))) {
            let Some(collections) = self.by_name.get(db) else { continue };
            for key in [col, ALL_COLLECTIONS] {
                ids.extend(collections.get(key).filter(|_| watched.insert((db, key))).into_iter().flatten().copied());
            }
        }
        ids.sort_unstable();
        ids.dedup();
        ids
    }

    fn add_scope(&mut self, id: u64, scope: &Scope) {
        let Some(subscriber) = self.subscribers.get_mut(&id) else { return };
        subscriber.scopes.insert(scope.clone());
        let collections = self.by_name.entry(scope.db.clone()).or_default();
        collections.entry(scope.collection_key().to_owned()).or_default().insert(id);
    }

    fn remove_scope(&mut self, id: u64, scope: &Scope) {
        if let Some(subscriber) = self.subscribers.get_mut(&id) {
            subscriber.scopes.remove(scope);
        }

        let Some(collections) = self.by_name.get_mut(&scope.db) else { return };
        if collections.get_mut(scope.collection_key()).is_some_and(|ids| ids.remove(&id) && ids.is_empty()) {
            collections.remove(scope.collection_key());
        }
        if collections.is_empty() {
            self.by_name.remove(&scope.db);
        }
    }

    fn remove(&mut self, id: u64) {
        let Some(subscriber) = self.subscribers.remove(&id) else { return };
        subscriber.scopes.iter().for_each(|scope| self.remove_scope(id, scope));
    }
}

/// One reader's interest in some scopes. It registers on its first use, and again if the feed has forgotten it.
#[derive(Default)]
pub struct Subscription {
    scopes: BTreeSet<Scope>,
    feed: Arc<ChangeFeed>,
    id: u64,
}

impl Subscription {
    /// Adds a scope. The caller must read its changes up to the revision that is applied after this call.
    pub fn add(&mut self, scope: Scope) {
        self.feed.0.lock().add_scope(self.id, &scope);
        self.scopes.insert(scope);
    }

    pub fn remove(&mut self, scope: &Scope) {
        self.feed.0.lock().remove_scope(self.id, scope);
        self.scopes.remove(scope);
    }

    /// The part of the log after `after` that must be read. `feed` is that of the current state.
    pub fn unread(&mut self, feed: &Arc<ChangeFeed>, after: Position) -> Unread {
        loop {
            if Arc::ptr_eq(&self.feed, feed)
                && let Some(unread) = self.unread_if_registered(after)
            {
                return unread;
            }
            self.register(feed);
        }
    }

    /// Like [`Self::unread`], for the feed that was used last.
    pub fn unread_if_registered(&self, after: Position) -> Option<Unread> {
        let registry = &mut *self.feed.0.lock();
        let subscriber = registry.subscribers.get_mut(&self.id)?;
        subscriber.ignored_runs = 0;
        subscriber.is_current = after >= Position::after(subscriber.last_change);
        if subscriber.is_current {
            return Some(Unread::Nothing { through: after.max(Position::after(registry.published)) });
        }

        let (gap_start, gap_end) = subscriber.gap;
        let after = if after >= Position::after(gap_start) { after.max(Position::after(gap_end)) } else { after };
        Some(Unread::Range { after, upto: subscriber.last_change })
    }

    fn register(&mut self, feed: &Arc<ChangeFeed>) {
        self.feed.0.lock().remove(self.id);
        self.feed = Arc::clone(feed);

        let registry = &mut *feed.0.lock();
        registry.last_id += 1;
        self.id = registry.last_id;
        registry.subscribers.insert(self.id, Subscriber { last_change: registry.published, ..Subscriber::default() });
        self.scopes.iter().for_each(|scope| registry.add_scope(self.id, scope));
    }

    /// Completes when [`Self::unread`] should be called again. Only one task may wait.
    pub fn changed(&self) -> impl Future<Output = ()> + use<> {
        let feed = Arc::clone(&self.feed);
        let id = self.id;
        std::future::poll_fn(move |task| {
            let registry = &mut *feed.0.lock();
            let Some(subscriber) = registry.subscribers.get_mut(&id) else { return Poll::Ready(()) };
            if std::mem::take(&mut subscriber.is_signaled) || registry.is_closed {
                return Poll::Ready(());
            }
            subscriber.waker = Some(task.waker().clone());
            Poll::Pending
        })
    }
}

impl Drop for Subscription {
    fn drop(&mut self) {
        self.feed.0.lock().remove(self.id);
    }
}
