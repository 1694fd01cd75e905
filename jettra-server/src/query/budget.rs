//! What one request may take: memory, and time.

use std::cell::Cell;

use crate::error::{Error, Result};

/// Bytes that a request may hold in memory.
pub const MEMORY: usize = 64 << 20;
/// Steps between two looks at the clock and at the client. One step may take long: a loop over a document's elements, or a
/// regular expression over a long text.
const STEPS: u32 = 8;

/// Memory that is held; it goes back to the budget when this is dropped.
pub struct Held<'a> {
    budget: &'a Budget<'a>,
    bytes: usize,
}

impl Held<'_> {
    /// Notes that `bytes` more are held.
    ///
    /// # Errors
    /// As [`Budget::take`].
    pub fn take(&mut self, bytes: usize, what: impl FnOnce() -> String) -> Result<()> {
        self.budget.take(bytes, what)?;
        self.bytes += bytes;
        Ok(())
    }

    /// Notes that so many bytes are held no more.
    pub fn give_back(&mut self, bytes: usize) {
        let bytes = bytes.min(self.bytes);
        self.bytes -= bytes;
        self.budget.give_back(bytes);
    }

    /// How many there are.
    pub fn bytes(&self) -> usize {
        self.bytes
    }
}

impl Drop for Held<'_> {
    fn drop(&mut self) {
        self.budget.give_back(self.bytes);
    }
}

/// What one request may still take.
pub struct Budget<'a> {
    memory: Cell<usize>,
    steps: Cell<u32>,
    /// Fails where the request has taken too long, or nobody waits for it any more.
    go_on: Box<dyn Fn() -> Result<()> + 'a>,
}

impl<'a> Budget<'a> {
    /// A whole budget; `go_on` is asked now and then, and ends the request with its error.
    pub fn new(go_on: impl Fn() -> Result<()> + 'a) -> Self {
        Budget { memory: Cell::new(MEMORY), steps: Cell::new(0), go_on: Box::new(go_on) }
    }

    /// A whole budget that ends at a deadline.
    pub fn until(deadline: std::time::Instant) -> Self {
        Budget::new(move || {
            if std::time::Instant::now() <= deadline { Ok(()) } else { Err(Error::timeout("the pipeline timed out")) }
        })
    }

    /// Nothing yet, of which all that is taken goes back together.
    pub fn held(&'a self) -> Held<'a> {
        Held { budget: self, bytes: 0 }
    }

    /// Notes that `bytes` more are held.
    ///
    /// # Errors
    /// `too_large`, saying `what` would take too much and what would help.
    pub fn take(&self, bytes: usize, what: impl FnOnce() -> String) -> Result<()> {
        match self.memory.get().checked_sub(bytes) {
            Some(left) => {
                self.memory.set(left);
                Ok(())
            }
            None => Err(Error::too_large(format!("{} takes more than {} MiB of memory", what(), MEMORY >> 20))),
        }
    }

    /// Notes that so many bytes are held no more.
    pub fn give_back(&self, bytes: usize) {
        self.memory.set(self.memory.get() + bytes);
    }

    /// One step of the work, such as a document that is looked at.
    ///
    /// # Errors
    /// What `go_on` says.
    pub fn step(&self) -> Result<()> {
        let steps = self.steps.get().wrapping_add(1);
        self.steps.set(steps);
        if steps.is_multiple_of(STEPS) { (self.go_on)() } else { Ok(()) }
    }
}
