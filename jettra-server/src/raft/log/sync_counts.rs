//! Counts the log's pending and completed syncs.

use std::io;
use std::sync::Arc;
use std::sync::atomic::{AtomicU64, Ordering};

use super::wal::SyncWaiters;

#[derive(Default)]
pub struct SyncCounts {
    pending: AtomicU64,
    completed: AtomicU64,
}

impl SyncCounts {
    pub fn completed(&self) -> u64 {
        self.completed.load(Ordering::Relaxed)
    }

    pub fn is_pending(&self) -> bool {
        self.pending.load(Ordering::Relaxed) > 0
    }

    /// Counts a sync as pending until the result is dropped.
    pub fn start(self: &Arc<Self>) -> PendingSync {
        self.pending.fetch_add(1, Ordering::Relaxed);
        PendingSync(self.clone())
    }

    /// Counts the sync that `waiters` wait for.
    pub fn track(self: &Arc<Self>, waiters: Box<dyn SyncWaiters>) -> Box<dyn SyncWaiters> {
        Box::new(CountedSync { waiters, pending: self.start() })
    }
}

pub struct PendingSync(Arc<SyncCounts>);

impl Drop for PendingSync {
    fn drop(&mut self) {
        self.0.pending.fetch_sub(1, Ordering::Relaxed);
    }
}

struct CountedSync {
    waiters: Box<dyn SyncWaiters>,
    pending: PendingSync,
}

impl SyncWaiters for CountedSync {
    fn complete(self: Box<Self>, result: io::Result<()>) {
        let CountedSync { waiters, pending } = *self;
        pending.0.completed.fetch_add(1, Ordering::Relaxed);
        waiters.complete(result);
    }

    fn why_stopped(&self) -> Option<io::Error> {
        self.waiters.why_stopped()
    }
}
