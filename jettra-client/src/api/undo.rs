//! Undo.

use serde_json::json;

use super::transfer::LONG;
use crate::client::JettraClient;
use crate::error::Result;
use crate::request::Request;
use crate::retry::Safety;
use crate::wire::{Restored, Undo};

impl JettraClient {
    /// Restores a collection or database, dropped or not, as of a point in the recovery window and under a new name.
    /// [`restoring`](JettraClient::restoring) reports the progress, and dropping the future cancels the restore.
    ///
    /// # Errors
    /// Code `bad_request` if that point is not retained, `not_found` if the source did not exist then, and `conflict` if
    /// the new name is taken.
    pub async fn undo(&self, undo: &Undo) -> Result<Restored> {
        self.call_json(Request::post("/api/undo", Safety::Once).json(&json!(undo)).patient(LONG)).await
    }
}
