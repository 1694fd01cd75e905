//! Counts the large documents of an import against the memory of request bodies.
//!
//! A compressed upload says nothing about the size of its documents, so memory is reserved when one turns out to be large.

use std::cell::RefCell;
use std::sync::Arc;
use std::time::Duration;

use tokio::runtime::Handle;

use crate::error::{Error, Result};
use crate::service::Service;
use crate::sys::memory::{Charge, Class, Memory};

/// How long an import waits for memory.
const MAX_WAIT: Duration = Duration::from_secs(60);

/// The memory for one document of the maximum size, reserved on demand.
pub(in crate::service) struct Reservation {
    memory: Arc<Memory>,
    bytes: usize,
    charge: RefCell<Option<Charge>>,
}

impl Reservation {
    pub(in crate::service) fn new(service: &Service) -> Self {
        // With a small limit, half of it is reserved, which still admits one large document at a time.
        let bytes = service.config.max_body_bytes.min(service.config.max_in_flight_bytes / 2);
        Reservation { memory: service.memory().clone(), bytes, charge: RefCell::new(None) }
    }

    /// Blocks until the memory is reserved. All of it is taken at once, so imports cannot wait for each other in a cycle.
    #[allow(clippy::disallowed_methods, reason = "imports are not simulated")]
    pub(in crate::service) fn acquire(&self) -> Result<()> {
        if !self.is_held() {
            let charge = Handle::current().block_on(self.memory.acquire(Class::Request, self.bytes, MAX_WAIT));
            let charge =
                charge.map_err(|_| Error::busy("too many large documents are being imported: try again later"))?;
            self.charge.replace(Some(charge));
        }
        Ok(())
    }

    pub(super) fn is_held(&self) -> bool {
        self.charge.borrow().is_some()
    }

    pub(super) fn release(&self) {
        self.charge.take();
    }
}
