//! Runs a closure in a transaction, and retries it after a conflict or the loss of a node.

use std::ops::ControlFlow;
use std::sync::Arc;
use std::time::{Duration, Instant};

use tokio::sync::SemaphorePermit;

use super::Transaction;
use crate::api::BatchOperation;
use crate::client::JettraClient;
use crate::error::{Error, Result};
use crate::pool::Lane;
use crate::task::uncancelled;
use crate::transaction_handle::{Control, Retry, TransactionHandle};
use crate::wire::ErrorCode;

/// No attempt starts later than this after the first.
const RETRY_PERIOD: Duration = Duration::from_secs(30);
const FIRST_PAUSE: Duration = Duration::from_millis(5);
const MAX_PAUSE: Duration = Duration::from_millis(500);

impl JettraClient {
    /// Implements [`run_transaction`](Self::run_transaction). Each attempt begins with `guard` and depends on it.
    pub(crate) async fn run_guarded<T, E, F>(
        &self,
        guard: Option<BatchOperation>,
        mut work: impl FnMut(JettraClient) -> F,
    ) -> std::result::Result<T, E>
    where
        F: Future<Output = std::result::Result<T, E>>,
        E: From<Error>,
    {
        let _admission = self.admit_transaction().await?;

        // An admitted transaction has a slot in this lane, so its wait for a lease delays no other call.
        let mut attempts = Attempts::begin(self, Lane::Statement).await?;
        loop {
            let client = attempts.transaction.client().clone();
            let checked = match &guard {
                Some(guard) => client.write_batch([guard.clone()]).await.map(drop),
                None => Ok(()),
            };
            let result = match checked {
                Ok(()) => work(client).await,
                Err(error) => Err(error.into()),
            };

            if let ControlFlow::Break(result) = attempts.conclude(result, None).await {
                return result;
            }
        }
    }

    async fn admit_transaction(&self) -> Result<Option<SemaphorePermit<'_>>> {
        let inner = self.inner()?;
        let limit = inner.settings.deadline.max(RETRY_PERIOD);
        tokio::time::timeout(limit, inner.pool.admit_transaction()).await.map_err(|_elapsed| Error::Timeout {
            outcome_unknown: false,
            waited: limit,
            message: "this client has too many transactions in progress; nothing was sent".to_owned(),
        })
    }

    /// Runs `work` in a serializable transaction and commits it, with the same retries as
    /// [`run_transaction`](JettraClient::run_transaction).
    ///
    /// Prefer that method: this future is not `Send` if `work` borrows, and `work` cannot return its own error type.
    ///
    /// # Errors
    /// The error of `work`; code `conflict` if conflicts continue for 30 s.
    pub async fn transaction<T>(&self, work: impl AsyncFn(&JettraClient) -> Result<T>) -> Result<T> {
        let mut attempts = Attempts::begin(self, Lane::Ordinary).await?;
        loop {
            let result = work(attempts.transaction.client()).await;

            // Here the error is visible, and may come from another transaction that `work` has begun.
            let retry = result.as_ref().err().and_then(Retry::after).filter(|retry| *retry == Retry::Aborted);
            if let ControlFlow::Break(result) = attempts.conclude(result, retry).await {
                return result;
            }
        }
    }
}

/// The successive transactions of one closure.
struct Attempts<'a> {
    client: &'a JettraClient,
    transaction: Transaction,
    started: Instant,
    pause: Duration,
    /// The lane in which a retry waits for its lease.
    retry_lane: Lane,
}

impl<'a> Attempts<'a> {
    async fn begin(client: &'a JettraClient, retry_lane: Lane) -> Result<Self> {
        let transaction = client.begin_first(Control::Client).await?;
        Ok(Attempts { client, transaction, started: Instant::now(), pause: FIRST_PAUSE, retry_lane })
    }

    /// Ends the current transaction according to the closure's `result`. Either that is final, or the next one has begun.
    async fn conclude<T, E: From<Error>>(
        &mut self,
        result: std::result::Result<T, E>,
        retry: Option<Retry>,
    ) -> ControlFlow<std::result::Result<T, E>> {
        let handle = self.transaction.handle.clone();
        let failures = handle.failures();
        let mut retry = failures.retry.or(retry);

        // The closure may have ignored the failure of a write.
        let result = match failures.uncertain_write {
            Some(error) if result.is_ok() => Err(error.into()),
            _ => result,
        };

        let error = match result {
            Ok(value) => match uncancelled(commit(handle)).await {
                Ok(Verdict::Committed) => return ControlFlow::Break(Ok(value)),
                Ok(Verdict::Failed(error)) => {
                    retry = Retry::after(&error).filter(|_| !error.is_lock_lost());
                    error.into()
                }
                Ok(Verdict::RolledBack(error)) => {
                    retry = Retry::after(&error).or(Some(Retry::NodeFailed));
                    error.into()
                }
                Err(error) => return ControlFlow::Break(Err(error.into())),
            },
            Err(error) if retry == Some(Retry::NodeFailed) => {
                handle.abandon();
                error
            }
            Err(error) => {
                // After a failure, dropping the handle tries again.
                handle.rollback().await.ok();
                error
            }
        };

        let Some(retry) = retry.filter(|_| self.started.elapsed() < RETRY_PERIOD) else {
            return ControlFlow::Break(Err(error));
        };
        match self.begin_next(retry).await {
            Ok(()) => ControlFlow::Continue(()),
            Err(error) => ControlFlow::Break(Err(error.into())),
        }
    }

    async fn begin_next(&mut self, mut retry: Retry) -> Result<()> {
        loop {
            tracing::debug!(reason = ?retry, "retrying a transaction");

            // The random part keeps contenders from returning together.
            let jitter = f64::from(uuid::Uuid::new_v4().as_bytes()[0]) / 256.0;
            tokio::time::sleep(self.pause.mul_f64(1.0 + jitter)).await;
            self.pause = (self.pause * 2).min(MAX_PAUSE);

            let begun = match retry {
                Retry::Aborted => self.client.begin_after(&self.transaction, Control::Client, self.retry_lane).await,
                Retry::NodeFailed => self.client.begin_first(Control::Client).await,
            };
            match begun {
                Ok(transaction) => {
                    self.transaction = transaction;
                    return Ok(());
                }
                Err(error) if Retry::after(&error).is_some() && self.started.elapsed() < RETRY_PERIOD => {
                    retry = Retry::NodeFailed;
                }
                Err(error) => return Err(error),
            }
        }
    }
}

/// The known result of a commit.
enum Verdict {
    Committed,
    Failed(Error),
    /// The commit got no usable response, and a rollback has overtaken it.
    RolledBack(Error),
}

/// Commits, and determines the result if the response is lost. An error means that the outcome is unknown.
async fn commit(handle: Arc<TransactionHandle>) -> Result<Verdict> {
    let unknown = match handle.commit().await {
        Ok(_) => return Ok(Verdict::Committed),
        Err(error) if !error.outcome_unknown() => return Ok(Verdict::Failed(error)),
        Err(error) => error,
    };

    // The log orders a rollback and the commit, so its response tells which of them took effect.
    match handle.rollback().await {
        Ok(()) => Ok(Verdict::RolledBack(unknown.with_outcome_unknown(false))),
        Err(Error::Server { code: ErrorCode::Conflict, details, .. }) if details.contains_key("rev") => {
            Ok(Verdict::Committed)
        }
        // The transaction's node is still committing. Only a repeated commit gets the result.
        Err(Error::Server { code: ErrorCode::Conflict, .. }) => match handle.commit().await {
            Ok(_) => Ok(Verdict::Committed),
            Err(error) if Retry::after(&error) == Some(Retry::Aborted) && !error.outcome_unknown() => {
                Ok(Verdict::Failed(error))
            }
            Err(_) => Err(unknown),
        },
        Err(_) => Err(unknown),
    }
}
