//! Detects partial failures: a node that runs, but cannot sync its log, apply entries or call another node.
//!
//! Each node measures its own *vitals* and sends them with every probe and every response to one, so they cross a link
//! that works in only one direction. A pure function turns all vitals into verdicts and at most one handover. Readiness,
//! the doctor, membership changes and the metrics read these verdicts.
//!
//! Nothing here uses a file, a log entry, a blocking thread or Raft's task, because a failed disk can hold up all of them.
//!
//! - `vitals`: what nodes exchange
//! - `observer`: measures them, with `stall` for the log and `apply`, and `peer` for each other member
//! - `evaluate`: the pure function; `observations`, `verdicts`: its input and output
//! - `backoff`: the pause between automatic handovers

mod backoff;
mod evaluate;
mod observations;
mod observer;
mod peer;
mod stall;
#[cfg(test)]
mod tests;
mod verdicts;
mod vitals;

use std::sync::Arc;

use parking_lot::{Mutex, RwLock};
use tokio::sync::watch;
use tokio::time::Instant;

use self::backoff::Backoff;
pub use self::backoff::Reason;
pub use self::evaluate::evaluate;
pub use self::observations::{Member, Observations, stall_limit};
pub use self::observer::{Observer, Sample, TICK};
pub use self::peer::{PeerSample, PortState};
pub use self::verdicts::{Condition, Fault, FaultKind, Handover, Verdicts};
pub use self::vitals::{Probe, Space};

/// This node's observations, and the latest verdicts.
#[derive(Default)]
pub struct Health {
    pub observer: Mutex<Observer>,
    verdicts: RwLock<Arc<Verdicts>>,
    /// Whether this node's log or `apply` is stalled.
    is_stalled: watch::Sender<bool>,
    /// See [`Verdicts::is_left_behind`].
    is_left_behind: watch::Sender<bool>,
    backoff: Mutex<Backoff>,
}

impl Health {
    pub fn verdicts(&self) -> Arc<Verdicts> {
        self.verdicts.read().clone()
    }

    pub fn publish(&self, verdicts: Verdicts) {
        let is_stalled = verdicts.own_stall().is_some();
        let is_left_behind = verdicts.is_left_behind;
        *self.verdicts.write() = Arc::new(verdicts);

        self.is_stalled.send_if_modified(|flag| std::mem::replace(flag, is_stalled) != is_stalled);
        self.is_left_behind.send_if_modified(|flag| std::mem::replace(flag, is_left_behind) != is_left_behind);
    }

    /// Runs `read`, which may wait for the disk, for a status report. Returns `None` as soon as this node is stalled. It
    /// starts no read during a stall, because each would occupy another thread.
    pub async fn unless_stalled<T>(&self, read: impl Future<Output = T>) -> Option<T> {
        tokio::select! {
            biased;
            () = wait_until_set(&self.is_stalled) => None,
            result = read => Some(result),
        }
    }

    /// See [`Verdicts::is_left_behind`].
    pub fn is_left_behind(&self) -> bool {
        *self.is_left_behind.borrow()
    }

    pub async fn wait_until_left_behind(&self) {
        wait_until_set(&self.is_left_behind).await;
    }

    /// Whether the pause after this node's last automatic handover is over.
    pub fn may_hand_over(&self, reason: Reason) -> bool {
        self.backoff.lock().allows(reason, Instant::now())
    }

    /// Starts that pause.
    pub fn note_handover(&self, reason: Reason) {
        self.backoff.lock().record(reason, Instant::now());
    }
}

async fn wait_until_set(flag: &watch::Sender<bool>) {
    // The borrowed sender keeps the channel open.
    drop(flag.subscribe().wait_for(|is_set| *is_set).await);
}
