//! The memory that the transactions of a node share.

use std::sync::Arc;

use parking_lot::Mutex;

use crate::error::{Error, Result};
use crate::sys::memory::{Class, Memory, Meter};

/// The estimated memory of all transactions at which further statements are rejected, on a node that can spare it.
pub(super) const MAX_BYTES: usize = 256 << 20;
/// The amount by which running statements may exceed the limit. It covers the documents of one transaction.
const HEADROOM_BYTES: usize = 64 << 20;

#[derive(Debug)]
struct Total {
    bytes: usize,
    /// Transactions may always take this much. They get more only while the process has room for it.
    assured: usize,
    meter: Option<Meter>,
}

impl Default for Total {
    fn default() -> Self {
        Total { bytes: 0, assured: MAX_BYTES, meter: None }
    }
}

/// A part of that memory, released on drop.
#[derive(Debug, Default)]
pub(super) struct Charge {
    total: Arc<Mutex<Total>>,
    bytes: usize,
}

impl Charge {
    /// An empty part of a node's memory. Transactions may stay open for minutes, so they leave most of it to requests.
    pub fn within(memory: &Arc<Memory>) -> Charge {
        let assured = MAX_BYTES.min(memory.limits().shared / 8 * 3);
        let total = Total { bytes: 0, assured, meter: Some(memory.meter(Class::Transactions)) };
        Charge { total: Arc::new(Mutex::new(total)), bytes: 0 }
    }

    /// An empty part of the same memory.
    pub fn sibling(&self) -> Charge {
        Charge { total: Arc::clone(&self.total), bytes: 0 }
    }

    pub fn bytes(&self) -> usize {
        self.bytes
    }

    pub fn set(&mut self, bytes: usize) {
        let total = &mut *self.total.lock();
        total.bytes = total.bytes - self.bytes + bytes;
        self.bytes = bytes;

        if let Some(meter) = &mut total.meter {
            meter.set(total.bytes);
        }
    }

    /// Fails with `busy` if no statement may start.
    pub fn check_admission(&self) -> Result<()> {
        self.check_growth(HEADROOM_BYTES)
    }

    /// Fails with `busy` if a running statement may not allocate `bytes`.
    pub fn check_growth(&self, bytes: usize) -> Result<()> {
        let total = self.total.lock();
        let is_within = |limit: usize| total.bytes + bytes < limit + HEADROOM_BYTES;
        let has_room = || total.meter.as_ref().is_some_and(|meter| meter.memory().can_grow(bytes));
        if is_within(total.assured) || (is_within(MAX_BYTES) && has_room()) {
            return Ok(());
        }

        Err(Error::busy(format!(
            "the transactions on this node have reached their memory limit of {} MiB: commit or roll back some of \
             them, or try again in a moment",
            total.bytes.clamp(total.assured, MAX_BYTES) >> 20
        )))
    }
}

impl Drop for Charge {
    fn drop(&mut self) {
        self.set(0);
    }
}
