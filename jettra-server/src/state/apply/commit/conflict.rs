//! The errors of a failed validation. They are stored for retries, so their text is replicated.

use crate::document::ValueModel;
use crate::document::names::{quote_for_model, quote_truncated};
use crate::error::Error;
use crate::replay;
use crate::state::command::{Reads, Write};
use crate::state::model::ApplyError;
use crate::state::stage::Stage;

/// A document that another client has written since the snapshot.
pub(super) struct ChangedDocument<'a> {
    pub db: &'a str,
    pub col: &'a str,
    pub id: &'a str,
    /// The current revision; 0 if it was deleted.
    pub rev: u64,
}

impl<'a> ChangedDocument<'a> {
    pub fn of(write: &'a Write, rev: u64) -> Self {
        ChangedDocument { db: write.db.as_str(), col: write.col.as_str(), id: write.action.id().as_str(), rev }
    }

    pub fn detail(&self) -> serde_json::Value {
        serde_json::json!({ "db": self.db, "col": self.col, "id": self.id, "rev": self.rev })
    }

    pub fn conflict(&self, stage: &Stage<'_>) -> Error {
        let ChangedDocument { db, col, id, rev } = *self;
        let what = if rev == 0 { "deleted" } else { "written" };
        let model = stage.core.catalog.model(db).unwrap_or(ValueModel::Json);
        let message = conflict_message(
            stage,
            &format!("document {} in {db}/{col} was {what} after the transaction read it", quote_for_model(id, model)),
            &format!(
                "document {} in {db}/{col} was {what} by others since the transaction read it",
                quote_truncated(id)
            ),
        );
        Error::conflict(message).with("lost_to", self.detail())
    }
}

pub(super) fn range_conflict(stage: &Stage<'_>, read: &Reads, rev: u64) -> ApplyError {
    let (db, col) = (read.db.as_str(), read.col.as_str());
    let message = conflict_message(
        stage,
        &format!("a concurrent write to {db}/{col} may have changed the result of a query in this transaction"),
        &format!("others have written to {db}/{col} what a query of this transaction would find now"),
    );
    let lost_to = serde_json::json!({ "db": db, "col": col, "query": true, "rev": rev });
    Error::conflict(message).with("lost_to", lost_to).into()
}

/// Errors are stored for retries, so older feature levels must keep their wording.
pub(super) fn conflict_message(stage: &Stage<'_>, cause: &str, legacy_cause: &str) -> String {
    if !stage.core.has(replay::CONFLICT_MESSAGES) {
        return format!("{legacy_cause}: nothing was written; begin it anew");
    }
    format!("{cause}: nothing was written; retry in a new transaction")
}
