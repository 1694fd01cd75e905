//! The table of the tasks of one client that wait for locks. `lock::waiters` does the waiting.

use std::collections::HashMap;
use std::sync::{Arc, Mutex, MutexGuard, PoisonError};

use tokio::sync::{Notify, mpsc};
use tokio::time::Instant;

use crate::lock_state::{LOCK_PREFIX, Observation, TICKET_PREFIX};

/// Beyond this number of observed locks, the least recently read one is forgotten.
const MAX_OBSERVED_LOCKS: usize = 4_096;
/// A waiter that falls further behind reads the queue again.
const MAX_PENDING_DEPARTURES: usize = 1_024;

/// The deletions that a watch reports.
#[derive(Debug, Clone, Copy, PartialEq, Eq, Hash)]
pub(crate) enum Feed {
    /// Those of lock documents.
    Releases,
    /// Those of tickets in the queues of locks.
    Departures,
}

/// The waiters of one client.
#[derive(Default)]
pub(crate) struct Waiters {
    by_database: Mutex<HashMap<String, DatabaseWaiters>>,
    /// By database and name. An entry outlasts its waiters, so waits that are each shorter than a period still add up.
    observed: Mutex<HashMap<(String, String), Observed>>,
}

struct Observed {
    state: Observation,
    first_read: Instant,
    last_read: Instant,
}

#[derive(Default)]
struct DatabaseWaiters {
    /// The running watches, each with the time until which it is needed.
    watches: HashMap<Feed, Instant>,
    /// By the name of the lock. The last waiter removes its entry.
    locks: HashMap<String, LockWaiters>,
}

struct LockWaiters {
    count: usize,
    signals: Arc<Signals>,
}

#[derive(Default)]
pub(crate) struct Signals {
    /// Held by the one waiter that contends with other clients.
    pub(crate) turn: tokio::sync::Mutex<()>,
    pub(crate) released: Notify,
    departures: Mutex<Option<mpsc::Sender<String>>>,
}

impl Signals {
    /// Returns the ids of the tickets that are deleted from now on. The channel closes if one may have been missed. Only
    /// the waiter that has the turn may listen.
    pub(crate) fn listen_for_departures(&self) -> mpsc::Receiver<String> {
        let (sender, receiver) = mpsc::channel(MAX_PENDING_DEPARTURES);
        *self.departures.lock().unwrap_or_else(PoisonError::into_inner) = Some(sender);
        receiver
    }

    fn notify(&self, feed: Feed, id: Option<&str>) {
        if feed == Feed::Releases {
            return self.released.notify_one();
        }

        let mut departures = self.departures.lock().unwrap_or_else(PoisonError::into_inner);
        departures.take_if(|sender| id.is_none_or(|id| sender.try_send(id.to_owned()).is_err()));
    }
}

impl Waiters {
    fn databases(&self) -> MutexGuard<'_, HashMap<String, DatabaseWaiters>> {
        self.by_database.lock().unwrap_or_else(PoisonError::into_inner)
    }

    /// Adds a waiter for a lock, which must call [`Waiters::leave`] when it is done.
    pub(crate) fn join(&self, database: &str, name: &str) -> Arc<Signals> {
        self.update(database, |waiters| {
            let lock = waiters.locks.entry(name.to_owned());
            let lock = lock.or_insert_with(|| LockWaiters { count: 0, signals: Arc::default() });
            lock.count += 1;
            lock.signals.clone()
        })
    }

    pub(crate) fn leave(&self, database: &str, name: &str) {
        self.update(database, |waiters| {
            let Some(lock) = waiters.locks.get_mut(name) else { return };
            lock.count -= 1;
            if lock.count == 0 {
                waiters.locks.remove(name);
            }
        });
    }

    /// Records that a watch is needed `until` that time. Returns whether the caller must start it.
    pub(crate) fn need_watch(&self, database: &str, feed: Feed, until: Instant) -> bool {
        self.update(database, |waiters| {
            let previous = waiters.watches.get(&feed).copied();
            waiters.watches.insert(feed, previous.map_or(until, |previous| previous.max(until)));
            previous.is_none()
        })
    }

    pub(crate) fn is_watch_needed(&self, database: &str, feed: Feed) -> bool {
        self.update(database, |waiters| {
            !waiters.locks.is_empty() && waiters.watches.get(&feed).is_some_and(|until| Instant::now() < *until)
        })
    }

    pub(crate) fn end_watch(&self, database: &str, feed: Feed) {
        self.update(database, |waiters| waiters.watches.remove(&feed));
    }

    /// Records a state that has just been read, and returns when this client first read it.
    pub(crate) fn unchanged_since(&self, database: &str, name: &str, state: Observation) -> Instant {
        let now = Instant::now();
        let key = (database.to_owned(), name.to_owned());
        let mut observed = self.observed.lock().unwrap_or_else(PoisonError::into_inner);
        let first_read =
            observed.remove(&key).filter(|known| known.state == state).map_or(now, |known| known.first_read);

        if observed.len() >= MAX_OBSERVED_LOCKS
            && let Some(oldest) = observed.iter().min_by_key(|(_, known)| known.last_read).map(|(key, _)| key.clone())
        {
            observed.remove(&oldest);
        }
        observed.insert(key, Observed { state, first_read, last_read: now });
        first_read
    }

    /// Reports a deleted document to the contender for its lock. Without an id, any document may have been deleted.
    pub(crate) fn notify(&self, database: &str, feed: Feed, id: Option<&str>) {
        let databases = self.databases();
        let Some(waiters) = databases.get(database) else { return };
        let Some(id) = id else { return waiters.locks.values().for_each(|lock| lock.signals.notify(feed, None)) };

        let name = match feed {
            Feed::Releases => id.strip_prefix(LOCK_PREFIX),
            Feed::Departures => {
                id.strip_prefix(TICKET_PREFIX).and_then(|rest| rest.rsplit_once(':')).map(|(name, _)| name)
            }
        };
        if let Some(lock) = name.and_then(|name| waiters.locks.get(name)) {
            lock.signals.notify(feed, Some(id));
        }
    }

    /// Applies `change`, and removes the database's entry if it is then unused.
    fn update<T>(&self, database: &str, change: impl FnOnce(&mut DatabaseWaiters) -> T) -> T {
        let mut databases = self.databases();
        let waiters = databases.entry(database.to_owned()).or_default();
        let result = change(waiters);

        if waiters.watches.is_empty() && waiters.locks.is_empty() {
            databases.remove(database);
        }
        result
    }
}
