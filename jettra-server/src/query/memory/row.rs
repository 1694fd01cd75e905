//! The memory of large rows on their way from one operator to the next.

use std::sync::atomic::{AtomicUsize, Ordering::Relaxed};

use super::budget::Budget;
use crate::error::Result;

/// Smaller rows are not counted: the limit on concurrent queries bounds them.
pub const LARGE_ROW_BYTES: usize = 256 << 10;
/// A row, and the copy that the next operator makes of it.
const COPIES: usize = 2;

/// Covers the latest row of one operator. One thread at a time uses it.
///
/// Rows do not count towards the limit of one query, so a shortage makes a query wait and never fail.
pub struct RowMemory {
    budget: Budget,
    held: AtomicUsize,
    /// Once the operator has started, rows of this size are covered before they are produced.
    expected: usize,
}

impl RowMemory {
    pub fn new(budget: &Budget) -> RowMemory {
        RowMemory { budget: budget.clone(), held: AtomicUsize::new(0), expected: 0 }
    }

    #[must_use]
    pub fn expecting(mut self, bytes: usize) -> RowMemory {
        self.expected = bytes;
        self
    }

    /// Covers a row of `bytes` in place of the previous one, unless the query would have to wait.
    #[inline]
    pub fn try_hold(&self, bytes: usize) -> bool {
        let bytes = bytes.max(self.expected);
        let wanted = if bytes < LARGE_ROW_BYTES { 0 } else { COPIES * bytes };
        let held = self.held.load(Relaxed);
        if wanted != held && !self.budget.try_resize_rows(held, wanted) {
            return false;
        }
        self.held.store(wanted, Relaxed);
        true
    }

    /// Like [`RowMemory::try_hold`], but blocks while other queries have the memory.
    ///
    /// # Errors
    /// The error of the cancellation check.
    #[inline]
    pub fn hold(&self, bytes: usize) -> Result<()> {
        while !self.try_hold(bytes) {
            self.budget.wait_for_memory()?;
        }
        Ok(())
    }

    /// Covers at least a row of the expected size.
    #[inline]
    pub fn prepare(&self) -> Result<()> {
        self.hold(self.held.load(Relaxed) / COPIES)
    }

    /// Computes a row of unknown size. If the query must wait, it drops the row and computes it again afterwards.
    ///
    /// # Errors
    /// Those of `compute` and of [`RowMemory::hold`].
    pub fn produce<T>(&self, compute: impl Fn() -> Result<T>, size: impl Fn(&T) -> usize) -> Result<T> {
        self.prepare()?;
        loop {
            let row = compute()?;
            let bytes = size(&row);
            if self.try_hold(bytes) {
                return Ok(row);
            }
            drop(row);
            self.hold(bytes)?;
        }
    }
}

impl Drop for RowMemory {
    fn drop(&mut self) {
        self.expected = 0;
        let is_released = self.try_hold(0);
        debug_assert!(is_released);
    }
}
