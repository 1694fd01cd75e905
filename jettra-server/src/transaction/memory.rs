//! The memory that the transactions of a node share.

use std::sync::Arc;
use std::sync::atomic::{AtomicUsize, Ordering::Relaxed};

use crate::error::{Error, Result};

/// The estimated memory of all transactions at which further statements are rejected.
pub(super) const MAX_BYTES: usize = 256 << 20;
/// The amount by which running statements may exceed [`MAX_BYTES`]. It covers the documents of one transaction.
const HEADROOM_BYTES: usize = 64 << 20;

/// A part of that memory, released on drop.
#[derive(Debug, Default)]
pub(super) struct Charge {
    total: Arc<AtomicUsize>,
    bytes: usize,
}

impl Charge {
    /// An empty part of the same memory.
    pub fn sibling(&self) -> Charge {
        Charge { total: Arc::clone(&self.total), bytes: 0 }
    }

    pub fn bytes(&self) -> usize {
        self.bytes
    }

    pub fn set(&mut self, bytes: usize) {
        self.total.fetch_add(bytes.wrapping_sub(self.bytes), Relaxed);
        self.bytes = bytes;
    }

    /// Fails with `busy` if no statement may start.
    pub fn check_admission(&self) -> Result<()> {
        self.check_growth(HEADROOM_BYTES)
    }

    /// Fails with `busy` if a running statement may not allocate `bytes`.
    pub fn check_growth(&self, bytes: usize) -> Result<()> {
        if self.total.load(Relaxed) + bytes < MAX_BYTES + HEADROOM_BYTES {
            return Ok(());
        }
        Err(Error::busy(format!(
            "the transactions on this node have reached their memory limit of {} MiB: commit or roll back some of \
             them, or try again in a moment",
            MAX_BYTES >> 20
        )))
    }
}

impl Drop for Charge {
    fn drop(&mut self) {
        self.set(0);
    }
}
