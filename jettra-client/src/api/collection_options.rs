//! Insertion order, capped collections, validators and views.

use std::time::Duration;

use reqwest::Method;
use serde::de::DeserializeOwned;
use serde_json::json;

use crate::client::JettraClient;
use crate::error::Result;
use crate::pool::Lane;
use crate::request::{Request, place};
use crate::wire::{CollectionInfo, TailBatch};

const OPTIONS: &str = "/api/cols/options";
const DATABASE_OPTIONS: &str = "/api/dbs/options";
/// A node that waits for longer could be taken for an unresponsive one.
const MAX_WAIT: Duration = Duration::from_secs(1);

/// # Databases and collections
impl JettraClient {
    /// Creates a collection or a view, unless it exists with the same options. The options are listed in
    /// `docs/reference/query-language.md`, and given as JSON, such as `json!({"capped":true,"size":4096})` or
    /// `json!({"viewOn":"users","pipeline":[]})`.
    /// With `json!({"insertionOrder":true})`, documents are ordered by insertion instead of by `_id`.
    ///
    /// # Errors
    /// Code `bad_request` for invalid options; `conflict` if the collection exists with others.
    pub async fn create_collection_with(&self, database: &str, collection: &str, options: impl ToString) -> Result<()> {
        let request = place(Request::write(Method::POST, OPTIONS), database, collection);
        self.call(request.bytes(options.to_string().into())).await.map(drop)
    }

    /// Changes the options of a collection, a view or an index. The changes are listed in
    /// `docs/reference/query-language.md`, and given as JSON, such as
    /// `json!({"validator":{"age":{"$gte":0}}})` or `json!({"index":{"name":"age","hidden":true}})`.
    ///
    /// # Errors
    /// Code `bad_request` for an invalid change; `not_found` if the collection or the index does not exist.
    pub async fn alter_collection(&self, database: &str, collection: &str, changes: impl ToString) -> Result<()> {
        let request = place(Request::write(Method::PATCH, OPTIONS), database, collection);
        self.call(request.bytes(changes.to_string().into())).await.map(drop)
    }

    /// Lists the collections and views of a database with their options, by name.
    ///
    /// # Errors
    /// Code `forbidden` if the user may not access the database.
    pub async fn list_collection_infos(&self, database: &str) -> Result<Vec<CollectionInfo>> {
        self.call_json(Request::read(OPTIONS).param("db", database)).await
    }

    /// Whether new collections of a database keep insertion order; `None` if the cluster setting `insertionOrder` decides.
    ///
    /// # Errors
    /// Code `not_found` if the database does not exist.
    pub async fn default_insertion_order(&self, database: &str) -> Result<Option<bool>> {
        let options: serde_json::Value = self.call_json(Request::read(DATABASE_OPTIONS).param("db", database)).await?;
        Ok(options["insertionOrder"].as_bool())
    }

    /// Sets [the default](Self::default_insertion_order) of a database. Existing collections do not change.
    ///
    /// # Errors
    /// Code `not_found` if the database does not exist.
    pub async fn set_default_insertion_order(&self, database: &str, is_on: Option<bool>) -> Result<()> {
        let request = Request::write(Method::PUT, DATABASE_OPTIONS).param("db", database);
        self.call(request.json(&json!({"insertionOrder": is_on}))).await.map(drop)
    }

    /// Renames a collection, and in the same step drops the one that has the new name, if any.
    ///
    /// # Errors
    /// Code `not_found` if `old` does not exist; `conflict` if `new` is a view or a rule needs it.
    pub async fn rename_collection_replacing(&self, database: &str, old: &str, new: &str) -> Result<()> {
        let body = json!({"database": database, "oldName": old, "newName": new, "dropTarget": true});
        self.call(Request::write(Method::POST, "/api/cols/rename").json(&body)).await.map(drop)
    }

    /// Returns up to 100 documents of a capped collection that match `filter` and were inserted after the
    /// [`position`](TailBatch::position) of an earlier batch, or from the start. Waits up to a second for the first one.
    ///
    /// # Errors
    /// Code `compacted` if unread documents were evicted; `not_found` if the collection was dropped.
    pub async fn tail<T: DeserializeOwned>(
        &self,
        database: &str,
        collection: &str,
        filter: Option<&str>,
        after: Option<&str>,
    ) -> Result<TailBatch<T>> {
        let request =
            place(Request::read("/api/tail"), database, collection).maybe("filter", filter).maybe("after", after);
        self.call_typed(
            request.param("wait_ms", MAX_WAIT.as_millis().to_string()).without_attempt_timeout().lane(Lane::Dedicated),
        )
        .await
    }
}
