//! Limits the number of running queries, so that long ones do not keep short ones from starting.
//!
//! A query starts in one of [`limits::SCANS`] slots. Once it has run for long or waits for its client, it moves to one
//! of the slots for long queries, if the node has the memory for that.

use std::sync::Arc;
use std::time::Duration;

use parking_lot::Mutex;
use tokio::sync::{OwnedSemaphorePermit, Semaphore, SemaphorePermit};
use tokio::time::Instant;

use super::quotas::QuotaPermit;
use crate::error::{Error, Result};
use crate::limits;
use crate::sys::memory::{Charge, Class, Memory};

const LONG: Duration = Duration::from_millis(50);
/// The stack and the read buffers of a query.
const QUERY_BYTES: usize = 1 << 20;

pub struct QuerySlots {
    total: usize,
    starting: Arc<Semaphore>,
    long: Arc<Semaphore>,
    memory: Arc<Memory>,
}

/// The slot of one query, released on drop.
pub struct Slot {
    slots: Arc<QuerySlots>,
    long_from: Instant,
    held: Mutex<SlotState>,
}

enum SlotState {
    Starting { _slot: OwnedSemaphorePermit, quota: QuotaPermit },
    Long { _slot: OwnedSemaphorePermit, _memory: Charge },
}

impl QuerySlots {
    pub fn new(starting: usize, memory: Arc<Memory>) -> Arc<Self> {
        let long = Arc::new(Semaphore::new(limits::LONG_SCANS));
        Arc::new(QuerySlots {
            total: starting + limits::LONG_SCANS,
            starting: Arc::new(Semaphore::new(starting)),
            long,
            memory,
        })
    }

    /// # Errors
    /// `busy` after `timeout`.
    pub async fn acquire(self: &Arc<Self>, timeout: Duration) -> Result<Slot> {
        let permit = tokio::time::timeout(timeout, self.starting.clone().acquire_owned()).await;
        let Ok(Ok(permit)) = permit else {
            return Err(Error::busy("too many queries are running: try again in a moment"));
        };

        let held = Mutex::new(SlotState::Starting { _slot: permit, quota: None });
        Ok(Slot { slots: self.clone(), long_from: Instant::now() + LONG, held })
    }

    /// A slot for a query that cannot become long.
    pub fn try_acquire(&self) -> Option<SemaphorePermit<'_>> {
        self.starting.try_acquire().ok()
    }

    pub fn running(&self) -> usize {
        self.total - self.starting.available_permits() - self.long.available_permits()
    }
}

impl Slot {
    /// Releases a user's quota together with the starting slot.
    pub fn attach(&self, permit: QuotaPermit) {
        if let SlotState::Starting { quota, .. } = &mut *self.held.lock() {
            *quota = permit;
        }
    }

    pub fn note_time(&self, now: Instant) {
        if now >= self.long_from {
            self.make_long();
        }
    }

    pub fn make_long(&self) {
        let mut held = self.held.lock();
        if matches!(*held, SlotState::Starting { .. })
            && let Ok(slot) = self.slots.long.clone().try_acquire_owned()
            && let Some(memory) = self.slots.memory.try_acquire(Class::LongQuery, QUERY_BYTES)
        {
            *held = SlotState::Long { _slot: slot, _memory: memory };
        }
    }
}
