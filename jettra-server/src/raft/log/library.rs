//! The types with which the `raft-log` crate is instantiated.

use std::io;

use super::codec::{StoredLogId, StoredPayload, StoredVote, content_bytes};
use super::wal::SyncWaiters;

#[derive(Debug, Default, Clone, PartialEq, Eq)]
pub struct LogTypes;

impl raft_log::Types for LogTypes {
    type LogId = StoredLogId;
    type LogPayload = StoredPayload;
    type Vote = StoredVote;
    type Callback = Flushed;
    type UserData = ();

    fn log_index(log_id: &StoredLogId) -> u64 {
        log_id.0.index
    }

    fn payload_size(payload: &StoredPayload) -> u64 {
        content_bytes(&payload.0) as u64
    }
}

/// The callback of a flush, which runs on the writer thread. If that thread exits first, dropping this fails the waiters.
pub struct Flushed(pub Option<Box<dyn SyncWaiters>>);

impl raft_log::Callback for Flushed {
    fn send(mut self, result: io::Result<()>) {
        if let Some(waiters) = self.0.take() {
            waiters.complete(result);
        }
    }
}

impl Drop for Flushed {
    #[allow(clippy::disallowed_methods, reason = "the log's files are not simulated")]
    fn drop(&mut self) {
        let Some(waiters) = self.0.take() else { return };

        // The thread that drops this may hold a lock that the waiters need, so another thread notifies them.
        let notify = move || {
            let why = waiters.why_stopped().unwrap_or_else(|| io::Error::other("the log's writer has stopped"));
            waiters.complete(Err(why));
        };
        if let Err(e) = std::thread::Builder::new().spawn(notify) {
            tracing::error!(error = %e, "failed to notify waiting writes that the log has stopped");
        }
    }
}
