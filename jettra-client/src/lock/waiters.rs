//! The tasks of one client that wait for locks. They share one watch for each database.
//!
//! The watch only shortens the wait. Contenders also read their lock periodically, so they work without it.

use std::sync::Arc;
use std::time::Duration;

use tokio::time::Instant;

use crate::api::Watch;
use crate::client::JettraClient;
use crate::error::Result;
use crate::inner::Inner;
use crate::lock_state::{COLLECTION, LOCK_PREFIX, Observation};
use crate::lock_waiters::{Signals, Waiters};
use crate::options::WatchOptions;

/// A watch without waiters closes within this time. Until then, the next waiter reuses it.
const IDLE_CHECK_INTERVAL: Duration = Duration::from_secs(5);
const RETRY_PAUSE: Duration = Duration::from_secs(1);
/// Matches no document, so the watch reports only deletions, which are releases.
const NO_SAVES: &str = r#"{"_id":{"$exists":false}}"#;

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
        let signals = inner.lock_waiters.join(database, name);
        Ok(Queue { client: client.clone(), inner, database: database.to_owned(), name: name.to_owned(), signals })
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
        let was_watched = self.inner.lock_waiters.set_watched(&self.database, true);
        if !was_watched {
            let watcher = Watcher { inner: self.inner.clone(), database: self.database.clone() };
            tokio::spawn(watcher.run(self.client.clone()));
        }

        tokio::time::timeout(limit, self.signals.released.notified()).await.is_ok()
    }
}

impl Drop for Queue {
    fn drop(&mut self) {
        self.inner.lock_waiters.leave(&self.database, &self.name);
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

        while waiters.any_in(&self.database) {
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
        self.inner.lock_waiters.set_watched(&self.database, false);
    }
}
