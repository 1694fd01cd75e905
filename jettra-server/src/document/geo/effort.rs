//! A limit on geometric tests, because contrived shapes defeat any hierarchy of bounds.

use std::cell::Cell;

/// The tests that remain. Searches end early once there are none, so their results must then be discarded.
pub struct Effort(Cell<u64>);

impl Effort {
    pub fn new(tests: u64) -> Effort {
        Effort(Cell::new(tests))
    }

    /// For work that is at most linear in the size of a shape.
    pub fn unlimited() -> Effort {
        Effort::new(u64::MAX)
    }

    /// Counts a test, and returns whether it may run.
    pub fn spend(&self) -> bool {
        self.0.set(self.0.get().saturating_sub(1));
        !self.is_exhausted()
    }

    pub fn is_exhausted(&self) -> bool {
        self.0.get() == 0
    }
}
