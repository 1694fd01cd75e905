//! The table of the tasks of one client that wait for locks. `lock::waiters` does the waiting.

use std::collections::HashMap;
use std::sync::{Arc, Mutex, MutexGuard, PoisonError};

use tokio::sync::Notify;
use tokio::time::Instant;

use crate::lock_state::Observation;

/// Beyond this number of observed locks, the least recently read one is forgotten.
const MAX_OBSERVED_LOCKS: usize = 4_096;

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
    is_watched: bool,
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

    pub(crate) fn any_in(&self, database: &str) -> bool {
        self.update(database, |waiters| !waiters.locks.is_empty())
    }

    /// Records whether a task watches the locks of `database`, and returns the previous value.
    pub(crate) fn set_watched(&self, database: &str, is_watched: bool) -> bool {
        self.update(database, |waiters| std::mem::replace(&mut waiters.is_watched, is_watched))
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

    /// Wakes the contender for one lock, or those for all locks of the database.
    pub(crate) fn notify(&self, database: &str, name: Option<&str>) {
        let databases = self.databases();
        let Some(waiters) = databases.get(database) else { return };
        match name {
            Some(name) => waiters.locks.get(name).into_iter().for_each(|lock| lock.signals.released.notify_one()),
            None => waiters.locks.values().for_each(|lock| lock.signals.released.notify_one()),
        }
    }

    /// Applies `change`, and removes the database's entry if it is then unused.
    fn update<T>(&self, database: &str, change: impl FnOnce(&mut DatabaseWaiters) -> T) -> T {
        let mut databases = self.databases();
        let waiters = databases.entry(database.to_owned()).or_default();
        let result = change(waiters);

        if !waiters.is_watched && waiters.locks.is_empty() {
            databases.remove(database);
        }
        result
    }
}
