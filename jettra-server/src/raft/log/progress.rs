//! Shows whether the log waits for its disk, without a lock that a write can hold.

use std::io;

use tokio::sync::oneshot;

use super::LogStore;
use super::group::FlushWaiters;

/// The log's syncs at one moment.
#[derive(Debug, Clone, Copy)]
pub struct SyncProgress {
    /// The number of syncs since the log was opened.
    pub completed: u64,
    /// Whether a sync is in progress, or a write that must precede one.
    pub is_waiting: bool,
}

impl LogStore {
    pub(crate) fn sync_progress(&self) -> SyncProgress {
        let syncs = &self.shared.syncs;
        SyncProgress { completed: syncs.completed(), is_waiting: syncs.is_pending() || self.shared.queue.is_active() }
    }

    /// Syncs the log without adding a record.
    ///
    /// # Errors
    /// I/O errors, which are fatal for the log.
    pub(crate) async fn probe_disk(&self) -> io::Result<()> {
        let (sender, synced) = oneshot::channel();
        let shared = self.shared.clone();
        let requested = self.shared.environment.blocking.spawn(move || {
            // A read or a write that hangs may hold the lock.
            let _pending = shared.syncs.start();
            let mut writer = shared.writer.lock();
            if shared.chunks.are_awaited() || shared.fault.get().is_some() {
                return Ok(());
            }
            shared.note(writer.flush(FlushWaiters::Wake(Box::new(|result| drop(sender.send(result))))))
        });
        requested.await.map_err(io::Error::other)??;

        // The sender is dropped if no sync was requested.
        self.shared.note(synced.await.unwrap_or(Ok(())))
    }
}
