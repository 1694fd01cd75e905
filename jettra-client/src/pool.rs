//! Limits the requests in flight, and with them the open connections.
//!
//! Each kind of request queues in its own lane, so work that finishes something never waits behind work that starts
//! something. A request that turns out to be slow moves to a further lane, which frees its slot for short ones.

use std::convert::Infallible;
use std::pin::{Pin, pin};
use std::time::Duration;

use futures_util::future::{Either, select};
use tokio::sync::{Semaphore, SemaphorePermit};

/// A request that has taken this long counts as slow.
const SLOW_AFTER: Duration = Duration::from_millis(500);
/// The smallest total that gives every lane a slot.
pub(crate) const MIN_REQUESTS: usize = 16;
pub(crate) const MAX_REQUESTS: usize = 1 << 20;

/// The queue in which a request waits.
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub(crate) enum Lane {
    Ordinary,
    /// Reads and writes of open transactions. Ordinary writes may be waiting for their leases.
    Statement,
    /// Commits, rollbacks, and the release of locks and cursors.
    Completion,
    /// Renewals of locks.
    Renewal,
    /// Checks whether a node still responds.
    Probe,
    /// Watches and tails, which never queue: each has its own connection for as long as the application wants.
    Dedicated,
}

#[derive(Debug)]
pub(crate) struct Pool {
    ordinary: Semaphore,
    statement: Semaphore,
    slow: Semaphore,
    completion: Semaphore,
    renewal: Semaphore,
    probe: Semaphore,
    /// As many as the statement and completion lanes have slots, so that these transactions do not queue again.
    transactions: Semaphore,
}

impl Pool {
    pub(crate) fn new(max_requests: usize) -> Pool {
        debug_assert!((MIN_REQUESTS..=MAX_REQUESTS).contains(&max_requests));
        Pool {
            ordinary: Semaphore::new(ordinary_slots(max_requests)),
            statement: Semaphore::new(max_requests / 4),
            slow: Semaphore::new(max_requests / 8),
            completion: Semaphore::new(max_requests / 4),
            renewal: Semaphore::new(max_requests / 16),
            probe: Semaphore::new(max_requests / 16),
            transactions: Semaphore::new(max_requests / 4),
        }
    }

    /// Waits until one more closure of `run_transaction` may run.
    pub(crate) async fn admit_transaction(&self) -> Option<SemaphorePermit<'_>> {
        self.transactions.acquire().await.ok()
    }

    /// Waits for a slot, in the order of arrival.
    pub(crate) async fn acquire(&self, lane: Lane) -> Slot<'_> {
        let semaphore = match lane {
            Lane::Ordinary => &self.ordinary,
            Lane::Statement => &self.statement,
            Lane::Completion => &self.completion,
            Lane::Renewal => &self.renewal,
            Lane::Probe => &self.probe,
            Lane::Dedicated => return Slot { pool: self, permit: None },
        };

        // The semaphores are never closed.
        Slot { pool: self, permit: semaphore.acquire().await.ok() }
    }
}

/// The size of the ordinary lane.
pub(crate) fn ordinary_slots(max_requests: usize) -> usize {
    max_requests / 4
}

/// The permission to make one attempt.
pub(crate) struct Slot<'a> {
    pool: &'a Pool,
    permit: Option<SemaphorePermit<'a>>,
}

impl Slot<'_> {
    pub(crate) async fn run<F: Future>(self, attempt: Pin<&mut F>) -> F::Output {
        let Some(permit) = self.permit else { return attempt.await };

        let move_to_slow_lane = async {
            tokio::time::sleep(SLOW_AFTER).await;
            let _slow = self.pool.slow.acquire().await;
            drop(permit);
            std::future::pending::<Infallible>().await
        };
        match select(attempt, pin!(move_to_slow_lane)).await {
            Either::Left((output, _)) => output,
            Either::Right((never, _)) => match never {},
        }
    }
}

#[cfg(test)]
mod tests {
    use std::sync::Arc;

    use futures_util::FutureExt as _;

    use super::*;

    #[tokio::test]
    async fn a_full_lane_delays_no_other() {
        let pool = Pool::new(MIN_REQUESTS);
        let slots: Vec<_> = std::iter::from_fn(|| pool.acquire(Lane::Ordinary).now_or_never()).collect();
        assert_eq!(slots.len(), ordinary_slots(MIN_REQUESTS));

        for lane in [Lane::Statement, Lane::Completion, Lane::Renewal, Lane::Probe, Lane::Dedicated] {
            assert!(pool.acquire(lane).now_or_never().is_some(), "{lane:?}");
        }
    }

    #[tokio::test]
    async fn requests_that_never_end_leave_their_slots_to_others() {
        let pool = Arc::new(Pool::new(MIN_REQUESTS));
        for _ in 0..ordinary_slots(MIN_REQUESTS) {
            let pool = pool.clone();
            tokio::spawn(
                async move { pool.acquire(Lane::Ordinary).await.run(pin!(std::future::pending::<()>())).await },
            );
        }
        while pool.ordinary.available_permits() > 0 {
            tokio::task::yield_now().await;
        }

        assert!(tokio::time::timeout(Duration::from_secs(30), pool.acquire(Lane::Ordinary)).await.is_ok());
    }
}
