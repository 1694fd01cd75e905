//! Atomic writes to several collections.

use reqwest::Method;
use serde::Serialize;

use super::collection::Collection;
use super::find::json;
use crate::client::JettraClient;
use crate::document::DocumentBody;
use crate::error::{Error, Result};
use crate::json::JsonText;
use crate::lock_state::LockCheck;
use crate::options::Condition;
use crate::request::Request;
use crate::wire::{BatchWritten, ErrorCode};

/// One operation of [`JettraClient::write_batch`]. The collection handle supplies only the names and the document type.
#[derive(Debug, Clone)]
#[must_use = "an operation does nothing until it is passed to `write_batch`"]
pub struct BatchOperation {
    op: &'static str,
    database: String,
    collection: String,
    id: Option<String>,
    /// An error is reported by `write_batch`, so that building an operation cannot fail.
    document: Option<Result<JsonText>>,
    condition: Option<Condition>,
    /// The lock that this operation checks.
    lock: Option<LockCheck>,
}

impl BatchOperation {
    /// Inserts the document, or replaces the one with the same `_id`.
    pub fn save<T: Serialize>(collection: &Collection<T>, document: &T) -> Self {
        Self { document: Some(collection.encode(document)), ..Self::new("save", collection, None) }
    }

    /// Stores the document under `id`, whether or not that id exists.
    pub fn replace<T: Serialize>(collection: &Collection<T>, id: &str, document: &T) -> Self {
        Self { document: Some(collection.encode(document)), ..Self::new("replace", collection, Some(id)) }
    }

    /// Applies a JSON merge patch (RFC 7396) to an existing document.
    pub fn patch<T>(collection: &Collection<T>, id: &str, patch: impl ToString) -> Self {
        let patch = json("the patch", &patch.to_string()).map(JsonText::from);
        Self { document: Some(patch), ..Self::new("patch", collection, Some(id)) }
    }

    /// Deletes a document, if it exists.
    pub fn delete<T>(collection: &Collection<T>, id: &str) -> Self {
        Self::new("delete", collection, Some(id))
    }

    /// Writes nothing, but fails the batch unless the document has revision `rev`.
    pub fn check_rev<T>(collection: &Collection<T>, id: &str, rev: u64) -> Self {
        Self::new("check", collection, Some(id)).if_rev(rev)
    }

    /// Writes nothing, but fails the batch if the document exists.
    pub fn check_absent<T>(collection: &Collection<T>, id: &str) -> Self {
        Self::new("check", collection, Some(id)).if_absent()
    }

    /// Fails the batch unless the document has revision `rev`. Replaces an earlier condition.
    pub fn if_rev(mut self, rev: u64) -> Self {
        self.condition = Some(Condition::Rev(rev));
        self
    }

    /// Fails the batch if the document exists. Replaces an earlier condition.
    pub fn if_absent(mut self) -> Self {
        self.condition = Some(Condition::Absent);
        self
    }

    pub(crate) fn guarding(mut self, lock: LockCheck) -> Self {
        self.lock = Some(lock);
        self
    }

    fn new<T>(op: &'static str, collection: &Collection<T>, id: Option<&str>) -> Self {
        Self {
            op,
            database: collection.database_name().to_owned(),
            collection: collection.name().to_owned(),
            id: id.map(str::to_owned),
            document: None,
            condition: None,
            lock: None,
        }
    }

    fn into_wire(self, position: usize) -> Result<WireOperation> {
        let doc =
            self.document.transpose().map_err(|error| Error::invalid(format!("operation {position}: {error}")))?;
        let (if_rev, if_absent) = match self.condition {
            Some(Condition::Rev(rev)) => (Some(rev), false),
            Some(Condition::Absent) => (None, true),
            None => (None, false),
        };
        Ok(WireOperation { op: self.op, db: self.database, col: self.collection, id: self.id, doc, if_rev, if_absent })
    }
}

#[derive(Serialize)]
struct WireBatch {
    operations: Vec<WireOperation>,
}

#[derive(Serialize)]
struct WireOperation {
    op: &'static str,
    db: String,
    col: String,
    #[serde(skip_serializing_if = "Option::is_none")]
    id: Option<String>,
    #[serde(skip_serializing_if = "Option::is_none")]
    doc: Option<JsonText>,
    #[serde(skip_serializing_if = "Option::is_none")]
    if_rev: Option<u64>,
    #[serde(skip_serializing_if = "std::ops::Not::not")]
    if_absent: bool,
}

/// # Batches and conditional writes
impl JettraClient {
    /// Applies 1 to 10,000 operations atomically, in any databases and collections.
    ///
    /// # Errors
    /// Code `conflict`, `not_found` or `validation_failed` if an operation fails; the detail `operation` is its position,
    /// counted from 0. [`Error::InvalidInput`] if a document is not JSON.
    ///
    /// ```no_run
    /// # async fn order(client: jettra_client::JettraClient, rev: u64) -> jettra_client::Result<()> {
    /// use jettra_client::BatchOperation;
    /// use serde_json::{Value, json};
    ///
    /// let shop = client.database("shop");
    /// let (orders, stock) = (shop.collection::<Value>("orders"), shop.collection::<Value>("stock"));
    /// client
    ///     .write_batch([
    ///         BatchOperation::save(&orders, &json!({"_id": "4711", "item": "pen"})).if_absent(),
    ///         BatchOperation::patch(&stock, "pen", json!({"left": 2})).if_rev(rev),
    ///     ])
    ///     .await?;
    /// # Ok(())
    /// # }
    /// ```
    pub fn write_batch(
        &self,
        operations: impl IntoIterator<Item = BatchOperation>,
    ) -> impl Future<Output = Result<BatchWritten>> + Send {
        // Not an `async fn`, whose future would hold the iterator. With a closure in that, it could not be proven `Send`.
        self.send_batch(operations.into_iter().collect())
    }

    /// Like [`write_batch`](Self::write_batch), for a body of `POST /api/batch` that is already JSON text, such as
    /// `{"operations":[{"op":"delete","db":"shop","col":"orders","id":"4711"}]}`. The text is sent as it is.
    ///
    /// # Errors
    /// As that method; code `bad_request` if the text is not a batch.
    pub async fn write_batch_json(&self, batch: impl Into<DocumentBody>) -> Result<BatchWritten> {
        self.call_json(Request::write(Method::POST, "/api/batch").bytes(batch.into().into_bytes())).await
    }

    async fn send_batch(&self, operations: Vec<BatchOperation>) -> Result<BatchWritten> {
        let locks: Vec<Option<LockCheck>> = operations.iter().map(|operation| operation.lock.clone()).collect();
        let result = self.call_json(batch_request(operations)?).await;
        let written = result.map_err(|error| name_lost_lock(error, &locks))?;

        if let Some(transaction) = self.transaction_handle() {
            transaction.record_guards(locks.into_iter().flatten());
        }
        Ok(written)
    }
}

pub(crate) fn batch_request(operations: Vec<BatchOperation>) -> Result<Request> {
    let operations = operations.into_iter().enumerate().map(|(position, one)| one.into_wire(position));
    let body = DocumentBody::of(&WireBatch { operations: operations.collect::<Result<_>>()? })?;
    Ok(Request::write(Method::POST, "/api/batch").bytes(body.into_bytes()))
}

/// Marks the conflict of an operation that checks a lock. `locks` has an element for each operation.
fn name_lost_lock(error: Error, locks: &[Option<LockCheck>]) -> Error {
    if let Error::Server { code: ErrorCode::Conflict, details, .. } = &error
        && let Some(position) = details.get("operation").and_then(|position| position.as_u64())
        && let Some(Some(lock)) = usize::try_from(position).ok().and_then(|position| locks.get(position))
    {
        return lock.lost(error);
    }
    error
}
