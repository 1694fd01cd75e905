//! The memory and the cores for the documents and expressions that a request works on.

use std::time::Duration;

use tokio::time::Instant;

use crate::document::{CollectionName, DatabaseName};
use crate::error::{Error, Result};
use crate::limits;
use crate::query::Budget;
use crate::service::Service;
use crate::sys::blocking::off_runtime;
use crate::sys::memory::{Charge, Class};

/// A document that is read exists in its block, as a row and in the response.
pub const READ_COPIES: usize = 3;
/// A written document exists as a value, as a command, as a log entry, and in the messages to the followers.
pub const COMMAND_COPIES: usize = 4;
/// Less work needs no charge: the number of connections limits it.
pub(in crate::service) const SMALL_WORK_BYTES: usize = 64 << 10;
/// Evaluating a simple expression on a larger document is too slow for an async worker.
pub const MAX_INLINE_DOCUMENT_BYTES: usize = 256 << 10;

impl Service {
    /// Waits for the memory of a request's documents. A request holds one such charge at a time.
    ///
    /// # Errors
    /// `busy` after `timeout`.
    pub(in crate::service) async fn reserve_work(&self, bytes: usize, timeout: Duration) -> Result<Option<Charge>> {
        if bytes <= SMALL_WORK_BYTES {
            return Ok(None);
        }
        self.memory().acquire(Class::Work, bytes, timeout).await.map(Some)
    }

    /// The memory of `copies` of a collection's largest document; 0 unless it has large ones. A document is in memory
    /// before its size is known, so a search pays for it beforehand.
    pub(in crate::service) fn document_memory(&self, db: &DatabaseName, col: &CollectionName, copies: usize) -> usize {
        self.cluster.state().map_or(0, |state| state.large_document_bytes(db, col)) * copies
    }

    /// Evaluates a user's expression outside a query, off the async workers and within the memory for queries. Few
    /// evaluations run at a time, and the others wait without a thread.
    ///
    /// # Errors
    /// Those of `work`; `timeout` at the deadline.
    pub async fn evaluate<T>(&self, deadline: Instant, work: impl FnOnce(&Budget) -> Result<T>) -> Result<T> {
        let _turn = tokio::time::timeout_at(deadline, self.evaluations.acquire()).await.map_err(|_| timed_out())?;
        self.evaluate_now(deadline, work)
    }

    /// Computes the result of a write that has been applied. It waits for no turn, and has time of its own, because its
    /// failure would hide that success.
    pub fn evaluate_result<T>(&self, is_short: bool, work: impl FnOnce(&Budget) -> Result<T>) -> Result<T> {
        if is_short {
            return work(&Budget::standalone(|| Ok(())));
        }
        self.evaluate_now(Instant::now() + limits::QUERY, work)
    }

    fn evaluate_now<T>(&self, deadline: Instant, work: impl FnOnce(&Budget) -> Result<T>) -> Result<T> {
        let check = move || if Instant::now() <= deadline { Ok(()) } else { Err(timed_out()) };
        off_runtime(|| work(&Budget::new(&self.query_memory, check)))
    }

    /// Like [`Self::evaluate`], unless the work `is_short` and can run here.
    pub async fn evaluate_unless<T>(
        &self,
        is_short: bool,
        deadline: Instant,
        work: impl FnOnce(&Budget) -> Result<T>,
    ) -> Result<T> {
        if is_short { work(&Budget::standalone(|| Ok(()))) } else { self.evaluate(deadline, work).await }
    }

    /// Whether the disk has room for the bodies of slow clients.
    pub(super) fn can_park(&self) -> bool {
        !self.cluster.disk.is_full() && self.cluster.disk.deficit_bytes() == 0
    }
}

fn timed_out() -> Error {
    Error::timeout("the evaluation of an expression timed out")
}
