//! Reads and encodes the newest changes once for all watchers.
//!
//! One task subscribes to the state's change feed for all watched scopes. Each watcher has a bounded queue of shared
//! events. If the queue overflows, the watcher reads the log itself until it has caught up.
//!
//! A watcher joins under the lock under which the task selects the revisions and scopes of its next read. The watcher
//! reads up to the revision that is applied at that moment, and the task delivers everything later.

use std::collections::{BTreeMap, BTreeSet, VecDeque};
use std::sync::Arc;

use bytes::Bytes;
use jettra_client::wire::Position;
use parking_lot::Mutex;
use tokio::sync::Notify;

use super::memory::{Memory, Step};
use crate::cluster::{Cluster, Stop};
use crate::document::ValueModel;
use crate::error::Result;
use crate::service::watch::change_selection::{Selection, Users};
use crate::state::{Changed, ChangesLimit, Scope, State, Subscription, Unread};
use crate::sys::supervise::DropGuard;
use crate::sys::task;

/// The maximum number of events in a subscriber's queue.
const MAX_QUEUED_EVENTS: usize = 1024;
/// The maximum size of a subscriber's queue, unless it holds a single event. Queues share the memory of their events.
const MAX_QUEUED_BYTES: usize = 1 << 20;

/// The amount of the change log that is read per step.
const READ_LIMIT: ChangesLimit = ChangesLimit { records: 1024, bytes: 1 << 20 };

/// The union of the watched scopes, by database.
#[derive(Debug, Default)]
struct Interest(BTreeMap<String, Collections>);

/// The watched collections of one database.
#[derive(Debug, Default)]
struct Collections {
    all: bool,
    names: BTreeSet<String>,
}

impl Interest {
    fn covers(&self, db: &str, col: &str) -> bool {
        Scope::database_keys(db).filter_map(|key| self.0.get(key)).any(|cols| cols.all || cols.names.contains(col))
    }
}

/// An encoded change. Clones share the text.
#[derive(Debug, Clone)]
pub(super) struct Event {
    pub position: Position,
    pub text: Bytes,
    /// The value model of the changed document.
    pub model: ValueModel,
}

impl Event {
    pub fn new(changed: &Changed, text: Bytes) -> Event {
        Event { position: changed.position, text, model: changed.model() }
    }
}

/// The result of polling a subscriber's queue.
pub(super) enum Taken {
    /// The queued events, in order.
    Changes(VecDeque<Event>),
    /// No watched collection has changed up to this revision.
    Nothing {
        /// The revision.
        through: u64,
    },
    /// The queue overflowed, so the watcher must catch up from the state.
    Behind,
    /// The broadcast has ended.
    Closed,
}

/// Reads new changes once and distributes them to all watchers of a node.
pub(super) struct Broadcast {
    inner: Mutex<Inner>,
    memory: Arc<Memory>,
}

#[derive(Default)]
struct Inner {
    /// Whether the task runs. The first watcher starts it.
    running: bool,
    /// Covers the scopes of `seats`.
    subscription: Subscription,
    /// All changes up to this revision have been queued.
    published: u64,
    seats: BTreeMap<Scope, BTreeMap<u64, Queue>>,
    /// The union of the scopes of `seats`. It is shared so that the task can use it without holding the lock.
    interest: Arc<Interest>,
    /// The id of the latest subscriber.
    last: u64,
}

struct Queue {
    selection: Arc<Selection>,
    events: VecDeque<Event>,
    bytes: usize,
    behind: bool,
    wake: Arc<Notify>,
}

/// A subscription to the broadcast, which ends on drop.
pub(super) struct Receiver {
    broadcast: Arc<Broadcast>,
    scope: Scope,
    number: u64,
    wake: Arc<Notify>,
}

impl Broadcast {
    /// Creates a broadcast without subscribers.
    pub fn new(memory: Arc<Memory>) -> Self {
        Broadcast { inner: Mutex::default(), memory }
    }

    /// Subscribes to `selection`. Also returns the revision up to which the watcher must read changes from the state itself.
    pub fn join(self: &Arc<Self>, cluster: &Arc<Cluster>, selection: Arc<Selection>) -> Result<(Receiver, u64)> {
        let scope = selection.scope.clone();
        let mut inner = self.inner.lock();
        inner.subscription.add(scope.clone());
        let now = match cluster.state() {
            Ok(state) => state.applied().rev,
            Err(error) => {
                inner.release(&scope);
                return Err(error);
            }
        };

        if inner.seats.is_empty() {
            inner.published = now;
        }
        if !inner.running {
            inner.running = true;
            task::spawn(run(self.clone(), cluster.clone(), now));
        }

        inner.last += 1;
        let number = inner.last;
        let queue = Queue::new(selection);
        let wake = queue.wake.clone();
        let seats = inner.seats.entry(scope.clone()).or_default();
        seats.insert(number, queue);
        if seats.len() == 1 {
            inner.note_interest();
        }
        Ok((Receiver { broadcast: self.clone(), scope, number, wake }, now))
    }

    /// Queues each change for its authorized subscribers. `through` is the position up to which the log was read.
    fn publish(&self, changes: &[(Changed, Bytes)], through: Position, users: &Users) {
        let mut inner = self.inner.lock();
        for (changed, text) in changes {
            let event = Event::new(changed, text.clone());
            let mut scopes = BTreeSet::new();
            for (db, col) in changed.names() {
                for db in Scope::database_keys(db).filter(|db| inner.interest.0.contains_key(*db)) {
                    scopes.extend([None, Some(col.to_owned())].map(|col| Scope { db: db.to_owned(), col }));
                }
            }
            for scope in &scopes {
                for queue in inner.seats.get_mut(scope).into_iter().flat_map(BTreeMap::values_mut) {
                    if queue.selection.permits(users, changed) {
                        queue.push(event.clone());
                    }
                }
            }
        }
        // A revision that was only partly read does not count as published.
        let complete = if through.n == u32::MAX { through.rev } else { through.rev.saturating_sub(1) };
        inner.published = inner.published.max(complete);
    }

    /// Skips changes up to `rev` that the broadcast cannot read. Every subscriber must then catch up from the state.
    fn skip_to(&self, rev: u64) {
        let mut inner = self.inner.lock();
        inner.published = inner.published.max(rev);
        inner.seats.values_mut().flat_map(BTreeMap::values_mut).for_each(Queue::fall_behind);
    }

    /// Ends all subscriptions.
    fn close(&self) {
        let mut inner = self.inner.lock();
        inner.running = false;
        inner.subscription = Subscription::default();
        let seats = std::mem::take(&mut inner.seats);
        inner.note_interest();
        seats.values().flat_map(BTreeMap::values).for_each(|queue| queue.wake.notify_one());
    }

    /// Returns a guard that closes the broadcast on drop, unless it is marked as done.
    fn closed_unless_done(self: Arc<Self>) -> DropGuard<impl FnOnce()> {
        DropGuard::new(move || self.close())
    }

    /// The next part of the log to read, and the scopes to read it for.
    fn claim(&self, state: &State, after: Position) -> (Unread, Arc<Interest>) {
        let mut inner = self.inner.lock();
        if inner.seats.is_empty() {
            inner.published = state.applied().rev;
        }
        let after = after.max(Position::after(inner.published));
        (inner.subscription.unread(state.feed(), after), inner.interest.clone())
    }
}

impl Inner {
    /// Stops following a scope, unless it has a watcher.
    fn release(&mut self, scope: &Scope) {
        if self.seats.get(scope).is_none_or(BTreeMap::is_empty) {
            self.seats.remove(scope);
            self.subscription.remove(scope);
            self.note_interest();
        }
    }

    fn note_interest(&mut self) {
        let mut interest = Interest::default();
        for scope in self.seats.keys() {
            let watched = interest.0.entry(scope.db.clone()).or_default();
            watched.all |= scope.col.is_none();
            watched.names.extend(scope.col.clone());
        }
        self.interest = Arc::new(interest);
    }
}

impl Queue {
    fn new(selection: Arc<Selection>) -> Self {
        Queue { selection, events: VecDeque::new(), bytes: 0, behind: false, wake: Arc::default() }
    }

    fn push(&mut self, event: Event) {
        if self.behind {
            return;
        }
        self.bytes += event.text.len();
        self.events.push_back(event);
        if self.events.len() > MAX_QUEUED_EVENTS || (self.bytes > MAX_QUEUED_BYTES && self.events.len() > 1) {
            self.fall_behind();
        }
        self.wake.notify_one();
    }

    fn fall_behind(&mut self) {
        self.events = VecDeque::new();
        (self.bytes, self.behind) = (0, true);
        self.wake.notify_one();
    }
}

impl Receiver {
    /// Takes all events from the queue.
    pub fn take(&self) -> Taken {
        let mut inner = self.broadcast.inner.lock();
        if let Some(Unread::Nothing { through }) =
            inner.subscription.unread_if_registered(Position::after(inner.published))
        {
            inner.published = through.rev;
        }

        let through = inner.published;
        match inner.seats.get_mut(&self.scope).and_then(|seats| seats.get_mut(&self.number)) {
            None => Taken::Closed,
            Some(queue) if queue.behind => Taken::Behind,
            Some(queue) if queue.events.is_empty() => Taken::Nothing { through },
            Some(queue) => {
                queue.bytes = 0;
                Taken::Changes(std::mem::take(&mut queue.events))
            }
        }
    }

    /// Waits until the queue may have changed.
    pub async fn wake(&self) {
        self.wake.notified().await;
    }
}

impl Drop for Receiver {
    fn drop(&mut self) {
        let mut inner = self.broadcast.inner.lock();
        if let Some(seats) = inner.seats.get_mut(&self.scope) {
            seats.remove(&self.number);
            inner.release(&self.scope);
        }
    }
}

/// Reads what was applied after revision `from`, until the node stops.
async fn run(broadcast: Arc<Broadcast>, cluster: Arc<Cluster>, from: u64) {
    // If this task panics, its subscribers must not wait forever.
    let ended = broadcast.clone().closed_unless_done();
    follow(broadcast, cluster, from).await;
    ended.done();
}

async fn follow(broadcast: Arc<Broadcast>, cluster: Arc<Cluster>, from: u64) {
    let mut after = Position::after(from);
    let mut stop = cluster.stopped();
    loop {
        let Ok(state) = cluster.state() else { return broadcast.close() };
        let (Unread::Range { after: start, upto }, interest) = broadcast.claim(&state, after) else {
            // A state that is held would keep its store open after a snapshot has replaced it.
            drop(state);
            let changed = broadcast.inner.lock().subscription.changed();
            tokio::select! {
                () = changed => continue,
                _ = stop.wait_for(|stop| *stop != Stop::Running) => return broadcast.close(),
            }
        };

        let users = state.users();
        let is_watched = move |db: &str, col: &str| interest.covers(db, col);
        let read = async {
            broadcast.memory.turn().await?.read(move || state.changes(start, upto, is_watched, READ_LIMIT)).await
        };
        let read = tokio::select! {
            read = read => read,
            _ = stop.wait_for(|stop| *stop != Stop::Running) => return broadcast.close(),
        };
        match read {
            Ok(Step::Run { events, through }) => {
                broadcast.publish(&events, through, &users);
                after = through;
            }
            Ok(Step::Compacted { .. }) => {
                broadcast.skip_to(upto);
                after = Position::after(upto);
            }
            Err(e) => {
                tracing::error!(error = e, "failed to read the change log");
                return broadcast.close();
            }
        }
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[tokio::test]
    async fn who_watches_what_dies_is_told_and_the_next_one_begins_anew() {
        let broadcast = Arc::new(Broadcast::new(Arc::default()));
        let scope = Scope { db: "shop".to_owned(), col: None };
        let queue = Queue::new(Arc::new(Selection::new(scope.clone(), &crate::auth::Principal::nobody())));
        let wake = queue.wake.clone();
        {
            let mut inner = broadcast.inner.lock();
            inner.running = true;
            inner.seats.entry(scope.clone()).or_default().insert(1, queue);
        }
        let seat = Receiver { broadcast: broadcast.clone(), scope, number: 1, wake };
        let own = broadcast.clone();
        let dies = tokio::spawn(async move {
            let _ended = own.closed_unless_done();
            tokio::task::yield_now().await;
            panic!("a bug");
        });
        seat.wake().await;
        assert!(matches!(seat.take(), Taken::Closed));
        assert!(dies.await.is_err());
        assert!(!broadcast.inner.lock().running);
    }
}
