//! Undo.

use serde_json::json;

use super::transfer::LONG_DEADLINE;
use crate::client::JettraClient;
use crate::error::Result;
use crate::request::Request;
use crate::retry::Safety;
use crate::wire::{RestoreReport, Undo};

impl JettraClient {
    /// Restores a collection or database, dropped or not, as of a point in the recovery window and under a new name.
    /// [`restoring`](Self::restoring) reports the progress, and dropping the future cancels the restore.
    ///
    /// The collections in `skip` are restored without their documents, so that their retention cannot fail the undo of
    /// a database.
    ///
    /// # Errors
    /// Code `bad_request` if that point is not retained; `not_found` if the source did not exist then, or `skip` has an
    /// unknown name; `conflict` if the new name is taken.
    pub async fn undo_with_report(&self, undo: &Undo, skip: &[&str]) -> Result<RestoreReport> {
        let mut body = json!(undo);
        if !skip.is_empty() {
            body["skip"] = json!(skip);
        }
        self.call_json(Request::post("/api/undo", Safety::Once).json(&body).with_deadline(LONG_DEADLINE)).await
    }
}
