//! Saving many documents that are already JSON text.

use reqwest::Method;

use super::collection::Collection;
use crate::document::DocumentBody;
use crate::error::Result;
use crate::request::{Request, place};
use crate::wire::BulkSaved;

impl<T> Collection<T> {
    /// Like [`save_many`](Self::save_many), for documents in one text: a JSON array, or one document per line (NDJSON).
    /// The text is sent as it is.
    ///
    /// # Errors
    /// Code `bad_request` if the text has neither format; `too_large` if it exceeds a limit.
    ///
    /// ```
    /// # #[tokio::main(flavor = "current_thread")]
    /// # async fn main() -> jettra_client::Result<()> {
    /// # let node = jettra_client::testing::FakeNode::start().unwrap();
    /// # let client = node.client();
    /// let stock = client.database("shop").collection::<serde_json::Value>("stock");
    /// let lines = "{\"_id\":\"pen\",\"left\":3}\n{\"_id\":\"ink\",\"left\":4}\n";
    /// assert_eq!(stock.save_many_json(lines).await?.count, 2);
    /// # Ok(())
    /// # }
    /// ```
    pub async fn save_many_json(&self, documents: impl Into<DocumentBody>) -> Result<BulkSaved> {
        let request = place(Request::write(Method::POST, "/api/docs"), &self.database, &self.name);
        self.client.call_json(request.bytes(documents.into().into_bytes())).await
    }
}
