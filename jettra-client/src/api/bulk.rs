//! Saving many documents in one request.

use reqwest::Method;

use crate::client::JettraClient;
use crate::document::DocumentBody;
use crate::error::Result;
use crate::request::{Request, place};
use crate::wire::BulkSaved;

impl JettraClient {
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
    #[doc(hidden)]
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
