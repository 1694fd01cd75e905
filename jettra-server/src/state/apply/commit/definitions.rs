//! Validates the definitions that a transaction has used.

use super::collection;
use crate::error::Error;
use crate::state::command::Reads;
use crate::state::stage::Stage;

pub(super) fn check(stage: &Stage<'_>, reads: &[Reads]) -> Result<(), Error> {
    let Some(Reads { db, col, .. }) = reads.iter().find(|read| has_changed(stage, read)) else { return Ok(()) };

    let message = format!(
        "the definition of {db}/{col} changed after the transaction used it: nothing was written; retry in a new transaction"
    );
    let lost_to = serde_json::json!({ "db": db.as_str(), "col": col.as_str(), "rev": stage.rev });
    Err(Error::conflict(message).with("lost_to", lost_to))
}

/// The work is not charged, because the size of all definitions is limited.
fn has_changed(stage: &Stage<'_>, read: &Reads) -> bool {
    let catalog = &stage.core.catalog;
    let options = catalog.options_of(read.db.as_str(), read.col.as_str());
    let indexes = collection(stage, read).map(|id| catalog.indexes(id)).unwrap_or_default();
    read.seen.definitions.iter().any(|(part, digest)| part.digest(options, &indexes) != *digest)
}
