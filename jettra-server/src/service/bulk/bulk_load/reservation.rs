//! Counts the large documents of an import against the memory budget of request bodies.
//!
//! A compressed upload says nothing about the size of its documents, so memory is reserved when one turns out to be large.

use std::cell::RefCell;
use std::sync::Arc;
use std::time::Duration;

use tokio::sync::{OwnedSemaphorePermit, Semaphore};
use tokio::time::Instant;

use crate::error::{Error, Result};
use crate::service::shared::Service;

/// How long an import waits for memory.
const MAX_WAIT: Duration = Duration::from_secs(60);
const POLL_INTERVAL: Duration = Duration::from_millis(5);

/// The memory for one document of the maximum size, reserved on demand.
pub(in crate::service) struct Reservation {
    budget: Arc<Semaphore>,
    kib: u32,
    /// The part of the budget that must remain for other requests.
    spare_kib: usize,
    permit: RefCell<Option<OwnedSemaphorePermit>>,
}

impl Reservation {
    pub(in crate::service) fn new(service: &Service) -> Self {
        let (total, kib) = (service.config.max_in_flight_bytes / 1024, service.config.max_body_bytes / 1024);
        // With a small budget, half of it is reserved, which still limits imports to one large document at a time.
        let kib = kib.min(total / 2);
        Reservation {
            budget: service.request_budget.clone(),
            kib: u32::try_from(kib).unwrap_or(u32::MAX),
            spare_kib: (total / 3).max(1),
            permit: RefCell::new(None),
        }
    }

    /// Blocks until the memory is reserved. All of it is taken at once, so imports cannot wait for each other in a cycle.
    /// The budget is polled, because a queued waiter would make ordinary requests fail until it is served.
    #[allow(clippy::disallowed_methods, reason = "imports are not simulated")]
    pub(in crate::service) fn acquire(&self) -> Result<()> {
        let deadline = Instant::now() + MAX_WAIT;
        while !self.is_held() {
            if self.budget.available_permits() >= self.kib as usize + self.spare_kib
                && let Ok(permit) = self.budget.clone().try_acquire_many_owned(self.kib)
            {
                self.permit.replace(Some(permit));
            } else if Instant::now() < deadline {
                std::thread::sleep(POLL_INTERVAL);
            } else {
                return Err(Error::busy("too many large documents are being imported: try again later"));
            }
        }
        Ok(())
    }

    pub(super) fn is_held(&self) -> bool {
        self.permit.borrow().is_some()
    }

    pub(super) fn release(&self) {
        self.permit.take();
    }
}
