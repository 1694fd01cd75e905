//! The memory budget of in-flight responses.
//!
//! A response stays in memory until its client has read it or is disconnected after `SendTimeoutMs`. Large responses
//! therefore count against a shared budget from the moment they are read until the kernel has their last byte.

use std::sync::Arc;
use std::time::Duration;

use futures_util::FutureExt as _;
use tokio::sync::{Mutex, OwnedSemaphorePermit, Semaphore};

use super::quotas::QuotaPermit;
use crate::error::{Error, Result};

/// Responses up to this size need no permit: the number of connections limits them.
pub const SMALL_RESPONSE_BYTES: usize = 16 << 10;
/// How long a read waits for memory for its response.
pub const MAX_WAIT: Duration = Duration::from_secs(2);

/// A memory budget.
pub struct ResponseBudget {
    free_kib: Arc<Semaphore>,
    total_kib: u32,
    /// Lets one request at a time wait in `free_kib` before it has its data. Finished responses overtake the others.
    turnstile: Mutex<()>,
}

/// A part of the budget and of its user's quota, released on drop.
#[derive(Debug)]
pub struct BudgetPermit {
    _budget: OwnedSemaphorePermit,
    _quota: QuotaPermit,
}

impl BudgetPermit {
    fn new(permit: OwnedSemaphorePermit) -> Self {
        BudgetPermit { _budget: permit, _quota: None }
    }

    pub(in crate::service) fn with_quota(self, quota: QuotaPermit) -> Self {
        BudgetPermit { _quota: quota, ..self }
    }
}

impl ResponseBudget {
    pub fn new(bytes: usize) -> Self {
        let total_kib = u32::try_from((bytes / 1024).clamp(1, Semaphore::MAX_PERMITS)).unwrap_or(u32::MAX);
        ResponseBudget { free_kib: Arc::new(Semaphore::new(total_kib as usize)), total_kib, turnstile: Mutex::new(()) }
    }

    /// A response larger than the budget takes all of it.
    fn kib(&self, bytes: usize) -> u32 {
        u32::try_from(bytes.div_ceil(1024)).unwrap_or(u32::MAX).min(self.total_kib)
    }

    /// Reserves `bytes` if they are free now.
    pub fn try_acquire(&self, bytes: usize) -> Option<BudgetPermit> {
        self.free_kib.clone().try_acquire_many_owned(self.kib(bytes)).ok().map(BudgetPermit::new)
    }

    /// Waits to reserve `bytes`. The caller should not hold the data while it waits.
    ///
    /// # Errors
    /// `busy` after `timeout`.
    pub async fn acquire(&self, bytes: usize, timeout: Duration) -> Result<BudgetPermit> {
        if let Ok(_first) = self.turnstile.try_lock()
            && let Some(permit) = self.try_acquire(bytes)
        {
            return Ok(permit);
        }
        let wait = async {
            let _first = self.turnstile.lock().await;
            self.acquire_with_priority(bytes, timeout).await
        };
        tokio::time::timeout(timeout, wait).boxed().await.map_err(|_| exhausted())?
    }

    /// Like [`Self::acquire`], for a response that is already in memory.
    ///
    /// # Errors
    /// `busy` after `timeout`.
    pub async fn acquire_with_priority(&self, bytes: usize, timeout: Duration) -> Result<BudgetPermit> {
        match tokio::time::timeout(timeout, self.free_kib.clone().acquire_many_owned(self.kib(bytes))).await {
            Ok(Ok(permit)) => Ok(BudgetPermit::new(permit)),
            _ => Err(exhausted()),
        }
    }
}

/// The error for a response that does not fit into the budget.
pub fn exhausted() -> Error {
    Error::busy("in-flight responses use all of their memory budget: try again in a moment, or raise MaxAnswerBytes")
}

#[cfg(test)]
mod tests {
    use futures_util::future::poll_immediate;

    use super::*;

    #[tokio::test]
    async fn a_finished_response_overtakes_reads_that_hold_no_data() {
        let budget = ResponseBudget::new(1_024);
        let wait = Duration::from_secs(600);
        let held = budget.try_acquire(1_024);
        let mut first = budget.acquire(1_024, wait).boxed();
        let mut second = budget.acquire(1_024, wait).boxed();
        let mut finished = budget.acquire_with_priority(1_024, wait).boxed();
        for waiting in [&mut first, &mut second, &mut finished] {
            assert!(poll_immediate(waiting).await.is_none());
        }

        drop(held);
        first.await.unwrap();
        assert!(poll_immediate(&mut second).await.is_none());
        finished.await.unwrap();
        second.await.unwrap();
    }
}
