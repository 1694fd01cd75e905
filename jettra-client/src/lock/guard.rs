//! A held lock, and its renewal.

use std::time::Duration;

use tokio::sync::watch;
use tokio::task::AbortHandle;
use tokio::time::Instant;

use super::queue::Ticket;
use super::{Lock, is_rejection};
use crate::api::BatchOperation;
use crate::client::JettraClient;
use crate::error::{Error, Result};
use crate::task::{spawn_cleanup, uncancelled};

/// The holder renews this often per period, and gives up one such interval before a contender may take over.
const RENEWALS_PER_PERIOD: u32 = 5;
const RETRY_PAUSE: Duration = Duration::from_millis(50);

/// A held [`Lock`], which a task on the current runtime renews. Dropping the guard releases the lock in the background;
/// call [`release`](LockGuard::release) before the program exits.
#[derive(Debug)]
#[must_use = "dropping the guard releases the lock"]
pub struct LockGuard {
    lock: Lock,
    token: u64,
    /// The time at which the holder gives up. The channel closes when the renewals end.
    expiry: watch::Receiver<Instant>,
    renewals: AbortHandle,
    /// For a drop on a thread without a runtime.
    runtime: tokio::runtime::Handle,
    /// The holder's place in the queue, if it had to wait.
    ticket: Option<Ticket>,
    is_released: bool,
}

impl LockGuard {
    /// Starts to renew a lock whose acquisition was `sent` at that time. Returns `None` if it is already lost.
    pub(super) async fn start(lock: Lock, token: u64, mut sent: Instant) -> Result<Option<LockGuard>> {
        let mut count = 0;

        // An acquisition that waited for a failover may have used up most of the period.
        if sent.elapsed() > lock.renewal_interval() {
            sent = Instant::now();
            count += 1;

            // A later success would return a guard that is already lost.
            let timeout = lock.expiry(sent) - sent;
            match lock.documents.renew(token, count, timeout).await {
                Ok(true) => {}
                Ok(false) => return Ok(None),
                Err(error) => {
                    // After a failure of this too, a contender takes over.
                    lock.documents.release(token).await.ok();
                    return Err(error);
                }
            }
        }

        let (sender, expiry) = watch::channel(lock.expiry(sent));
        let renewals = tokio::spawn(renew_until_lost(lock.clone(), token, count, sent, sender)).abort_handle();
        let runtime = tokio::runtime::Handle::current();
        Ok(Some(LockGuard { lock, token, expiry, renewals, runtime, ticket: None, is_released: false }))
    }

    /// Keeps a ticket until the release, so that its deletion tells the next waiter that the lock is free.
    pub(super) fn keep(&mut self, mut ticket: Ticket) {
        ticket.stop_renewals();
        self.ticket = Some(ticket);
    }

    /// The fencing token, which is greater than that of every earlier holder. Another system can use it to reject the
    /// requests of earlier holders.
    pub fn token(&self) -> u64 {
        self.token
    }

    /// Whether another client has taken the lock, or soon may because renewals have failed. A lost lock stays lost.
    pub fn is_lost(&self) -> bool {
        self.expiry.has_changed().is_err() || *self.expiry.borrow() <= Instant::now()
    }

    /// Waits until the lock [is lost](LockGuard::is_lost). This method is cancel safe.
    pub async fn lost(&self) {
        let mut expiry = self.expiry.clone();
        while !self.is_lost() {
            let deadline = *expiry.borrow_and_update();
            // The condition above tells a renewal from a loss.
            tokio::time::timeout_at(deadline, expiry.changed()).await.ok();
        }
    }

    /// An operation that fails its [batch](JettraClient::write_batch) unless this guard still holds the lock. The error
    /// then satisfies [`Error::is_lock_lost`].
    pub fn check(&self) -> BatchOperation {
        self.lock.check(self.token)
    }

    /// Like [`JettraClient::run_transaction`], but the transaction commits only if this guard still holds the lock.
    ///
    /// # Errors
    /// As that method. If the lock is lost, the error satisfies [`Error::is_lock_lost`], and `work` is not run again.
    pub async fn run_transaction<T, E, F>(&self, work: impl FnMut(JettraClient) -> F) -> std::result::Result<T, E>
    where
        F: Future<Output = std::result::Result<T, E>>,
        E: From<Error>,
    {
        self.lock.documents.client().run_guarded(Some(self.check()), work).await
    }

    /// Releases the lock. It also succeeds if the lock has been lost.
    ///
    /// # Errors
    /// Those of any write. A contender then takes over after the period.
    pub async fn release(mut self) -> Result<()> {
        uncancelled(self.end()).await
    }

    /// Stops the renewals, and returns the request that releases the lock.
    fn end(&mut self) -> impl Future<Output = Result<()>> + use<> {
        self.renewals.abort();
        self.is_released = true;

        let documents = self.lock.documents.clone();
        let token = self.token;
        let ticket = self.ticket.take();
        async move {
            let Some(mut ticket) = ticket else { return documents.release(token).await };
            match documents.release_with(token, Some(ticket.removal())).await {
                Ok(true) => ticket.forget(),
                Ok(false) => ticket.leave().await,
                // A fault of the queue must not keep the lock taken.
                Err(error) if is_rejection(&error) => documents.release(token).await?,
                Err(error) => return Err(error),
            }
            Ok(())
        }
    }
}

impl Drop for LockGuard {
    fn drop(&mut self) {
        if !self.is_released {
            let release = self.end();
            // After a failure, a contender takes over.
            spawn_cleanup(&self.runtime, async move { release.await.unwrap_or_default() });
        }
    }
}

impl Lock {
    fn renewal_interval(&self) -> Duration {
        self.period / RENEWALS_PER_PERIOD
    }

    /// The time at which a holder gives up if its last successful renewal was `sent` at that time. A contender counts from
    /// a later moment, when it has read that renewal. The margin allows for clocks that run at different rates.
    fn expiry(&self, sent: Instant) -> Instant {
        sent + (self.period - self.renewal_interval())
    }
}

async fn renew_until_lost(lock: Lock, token: u64, mut count: u64, sent: Instant, expiry: watch::Sender<Instant>) {
    let mut next = sent + lock.renewal_interval();
    loop {
        tokio::time::sleep_until(next).await;
        let sent = Instant::now();
        let remaining = expiry.borrow().saturating_duration_since(sent);
        if remaining.is_zero() {
            break;
        }

        // A frozen node must leave time for another one.
        count += 1;
        let timeout = (remaining / 2).max(lock.renewal_interval()).min(remaining);
        match lock.documents.renew(token, count, timeout).await {
            Ok(true) => {
                // The holder may have seen the expiry already, so a late success must not revive the lock.
                expiry.send_if_modified(|expiry| {
                    let is_in_time = Instant::now() < *expiry;
                    if is_in_time {
                        *expiry = lock.expiry(sent);
                    }
                    is_in_time
                });
                next = sent + lock.renewal_interval();
            }
            Ok(false) => break,
            Err(error) => {
                tracing::debug!(code = ?error.code(), "cannot renew a lock");
                next = Instant::now() + RETRY_PAUSE;
            }
        }
    }

    drop(expiry);
    tracing::warn!(lock = lock.documents.name(), token, "the lock is lost");

    // If no contender has taken over yet, this saves it the wait. After a failure, it takes over in any case.
    lock.documents.release(token).await.ok();
}
