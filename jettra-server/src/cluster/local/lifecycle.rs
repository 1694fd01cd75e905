//! Whether this node is starting, running, draining or stopping.

use std::path::PathBuf;
use std::sync::atomic::{AtomicBool, Ordering};
use std::sync::{Arc, OnceLock};
use std::time::Duration;

use parking_lot::Mutex;
use tokio::sync::watch;
use tokio::time::Instant;
use tokio_util::sync::CancellationToken;

use crate::raft::Consensus;
use crate::sys::fatal::FatalError;

/// Whether the process should exit, and why.
#[derive(Debug, Clone, PartialEq, Eq)]
pub enum Stop {
    /// The process keeps running.
    Running,
    /// A stop was requested.
    Asked,
    /// A fatal error occurred, with this message.
    Failed(String),
}

/// Why a node replaces its state.
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub enum Repair {
    /// The state is corrupt or lost.
    Corruption,
    /// The state is intact, but the node lacks the memory to apply the next entry.
    OversizedEntry,
    /// The state is intact, but older members can have another result for the next entry.
    LibraryChange,
    /// The state is intact, but differs from that of a sound member.
    Difference,
    /// The state is intact, but the process keeps dying on the entry at `index`.
    FatalEntry { index: u64 },
}

/// Coordinates the last upload of the continuous backup with a graceful stop.
#[derive(Default)]
pub struct LastUpload {
    /// Fires when Raft has stopped, so that the state no longer changes.
    pub due: CancellationToken,
    /// Fires when the upload has succeeded or was given up.
    pub ended: CancellationToken,
}

impl LastUpload {
    pub fn is_pending(&self) -> bool {
        self.due.is_cancelled() && !self.ended.is_cancelled()
    }
}

/// Owns the running Raft instance and the start and stop signals.
pub struct Lifecycle {
    /// Named in the recovery hints of fatal errors.
    data_dir: PathBuf,
    consensus: watch::Sender<Option<Arc<Consensus>>>,
    started: watch::Sender<bool>,
    opened: OnceLock<Instant>,
    repair: Mutex<Option<Repair>>,
    needs_restart: AtomicBool,
    drain: CancellationToken,
    founding_status: Mutex<Option<String>>,
    stop: watch::Sender<Stop>,
    pub last_upload: LastUpload,
}

impl Lifecycle {
    pub fn new(data_dir: PathBuf) -> Self {
        Lifecycle {
            data_dir,
            consensus: watch::Sender::new(None),
            started: watch::Sender::new(false),
            opened: OnceLock::new(),
            repair: Mutex::default(),
            needs_restart: AtomicBool::new(false),
            drain: CancellationToken::new(),
            founding_status: Mutex::default(),
            stop: watch::Sender::new(Stop::Running),
            last_upload: LastUpload::default(),
        }
    }

    /// Signals that the node has opened its stores or is waiting to be registered.
    pub fn set_started(&self) {
        self.started.send_replace(true);
    }

    /// Whether the node has opened its stores or is waiting to be registered.
    pub fn has_started(&self) -> bool {
        *self.started.borrow()
    }

    /// Waits up to `limit` for the node to start.
    pub async fn wait_started(&self, limit: Duration) {
        if !*self.started.borrow() {
            // A timeout is ignored, because the caller's next check reports that the node is still starting.
            tokio::time::timeout(limit, self.started.subscribe().wait_for(|s| *s)).await.ok();
        }
    }

    /// Why this start had to replace the state, if it did.
    pub fn repair(&self) -> Option<Repair> {
        *self.repair.lock()
    }

    /// Notes that the state is being replaced. That can take long, so requests fail instead of waiting for the start.
    pub fn set_repairing(&self, repair: Repair) {
        *self.repair.lock() = Some(repair);
        self.set_started();
    }

    /// Notes that the next start will repair the corruption that is stopping this node.
    pub fn request_restart(&self) {
        self.needs_restart.store(true, Ordering::Release);
    }

    /// Stops a healthy node, so that its next start can do what `why` says.
    pub fn restart(&self, why: String) {
        tracing::warn!(why, "restarting");
        self.request_restart();
        self.stop_with(why);
    }

    /// Whether a [restart was requested](Self::request_restart).
    pub fn needs_restart(&self) -> bool {
        self.needs_restart.load(Ordering::Acquire)
    }

    /// The reason why an empty node with `Bootstrap` or `BootstrapExpect` has not founded a cluster.
    pub fn founding_status(&self) -> Option<String> {
        self.founding_status.lock().clone()
    }

    /// Sets or clears the [founding status](Self::founding_status).
    pub fn set_founding_status(&self, status: Option<String>) {
        *self.founding_status.lock() = status;
    }

    /// Awaits `work`, unless the node stops first.
    pub async fn unless_stopped<T>(&self, work: impl Future<Output = T>) -> Option<T> {
        let mut stopped = self.stopped();
        tokio::select! {
            result = work => Some(result),
            _ = stopped.wait_for(|stop| *stop != Stop::Running) => None,
        }
    }

    /// Publishes Raft after it has opened.
    pub fn set_running(&self, consensus: &Arc<Consensus>) {
        self.opened.get_or_init(Instant::now);
        self.consensus.send_replace(Some(consensus.clone()));
    }

    /// Withdraws Raft after it has shut down.
    pub fn set_closed(&self) {
        self.consensus.send_replace(None);
    }

    /// The Raft instance if it is open, even while the node stops.
    pub fn running(&self) -> Option<Arc<Consensus>> {
        self.consensus.borrow().clone()
    }

    /// The time since Raft opened.
    pub fn open_for(&self) -> Option<Duration> {
        self.opened.get().map(Instant::elapsed)
    }

    /// Subscribes to the signal that the process should exit.
    pub fn stopped(&self) -> watch::Receiver<Stop> {
        self.stop.subscribe()
    }

    /// Whether the process was asked to stop.
    pub fn is_stopping(&self) -> bool {
        *self.stop.borrow() == Stop::Asked
    }

    /// Asks the process to send its clients away while it still serves them, and then to end.
    pub fn request_drain(&self) {
        self.drain.cancel();
    }

    /// Whether a drain or a stop was requested.
    pub fn is_draining(&self) -> bool {
        self.drain.is_cancelled()
    }

    /// Completes when a drain or a stop is requested.
    pub async fn draining(&self) {
        self.drain.cancelled().await;
    }

    /// Requests a graceful stop. An earlier failure remains the reported reason.
    pub fn request_stop(&self) {
        self.request_drain();
        self.stop.send_if_modified(|stop| {
            let running = *stop == Stop::Running;
            if running {
                *stop = Stop::Asked;
            }
            running
        });
    }

    /// Stops the process because of `fault`, and reports the fault with its recovery hint.
    pub fn halt(&self, fault: &FatalError) {
        self.fail(self.describe(fault));
    }

    /// The message for `fault`, with its remedy.
    pub fn describe(&self, fault: &FatalError) -> String {
        match self.needs_restart() {
            true => format!("{fault}: the next start repairs this"),
            false => fault.with_hint(&self.data_dir),
        }
    }

    /// Stops the process after a fatal error. `why` is the message for the operator.
    pub fn fail(&self, why: String) {
        tracing::error!(why, "fatal error; this node is stopping");
        self.stop_with(why);
    }

    fn stop_with(&self, why: String) {
        self.stop.send_if_modified(|stop| {
            let running = *stop == Stop::Running;
            if running {
                *stop = Stop::Failed(why);
            }
            running
        });
    }
}
