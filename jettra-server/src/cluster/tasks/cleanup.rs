//! The jobs that turn deleted data into free disk space. The budget does not limit them while the disk is low.

use std::time::Duration;

use tokio::time::Instant;

use super::store_job::{Input, Next, POLL, StoreJob};
use crate::state::{Erasure, Halt, HistorySweep, StoreCleanup};
use crate::storage::Urgency;
use crate::sys::scheduler::JobKind;

/// The reclaimer's pause while clients write. Garbage that it deletes before a checkpoint never reaches the disk.
const RECLAIM_PAUSE: Duration = Duration::from_millis(100);
/// Planning a round of the sweep checks every collection. This keeps its average cost independent of their number.
const ROUND_PAUSE_PER_COLLECTION: Duration = Duration::from_millis(1);
/// The engine postpones a step during a compaction, so steps that release space must not follow each other directly.
const RELEASE_PAUSE: Duration = Duration::from_millis(100);
/// How long releasing space stays urgent after the disk was low, so that it does not stop just above the reserve.
const URGENT_AFTER_LOW: Duration = Duration::from_secs(60);
/// The store is quiet if it took fewer than `QUIET_BYTES` in this time.
const QUIET_AFTER: Duration = Duration::from_secs(5);
const QUIET_BYTES: u64 = 64 << 10;

/// Deletes garbage, including dropped collections and indexes.
#[derive(Default)]
pub(super) struct Reclaimer {
    /// The revision at which it last ran out of work.
    idle_rev: u64,
}

impl StoreJob for Reclaimer {
    const KIND: JobKind = JobKind::Reclaim;
    const NAME: &'static str = "the reclaimer";

    fn step(&mut self, Input { state, job, is_disk_low, .. }: &Input) -> Result<Next, Halt> {
        // A full buffer would stall clients.
        if state.is_crowded() && !is_disk_low {
            return Ok(Next::Wait(RECLAIM_PAUSE));
        }

        state.drop_released_files()?;
        let reclaimed = state.reclaim_step()?;
        job.advance(reclaimed.keys as u64);
        job.set_urgency(if *is_disk_low { 1.0 } else { state.reclaim_lag() });
        if reclaimed.has_more {
            return Ok(Next::Continue);
        }

        let rev = state.applied().rev;
        let has_writes = std::mem::replace(&mut self.idle_rev, rev) != rev;
        Ok(Next::Idle(if has_writes { RECLAIM_PAUSE } else { POLL }))
    }
}

/// Applies the retention rule.
#[derive(Default)]
pub(super) struct Sweeper(HistorySweep);

impl StoreJob for Sweeper {
    const KIND: JobKind = JobKind::HistorySweep;
    const NAME: &'static str = "the history sweep";

    fn step(&mut self, Input { state, job, is_disk_low, .. }: &Input) -> Result<Next, Halt> {
        let has_more = self.0.step(state)?;
        job.advance(self.0.take_records_read());
        job.set_urgency(if *is_disk_low { 1.0 } else { self.0.lag(state) });

        let pause = POLL.max(ROUND_PAUSE_PER_COLLECTION * self.0.collections() as u32);
        Ok(if has_more { Next::Continue } else { Next::Idle(pause) })
    }
}

/// Removes purged data from the engine's files.
#[derive(Default)]
pub(super) struct Purger {
    erasure: Erasure,
    cleanup: StoreCleanup,
}

impl StoreJob for Purger {
    const KIND: JobKind = JobKind::Purge;
    const NAME: &'static str = "the erasure of purged data";

    fn step(&mut self, Input { state, job, is_disk_low, .. }: &Input) -> Result<Next, Halt> {
        job.set_urgency(f64::from(*is_disk_low));
        // The cleanup comes first, so that a series of purges cannot starve it.
        if self.cleanup.step(state)? || self.erasure.step(state)? {
            job.advance(1);
            return Ok(Next::Continue);
        }
        Ok(if state.unfinished_purge()?.is_some() { Next::Wait(POLL) } else { Next::Idle(POLL) })
    }
}

/// Returns the space of deleted keys to the file system, and fits the cache to the data.
#[derive(Default)]
pub(super) struct SpaceRelease {
    last_low: Option<Instant>,
    last_busy: Option<Instant>,
    bytes_when_busy: u64,
}

impl SpaceRelease {
    fn urgency(&mut self, applied_bytes: u64, is_disk_tight: bool, is_disk_low: bool) -> Urgency {
        if is_disk_low {
            self.last_low = Some(Instant::now());
        }
        if self.last_busy.is_none() || applied_bytes - self.bytes_when_busy >= QUIET_BYTES {
            self.last_busy = Some(Instant::now());
            self.bytes_when_busy = applied_bytes;
        }

        if self.last_low.is_some_and(|at| at.elapsed() < URGENT_AFTER_LOW) {
            Urgency::DiskLow
        } else if self.last_busy.is_some_and(|at| at.elapsed() >= QUIET_AFTER) {
            Urgency::Quiet
        } else if is_disk_tight {
            Urgency::DiskTight
        } else {
            Urgency::Idle
        }
    }
}

impl StoreJob for SpaceRelease {
    const KIND: JobKind = JobKind::SpaceRelease;
    const NAME: &'static str = "the task that releases disk space";

    fn step(&mut self, Input { state, job, is_disk_tight, is_disk_low }: &Input) -> Result<Next, Halt> {
        let store = state.store();
        let urgency = self.urgency(store.applied_bytes(), *is_disk_tight, *is_disk_low);
        job.set_urgency(f64::from(urgency.lacks_space()));
        if urgency != Urgency::DiskLow {
            store.fit_cache(state.live_bytes())?;
        }

        let has_more = store.release_space(urgency)?;
        job.advance(1);
        Ok(if has_more { Next::Wait(RELEASE_PAUSE) } else { Next::Idle(POLL) })
    }
}
