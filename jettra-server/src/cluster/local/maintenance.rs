//! Maintains this node's log and store, and stops the node if either fails.

use std::sync::Arc;
use std::time::Duration;

use tokio::time::Instant;

use super::disk_guard::{self, DiskGuard};
use super::lifecycle::Stop;
use super::node::LocalNode;
use super::repair::record_fault;
use crate::raft::{Consensus, LogStore, RaftStatus};
use crate::sys::fatal::FatalError;

/// The log growth that triggers a checkpoint. A large write buffer raises it, and a small `LogRetainBytes` lowers it.
///
/// A crashed node replays the entries since its last complete checkpoint. After a load of a million documents on a busy
/// machine, a restart took 1.7 s with half this value, 2.1 s with this value and 3.5 s with twice this value (one run each).
/// The duration of the load hardly changed.
const CHECKPOINT_LOG_BYTES: u64 = 32 << 20;

/// The interval between checkpoints, and the interval while the disk is tight: the log is purged only up to a checkpoint.
const CHECKPOINT_INTERVAL: Duration = Duration::from_secs(30);
const CHECKPOINT_INTERVAL_IF_TIGHT: Duration = Duration::from_secs(5);

/// Lowers `LogRetainBytes` to what the `limit` of open files allows.
fn retainable_bytes(configured: u64, limit: usize) -> u64 {
    let retained = LogStore::max_retained_bytes(limit);
    if retained < configured {
        tracing::warn!(
            limit,
            configured,
            retained,
            "LogRetainBytes is lowered: the log's files would exceed the limit of open files (ulimit -Hn, LimitNOFILE=)"
        );
    }
    retained.min(configured)
}

/// The moment at which the latest checkpoint was requested.
struct LastCheckpoint {
    requested: Instant,
    index: u64,
    /// See [`LogStore::written_bytes`].
    written_bytes: u64,
    /// Whether the entries that the start has replayed still need a checkpoint.
    has_replayed: bool,
}

/// The background work on the log and the store.
pub struct Maintenance {
    local: Arc<LocalNode>,
    disk: Arc<DiskGuard>,
}

impl Maintenance {
    pub fn new(local: &Arc<LocalNode>, disk: &Arc<DiskGuard>) -> Arc<Self> {
        Arc::new(Maintenance { local: local.clone(), disk: disk.clone() })
    }

    /// Every second: checks for fatal errors, stores the watermarks, purges the log and requests a checkpoint if one is due.
    async fn run(self: Arc<Self>, consensus: Arc<Consensus>) {
        let retain_bytes =
            retainable_bytes(self.local.options().retain_bytes, self.local.environment.host.file_limit());
        let mut tick = tokio::time::interval(Duration::from_secs(1));
        let mut stop = self.local.lifecycle.stopped();

        let at_start = consensus.raft_status();
        let mut last = LastCheckpoint {
            requested: Instant::now(),
            index: at_start.snapshot,
            written_bytes: consensus.log().written_bytes(),
            has_replayed: at_start.applied > at_start.snapshot,
        };

        loop {
            // A failure or a full write buffer holds up all writes, so neither waits for the tick.
            tokio::select! {
                _ = tick.tick() => {}
                () = consensus.log().failed() => {}
                () = consensus.store().failed() => {}
                () = consensus.store().filling() => {}
                _ = stop.wait_for(|stop| *stop != Stop::Running) => return,
            }

            consensus.store().check_storage();
            if let Some(fault) = consensus.failure() {
                return self.halt(&consensus, &fault).await;
            }

            // The buffer could fill during the fsyncs below, and `apply` would then wait for a whole checkpoint.
            if consensus.state().is_filling() {
                self.checkpoint_if_due(&consensus, &consensus.raft_status(), &mut last).await;
            }

            if let Err(why) = self.store_watermarks(&consensus).await {
                return self.local.lifecycle.fail(why);
            }

            // A shutdown during those fsyncs may have stopped Raft. That is not an error.
            let status = consensus.raft_status();
            if *stop.borrow() != Stop::Running {
                return;
            }
            if let Some(fault) = status.halted.clone().or_else(|| consensus.log().fault()) {
                return self.halt(&consensus, &fault).await;
            }

            self.disk.refresh(&consensus).await;
            let log_bytes = consensus.log().disk_bytes();
            let log_limit = disk_guard::log_limit(retain_bytes, log_bytes, self.disk.wanted_bytes());
            consensus.bound_log(log_limit, self.disk.spare_bytes()).await;

            self.checkpoint_if_due(&consensus, &status, &mut last).await;
        }
    }

    /// Records how far the log is durable. With that, the next start tells lost entries from a torn last write.
    async fn store_watermarks(&self, consensus: &Consensus) -> Result<(), String> {
        let log = consensus.log().clone();
        let store = consensus.store().clone();
        let written = self.local.environment.blocking.spawn_write(move || {
            log.write_mark()?;
            store.settle(log.first_on_disk())
        });
        if let Err(error) = written.await.map_err(|e| e.to_string())? {
            let fault = FatalError::io("failed to write the watermarks of the log and the state", &error);
            return Err(self.local.lifecycle.describe(&fault));
        }

        // From now on, an empty log means that this node has lost its votes.
        if consensus.log().has_durable_record() {
            self.local.identity.record_promised().await?;
        }
        Ok(())
    }

    /// Requests a checkpoint after enough writes or time. It shortens the replay after a crash, and allows a purge.
    async fn checkpoint_if_due(&self, consensus: &Consensus, status: &RaftStatus, last: &mut LastCheckpoint) {
        let options = self.local.options();
        let max_growth =
            CHECKPOINT_LOG_BYTES.max(options.storage.buffer_bytes as u64 / 2).min(options.retain_bytes / 4);
        // The log's size would not do, because a purge can hide the writes of the same second.
        let written_bytes = consensus.log().written_bytes();
        let has_grown = written_bytes - last.written_bytes >= max_growth
            || status.applied.saturating_sub(last.index) >= options.raft.retain_entries
            || consensus.state().is_filling()
            || std::mem::take(&mut last.has_replayed);

        // openraft drops a request while a checkpoint is in progress, so the interval repeats it until one covers everything.
        let is_last_complete = status.snapshot >= last.index;
        let interval = if self.disk.wanted_bytes() > 0 { CHECKPOINT_INTERVAL_IF_TIGHT } else { CHECKPOINT_INTERVAL };
        let is_due = (has_grown && is_last_complete) || last.requested.elapsed() >= interval;

        if is_due && status.applied > status.snapshot && consensus.state().can_write() {
            consensus.durable_point().await;
            *last =
                LastCheckpoint { requested: Instant::now(), index: status.applied, written_bytes, has_replayed: false };
        }
    }

    async fn halt(&self, consensus: &Consensus, fault: &FatalError) {
        record_fault(&self.local, consensus.log(), consensus.store(), fault).await;
        self.local.lifecycle.halt(fault);
    }

    /// Stops the node if Raft panics. It would otherwise keep reporting its last role while it serves nothing.
    async fn halt_on_raft_panic(self: Arc<Self>, consensus: Arc<Consensus>) {
        if let Some(fault) = consensus.wait_for_panic().await {
            self.halt(&consensus, &fault).await;
        }
    }

    /// Starts the work. It ends when the node stops.
    pub fn start(self: Arc<Self>, consensus: &Arc<Consensus>) {
        self.local.supervise("the log and store maintenance task", self.clone().run(consensus.clone()));
        self.local.supervise("the task that monitors Raft", self.clone().halt_on_raft_panic(consensus.clone()));
    }
}
