//! Several documents changed as one.

use std::time::{Duration, Instant};

use crate::client::JettraClient;
use crate::error::{Error, Result};
use crate::request::Request;
use crate::retry::Safety;
use crate::wire::{Begun, ErrorCode, StatusAnswer};

const BEGIN: &str = "/api/tx/begin";
/// How long a transaction is tried again that has lost to others.
const PATIENCE: Duration = Duration::from_secs(30);
/// The first pause before that; the later ones are longer.
const PAUSE: Duration = Duration::from_millis(5);

/// An open transaction. If it is dropped, the node rolls it back after five minutes.
#[derive(Debug, Clone)]
pub struct Transaction {
    client: JettraClient,
    id: String,
    rev: u64,
}

impl Transaction {
    /// A client whose reads and writes belong to the transaction. Other clients see the writes only after the commit.
    pub fn client(&self) -> &JettraClient {
        &self.client
    }

    /// The revision that it reads at.
    pub fn rev(&self) -> u64 {
        self.rev
    }

    /// Commits all writes at one revision and returns that revision. It is safe to call again if the outcome is
    /// unknown.
    ///
    /// # Errors
    /// Code `conflict` if another write changed something that the transaction read; nothing is written, and you can
    /// retry in a new transaction. Code `not_found` if the transaction has ended.
    pub async fn commit(&self) -> Result<u64> {
        let request = Request::post("/api/tx/commit", Safety::Idempotent).param("txID", &self.id);
        let status: StatusAnswer = self.client.outside().call_json(request).await?;
        Ok(status.rev.unwrap_or_default())
    }

    /// Ends it without a trace.
    ///
    /// # Errors
    /// See [`Error`].
    pub async fn rollback(&self) -> Result<()> {
        let request = Request::post("/api/tx/rollback", Safety::Idempotent).param("txID", &self.id);
        self.client.outside().call(request).await.map(drop)
    }
}

/// Whether a transaction has lost to others, or is there no more; then it may begin anew.
fn has_lost(error: &Error) -> bool {
    let Error::Server { code, details, .. } = error else { return false };
    match code {
        ErrorCode::Conflict => details.contains_key("lost_to"),
        ErrorCode::NotFound => details.contains_key("txID"),
        _ => false,
    }
}

impl JettraClient {
    /// Begins a transaction. Prefer [`transaction`](JettraClient::transaction), which also retries on conflicts.
    ///
    /// # Errors
    /// Code `busy` if the node has too many open transactions.
    pub async fn begin(&self) -> Result<Transaction> {
        self.send_begin(Request::post(BEGIN, Safety::Idempotent)).await
    }

    /// Begins the next attempt of a transaction whose commit has just failed with a conflict. It waits for a lease on
    /// the contended documents, so that other writers do not make it fail again.
    ///
    /// # Errors
    /// As [`begin`](JettraClient::begin).
    pub async fn begin_retry(&self, failed: &Transaction) -> Result<Transaction> {
        // A second attempt of this request would lose its position in the queue.
        let request = Request::post(BEGIN, Safety::Idempotent).param("retry", &failed.id).at_length();
        match self.send_begin(request).await {
            // Servers before 0.4.0 reject the parameter.
            Err(Error::Server { code: ErrorCode::BadRequest, .. }) => self.begin().await,
            begun => begun,
        }
    }

    async fn send_begin(&self, request: Request) -> Result<Transaction> {
        let begun: Begun = self.call_json(request).await?;
        Ok(Transaction { client: self.within(&begun.id), id: begun.id, rev: begun.rev })
    }

    /// Runs `work` in a serializable transaction and commits it. After a conflict or the loss of its node, the
    /// transaction is retried, so `work` may run more than once. If `work` fails, nothing is written.
    ///
    /// ```no_run
    /// # async fn pay(client: jettra_client::JettraClient) -> jettra_client::Result<()> {
    /// use serde_json::{Value, json};
    ///
    /// let left = client
    ///     .transaction(async |tx| {
    ///         let stock = tx.collection::<Value>("shop", "stock");
    ///         let pen = stock.find_one(json!({"_id":"pen"})).await?.unwrap_or_default();
    ///         let left = pen["left"].as_i64().unwrap_or(0) - 1;
    ///         tx.patch("shop", "stock", "pen", json!({"left":left}).to_string()).await?;
    ///         tx.save_document("shop", "orders", r#"{"of":"pen"}"#).await?;
    ///         Ok(left)
    ///     })
    ///     .await?;
    /// println!("{left} are left");
    /// # Ok(())
    /// # }
    /// ```
    ///
    /// # Errors
    /// The error of `work`; code `conflict` if conflicts continue for 30 s.
    pub async fn transaction<T>(&self, work: impl AsyncFn(&JettraClient) -> Result<T>) -> Result<T> {
        let (began, mut pause) = (Instant::now(), PAUSE);
        let mut transaction = self.begin().await?;
        loop {
            let lost = match work(transaction.client()).await {
                Ok(done) => match transaction.commit().await {
                    Ok(_) => return Ok(done),
                    Err(error) if has_lost(&error) && !error.outcome_unknown() => error,
                    // Where nobody said what became of it, its end does: whoever asks for that learns it.
                    Err(error) if error.outcome_unknown() => match transaction.rollback().await {
                        Ok(()) => error,
                        Err(Error::Server { code: ErrorCode::Conflict, details, .. })
                            if details.contains_key("rev") =>
                        {
                            return Ok(done);
                        }
                        Err(_) => return Err(error),
                    },
                    Err(error) => return Err(error),
                },
                Err(error) => {
                    // Whatever becomes of that: it ends by itself.
                    transaction.rollback().await.unwrap_or_default();
                    if !has_lost(&error) {
                        return Err(error);
                    }
                    error
                }
            };
            if began.elapsed() > PATIENCE {
                return Err(lost);
            }
            // Not all at the same moment.
            let jitter = u64::from(uuid::Uuid::new_v4().as_bytes()[0]);
            tokio::time::sleep(pause + pause.mul_f64(jitter as f64 / 256.0)).await;
            pause = (pause * 2).min(Duration::from_millis(500));
            transaction = self.begin_retry(&transaction).await?;
        }
    }
}
