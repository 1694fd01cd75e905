//! The tasks of one client that wait for locks. They share one watch for each database.
//!
//! The watch only shortens the wait. Contenders also read their lock periodically, so they work without it.

use std::collections::HashMap;
use std::sync::{Arc, Mutex, MutexGuard, PoisonError};
use std::time::Duration;

use tokio::sync::Notify;
use tokio::time::Instant;

use super::documents::{COLLECTION, LOCK_PREFIX, Observation};
use crate::api::Watch;
use crate::client::{Inner, JettraClient};
use crate::error::Result;
use crate::options::WatchOptions;

/// A watch without waiters closes within this time. Until then, the next waiter reuses it.
const IDLE_CHECK_INTERVAL: Duration = Duration::from_secs(5);
const RETRY_PAUSE: Duration = Duration::from_secs(1);
/// Matches no document, so the watch reports only deletions, which are releases.
const NO_SAVES: &str = r#"{"_id":{"$exists":false}}"#;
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
struct Signals {
    /// Held by the one waiter that contends with other clients.
    turn: tokio::sync::Mutex<()>,
    released: Notify,
}

impl Waiters {
    fn databases(&self) -> MutexGuard<'_, HashMap<String, DatabaseWaiters>> {
        self.by_database.lock().unwrap_or_else(PoisonError::into_inner)
    }

    /// Wakes the contender for one lock, or those for all locks of the database.
    fn notify(&self, database: &str, name: Option<&str>) {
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

/// One task's membership among the waiters for a lock.
pub(super) struct Queue {
    client: JettraClient,
    inner: Arc<Inner>,
    database: String,
    name: String,
    signals: Arc<Signals>,
}

impl Queue {
    pub(super) fn join(client: &JettraClient, database: &str, name: &str) -> Result<Queue> {
        let inner = client.inner()?.clone();
        let signals = inner.lock_waiters.update(database, |waiters| {
            let lock = waiters.locks.entry(name.to_owned());
            let lock = lock.or_insert_with(|| LockWaiters { count: 0, signals: Arc::default() });
            lock.count += 1;
            lock.signals.clone()
        });
        Ok(Queue { client: client.clone(), inner, database: database.to_owned(), name: name.to_owned(), signals })
    }

    /// Waits until the earlier tasks of this client have taken the lock or given up.
    pub(super) async fn turn(&self) -> tokio::sync::MutexGuard<'_, ()> {
        self.signals.turn.lock().await
    }

    /// Records a state that has just been read, and returns when this client first read it.
    pub(super) fn unchanged_since(&self, state: Observation) -> Instant {
        let now = Instant::now();
        let key = (self.database.clone(), self.name.clone());
        let mut observed = self.inner.lock_waiters.observed.lock().unwrap_or_else(PoisonError::into_inner);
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

    /// Returns true if the lock may have been released, and false after `limit`.
    pub(super) async fn wait_for_release(&self, limit: Duration) -> bool {
        let waiters = &self.inner.lock_waiters;
        let was_watched = waiters.update(&self.database, |waiters| std::mem::replace(&mut waiters.is_watched, true));
        if !was_watched {
            let watcher = Watcher { inner: self.inner.clone(), database: self.database.clone() };
            tokio::spawn(watcher.run(self.client.clone()));
        }

        tokio::time::timeout(limit, self.signals.released.notified()).await.is_ok()
    }
}

impl Drop for Queue {
    fn drop(&mut self) {
        self.inner.lock_waiters.update(&self.database, |waiters| {
            let Some(lock) = waiters.locks.get_mut(&self.name) else { return };
            lock.count -= 1;
            if lock.count == 0 {
                waiters.locks.remove(&self.name);
            }
        });
    }
}

/// The task that watches the locks of one database. When it ends for any reason, the next wait starts another.
struct Watcher {
    inner: Arc<Inner>,
    database: String,
}

impl Watcher {
    async fn run(self, client: JettraClient) {
        let waiters = &self.inner.lock_waiters;
        let mut watch = None;

        while waiters.update(&self.database, |waiters| !waiters.locks.is_empty()) {
            let forwarding = self.forward_releases(&client, waiters, &mut watch);
            if let Ok(Err(error)) = tokio::time::timeout(IDLE_CHECK_INTERVAL, forwarding).await {
                tracing::debug!(code = ?error.code(), "cannot watch the locks");
                watch = None;
                tokio::time::sleep(RETRY_PAUSE).await;
            }
        }
    }

    /// Returns only after an error.
    async fn forward_releases(
        &self,
        client: &JettraClient,
        waiters: &Waiters,
        watch: &mut Option<Watch>,
    ) -> Result<()> {
        let watch = match watch {
            Some(watch) => watch,
            None => {
                let options = WatchOptions::new().collection(COLLECTION).filter(NO_SAVES);
                let opened = client.watch_with(&self.database, &options).await?;

                // A release may have preceded the watch.
                waiters.notify(&self.database, None);
                watch.insert(opened)
            }
        };

        loop {
            match &watch.next().await?.id {
                Some(id) if let Some(name) = id.strip_prefix(LOCK_PREFIX) => waiters.notify(&self.database, Some(name)),
                Some(_) => {}
                // The collection was dropped or renamed.
                None => waiters.notify(&self.database, None),
            }
        }
    }
}

impl Drop for Watcher {
    fn drop(&mut self) {
        self.inner.lock_waiters.update(&self.database, |waiters| waiters.is_watched = false);
    }
}
