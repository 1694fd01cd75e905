//! Validates the documents that a transaction has read, by their revisions or by the values that it used.

use super::conflict::{ChangedDocument, conflict_message};
use super::{collection, has_changed};
use crate::document::budget::steps::Shape;
use crate::document::path::set::PathSet;
use crate::document::{Value, ValueModel};
use crate::error::Error;
use crate::planted::inject;
use crate::replay;
use crate::state::apply::charge_read;
use crate::state::command::Reads;
use crate::state::model::{ApplyError, Envelope, id_text, named_at, system};
use crate::state::stage::Stage;

/// The changed documents that one conflict names, so that a retry can wait for all of them.
const MAX_REPORTED: usize = 16;
/// A digest costs as much as this many scans of the document at each level.
const DIGEST_SCANS: u64 = 4;

pub(super) fn check(stage: &Stage<'_>, since: u64, reads: &[Reads]) -> Result<(), ApplyError> {
    inject!(SkipWhatWasRead => return Ok(()));
    let mut changed = Vec::new();
    let result = reads.iter().try_for_each(|read| {
        check_revisions(stage, read, &mut changed)?;
        check_values(stage, since, read, &mut changed)?;
        same_collection(stage, since, read)
    });

    match (result, &changed[..]) {
        (Ok(()) | Err(ApplyError::Answer(_)), [only]) => Err(only.conflict(stage).into()),
        (Ok(()) | Err(ApplyError::Answer(_)), [first, others @ ..]) => {
            let others: Vec<_> = others.iter().map(ChangedDocument::detail).collect();
            Err(first.conflict(stage).with("also_lost_to", others).into())
        }
        (result, _) => result,
    }
}

/// Adds a document to `changed`. Fails once no further one would be reported.
fn report<'a>(
    stage: &Stage<'_>,
    read: &'a Reads,
    id: &'a str,
    rev: u64,
    changed: &mut Vec<ChangedDocument<'a>>,
) -> Result<(), ApplyError> {
    changed.push(ChangedDocument { db: read.db.as_str(), col: read.col.as_str(), id, rev });
    if changed.len() == MAX_REPORTED || !stage.core.has(replay::OBSERVED_READS) {
        return Err(changed[0].conflict(stage).into());
    }
    Ok(())
}

fn current(stage: &Stage<'_>, read: &Reads, id: &str) -> Result<Option<Envelope>, ApplyError> {
    Ok(collection(stage, read).map(|collection| stage.live(collection, id)).transpose()?.flatten())
}

fn check_revisions<'a>(
    stage: &Stage<'_>,
    read: &'a Reads,
    changed: &mut Vec<ChangedDocument<'a>>,
) -> Result<(), ApplyError> {
    for (id, rev) in &read.seen.documents {
        let document = current(stage, read, id)?;
        charge_read(stage, document.as_ref())?;
        // Each write gives the document a new revision, so an equal one proves that it is unchanged. An absent document
        // has revision 0: if it was inserted and deleted since, the read would still return nothing.
        let now = document.map_or(0, |document| document.rev);
        if now != *rev {
            report(stage, read, id, now, changed)?;
        }
    }
    Ok(())
}

fn check_values<'a>(
    stage: &Stage<'_>,
    since: u64,
    read: &'a Reads,
    changed: &mut Vec<ChangedDocument<'a>>,
) -> Result<(), ApplyError> {
    if read.seen.values.is_empty() || !has_changed(stage, read) {
        return Ok(());
    }

    let model = stage.core.catalog.model(read.db.as_str()).unwrap_or(ValueModel::Json);
    let is_ordered = collection(stage, read).and_then(|id| stage.core.catalog.insertion_order(id)).is_some();
    for values in &read.seen.values {
        for (id, digest) in &values.documents {
            let document = current(stage, read, id)?;
            let rev = document.as_ref().map_or(0, |document| document.rev);
            // A document that was deleted and inserted again has moved, even if its values are the same.
            let has_moved = is_ordered && document.as_ref().is_some_and(|document| document.created > since);
            // A version from the snapshot needs no digest. A newer one is valid if the values that were used are the same.
            let is_valid = charge_read(stage, document.as_ref()).is_ok()
                && !has_moved
                && document
                    .as_ref()
                    .and_then(Envelope::body)
                    .is_some_and(|body| rev <= since || has_digest(stage, model.value(body), &values.paths, digest));
            if !is_valid {
                report(stage, read, id, rev, changed)?;
            }
        }
    }
    Ok(())
}

/// Without the budget to compute the digest, the document counts as changed.
fn has_digest(stage: &Stage<'_>, document: Value<'_>, paths: &PathSet, digest: &str) -> bool {
    if paths.is_all() {
        return false;
    }
    let shape = Shape::of(&document);
    stage.budget.charge(DIGEST_SCANS * shape.scan() * (1 + shape.depth)).is_ok() && paths.digest(document) == digest
}

/// Fails if another collection has taken the name since the snapshot: its documents may have the same revisions.
fn same_collection(stage: &Stage<'_>, since: u64, read: &Reads) -> Result<(), ApplyError> {
    let has_read = read.seen.documents.iter().any(|(_, rev)| *rev > 0) || !read.seen.values.is_empty();
    if !has_read || !stage.core.has(replay::RENAMES) {
        return Ok(());
    }
    let (db, col) = (read.db.as_str(), read.col.as_str());
    let database = stage.core.catalog.database(db).map(|database| database.id);
    for id in database.into_iter().chain(collection(stage, read).map(|collection| collection.0)) {
        let record = stage.live(system::CATALOG, &id_text(id))?.filter(|record| record.rev > since);
        let Some(rev) = record.as_ref().map(named_at).transpose()?.filter(|rev| *rev > since) else {
            continue;
        };
        let message = conflict_message(
            stage,
            &format!("{db}/{col} was replaced or renamed after the transaction read it"),
            &format!("{db}/{col} is another collection since the transaction read it"),
        );
        let lost_to = serde_json::json!({ "db": db, "col": col, "rev": rev });
        return Err(Error::conflict(message).with("lost_to", lost_to).into());
    }
    Ok(())
}
