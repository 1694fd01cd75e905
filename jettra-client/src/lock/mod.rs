//! Locks and leader election, as a protocol on ordinary documents (`docs/guide/locks.md`).
//!
//! - `documents`: the two documents of a lock, and the conditional batches that change them
//! - `guard`: a held lock, and its renewal
//! - `waiters`: the tasks of one client that wait for a release
//!
//! Safety rests on one rule: the token is the revision of the lock document, and a guarded write checks that revision.
//! Clocks only decide when a contender tries a takeover, as in Kubernetes' leader election.

mod documents;
mod guard;
mod waiters;

use std::time::Duration;

use documents::LockDocuments;
pub use documents::{LockHolder, LockStatus};
pub use guard::LockGuard;
use tokio::time::Instant;

use crate::api::{BatchOperation, Database};
use crate::error::{Error, Result};
use crate::lock_state::Observation;
use crate::task::uncancelled;

const DEFAULT_PERIOD: Duration = Duration::from_secs(15);
const MIN_PERIOD: Duration = Duration::from_millis(100);
const MAX_PERIOD: Duration = Duration::from_secs(24 * 60 * 60);
/// A contender reads the lock this often per period, which is also the delay that it adds to a takeover.
const READS_PER_PERIOD: u32 = 5;

/// A named lock that all clients of a database share, from [`Database::lock`].
///
/// The holder renews the lock in the background. If it stops for a whole [period](Lock::period), a contender takes over.
/// A paused process can therefore lose a lock without noticing: write through the [`LockGuard`] to make that safe.
///
/// To elect a leader, let each instance acquire the lock and work until it is [lost](LockGuard::lost):
///
/// ```no_run
/// # async fn lead(_: &jettra_client::LockGuard) {}
/// # async fn example(database: jettra_client::Database) -> jettra_client::Result<()> {
/// let election = database.lock("scheduler").holder_name("instance 1");
/// loop {
///     let guard = election.acquire().await?;
///     tokio::select! {
///         () = lead(&guard) => return guard.release().await,
///         () = guard.lost() => eprintln!("another instance may lead now"),
///     }
/// }
/// # }
/// ```
#[derive(Debug, Clone)]
pub struct Lock {
    documents: LockDocuments,
    holder_name: String,
    period: Duration,
}

impl Database {
    /// Returns a handle to a lock without sending a request. Locks are stored in the collection `jettra_locks`.
    pub fn lock(&self, name: impl Into<String>) -> Lock {
        let documents = LockDocuments::new(&self.client().outside(), self.name(), name.into());
        Lock { documents, holder_name: format!("process {}", std::process::id()), period: DEFAULT_PERIOD }
    }

    /// Lists the locks that have not been released, by name.
    ///
    /// # Errors
    /// Those of any read.
    pub async fn locks(&self) -> Result<Vec<LockStatus>> {
        documents::list(&self.client().outside(), self.name()).await
    }
}

/// Whether a contender waits for a holder that is alive.
#[derive(Clone, Copy, PartialEq, Eq)]
enum Patience {
    Wait,
    GiveUp,
}

impl Lock {
    /// Sets the time without a renewal after which a contender may take the lock from this holder, from 100 ms to one day.
    /// The default is 15 s. An outage of more than three fifths of the period can cost the holder the lock.
    #[must_use]
    pub fn period(mut self, period: Duration) -> Self {
        self.period = period;
        self
    }

    /// Sets the text by which [`holder`](Lock::holder) names this holder, such as its address. The default has the
    /// process id.
    #[must_use]
    pub fn holder_name(mut self, name: impl Into<String>) -> Self {
        self.holder_name = name.into();
        self
    }

    /// Waits until the lock is free or abandoned, and takes it. Use `tokio::time::timeout` to limit the wait: if the
    /// future is dropped, a lock that it has just taken is released. Successive waits of one client add up to the
    /// period that a takeover needs.
    ///
    /// The tasks of one client get the lock in order. Between clients, there is no order. The lock is not reentrant.
    ///
    /// # Errors
    /// [`Error::InvalidInput`] for an invalid period; otherwise those of any read or write. If the outcome is unknown,
    /// the lock may stay taken for one period.
    pub async fn acquire(&self) -> Result<LockGuard> {
        let queue = self.documents.queue()?;
        let _turn = queue.turn().await;
        loop {
            if let Some(guard) = self.contend(&queue, Patience::Wait).await? {
                return Ok(guard);
            }
        }
    }

    /// Takes the lock if it is free, and returns `None` if another holder is alive. If the last renewal seems older than
    /// the holder's period, it waits for one period to be sure, and then takes over.
    ///
    /// # Errors
    /// As [`acquire`](Lock::acquire).
    pub async fn try_acquire(&self) -> Result<Option<LockGuard>> {
        let queue = self.documents.queue()?;
        self.contend(&queue, Patience::GiveUp).await
    }

    /// Returns the last holder, unless it has released the lock. That holder may have failed since.
    ///
    /// # Errors
    /// Those of any read.
    pub async fn holder(&self) -> Result<Option<LockHolder>> {
        self.documents.holder().await
    }

    /// An operation that fails its batch or transaction unless the lock is still held with `token`. A process that got
    /// the token from the holder can guard its writes with it. See [`Error::is_lock_lost`].
    pub fn check(&self, token: u64) -> BatchOperation {
        self.documents.check(token)
    }

    /// Returns `None` if another client holds the lock, and this contender should not wait or has lost a race for it.
    async fn contend(&self, queue: &waiters::Queue, patience: Patience) -> Result<Option<LockGuard>> {
        if !(MIN_PERIOD..=MAX_PERIOD).contains(&self.period) {
            let period = self.period;
            return Err(Error::invalid(format!("the period of a lock must be from 100 ms to one day, not {period:?}")));
        }

        // Reading first also lets the waiters of other clients pass a holder who has just released the lock.
        let Some(mut observed) = self.documents.observe().await? else { return self.claim(None).await };

        // The holder sent the observed renewal before this moment, and gives up less than a period after sending it.
        let mut unchanged_since = queue.unchanged_since(observed);
        if patience == Patience::GiveUp && observed.seems_alive() && unchanged_since.elapsed() < observed.period {
            return Ok(None);
        }

        loop {
            let remaining = observed.period.saturating_sub(unchanged_since.elapsed());
            if remaining.is_zero() {
                return self.claim(Some(observed)).await;
            }

            let interval = remaining.min(observed.period.min(self.period) / READS_PER_PERIOD);
            if queue.wait_for_release(interval).await {
                match self.claim(None).await? {
                    Some(guard) => return Ok(Some(guard)),
                    // A takeover from this observation would fail its condition, and a read follows in any case.
                    None => continue,
                }
            }

            match self.documents.observe().await? {
                None => return self.claim(None).await,
                Some(current) if current == observed => {}
                Some(_) if patience == Patience::GiveUp => return Ok(None),
                Some(current) => {
                    observed = current;
                    unchanged_since = queue.unchanged_since(current);
                }
            }
        }
    }

    /// Takes the lock if it is free, or still as it was `abandoned`.
    async fn claim(&self, abandoned: Option<Observation>) -> Result<Option<LockGuard>> {
        let lock = self.clone();

        // If the caller has stopped waiting, the guard is dropped, which releases the lock.
        uncancelled(async move {
            let sent = Instant::now();
            match lock.documents.claim(&lock.holder_name, lock.period, abandoned).await? {
                Some(token) => LockGuard::start(lock, token, sent).await,
                None => Ok(None),
            }
        })
        .await
    }
}
