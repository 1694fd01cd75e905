//! Charges the values that a statement computes while it is parsed.
//!
//! A few bytes of SQL can ask for many megabytes. The first attempt to parse a statement therefore stops at a function
//! that can do so, and the second runs after the access check, off the async workers, with memory and a deadline.

use std::cell::{Cell, RefCell};

use tokio::time::Instant;

use crate::dialect::ConstantBudget;
use crate::error::{Cause, Error, Result};
use crate::service::Service;
use crate::sys::memory::{Charge, Class, exhausted};

/// A constant is copied into the filter, the index keys and the lowered expression.
const COPIES: usize = 6;
/// Less needs no charge.
const SMALL_BYTES: usize = 64 << 10;

/// Stops at the first function that can expand.
#[derive(Default)]
pub struct Probe {
    pub has_stopped: Cell<bool>,
}

impl ConstantBudget for Probe {
    fn begin_expansion(&self) -> Result<()> {
        self.has_stopped.set(true);
        Err(Error::internal("the statement needs a thread of its own").because(Cause::NeedsThread, true))
    }

    fn retain(&self, _bytes: usize) -> Result<()> {
        Ok(())
    }
}

/// The memory of one statement's constants, released on drop.
pub struct Constants<'a> {
    service: &'a Service,
    deadline: Instant,
    bytes: Cell<usize>,
    lacked: Cell<Option<usize>>,
    charge: RefCell<Option<Charge>>,
}

impl<'a> Constants<'a> {
    /// `charge` is the memory that an earlier attempt lacked.
    pub fn new(service: &'a Service, deadline: Instant, charge: Option<Charge>) -> Self {
        Constants { service, deadline, bytes: Cell::new(0), lacked: Cell::new(None), charge: RefCell::new(charge) }
    }

    /// The memory to wait for before another attempt, if this one has failed for lack of it.
    pub fn lacked_bytes(&self) -> Option<usize> {
        self.lacked.get()
    }

    pub fn into_charge(self) -> Option<Charge> {
        self.charge.into_inner()
    }
}

impl ConstantBudget for Constants<'_> {
    fn begin_expansion(&self) -> Result<()> {
        if Instant::now() > self.deadline {
            return Err(Error::timeout("the constants of the statement took too long to compute; nothing was written"));
        }
        Ok(())
    }

    fn retain(&self, bytes: usize) -> Result<()> {
        let total = self.bytes.get() + COPIES * bytes;
        self.bytes.set(total);
        if total <= SMALL_BYTES {
            return Ok(());
        }

        let memory = self.service.memory();
        if total > memory.limits().max_growth() {
            return Err(too_large());
        }

        let mut charge = self.charge.borrow_mut();
        if charge.as_ref().is_some_and(|charge| charge.bytes() >= total) {
            return Ok(());
        }

        let max_charge = memory.limits().max_charge();
        if charge.as_ref().is_none_or(|charge| charge.bytes() < total.min(max_charge)) {
            charge.take();
            *charge = memory.try_acquire(Class::Constants, total);
        }
        let Some(charge) = &mut *charge else {
            // Doubling limits the number of attempts.
            self.lacked.set(Some(max_charge.min(2 * total)));
            return Err(Error::busy("the constants of the statement wait for memory"));
        };

        // The ledger grants no larger charge, so the memory that the process has left decides.
        if total > max_charge {
            let growth = total - total / COPIES;
            if !memory.can_grow(growth) {
                let held_by_others = memory.held_bytes().saturating_sub(charge.bytes());
                let may_fit_later = memory.can_grow(growth.saturating_sub(held_by_others));
                return Err(if may_fit_later { exhausted(Class::Constants) } else { too_large() });
            }
            charge.resize(total);
        }
        Ok(())
    }
}

fn too_large() -> Error {
    Error::too_large(
        "the constants of the statement do not fit into the node's memory: compute smaller values, or raise MemoryBytes",
    )
}
