//! Group commit: appends that arrive during an fsync share the next one.
//!
//! The crate's writer thread syncs once per request, so only one request is in flight, and its completion starts the next. A
//! fixed delay would cost a single client too much: 1 ms lowered 5,300 appends a second to 785.

use std::io;
use std::panic::{AssertUnwindSafe, catch_unwind, resume_unwind};
use std::sync::{Arc, Weak};

use tokio::time::Instant;

use super::Shared;
use super::entry::LogId;
use super::sync_counts::SyncCounts;
use super::wal::{SyncWaiters, Wal};
use crate::sys::supervise::DropGuard;

/// Called once, when an append is durable or has failed.
pub type Done = Box<dyn FnOnce(io::Result<()>) + Send>;

/// An append that is waiting for its fsync.
pub struct Waiting {
    /// The completion callback.
    pub done: Done,
    /// Its last entry.
    pub last: LogId,
    /// The number of truncations at the time of the append.
    pub epoch: u64,
    /// When the append began.
    pub asked: Instant,
}

/// The log, and the appends that wait for the next fsync.
pub struct Writer {
    /// The log itself.
    pub log: Box<dyn Wal>,
    /// Whether a commit record was written after the last flush.
    pub has_unflushed_commit: bool,
    waiting: Vec<Waiting>,
    is_flushing: bool,
    syncs: Arc<SyncCounts>,
}

impl Writer {
    pub fn new(log: Box<dyn Wal>, syncs: Arc<SyncCounts>) -> Self {
        Writer { log, has_unflushed_commit: false, waiting: Vec::new(), is_flushing: false, syncs }
    }

    /// Queues `waiting` for the next fsync, and starts one if none is in progress.
    ///
    /// # Errors
    /// The log's writer thread has stopped.
    pub fn commit(&mut self, waiting: Waiting, shared: &Weak<Shared>) -> io::Result<()> {
        self.waiting.push(waiting);
        // The fsync in progress may have started before this append was written, so only the next one can acknowledge it.
        if self.is_flushing {
            return Ok(());
        }
        self.start(shared)
    }

    /// Starts a flush if a commit record waits for one. A node that restarts without a leader applies entries only up to the last
    /// commit record on its disk.
    ///
    /// # Errors
    /// The log's writer thread has stopped.
    pub fn flush_commit(&mut self, shared: &Weak<Shared>) -> io::Result<()> {
        if self.has_unflushed_commit && !self.is_flushing { self.start(shared) } else { Ok(()) }
    }

    fn start(&mut self, shared: &Weak<Shared>) -> io::Result<()> {
        self.is_flushing = true;
        let group = std::mem::take(&mut self.waiting);
        if !group.is_empty() {
            metrics::histogram!("jettra_log_group_appends").record(group.len() as f64);
        }
        self.flush(FlushWaiters::Group { group, shared: shared.clone(), started: Instant::now() })
    }

    /// Requests a sync of everything written so far, after which `asked` is notified.
    ///
    /// # Errors
    /// The error that stopped the writer thread.
    pub fn flush(&mut self, asked: FlushWaiters) -> io::Result<()> {
        self.has_unflushed_commit = false;
        self.log.sync(self.syncs.track(Box::new(asked))).map_err(|e| self.log.why_stopped().unwrap_or(e))
    }
}

/// The waiters of one flush.
pub enum FlushWaiters {
    /// A group of appends.
    Group {
        /// The appends.
        group: Vec<Waiting>,
        /// Weak, because dropping the log joins the writer thread.
        shared: Weak<Shared>,
        /// When the flush was requested.
        started: Instant,
    },
    /// A vote, truncation or purge.
    Wake(Done),
}

impl SyncWaiters for FlushWaiters {
    fn complete(self: Box<Self>, result: io::Result<()>) {
        match *self {
            FlushWaiters::Wake(done) => done(result),
            FlushWaiters::Group { group, shared, started } => {
                let Some(shared) = shared.upgrade() else { return };
                let completed = catch_unwind(AssertUnwindSafe(|| complete_group(group, &shared, started, result)));

                #[allow(clippy::disallowed_methods, reason = "only a writer thread can hold the last reference")]
                if let Some(last) = Arc::into_inner(shared) {
                    // Dropping the log joins this thread. During a panic, that would abort the process.
                    std::thread::spawn(move || drop(last));
                }
                if let Err(panic) = completed {
                    resume_unwind(panic);
                }
            }
        }
    }

    fn why_stopped(&self) -> Option<io::Error> {
        let FlushWaiters::Group { shared, .. } = self else { return None };
        shared.upgrade()?.writer.lock().log.why_stopped()
    }
}

/// Reports the result of an fsync to its appends, and starts the next one for those that have arrived meanwhile.
fn complete_group(group: Vec<Waiting>, shared: &Arc<Shared>, started: Instant, result: io::Result<()>) {
    // A panic here must fail the log and the appends that wait for the next flush.
    let on_panic = DropGuard::new(|| fail_waiters(shared));

    let took = started.elapsed();
    metrics::histogram!("jettra_log_fsync_seconds").record(took.as_secs_f64());
    shared.fsyncs.record(took);

    let result = shared.note(result);
    #[cfg(test)]
    shared.dies_once();
    complete_appends(group, shared, &result);

    let mut writer = shared.writer.lock();
    writer.is_flushing = false;
    let next = match result {
        Ok(()) if !writer.waiting.is_empty() => shared.note(writer.start(&Arc::downgrade(shared))),
        result => result,
    };

    // A failed fsync may have dropped its pages, so a later one would prove nothing.
    let failed = if next.is_err() { std::mem::take(&mut writer.waiting) } else { Vec::new() };
    drop(writer);
    complete_appends(failed, shared, &next);
    on_panic.done();
}

/// Marks the log as failed and fails all waiting appends.
fn fail_waiters(shared: &Shared) {
    let gone = || io::Error::other("the log's writer has stopped");
    drop(shared.note(Err::<(), _>(gone())));
    let left = {
        let mut writer = shared.writer.lock();
        writer.is_flushing = false;
        std::mem::take(&mut writer.waiting)
    };
    complete_appends(left, shared, &Err(gone()));
}

pub(super) fn complete_appends(group: Vec<Waiting>, shared: &Shared, result: &io::Result<()>) {
    if let (Ok(()), Some(last)) = (result, group.last()) {
        shared.durable.send_if_modified(|durable| {
            // After a truncation the epoch differs, and the synced entries may no longer be in the log.
            let holds = durable.epoch == last.epoch && durable.last < Some(last.last);
            if holds {
                durable.last = Some(last.last);
            }
            holds
        });
    }
    for Waiting { done, asked, .. } in group {
        metrics::histogram!("jettra_log_append_seconds").record(asked.elapsed().as_secs_f64());
        done(result.as_ref().copied().map_err(|e| io::Error::new(e.kind(), e.to_string())));
    }
}
