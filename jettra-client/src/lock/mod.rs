//! Locks and leader election, as a protocol on ordinary documents (`docs/guide/locks.md`).
//!
//! - `documents`: the two documents of a lock, and the conditional batches that change them
//! - `guard`: a held lock, and its renewal
//! - `queue`: the order of the waiters for a lock
//! - `storage`: the database of a lock, and its value model
//! - `waiters`: the tasks of one client that wait for a release
//!
//! Safety rests on one rule: the token is the revision of the lock document, and a guarded write checks that revision.
//! Clocks only decide when a contender tries a takeover, as in Kubernetes' leader election.

mod documents;
mod guard;
mod queue;
mod storage;
mod waiters;

use std::pin::pin;
use std::time::Duration;

use documents::LockDocuments;
pub use documents::{LockHolder, LockStatus};
use futures_util::FutureExt as _;
use futures_util::future::{Either, select, try_join};
pub use guard::LockGuard;
use queue::{Ticket, Turn};
use tokio::time::Instant;
use waiters::Waiter;

use crate::api::{BatchOperation, Database};
use crate::error::{Error, Result};
use crate::lock_state::Observation;
use crate::task::{Uncancelled, uncancelled};
use crate::wire::{ErrorCode, ValueModel};

const DEFAULT_PERIOD: Duration = Duration::from_secs(15);
const MIN_PERIOD: Duration = Duration::from_millis(100);
const MAX_PERIOD: Duration = Duration::from_secs(24 * 60 * 60);
/// A contender reads the lock this often per period, which is also the delay that it adds to a takeover.
const READS_PER_PERIOD: u32 = 5;
/// A contender that stops waits this long for its last claim, and for the release if that claim has succeeded.
const ABANDON_LIMIT: Duration = Duration::from_secs(3);

/// A claim that has been sent. If it is dropped and succeeds, its guard releases the lock in the background.
type SentClaim = Uncancelled<Option<LockGuard>>;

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
    is_fair: bool,
    model: Option<ValueModel>,
}

impl Database {
    /// Returns a handle to a lock without sending a request. Locks are stored in the collection `jettra_locks`, and their
    /// waiters in `jettra_lock_queue`. The database must exist, unless the lock has a [model](Lock::model).
    pub fn lock(&self, name: impl Into<String>) -> Lock {
        let documents = LockDocuments::new(&self.client().outside(), self.name(), name.into());
        let holder_name = format!("process {}", std::process::id());
        Lock { documents, holder_name, period: DEFAULT_PERIOD, is_fair: true, model: None }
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
    /// The database in which `jettra-shell lock` stores its locks by default. It is the only one that a lock creates
    /// without a [model](Lock::model).
    pub const DEFAULT_DATABASE: &'static str = "jettra";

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

    /// Makes [`acquire`](Lock::acquire) wait in a queue, so that clients get the lock in the order of their arrival. This
    /// is the default. A waiter that cannot use the queue contends without it.
    #[must_use]
    pub fn fair(mut self) -> Self {
        self.is_fair = true;
        self
    }

    /// Makes [`acquire`](Lock::acquire) ignore the queue, which saves a waiter the writes of its ticket. Every release then
    /// starts a race, in which a client with a slower connection can starve.
    #[must_use]
    pub fn no_fair(mut self) -> Self {
        self.is_fair = false;
        self
    }

    /// Sets the value model with which an acquisition creates the database. If the database has another model, the
    /// acquisition fails with code `conflict`.
    ///
    /// Without this option, an acquisition fails with code `not_found` if the database does not exist, because its model
    /// could not be changed later.
    #[must_use]
    pub fn model(mut self, model: ValueModel) -> Self {
        self.model = Some(model);
        self
    }

    /// Waits until the lock is free or abandoned, and takes it. Use `tokio::time::timeout` to limit the wait: if the
    /// future is dropped, a lock that it has just taken is released. Successive waits of one client add up to the
    /// period that a takeover needs.
    ///
    /// Waiters get the lock in the order of their arrival. The lock is not reentrant.
    ///
    /// # Errors
    /// [`Error::InvalidInput`] for an invalid period, and code `not_found` for a missing database without a
    /// [model](Lock::model); otherwise those of any read or write. If the outcome is unknown, the lock may stay taken for
    /// one period.
    pub async fn acquire(&self) -> Result<LockGuard> {
        self.wait(&mut None, &mut SentClaim::new()).await
    }

    /// Like [`acquire`](Lock::acquire), but returns `None` if `stop` completes first. Before it returns, it releases a
    /// lock that it has just taken, and leaves the queue. A program that then exits therefore delays no other waiter,
    /// unless the cluster is unavailable.
    ///
    /// # Errors
    /// As [`acquire`](Lock::acquire).
    pub async fn acquire_until(&self, stop: impl Future<Output = ()>) -> Result<Option<LockGuard>> {
        let mut ticket = None;
        let mut sent = SentClaim::new();
        if let Either::Left((guard, _)) = select(pin!(self.wait(&mut ticket, &mut sent)), pin!(stop)).await {
            return guard.map(Some);
        }

        // After a failure, a contender takes over.
        let abandon = async move {
            if let Some(Ok(Some(guard))) = sent.finish().await {
                guard.release().await.ok();
            }
        };
        tokio::time::timeout(ABANDON_LIMIT, abandon).await.ok();

        if let Some(mut ticket) = ticket {
            uncancelled(ticket.leave().map(Ok)).await?;
        }
        Ok(None)
    }

    /// Takes the lock if it is free, and returns `None` if another holder is alive. If the last renewal seems older than
    /// the holder's period, it waits for one period to be sure, and then takes over. It ignores the queue.
    ///
    /// # Errors
    /// As [`acquire`](Lock::acquire).
    pub async fn try_acquire(&self) -> Result<Option<LockGuard>> {
        let waiter = self.documents.waiter()?;
        self.check_period()?;
        self.contend(&waiter, Patience::GiveUp, &mut SentClaim::new()).await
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

    fn check_period(&self) -> Result<()> {
        if !(MIN_PERIOD..=MAX_PERIOD).contains(&self.period) {
            let period = self.period;
            return Err(Error::invalid(format!("the period of a lock must be from 100 ms to one day, not {period:?}")));
        }
        Ok(())
    }

    /// Waits for the lock. The caller owns the `ticket` and the `sent` claim, so that it can undo both after it has
    /// canceled the wait.
    async fn wait(&self, ticket: &mut Option<Ticket>, sent: &mut SentClaim) -> Result<LockGuard> {
        let waiter = self.documents.waiter()?;
        self.check_period()?;
        let _turn = waiter.turn().await;

        if !self.is_fair {
            return self.race(&waiter, sent).await;
        }

        let mut guard = self.wait_in_order(&waiter, ticket, sent).await?;
        if let Some(ticket) = ticket.take() {
            guard.keep(ticket);
        }
        Ok(guard)
    }

    async fn wait_in_order(
        &self,
        waiter: &Waiter,
        ticket: &mut Option<Ticket>,
        sent: &mut SentClaim,
    ) -> Result<LockGuard> {
        loop {
            // Each further round follows the removal of the previous ticket.
            *ticket = None;

            // An acquisition that passes no waiter needs no ticket. The first one therefore also creates the collection
            // of locks before the queue can take the last collection that the cluster allows.
            let place = Ticket::new(&self.documents.database(), self.documents.name(), self.period);
            let ((), is_first) = try_join(self.prepare_database(), place.finds_queue_empty()).await?;
            if is_first && let Some(guard) = self.send_claim(None, sent).await? {
                return Ok(guard);
            }

            let place = ticket.insert(place);
            match place.wait_for_turn(waiter).await? {
                Turn::First => {
                    let claiming = self.claim_as_first(waiter, sent);
                    if let Either::Left((guard, _)) = select(pin!(claiming), pin!(place.removed())).await {
                        return guard;
                    }

                    // The ticket may have been removed while a claim was on its way.
                    if let Some(guard) = sent.finish().await.transpose()?.flatten() {
                        return Ok(guard);
                    }
                }
                Turn::Removed => {}
                Turn::NoQueue => {
                    *ticket = None;
                    return self.race(waiter, sent).await;
                }
            }
        }
    }

    async fn claim_as_first(&self, waiter: &Waiter, sent: &mut SentClaim) -> Result<LockGuard> {
        // The last ticket was probably deleted by a release, so a read would only delay the handover.
        match self.send_claim(None, sent).await? {
            Some(guard) => Ok(guard),
            None => self.race(waiter, sent).await,
        }
    }

    /// Contends after every release, until it wins.
    async fn race(&self, waiter: &Waiter, sent: &mut SentClaim) -> Result<LockGuard> {
        loop {
            if let Some(guard) = self.contend(waiter, Patience::Wait, sent).await? {
                return Ok(guard);
            }
        }
    }

    /// Returns `None` if another client holds the lock, and this contender should not wait or has lost a race for it.
    async fn contend(&self, waiter: &Waiter, patience: Patience, sent: &mut SentClaim) -> Result<Option<LockGuard>> {
        // Reading first also lets the waiters of other clients pass a holder who has just released the lock.
        let Some(mut observed) = self.documents.observe().await? else { return self.claim(None, sent).await };

        // The holder sent the observed renewal before this moment, and gives up less than a period after sending it.
        let mut unchanged_since = waiter.unchanged_since(observed);
        if patience == Patience::GiveUp && observed.seems_alive() && unchanged_since.elapsed() < observed.period {
            return Ok(None);
        }

        loop {
            let remaining = observed.period.saturating_sub(unchanged_since.elapsed());
            if remaining.is_zero() {
                return self.claim(Some(observed), sent).await;
            }

            let interval = remaining.min(observed.period.min(self.period) / READS_PER_PERIOD);
            if waiter.wait_for_release(interval).await {
                match self.claim(None, sent).await? {
                    Some(guard) => return Ok(Some(guard)),
                    // A takeover from this observation would fail its condition, and a read follows in any case.
                    None => continue,
                }
            }

            match self.documents.observe().await? {
                None => return self.claim(None, sent).await,
                Some(current) if current == observed => {}
                Some(_) if patience == Patience::GiveUp => return Ok(None),
                Some(current) => {
                    observed = current;
                    unchanged_since = waiter.unchanged_since(current);
                }
            }
        }
    }

    /// Takes the lock if it is free, or still as it was `abandoned`.
    async fn claim(&self, abandoned: Option<Observation>, sent: &mut SentClaim) -> Result<Option<LockGuard>> {
        self.prepare_database().await?;
        self.send_claim(abandoned, sent).await
    }

    async fn send_claim(&self, abandoned: Option<Observation>, sent: &mut SentClaim) -> Result<Option<LockGuard>> {
        let lock = self.clone();
        sent.run(async move {
            let sent_at = Instant::now();
            let Some(token) = lock.documents.claim(&lock.holder_name, lock.period, abandoned).await? else {
                return Ok(None);
            };
            LockGuard::start(lock, token, sent_at).await
        })
        .await
    }
}

/// Whether a request has failed for its content or its target, and not because of an outage.
fn is_rejection(error: &Error) -> bool {
    match error {
        Error::Server { code, .. } => !matches!(
            code,
            ErrorCode::Busy | ErrorCode::NoLeader | ErrorCode::NotLeader | ErrorCode::Timeout | ErrorCode::Unavailable
        ),
        Error::Decode { .. } | Error::InvalidInput { .. } | Error::AnswerTooLarge { .. } => true,
        Error::Connect { .. } | Error::Disconnected { .. } | Error::Timeout { .. } => false,
    }
}
