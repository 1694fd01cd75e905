//! Rejects writes when the leader's disk is nearly full.
//!
//! There are two reserves. Below `DiskReserveBytes`, writes that add data are rejected; deletes, drops, settings, passwords and the
//! cluster's own writes continue. These still grow the log, so below a second, smaller reserve only the cluster's own writes do.
//!
//! Below twice the first reserve the disk is *tight* on any node, which then shortens its log and frees more garbage. Slightly above
//! the reserve it is *low*, and the node frees all garbage as fast as it can (see `tasks::cleanup`). `disk_pressure` decides whether
//! that is enough.

use std::sync::Arc;
use std::sync::atomic::{AtomicBool, AtomicU64, Ordering};

use jettra_client::wire::ErrorCode;
use parking_lot::Mutex;
use tokio::time::Instant;

use super::disk_pressure::{DiskPressure, DiskState};
use super::garbage_monitor::GarbageMonitor;
use super::node::LocalNode;
use super::write_throttle::WriteThrottle;
use crate::backup::space::Space;
use crate::error::{Error, Result};
use crate::raft::{Consensus, ServerState};
use crate::state::{Op, Settings};
use crate::storage::{Backlog, Garbage};

/// The upper limit of the space reserved for commands that free space. It suffices for a few hundred thousand deletes.
const MAX_DELETE_RESERVE: u64 = 32 << 20;

/// The part of a `reserve` that must be free even for commands that free space.
fn delete_reserve(reserve: u64) -> u64 {
    (reserve / 4).min(MAX_DELETE_RESERVE)
}

/// Bytes of the log that stay however low the disk is, so that a follower that is briefly behind needs no snapshot.
const MIN_LOG_BYTES: u64 = 8 << 20;

/// The bytes to keep of a log that takes `log_bytes` and may take `retain_bytes`, if `missing_bytes` have to be freed.
pub fn log_limit(retain_bytes: u64, log_bytes: u64, missing_bytes: u64) -> u64 {
    match missing_bytes {
        0 => retain_bytes,
        _ => log_bytes.saturating_sub(missing_bytes).max(MIN_LOG_BYTES).min(retain_bytes),
    }
}

/// Whether so few bytes are `free` that the operator should act.
pub fn is_almost_full(free: u64, reserve: u64) -> bool {
    free < reserve.saturating_mul(4)
}

/// Tracks the free disk space.
pub struct DiskGuard {
    local: Arc<LocalNode>,
    /// Free bytes at the last refresh.
    disk_free: AtomicU64,
    /// Bytes that the store needs for compaction.
    merge_bytes: AtomicU64,
    pressure: Mutex<DiskPressure>,
    /// The last verdict of `pressure`.
    is_exhausted: AtomicBool,
    pub garbage_monitor: GarbageMonitor,
    pub throttle: WriteThrottle,
}

impl DiskGuard {
    pub fn new(local: &Arc<LocalNode>) -> Arc<Self> {
        Arc::new(DiskGuard {
            local: local.clone(),
            disk_free: AtomicU64::new(u64::MAX),
            merge_bytes: AtomicU64::new(0),
            pressure: Mutex::default(),
            is_exhausted: AtomicBool::new(false),
            garbage_monitor: GarbageMonitor::default(),
            throttle: WriteThrottle::default(),
        })
    }

    /// Applies [`Self::check_space`] if this node leads. A follower forwards the command whatever its own disk holds.
    pub fn check_leader_space(&self, consensus: &Consensus, op: &Op) -> Result<()> {
        // Unlocking the recovery window may be the only way to free space.
        if matches!(op, Op::SetSettings(changes) if changes.contains_key(Settings::WINDOW_LOCKED)) {
            return Ok(());
        }

        self.check_space(op.brings_in())
            .or_else(|e| if consensus.standing().0 == ServerState::Leader { Err(e) } else { Ok(()) })
    }

    /// Rejects a client's command while the disk is nearly full. A command that adds data ([`Op::brings_in`]) needs the
    /// whole reserve to be free, and others need only a part of it.
    ///
    /// # Errors
    /// `storage_full`, with the node, the directory, and the free and needed bytes.
    fn check_space(&self, brings_in: bool) -> Result<()> {
        let (free, reserve) = (self.disk_free.load(Ordering::Relaxed), self.reserve());
        let (needed, what) = match brings_in {
            true => (reserve, "writes"),
            false => (delete_reserve(reserve), "deletes and settings"),
        };
        if free >= needed {
            return Ok(());
        }
        let next = match brings_in {
            _ if self.local.state().is_ok_and(|state| state.settings().is_window_locked()) => {
                "the recovery window is locked, so deletes and drops free nothing yet: free disk space, or have an \
                 administrator set the cluster setting recoveryWindowLocked to 0; reads still work"
            }
            true => {
                "drop a collection, delete documents (set tombstoneMs to 0, or their data is retained), free \
                 disk space, or lower DiskReserveBytes; reads and deletes still work"
            }
            false => "free disk space; reads still work",
        };
        let (node, dir) = (self.local.member().name, self.local.full_data_dir());
        let message = format!(
            "the disk of the leader, {node}, has {free} bytes free for {dir}, but {what} need {needed}: {next}"
        );
        let error = Error::new(ErrorCode::StorageFull, message);
        Err(error.with("node", node).with("directory", dir).with("free", free).with("needed", needed))
    }

    /// The bytes that must be free for writes: the configured reserve, or the space that a compaction needs if that is more.
    /// A configured reserve of 0 disables the check.
    pub fn reserve(&self) -> u64 {
        match self.local.options().disk_reserve_bytes {
            0 => 0,
            reserve => reserve.max(self.merge_bytes.load(Ordering::Relaxed)),
        }
    }

    /// The space that backups may use.
    pub fn backup_space(self: &Arc<Self>) -> Space {
        let (guard, options) = (self.clone(), self.local.options());
        let (backup_dir, data_dir) = (options.backup_dir.clone(), options.data_dir.clone());
        Space { backup_dir, data_dir, reserve: Box::new(move || guard.reserve()) }
    }

    /// The bytes to free until the reserve and a quarter more are free. The disk is low while this is not 0.
    pub fn missing_bytes(&self) -> u64 {
        let reserve = self.reserve();
        reserve.saturating_add(reserve / 4).saturating_sub(self.disk_free.load(Ordering::Relaxed))
    }

    /// The bytes to free until twice the reserve is free. The disk is tight while this is not 0.
    pub fn wanted_bytes(&self) -> u64 {
        self.reserve().saturating_mul(2).saturating_sub(self.disk_free.load(Ordering::Relaxed))
    }

    /// [`Self::missing_bytes`] if freeing garbage and log cannot provide them, and otherwise 0. Only this justifies the
    /// loss of data.
    pub fn deficit_bytes(&self) -> u64 {
        if self.is_exhausted.load(Ordering::Relaxed) { self.missing_bytes() } else { 0 }
    }

    /// The free bytes at the last refresh.
    pub fn free_bytes(&self) -> u64 {
        self.disk_free.load(Ordering::Relaxed)
    }

    /// The free bytes above the reserve.
    pub fn spare_bytes(&self) -> u64 {
        self.disk_free.load(Ordering::Relaxed).saturating_sub(self.reserve())
    }

    /// Measures the free space, the compaction backlog and the garbage. Called every second.
    pub async fn refresh(&self, consensus: &Consensus) {
        let free = match self.local.data_dir.read(|dir, environment| Ok(environment.disk.space(dir))).await {
            Ok(Some((total, free))) if total > 0 => free,
            // A file system that does not report its size must not cause writes to be rejected.
            _ => u64::MAX,
        };
        let merge_bytes = self.local.state().map_or(0, |state| state.store().bytes_to_merge());
        let was_full = self.is_full();
        self.disk_free.store(free, Ordering::Relaxed);
        self.merge_bytes.store(merge_bytes, Ordering::Relaxed);

        let now_ms = self.local.environment.clock.now_ms();
        let reserve = self.reserve();
        self.throttle.observe(self.backlog(), now_ms);
        self.observe_pressure(consensus);
        self.garbage_monitor.observe(self.garbage(), is_almost_full(free, reserve), now_ms);

        let full = self.is_full();
        if full != was_full {
            let directory = self.local.full_data_dir();
            tracing::warn!(full, free, reserve, directory, "free disk space crossed the reserve");
        }
    }

    fn observe_pressure(&self, consensus: &Consensus) {
        // After a start, any file may be garbage until it is sampled.
        let garbage_bytes =
            self.garbage().map_or(0, |garbage| if garbage.is_complete { garbage.bytes } else { garbage.file_bytes });
        let log_bytes = consensus.purgeable_log_bytes().saturating_sub(MIN_LOG_BYTES);

        let disk = DiskState {
            is_tight: self.wanted_bytes() > 0,
            missing_bytes: self.missing_bytes(),
            reclaimable_bytes: garbage_bytes + log_bytes,
        };
        self.is_exhausted.store(self.pressure.lock().observe(Instant::now(), disk), Ordering::Relaxed);
    }

    fn garbage(&self) -> Option<Garbage> {
        self.local.state().ok()?.store().garbage()
    }

    /// How far this node's compaction is behind.
    pub fn backlog(&self) -> Backlog {
        self.local.state().map(|state| state.store().backlog()).unwrap_or_default()
    }

    /// Whether writes that add data are rejected for lack of disk space.
    pub fn is_full(&self) -> bool {
        self.disk_free.load(Ordering::Relaxed) < self.reserve()
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn the_log_gives_up_only_the_space_that_is_missing() {
        const MIB: u64 = 1 << 20;
        assert_eq!(log_limit(256 * MIB, 200 * MIB, 0), 256 * MIB);
        assert_eq!(log_limit(256 * MIB, 200 * MIB, 50 * MIB), 150 * MIB);
        assert_eq!(log_limit(256 * MIB, 200 * MIB, 500 * MIB), MIN_LOG_BYTES);
        assert_eq!(log_limit(MIB, 200 * MIB, 50 * MIB), MIB);
    }

    #[test]
    fn what_makes_room_has_a_reserve_of_its_own() {
        assert_eq!(delete_reserve(256 << 20), 32 << 20);
        assert_eq!(delete_reserve(1 << 40), 32 << 20);
        assert_eq!(delete_reserve(16 << 20), 4 << 20);
        assert_eq!(delete_reserve(0), 0);
    }
}
