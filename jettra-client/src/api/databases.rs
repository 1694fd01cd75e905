//! Databases and collections.

use reqwest::Method;
use serde_json::json;

use crate::client::JettraClient;
use crate::error::Result;
use crate::request::Request;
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

    /// Renames a collection.
    ///
    /// # Errors
    /// Code `not_found` if the collection `old` does not exist; `conflict` if the collection `new` already exists.
    pub async fn rename_collection(&self, database: &str, old: &str, new: &str) -> Result<()> {
        let request = Request::write(Method::POST, "/api/cols/rename");
        self.call(request.json(&json!({"database": database, "oldName": old, "newName": new}))).await.map(drop)
    }
}
