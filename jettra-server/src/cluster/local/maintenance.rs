//! Maintains this node's log and store, and stops the node if either fails.

use std::sync::Arc;
use std::time::{Duration, Instant};

use super::disk_guard::{self, DiskGuard};
use super::lifecycle::Stop;
use super::node::LocalNode;
use super::repair::record_corruption;
use crate::raft::{Consensus, LogStore};
use crate::state::{Halt, HistorySweep, State};
use crate::storage::Urgency;
use crate::sys::fatal::FatalError;
use crate::sys::fd_limit;

/// Superseded keys deleted each second while nobody writes, at most.
const RECLAIM_KEYS: usize = 10_000;
/// And how long that may take.
const RECLAIM: Duration = Duration::from_millis(300);

/// Bytes of the log behind which a durable point is made, at most: a node that died replays what came since the last
/// one, and what comes while one is being made. After a load of a million documents on a busy machine nodes were ready in
/// 1.7 s with half as many, 2.1 s with these, 3.5 s with twice as many, in one run each; the loads took about as long.
const POINT_BYTES: u64 = 32 << 20;

/// The interval between checkpoints, and the interval while the disk is low: the log is purged only up to a checkpoint.
const CHECKPOINT_INTERVAL: Duration = Duration::from_secs(30);
const CHECKPOINT_INTERVAL_IF_LOW: Duration = Duration::from_secs(5);

/// The pause between two steps of releasing disk space, and the pause when there was nothing to release.
const RELEASE_PAUSE: Duration = Duration::from_millis(100);
const RELEASE_IDLE_PAUSE: Duration = Duration::from_secs(1);
/// How long releasing space stays urgent after the disk was low, so that it does not stop just above the reserve.
const URGENT_AFTER_LOW: Duration = Duration::from_secs(60);

/// The store is quiet if it took fewer than `QUIET_BYTES` in this time.
const QUIET_AFTER: Duration = Duration::from_secs(5);
const QUIET_BYTES: u64 = 64 << 10;
/// How long the history is swept between two pauses, and the length of such a pause.
const SWEEP_SLICE: Duration = Duration::from_millis(20);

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

/// Deletes up to about `max_keys` superseded keys, in steps between which others write. Returns whether more may be left.
fn reclaim(state: &State, max_keys: usize) -> Result<bool, Halt> {
    let (began, mut keys) = (Instant::now(), 0);
    while keys < max_keys && began.elapsed() < RECLAIM {
        match state.reclaim_owed()? {
            0 => return Ok(false),
            deleted => keys += deleted,
        }
    }
    Ok(true)
}

/// Does one step of turning deleted data into free disk space. Returns whether there may be more to do.
fn release_space(state: &State, urgency: Urgency) -> Result<bool, Halt> {
    let is_reclaiming = urgency == Urgency::DiskLow && reclaim(state, usize::MAX)?;
    Ok(state.store().release_space(urgency)? || is_reclaiming)
}

/// Sweeps the history for one slice of time. Returns whether there is more to do.
fn sweep_history(state: &State, sweep: &mut HistorySweep) -> Result<bool, Halt> {
    let began = Instant::now();
    while sweep.step(state)? {
        if began.elapsed() >= SWEEP_SLICE {
            return Ok(true);
        }
    }
    sweep.erase_purged(state)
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

    /// Returns the space of deleted data to the file system, and fits the cache to the data, until the node stops. A step may
    /// take seconds, so this runs beside [`Self::run`].
    async fn keep_releasing_space(self: Arc<Self>, consensus: Arc<Consensus>) {
        let (mut stop, mut pause) = (self.local.lifecycle.stopped(), RELEASE_IDLE_PAUSE);
        let mut last_low = None;
        let (mut last_busy, mut bytes_then) = (Instant::now(), 0);
        loop {
            tokio::select! {
                () = tokio::time::sleep(pause) => {}
                _ = stop.wait_for(|s| *s != Stop::Running) => return,
            }
            if self.disk.missing_bytes() > 0 {
                last_low = Some(Instant::now());
            }
            let was_low = last_low.is_some_and(|at: Instant| at.elapsed() < URGENT_AFTER_LOW);
            let state = consensus.state();
            let bytes = state.store().applied_bytes();
            if bytes.abs_diff(bytes_then) >= QUIET_BYTES {
                (last_busy, bytes_then) = (Instant::now(), bytes);
            }
            let urgency = match was_low {
                true => Urgency::DiskLow,
                false if last_busy.elapsed() >= QUIET_AFTER => Urgency::Quiet,
                false => Urgency::Idle,
            };
            let step = move || {
                if !was_low {
                    state.store().fit_cache(state.data_bytes())?;
                }
                release_space(&state, urgency)
            };
            pause = match tokio::task::spawn_blocking(step).await {
                Ok(Ok(true)) => RELEASE_PAUSE,
                Ok(Ok(false)) => RELEASE_IDLE_PAUSE,
                Ok(Err(halt)) => return consensus.store().fail(&halt),
                Err(e) => return self.local.lifecycle.fail(e.to_string()),
            };
        }
    }

    /// Applies the retention rule to this node's store until the node stops.
    async fn keep_sweeping_history(self: Arc<Self>, consensus: Arc<Consensus>) {
        let (mut stop, mut pause) = (self.local.lifecycle.stopped(), SWEEP_SLICE);
        let mut sweep = HistorySweep::default();
        loop {
            tokio::select! {
                () = tokio::time::sleep(pause) => {}
                _ = stop.wait_for(|s| *s != Stop::Running) => return,
            }
            let state = consensus.state();
            (pause, sweep) = match tokio::task::spawn_blocking(move || (sweep_history(&state, &mut sweep), sweep)).await
            {
                Ok((Ok(true), sweep)) => (SWEEP_SLICE, sweep),
                Ok((Ok(false), sweep)) => (RELEASE_IDLE_PAUSE, sweep),
                Ok((Err(halt), _)) => return consensus.store().fail(&halt),
                Err(e) => return self.local.lifecycle.fail(e.to_string()),
            };
        }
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
            match tokio::task::spawn_blocking(marks).await {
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
            self.disk.refresh().await;
            // What was superseded while nobody writes goes as well.
            let state = consensus.state();
            match tokio::task::spawn_blocking(move || reclaim(&state, RECLAIM_KEYS)).await {
                Ok(Ok(_)) => {}
                Ok(Err(halt)) => {
                    consensus.store().fail(&halt);
                    continue;
                }
                Err(e) => return self.local.lifecycle.fail(e.to_string()),
            }
            let disk = consensus.log().disk_bytes();
            let missing = self.disk.missing_bytes();
            consensus.bound_log(disk_guard::log_limit(retain_bytes, disk, missing), self.disk.spare_bytes()).await;
            disk_then = disk_then.min(disk);
            let grown = disk.saturating_sub(disk_then) >= POINT_BYTES.min(self.local.options().retain_bytes / 4)
                || picture.applied.saturating_sub(index_then) >= self.local.options().raft.retain_entries
                || consensus.state().is_filling()
                || std::mem::take(&mut replayed);
            // openraft drops a request while a checkpoint is in progress, so the interval repeats it until one covers everything.
            let interval = if missing > 0 { CHECKPOINT_INTERVAL_IF_LOW } else { CHECKPOINT_INTERVAL };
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
        self.local.supervise("the task that releases disk space", self.clone().keep_releasing_space(consensus.clone()));
        self.local.supervise("the history sweep", self.clone().keep_sweeping_history(consensus.clone()));
        self.local.supervise("the task that monitors Raft", self.clone().halt_on_raft_panic(consensus.clone()));
    }
}
