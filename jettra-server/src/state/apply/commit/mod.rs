//! `commit`: validates the read set of a transaction, then applies its writes. Validation requires that:
//!
//! - every document that was read has the same revision, or the same values at the paths that were used (`documents`);
//! - no other document has begun to match a query (`queries`) or entered a scanned range (`phantoms`), which the change
//!   log since the snapshot shows (`changes`). A document that has left a result fails the first check;
//! - the views, validators and indexes that decided a response are unchanged (`definitions`);
//! - every deferred update succeeds on the current version of its document, and changes it (`merge`).
//!
//! The decision uses only replicated state: current versions, digests and retained changes.

mod changes;
mod conflict;
mod definitions;
mod documents;
mod merge;
mod phantoms;
mod queries;

pub(super) use self::changes::visit_changes_since;
use crate::state::command::{Reads, Write};
use crate::state::model::{ApplyError, CommandResult};
use crate::state::stage::Stage;
use crate::storage::keys::CollectionId;

pub(super) fn commit(
    stage: &mut Stage<'_>,
    since: u64,
    reads: &[Reads],
    writes: &[Write],
) -> Result<CommandResult, ApplyError> {
    // Validation and the writes belong to one log entry, so no other write can come between them. The order of the
    // checks matters: `phantoms` assumes that the values which `documents` checks are unchanged.
    documents::check(stage, since, reads)?;
    phantoms::check(stage, since, reads)?;
    definitions::check(stage, reads)?;

    merge::write(stage, since, writes)?;
    Ok(CommandResult::Done { changed: true })
}

fn collection(stage: &Stage<'_>, read: &Reads) -> Option<CollectionId> {
    stage.core.catalog.collection(read.db.as_str(), read.col.as_str())
}

/// Whether the documents of a collection differ from those in the snapshot.
fn has_changed(stage: &Stage<'_>, read: &Reads) -> bool {
    // The fingerprint covers the id, revision and body of every live document, so any net change alters it.
    collection(stage, read).map(|collection| stage.stats(collection)).unwrap_or_default().mark() != read.seen.mark
}
