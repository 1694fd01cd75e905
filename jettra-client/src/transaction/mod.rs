//! Interactive transactions.
//!
//! `attempts` runs a closure in a transaction, and retries it

mod attempts;

use std::sync::Arc;

use crate::client::{JettraClient, decode};
use crate::error::Result;
use crate::pool::Lane;
use crate::request::Request;
use crate::retry::Safety;
use crate::task::uncancelled;
use crate::transaction_handle::{Control, TransactionHandle};
use crate::wire::Begun;

const BEGIN: &str = "/api/tx/begin";

/// An open transaction, from [`JettraClient::begin`].
///
/// Dropping its last handle rolls it back in the background, unless a commit may have been sent. Its clones, its
/// [client](Transaction::client), and the databases, collections and streams from that client all count as handles.
#[derive(Debug, Clone)]
pub struct Transaction {
    client: JettraClient,
    handle: Arc<TransactionHandle>,
    rev: u64,
}

impl Transaction {
    /// A client whose reads and writes belong to the transaction. Other clients see the writes only after the commit.
    pub fn client(&self) -> &JettraClient {
        &self.client
    }

    /// The revision of the snapshot that the transaction reads.
    pub fn rev(&self) -> u64 {
        self.rev
    }

    /// Commits all writes at one revision and returns that revision. It is safe to call again if the outcome is
    /// unknown. If the future is dropped after its first poll, the commit continues in the background.
    ///
    /// # Errors
    /// Code `conflict` if another write changed something that the transaction read; nothing is written, and you can
    /// retry in a new transaction. Code `not_found` if the transaction has ended.
    pub async fn commit(&self) -> Result<u64> {
        let handle = self.handle.clone();
        uncancelled(async move { handle.commit().await }).await
    }

    /// Discards the transaction's writes.
    ///
    /// # Errors
    /// Code `conflict` if it has been committed.
    pub async fn rollback(&self) -> Result<()> {
        self.handle.rollback().await
    }
}

/// # Explicit transactions
impl JettraClient {
    /// Begins a transaction. Prefer [`run_transaction`](JettraClient::run_transaction), which also retries it.
    ///
    /// # Errors
    /// Code `busy` if the node has too many open transactions.
    pub async fn begin(&self) -> Result<Transaction> {
        self.begin_first(Control::Application).await
    }

    /// Begins the next attempt of a transaction whose commit has just failed with a conflict. It waits for a lease on
    /// the contended documents, so that other writers do not make it fail again.
    ///
    /// # Errors
    /// As [`begin`](JettraClient::begin).
    pub async fn begin_retry(&self, failed: &Transaction) -> Result<Transaction> {
        self.begin_after(failed, Control::Application, Lane::Ordinary).await
    }

    async fn begin_first(&self, control: Control) -> Result<Transaction> {
        self.send_begin(Request::post(BEGIN, Safety::Preparatory), control).await
    }

    async fn begin_after(&self, failed: &Transaction, control: Control, lane: Lane) -> Result<Transaction> {
        // A second attempt of this request would lose its position in the queue.
        let request = Request::post(BEGIN, Safety::Preparatory)
            .param("retry", failed.handle.id())
            .without_attempt_timeout()
            .lane(lane);
        self.send_begin(request, control).await
    }

    async fn send_begin(&self, request: Request, control: Control) -> Result<Transaction> {
        let client = self.clone();

        // Only the response has the id, without which the transaction could not be rolled back.
        uncancelled(async move {
            let name = request.name();
            let response = client.call(request).await?;
            let begun: Begun = decode(&name, false, &response.body)?;

            let handle = Arc::new(TransactionHandle::new(client.inner()?.clone(), begun.id, control));
            Ok(Transaction { client: client.within(handle.clone()), handle, rev: begun.rev })
        })
        .await
    }
}
