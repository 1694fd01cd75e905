//! The description of a collection or a view.

use super::collection::Collection;
use crate::client::JettraClient;
use crate::error::Result;
use crate::request::{Request, place};
use crate::wire::CollectionDescription;

impl JettraClient {
    /// Describes a collection or a view: its indexes, validator and size, and the fields of up to `sample` documents
    /// (1,000 by default, at most 10,000). It reads committed data, also inside a transaction.
    ///
    /// Prefer [`Collection::describe`], unless you set the size of the sample.
    ///
    /// # Errors
    /// Code `not_found` if the collection does not exist.
    pub async fn describe_collection(
        &self,
        database: &str,
        collection: &str,
        sample: Option<u32>,
    ) -> Result<CollectionDescription> {
        let request = place(Request::read("/api/describe"), database, collection).maybe("sample", sample);
        self.outside().call_json(request.without_attempt_timeout()).await
    }
}

impl<T> Collection<T> {
    /// Returns the fields of a sample of the documents, and the indexes, validator and size.
    ///
    /// # Errors
    /// As [`JettraClient::describe_collection`].
    pub async fn describe(&self) -> Result<CollectionDescription> {
        self.client.describe_collection(self.database_name(), self.name(), None).await
    }
}
