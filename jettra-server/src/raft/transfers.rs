//! Tracks the snapshots that this node sends, as background jobs and for log retention.
//!
//! The log after a snapshot is retained for its receiver, up to a limit. The closer the log is to that limit, the less
//! the sender yields to clients.

use std::sync::Arc;
use std::time::Duration;

use parking_lot::Mutex;
use tokio::time::Instant;

use super::snapshot::Chunk;
use crate::sys::scheduler::{Job, JobKind, Scheduler};

/// After a transfer, the log is retained for as long as the transfer took, and at least this long.
const MIN_CATCH_UP: Duration = Duration::from_secs(5);

/// Tracks the outgoing snapshot transfers, which delay purging of the log.
pub struct Transfers {
    scheduler: Arc<Scheduler>,
    totals: Mutex<Totals>,
}

#[derive(Default)]
struct Totals {
    in_progress: usize,
    urgency: f64,
    /// The uncompressed bytes sent since retention began.
    sent: u64,
    /// The end of the retention for finished transfers.
    until: Option<Instant>,
}

impl Totals {
    fn retains_log(&self) -> bool {
        self.in_progress > 0 || self.until.is_some_and(|until| Instant::now() < until)
    }
}

impl Transfers {
    pub fn new(scheduler: Arc<Scheduler>) -> Arc<Self> {
        Arc::new(Transfers { scheduler, totals: Mutex::default() })
    }

    /// Counts a transfer to the member with Raft id `to`, until the result is dropped.
    pub fn begin(self: &Arc<Self>, to: u64) -> Transfer {
        let job = self.scheduler.start(JobKind::Snapshot, format!("to raft id {to}"));
        let mut totals = self.totals.lock();
        if !totals.retains_log() {
            totals.sent = 0;
        }
        totals.in_progress += 1;
        Transfer { transfers: Arc::clone(self), job, began: Instant::now() }
    }

    /// The bytes sent, if the log is retained for a receiver. It would otherwise need another snapshot as soon as it
    /// has installed one.
    pub fn retained_for(&self) -> Option<u64> {
        let totals = self.totals.lock();
        totals.retains_log().then_some(totals.sent)
    }

    /// Sets the size of the log as a fraction of its limit.
    pub fn set_urgency(&self, urgency: f64) {
        self.totals.lock().urgency = urgency;
    }
}

/// One outgoing snapshot transfer.
pub struct Transfer {
    transfers: Arc<Transfers>,
    job: Job,
    began: Instant,
}

impl Transfer {
    /// Counts a chunk, and returns how long to rest because clients need the capacity.
    pub fn account(&self, chunk: &Chunk) -> Duration {
        let urgency = {
            let mut totals = self.transfers.totals.lock();
            totals.sent += chunk.record_bytes;
            totals.urgency
        };
        metrics::counter!("jettra_snapshot_sent_bytes_total").increment(chunk.frame.len() as u64);

        self.job.advance(chunk.record_bytes);
        self.job.set_urgency(urgency);
        self.job.rest(chunk.worked)
    }
}

impl Drop for Transfer {
    fn drop(&mut self) {
        let mut totals = self.transfers.totals.lock();
        totals.until = totals.until.max(Some(Instant::now() + self.began.elapsed().max(MIN_CATCH_UP)));
        totals.in_progress -= 1;
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn the_log_is_held_until_a_receiver_has_caught_up() {
        let scheduler = Scheduler::new(&crate::sys::environment::Environment::system());
        let transfers = Transfers::new(scheduler.clone());
        assert_eq!(transfers.retained_for(), None);

        let transfer = transfers.begin(2);
        transfer.account(&Chunk { frame: "x".into(), record_bytes: 20, worked: Duration::ZERO });
        assert_eq!(scheduler.jobs().len(), 1);
        drop(transfer);
        assert_eq!(transfers.retained_for(), Some(20));

        transfers.totals.lock().until = Some(Instant::now());
        assert_eq!(transfers.retained_for(), None);
        let _next = transfers.begin(2);
        assert_eq!(transfers.retained_for(), Some(0));
    }
}
