//! Group commit: appends that arrive during an fsync share the next one.
//!
//! The crate's writer thread syncs once per request, so only one request is in flight, and its completion starts the next. A
//! fixed delay would cost a single client too much: 1 ms lowered 5,300 appends a second to 785.

use std::io;
use std::sync::{Arc, Weak};
use std::time::Instant;

use raft_log::RaftLog;
use raft_log::api::raft_log_writer::RaftLogWriter;
use tokio::sync::oneshot;

use super::entry::LogId;
use super::{LogTypes, Shared};
use crate::sys::supervise::DropGuard;

/// Called once, when an append is durable or has failed.
pub type Done = Box<dyn FnOnce(io::Result<()>) + Send>;

/// An append that waits to be on disk.
pub struct Waiting {
    /// The completion callback.
    pub done: Done,
    /// Its last entry.
    pub last: LogId,
    /// The log's epoch when it was appended.
    pub epoch: u64,
    /// When the append began.
    pub asked: Instant,
}

/// The log, and the appends that wait for the next fsync.
pub struct Writer {
    /// The log itself.
    pub log: RaftLog<LogTypes>,
    /// Whether a commit record was written after the last flush.
    pub has_unflushed_commit: bool,
    waiting: Vec<Waiting>,
    is_flushing: bool,
}

impl Writer {
    pub fn new(log: RaftLog<LogTypes>) -> Self {
        Writer { log, has_unflushed_commit: false, waiting: Vec::new(), is_flushing: false }
    }

    /// Queues `waiting` for the next fsync, and starts one if none is in progress.
    ///
    /// # Errors
    /// When the log's writer thread has ended.
    pub fn commit(&mut self, waiting: Waiting, shared: &Weak<Shared>) -> io::Result<()> {
        self.waiting.push(waiting);
        if self.is_flushing {
            return Ok(());
        }
        self.start(shared)
    }

    /// Starts a flush if a commit record waits for one. A node that restarts without a leader applies entries only up to the last
    /// commit record on its disk.
    ///
    /// # Errors
    /// When the log's writer thread has ended.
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
        self.log.flush(true, Some(asked.into())).map_err(|e| self.why_stopped().unwrap_or(e))
    }

    /// The error that stopped the writer thread. It waits for that thread, so call it only after a rejected or dropped flush,
    /// and never on that thread.
    fn why_stopped(&self) -> Option<io::Error> {
        let why = self.log.wait_worker_idle().err()?;
        Some(io::Error::other(format!("the log's writer has stopped: {why}")))
    }
}

/// The callback of a flush, which runs on the writer thread. If that thread exits first, dropping this fails the waiters.
pub struct Flushed(Option<FlushWaiters>);

/// The waiters of one flush.
pub enum FlushWaiters {
    /// A group of appends.
    Group {
        /// The appends.
        group: Vec<Waiting>,
        /// Weak, because dropping the log joins the writer thread.
        shared: Weak<Shared>,
        /// When the flush was asked for.
        started: Instant,
    },
    /// A vote, truncation or purge.
    Wake(oneshot::Sender<io::Result<()>>),
}

impl From<FlushWaiters> for Flushed {
    fn from(asked: FlushWaiters) -> Self {
        Flushed(Some(asked))
    }
}

impl raft_log::Callback for Flushed {
    fn send(mut self, result: io::Result<()>) {
        if let Some(asked) = self.0.take() {
            asked.answer(result);
        }
    }
}

impl Drop for Flushed {
    fn drop(&mut self) {
        let Some(asked) = self.0.take() else { return };
        // The thread that drops this may hold a lock that the answer needs, so another thread answers.
        let answer = move || {
            let why = asked.why_stopped().unwrap_or_else(|| io::Error::other("the log's writer has stopped"));
            asked.answer(Err(why));
        };
        if let Err(e) = std::thread::Builder::new().spawn(answer) {
            tracing::error!(error = %e, "failed to notify waiting writes that the log has stopped");
        }
    }
}

impl FlushWaiters {
    fn why_stopped(&self) -> Option<io::Error> {
        let FlushWaiters::Group { shared, .. } = self else { return None };
        shared.upgrade()?.writer.lock().why_stopped()
    }

    fn answer(self, result: io::Result<()>) {
        let (group, shared, started) = match self {
            FlushWaiters::Group { group, shared, started } => (group, shared, started),
            FlushWaiters::Wake(waiter) => {
                // The waiter may have been canceled.
                waiter.send(result).ok();
                return;
            }
        };
        // A panic here must fail the log and the appends that wait for the next flush.
        let left = shared.clone();
        let ended = DropGuard::new(move || {
            if let Some(shared) = left.upgrade() {
                fail_waiters(&shared);
            }
        });
        metrics::histogram!("jettra_log_fsync_seconds").record(started.elapsed().as_secs_f64());
        let Some(shared) = shared.upgrade() else { return };
        shared.fsyncs.record(started.elapsed());
        let result = shared.note(result);
        #[cfg(test)]
        shared.dies_once();
        tell(group, &shared, &result);
        let mut writer = shared.writer.lock();
        writer.is_flushing = false;
        let failed = match result {
            Ok(()) if writer.waiting.is_empty() => None,
            Ok(()) => shared.note(writer.start(&Arc::downgrade(&shared))).err(),
            Err(e) => Some(e),
        };
        if let Some(e) = failed {
            let left = std::mem::take(&mut writer.waiting);
            drop(writer);
            tell(left, &shared, &Err(e));
        } else {
            drop(writer);
        }
        // Dropping the log joins this thread, so another thread must drop the last reference.
        ended.done();
        if let Some(last) = Arc::into_inner(shared) {
            std::thread::spawn(move || drop(last));
        }
    }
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
    tell(left, shared, &Err(gone()));
}

pub(super) fn tell(group: Vec<Waiting>, shared: &Shared, result: &io::Result<()>) {
    if let (Ok(()), Some(last)) = (result, group.last()) {
        shared.durable.send_if_modified(|durable| {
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
