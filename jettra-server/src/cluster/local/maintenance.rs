//! Maintains this node's log and store, and stops the node if either fails.

use std::sync::Arc;
use std::time::{Duration, Instant};

use super::disk_guard::{self, DiskGuard};
use super::lifecycle::Stop;
use super::node::LocalNode;
use super::repair::record_corruption;
use crate::raft::{Consensus, LogStore};
use crate::sys::fatal::FatalError;
use crate::sys::fd_limit;
use crate::sys::task;

/// Bytes of the log behind which a durable point is made, at most: a node that died replays what came since the last
/// one, and what comes while one is being made. After a load of a million documents on a busy machine nodes were ready in
/// 1.7 s with half as many, 2.1 s with these, 3.5 s with twice as many, in one run each; the loads took about as long.
const POINT_BYTES: u64 = 32 << 20;

/// The interval between checkpoints, and the interval while the disk is tight: the log is purged only up to a checkpoint.
const CHECKPOINT_INTERVAL: Duration = Duration::from_secs(30);
const CHECKPOINT_INTERVAL_IF_TIGHT: Duration = Duration::from_secs(5);

/// Lowers `LogRetainBytes` to what the limit of open files allows.
fn retainable_bytes(configured: u64) -> u64 {
    let (limit, retained) = (fd_limit::limit(), LogStore::max_retained_bytes(fd_limit::limit()));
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

/// The background work on the log and the store.
pub struct Maintenance {
    local: Arc<LocalNode>,
    disk: Arc<DiskGuard>,
}

impl Maintenance {
    pub fn new(local: &Arc<LocalNode>, disk: &Arc<DiskGuard>) -> Arc<Self> {
        Arc::new(Maintenance { local: local.clone(), disk: disk.clone() })
    }

    /// Each second: the log's mark, durable points by bytes and time, and a look whether Raft lives.
    async fn run(self: Arc<Self>, consensus: Arc<Consensus>) {
        let retain_bytes = retainable_bytes(self.local.options().retain_bytes);
        let mut tick = tokio::time::interval(Duration::from_secs(1));
        let mut last_point = Instant::now();
        let (mut stop, mut disk_then) = (self.local.lifecycle.stopped(), consensus.log().disk_bytes());
        // What was replayed at the start is not on disk yet.
        let mut index_then = consensus.picture().snapshot;
        let mut replayed = consensus.picture().applied > index_then;
        loop {
            tokio::select! {
                _ = tick.tick() => {}
                // At once: until this ends every write is refused.
                () = consensus.log().failed() => {}
                () = consensus.store().failed() => {}
                () = consensus.store().filling() => {}
                _ = stop.wait_for(|s| *s != Stop::Running) => return,
            }
            consensus.store().check_storage();
            if let Some(fault) = consensus.failure() {
                return self.halt(&consensus, &fault).await;
            }
            let (log, store) = (consensus.log().clone(), consensus.store().clone());
            let marks = move || log.write_mark().and_then(|()| store.settle(log.first_on_disk()));
            match task::spawn_blocking(marks).await {
                Ok(Ok(())) => {}
                Ok(Err(e)) => {
                    return self
                        .local
                        .lifecycle
                        .halt(&FatalError::io("failed to write the watermarks of the log and the state", &e));
                }
                Err(e) => return self.local.lifecycle.fail(e.to_string()),
            }
            if consensus.log().has_durable_record()
                && let Err(e) = self.local.identity.record_promised().await
            {
                return self.local.lifecycle.fail(e);
            }
            let picture = consensus.picture();
            if let Some(fault) = picture.halted.or_else(|| consensus.log().fault()) {
                return self.halt(&consensus, &fault).await;
            }
            self.disk.refresh(&consensus).await;
            let disk = consensus.log().disk_bytes();
            let wanted = self.disk.wanted_bytes();
            consensus.bound_log(disk_guard::log_limit(retain_bytes, disk, wanted), self.disk.spare_bytes()).await;
            disk_then = disk_then.min(disk);
            let point_bytes = POINT_BYTES.max(self.local.options().storage.buffer_bytes as u64 / 2);
            let grown = disk.saturating_sub(disk_then) >= point_bytes.min(self.local.options().retain_bytes / 4)
                || picture.applied.saturating_sub(index_then) >= self.local.options().raft.retain_entries
                || consensus.state().is_filling()
                || std::mem::take(&mut replayed);
            // openraft drops a request while a checkpoint is in progress, so the interval repeats it until one covers everything.
            let interval = if wanted > 0 { CHECKPOINT_INTERVAL_IF_TIGHT } else { CHECKPOINT_INTERVAL };
            let due = (grown && picture.snapshot >= index_then) || last_point.elapsed() >= interval;
            if picture.applied > picture.snapshot && due && consensus.state().can_write() {
                consensus.durable_point().await;
                (last_point, disk_then, index_then) = (Instant::now(), disk, picture.applied);
            }
        }
    }

    async fn halt(&self, consensus: &Consensus, fault: &FatalError) {
        record_corruption(&self.local, consensus.log(), consensus.store(), fault).await;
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
