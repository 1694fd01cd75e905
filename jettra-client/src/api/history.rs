//! The recovery window, sizes, retention and purges.

use reqwest::Method;
use serde_json::json;

use super::transfer::LONG_DEADLINE;
use crate::client::JettraClient;
use crate::error::Result;
use crate::request::{Request, place};
use crate::wire::{CleanupStatus, Erased, HistoryReport, Purged, RecoveryWindow, ResumePoint, Retention};

/// # History and undo
impl JettraClient {
    /// The recovery window as the connected node sees it, even without a leader; `None` until the cluster has been formed.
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

    /// The oldest point from which a watch of a database, or of one of its collections, has every change with its
    /// document. The database `"*"` stands for all that the user may read. The setting `changeStreamMs` keeps that point
    /// at least a given time in the past.
    ///
    /// # Errors
    /// Code `forbidden` unless the user may read the database.
    pub async fn get_resume_point(&self, database: &str, collection: Option<&str>) -> Result<ResumePoint> {
        let request = Request::read("/api/watch/oldest").param("db", database);
        self.outside().call_json(request.maybe("col", collection)).await
    }

    /// Replaces the retention of a collection. Versions beyond a lower limit are gone for good.
    ///
    /// # Errors
    /// Code `not_found` if the collection does not exist, and `forbidden` unless the user owns its database.
    pub async fn set_retention(&self, database: &str, collection: &str, retention: Retention) -> Result<Retention> {
        let request = place(Request::write(Method::PUT, "/api/history/retention"), database, collection);
        self.outside().call_json(request.json(&json!(retention))).await
    }

    /// Erases up to 1,000 documents with their versions, change records and stored results, also from the dropped
    /// collections of that name. No undo brings them back. After an error, call it again to complete the erasure.
    /// Like an import, it may outlast the client's deadline.
    ///
    /// # Errors
    /// Code `forbidden` unless the user is an administrator, `not_found` for an unknown collection, and `conflict`
    /// if other clients keep writing the documents.
    pub async fn erase_documents(&self, database: &str, collection: &str, ids: &[impl AsRef<str>]) -> Result<Erased> {
        let ids: Vec<&str> = ids.iter().map(AsRef::as_ref).collect();
        let request = place(Request::write(Method::POST, "/api/history/erase"), database, collection);
        self.outside().call_json(request.json(&json!({ "ids": ids })).with_deadline(LONG_DEADLINE)).await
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

    /// Like [`purge_history`](Self::purge_history), or without a database like [`purge_all_history`](Self::purge_all_history).
    /// Every member then removes the bytes from its files, which [`cleanup_status`](Self::cleanup_status) reports.
    ///
    /// # Errors
    /// Code `forbidden` unless the user is an administrator, `not_found` for an unknown name, `bad_request` for a collection
    /// without a database.
    pub async fn purge_history_and_clean(&self, database: Option<&str>, collection: Option<&str>) -> Result<Purged> {
        let request = Request::write(Method::POST, "/api/history/purge").param("clean", "true");
        let request = request.maybe("db", database).maybe("col", collection);
        self.outside().call_json(request.maybe("all", database.is_none().then_some(true))).await
    }

    /// Which members have removed the data of the erasure at `rev`, or of all erasures so far, from their files, and which
    /// places are not cleaned.
    ///
    /// # Errors
    /// Code `forbidden` unless the user is an administrator, and `not_found` if no cleanup covers `rev`.
    pub async fn cleanup_status(&self, rev: Option<u64>) -> Result<CleanupStatus> {
        self.outside().call_json(Request::read("/api/history/cleanup").maybe("rev", rev)).await
    }
}
