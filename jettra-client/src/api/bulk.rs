//! Saving many documents in one request.

use reqwest::Method;
use serde::Serialize;

use crate::client::JettraClient;
use crate::codec::Codec;
use crate::document::DocumentBody;
use crate::error::{Error, Result};
use crate::request::{Request, place};
use crate::wire::BulkSaved;

/// The maximum number of documents that a node accepts in one request.
const MAX_BULK_DOCUMENTS: usize = 10_000;

impl JettraClient {
    /// Atomically saves up to 10,000 documents. Their JSON must fit in the node's `MaxBodyBytes`, which is 16 MiB by
    /// default. If two documents have the same `_id`, the later one is stored.
    ///
    /// Prefer [`Collection::save_many`](crate::Collection::save_many).
    ///
    /// # Errors
    /// [`Error::InvalidInput`] if there are more than 10,000 documents, or one cannot be serialized as JSON. Code
    /// `too_large` if a document or the request exceeds its size limit.
    ///
    /// ```
    /// # #[tokio::main(flavor = "current_thread")]
    /// # async fn main() -> jettra_client::Result<()> {
    /// # let node = jettra_client::testing::FakeNode::start().unwrap();
    /// # let client = node.client();
    /// use serde_json::json;
    ///
    /// let saved = client.save_documents("shop", "stock", &[json!({"_id":"pen"}), json!({"_id":"ink"})]).await?;
    /// assert_eq!(saved.ids, ["pen", "ink"]);
    /// # Ok(())
    /// # }
    /// ```
    pub async fn save_documents<T: Serialize>(
        &self,
        database: &str,
        collection: &str,
        documents: &[T],
    ) -> Result<BulkSaved> {
        if documents.len() > MAX_BULK_DOCUMENTS {
            let given = documents.len();
            return Err(Error::invalid(format!(
                "{given} documents exceed the limit of {MAX_BULK_DOCUMENTS}; save them in several calls"
            )));
        }
        self.check_lossless(documents, Codec::Json)?;
        self.save_bulk(database, collection, DocumentBody::of(documents)?).await
    }

    /// Atomically saves documents that are given as JSON text: an array, or one document per line (NDJSON). The limits are
    /// those of [`save_documents`](JettraClient::save_documents).
    ///
    /// Prefer [`Collection::save_many`](crate::Collection::save_many), unless the documents are already one text.
    ///
    /// # Errors
    /// Code `bad_request` if the text has neither format; `too_large` if it exceeds a limit.
    ///
    /// ```
    /// # #[tokio::main(flavor = "current_thread")]
    /// # async fn main() -> jettra_client::Result<()> {
    /// # let node = jettra_client::testing::FakeNode::start().unwrap();
    /// # let client = node.client();
    /// let lines = "{\"_id\":\"pen\",\"left\":3}\n{\"_id\":\"ink\",\"left\":4}\n";
    /// assert_eq!(client.save_bulk("shop", "stock", lines).await?.count, 2);
    /// # Ok(())
    /// # }
    /// ```
    pub async fn save_bulk(
        &self,
        database: &str,
        collection: &str,
        documents: impl Into<DocumentBody>,
    ) -> Result<BulkSaved> {
        let request = place(Request::write(Method::POST, "/api/docs"), database, collection);
        self.call_json(request.bytes(documents.into().into_bytes())).await
    }
}
