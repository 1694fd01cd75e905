//! The tasks of one client that wait for locks. They share the watches of each database.
//!
//! A watch only shortens the wait. Waiters also read their lock or its queue periodically, so they work without it.

use std::sync::Arc;
use std::time::Duration;

use tokio::sync::mpsc;
use tokio::time::Instant;

use crate::api::Watch;
use crate::client::JettraClient;
use crate::error::Result;
use crate::inner::Inner;
use crate::lock_state::{COLLECTION, Observation, QUEUE_COLLECTION};
use crate::lock_waiters::{Feed, Signals, Waiters};
use crate::options::WatchOptions;

/// A watch without waiters closes within this time. Until then, the next waiter reuses it.
const IDLE_CHECK_INTERVAL: Duration = Duration::from_secs(5);
const RETRY_PAUSE: Duration = Duration::from_secs(1);
/// Matches no document, so the watch reports only deletions.
const NO_SAVES: &str = r#"{"_id":{"$exists":false}}"#;

/// One task's membership among the waiters for a lock.
pub(super) struct Waiter {
    client: JettraClient,
    inner: Arc<Inner>,
    database: String,
    name: String,
    signals: Arc<Signals>,
}

impl Waiter {
    pub(super) fn join(client: &JettraClient, database: &str, name: &str) -> Result<Waiter> {
        let inner = client.inner()?.clone();
        let signals = inner.lock_waiters.join(database, name);
        Ok(Waiter { client: client.clone(), inner, database: database.to_owned(), name: name.to_owned(), signals })
    }

    /// Waits until the earlier tasks of this client have taken the lock or given up.
    pub(super) async fn turn(&self) -> tokio::sync::MutexGuard<'_, ()> {
        self.signals.turn.lock().await
    }

    /// Records a state that has just been read, and returns when this client first read it.
    pub(super) fn unchanged_since(&self, state: Observation) -> Instant {
        self.inner.lock_waiters.unchanged_since(&self.database, &self.name, state)
    }

    /// Returns true if the lock may have been released, and false after `limit`.
    pub(super) async fn wait_for_release(&self, limit: Duration) -> bool {
        self.watch(Feed::Releases, limit);
        tokio::time::timeout(limit, self.signals.released.notified()).await.is_ok()
    }

    /// See [`Signals::listen_for_departures`]. They arrive only while they are [watched](Waiter::watch).
    pub(super) fn listen_for_departures(&self) -> mpsc::Receiver<String> {
        self.signals.listen_for_departures()
    }

    /// Keeps a watch running for a wait of this length, and for the reads until the next wait.
    pub(super) fn watch(&self, feed: Feed, wait: Duration) {
        if self.inner.lock_waiters.need_watch(&self.database, feed, Instant::now() + wait + IDLE_CHECK_INTERVAL) {
            let watcher = Watcher { inner: self.inner.clone(), database: self.database.clone(), feed };
            tokio::spawn(watcher.run(self.client.clone()));
        }
    }
}

impl Drop for Waiter {
    fn drop(&mut self) {
        self.inner.lock_waiters.leave(&self.database, &self.name);
    }
}

/// The task that runs one watch of a database. When it ends for any reason, the next wait starts another.
struct Watcher {
    inner: Arc<Inner>,
    database: String,
    feed: Feed,
}

impl Watcher {
    async fn run(self, client: JettraClient) {
        let waiters = &self.inner.lock_waiters;
        let mut watch = None;

        while waiters.is_watch_needed(&self.database, self.feed) {
            let forwarding = self.forward_deletions(&client, waiters, &mut watch);
            if let Ok(Err(error)) = tokio::time::timeout(IDLE_CHECK_INTERVAL, forwarding).await {
                tracing::debug!(code = ?error.code(), "cannot watch the locks");
                watch = None;
                tokio::time::sleep(RETRY_PAUSE).await;
            }
        }
    }

    /// Returns only after an error.
    async fn forward_deletions(
        &self,
        client: &JettraClient,
        waiters: &Waiters,
        watch: &mut Option<Watch>,
    ) -> Result<()> {
        let watch = match watch {
            Some(watch) => watch,
            None => {
                let collection = match self.feed {
                    Feed::Releases => COLLECTION,
                    Feed::Departures => QUEUE_COLLECTION,
                };
                let options = WatchOptions::new().collection(collection).filter(NO_SAVES);
                let opened = client.watch_with(&self.database, &options).await?;

                // A deletion may have preceded the watch.
                waiters.notify(&self.database, self.feed, None);
                watch.insert(opened)
            }
        };

        loop {
            // A change has no id if the collection was dropped or renamed.
            let change = watch.next().await?;
            waiters.notify(&self.database, self.feed, change.id.as_deref());
        }
    }
}

impl Drop for Watcher {
    fn drop(&mut self) {
        self.inner.lock_waiters.end_watch(&self.database, self.feed);
    }
}
