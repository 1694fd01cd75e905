//! The recovery window, sizes, retention and purges.

use reqwest::Method;
use serde_json::json;

use crate::client::JettraClient;
use crate::error::Result;
use crate::request::{Request, place};
use crate::wire::{HistoryReport, Purged, RecoveryWindow, Retention};

/// # History and undo
impl JettraClient {
    /// The recovery window as the connected node sees it, even without a leader; `None` below feature level 9.
    ///
    /// # Errors
    /// See [`Error`](crate::Error).
    pub async fn get_recovery_window(&self) -> Result<Option<RecoveryWindow>> {
        #[derive(serde::Deserialize)]
        #[serde(rename_all = "camelCase")]
        struct Status {
            recovery_window: Option<RecoveryWindow>,
        }
        Ok(self.outside().call_json::<Status>(Request::read("/api/cluster")).await?.recovery_window)
    }

    /// The recovery window, and the sizes and retention of the collections in one database or in all that the user may read.
    ///
    /// # Errors
    /// See [`Error`](crate::Error).
    pub async fn get_history_report(&self, database: Option<&str>) -> Result<HistoryReport> {
        self.outside().call_json(Request::read("/api/history").maybe("db", database)).await
    }

    /// Replaces the retention of a collection. Versions beyond a lower limit are gone for good.
    ///
    /// # Errors
    /// Code `not_found` if the collection does not exist, and `forbidden` unless the user owns its database.
    pub async fn set_retention(&self, database: &str, collection: &str, retention: Retention) -> Result<Retention> {
        let request = place(Request::write(Method::PUT, "/api/history/retention"), database, collection);
        self.outside().call_json(request.json(&json!(retention))).await
    }

    /// Erases the previous versions, deleted documents and dropped collections of a database or of one of its collections.
    ///
    /// # Errors
    /// Code `forbidden` unless the user is an administrator, and `not_found` for an unknown name.
    pub async fn purge_history(&self, database: &str, collection: Option<&str>) -> Result<Purged> {
        let request = Request::write(Method::POST, "/api/history/purge").param("db", database);
        self.outside().call_json(request.maybe("col", collection)).await
    }

    /// Erases the history of all databases.
    ///
    /// # Errors
    /// Code `forbidden` unless the user is an administrator.
    pub async fn purge_all_history(&self) -> Result<Purged> {
        self.outside().call_json(Request::write(Method::POST, "/api/history/purge").param("all", "true")).await
    }
}
