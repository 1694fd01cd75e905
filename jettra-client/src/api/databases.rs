//! Databases and collections.

use reqwest::Method;
use serde_json::json;

use crate::client::JettraClient;
use crate::error::Result;
use crate::request::{Request, segment};
use crate::wire::{DatabaseDetails, DropReport};

impl JettraClient {
    /// Lists the databases that the user may access, sorted by name, each with its value model.
    ///
    /// # Errors
    /// See [`Error`](crate::Error).
    pub async fn list_database_details(&self) -> Result<Vec<DatabaseDetails>> {
        self.call_json(Request::read("/api/dbs")).await
    }

    /// Like [`Database::drop`](crate::Database::drop), and reports the users who keep access to the name.
    ///
    /// # Errors
    /// See [`Error`](crate::Error).
    pub async fn delete_database_with_report(&self, name: &str) -> Result<DropReport> {
        self.call_json(Request::write(Method::DELETE, "/api/dbs").param("name", name)).await
    }

    /// Renames a database.
    ///
    /// # Errors
    /// Code `not_found` if the database `old` does not exist; `conflict` if the database `new` already exists.
    pub async fn rename_database(&self, old: &str, new: &str) -> Result<()> {
        let request = Request::write(Method::POST, "/api/dbs/rename");
        self.call(request.json(&json!({"oldName": old, "newName": new}))).await.map(drop)
    }

    /// Returns the sorted names of a database's collections. The list is empty if the database does not exist.
    ///
    /// Prefer [`Database::collection_names`](crate::Database::collection_names).
    ///
    /// # Errors
    /// See [`Error`](crate::Error).
    ///
    /// ```
    /// # #[tokio::main(flavor = "current_thread")]
    /// # async fn main() -> jettra_client::Result<()> {
    /// # let node = jettra_client::testing::FakeNode::start().unwrap();
    /// # let client = node.client();
    /// client.create_collection("shop", "users").await?;
    /// client.rename_collection("shop", "users", "customers").await?;
    /// assert!(client.list_collections("shop").await?.contains(&"customers".to_owned()));
    /// # Ok(())
    /// # }
    /// ```
    #[doc(hidden)]
    pub async fn list_collections(&self, database: &str) -> Result<Vec<String>> {
        self.call_json(Request::read(&format!("/api/dbs/{}/cols", segment(database)?))).await
    }

    /// Drops a collection with its documents and indexes. The call also succeeds if the collection does not exist.
    ///
    /// Prefer [`Collection::drop`](crate::Collection::drop).
    ///
    /// # Errors
    /// See [`Error`](crate::Error).
    #[doc(hidden)]
    pub async fn delete_collection(&self, database: &str, collection: &str) -> Result<()> {
        let request = Request::write(Method::DELETE, "/api/cols");
        self.call(request.param("database", database).param("collection", collection)).await.map(drop)
    }

    /// Renames a collection.
    ///
    /// # Errors
    /// Code `not_found` if the collection `old` does not exist; `conflict` if the collection `new` already exists.
    pub async fn rename_collection(&self, database: &str, old: &str, new: &str) -> Result<()> {
        let request = Request::write(Method::POST, "/api/cols/rename");
        self.call(request.json(&json!({"database": database, "oldName": old, "newName": new}))).await.map(drop)
    }
}
