//! `commit`: validates the read set of a transaction, then applies its writes. Validation requires that:
//!
//! - every document that was read has the same revision, or is still absent;
//! - no document has entered a scanned range of ids or index keys, which the change log since the snapshot shows (a
//!   document that left a range fails the first check);
//! - no index that was planned as single-key has become multikey.
//!
//! The decision uses only replicated state: revisions, digests and retained changes.

use std::collections::{BTreeMap, BTreeSet};
use std::ops::Bound;

use super::charge_read;
use super::documents::writes;
use crate::document::names::{shown, shown_in};
use crate::document::steps::Shape;
use crate::error::Error;
use crate::feature;
use crate::planted::{self, Bug};
use crate::state::command::{Ranges, Reads, Write};
use crate::state::model::{Answer, AnswerOrHalt, Change, Changed, id_text, system};
use crate::state::stage::Stage;
use crate::storage::ChunkLimit;
use crate::storage::keys::{self, CollectionId};

/// The changes that one command examines. A transaction that is further behind aborts with a conflict.
const MAX_EXAMINED_CHANGES: usize = 50_000;
/// Steps to decode and examine one change.
const CHANGE_STEPS: u64 = 200;
const STEP: ChunkLimit = ChunkLimit { pairs: 4_000, bytes: 1 << 20 };

pub(super) fn commit(
    stage: &mut Stage<'_>,
    since: u64,
    reads: &[Reads],
    to_write: &[Write],
) -> Result<Answer, AnswerOrHalt> {
    if !planted::has(Bug::SkipWhatWasRead) {
        for read in reads {
            check_documents(stage, read)?;
            same_collection(stage, since, read)?;
        }
    }
    if !planted::has(Bug::SkipRanges) {
        reads.iter().try_for_each(|read| still_single_key(stage, read))?;
        check_ranges(stage, since, reads)?;
    }
    writes(stage, to_write)?;
    Ok(Answer::Done { changed: true })
}

fn collection(stage: &Stage<'_>, read: &Reads) -> Option<CollectionId> {
    stage.core.catalog.collection(read.db.as_str(), read.col.as_str())
}

/// Fails if a document in the read set has changed.
fn check_documents(stage: &Stage<'_>, read: &Reads) -> Result<(), AnswerOrHalt> {
    let collection = collection(stage, read);
    for (id, rev) in &read.seen.documents {
        let document = collection.map(|collection| stage.live(collection, id)).transpose()?.flatten();
        charge_read(stage, document.as_ref())?;
        let now = document.map_or(0, |document| document.rev);
        if now != *rev {
            let (db, col) = (read.db.as_str(), read.col.as_str());
            let what = if now == 0 { "deleted" } else { "written" };
            let model = stage.core.catalog.model(db).unwrap_or_default();
            let message = conflict_message(
                stage,
                &format!("document {} in {db}/{col} was {what} after the transaction read it", shown_in(id, model)),
                &format!("document {} in {db}/{col} was {what} by others since the transaction read it", shown(id)),
            );
            let lost_to = serde_json::json!({ "db": db, "col": col, "id": id, "rev": now });
            return Err(Error::conflict(message).with("lost_to", lost_to).into());
        }
    }
    Ok(())
}

/// Fails if another collection has taken the name since the snapshot: its documents may have the same revisions.
fn same_collection(stage: &Stage<'_>, since: u64, read: &Reads) -> Result<(), AnswerOrHalt> {
    let has_read = read.seen.documents.iter().any(|(_, rev)| *rev > 0);
    if !has_read || stage.core.feature_level < feature::RENAMES {
        return Ok(());
    }
    let (db, col) = (read.db.as_str(), read.col.as_str());
    let database = stage.core.catalog.database(db).map(|database| database.id);
    for id in database.into_iter().chain(collection(stage, read).map(|collection| collection.0)) {
        let Some(rev) = stage.live(system::CATALOG, &id_text(id))?.map(|entry| entry.rev).filter(|rev| *rev > since)
        else {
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

/// No index that a query plan assumed to be single-key has become multikey: a document with an array can match the query
/// without having a key in the ranges that were read.
fn still_single_key(stage: &Stage<'_>, read: &Reads) -> Result<(), AnswerOrHalt> {
    let Some(collection) = collection(stage, read) else { return Ok(()) };
    if stage.core.feature_level < feature::MULTIKEY_CONFLICTS || stage.stats(collection).mark() == read.seen.mark {
        return Ok(());
    }
    let is_single_key = |number: &u64| {
        stage.core.catalog.index(collection, CollectionId(*number)).is_some_and(|index| !index.is_multikey)
    };
    if read.seen.single_key.iter().all(is_single_key) { Ok(()) } else { Err(range_conflict(stage, read, stage.rev)) }
}

/// Fails if a change since the snapshot falls into a scanned range.
fn check_ranges(stage: &Stage<'_>, since: u64, reads: &[Reads]) -> Result<(), AnswerOrHalt> {
    let is_changed = |read: &&Reads| {
        let has_ranges = !read.seen.ids.is_empty() || !read.seen.keys.is_empty();
        let now = collection(stage, read).map(|collection| stage.stats(collection)).unwrap_or_default();
        has_ranges && now.mark() != read.seen.mark
    };
    let changed: Vec<ReadRanges<'_>> = reads.iter().filter(is_changed).map(ReadRanges::of).collect();
    let Some(first) = changed.first() else { return Ok(()) };
    let places: BTreeMap<_, _> =
        changed.iter().enumerate().map(|(n, one)| ((one.read.db.as_str(), one.read.col.as_str()), n)).collect();
    let mut known = BTreeSet::new();
    let is_complete = visit_changes_since(stage, since, |rev, change| {
        let here = places.get(&(&*change.db, &*change.col));
        let met = match &change.change {
            Change::Renamed { db, col } => here.into_iter().chain(places.get(&(&**db, &**col))).min(),
            Change::Dropped => here,
            Change::Saved { id } | Change::Deleted { id } | Change::Expired { id } => match here {
                Some(n) if changed[*n].has(stage, since, id, &mut known)? => here,
                _ => None,
            },
        };
        met.map_or(Ok(()), |n| Err(range_conflict(stage, changed[*n].read, rev)))
    })?;
    if is_complete { Ok(()) } else { Err(range_conflict(stage, first.read, stage.rev)) }
}

/// Visits all changes after revision `since`. Returns false if they are too many, compacted or possibly redacted.
pub(super) fn visit_changes_since(
    stage: &Stage<'_>,
    since: u64,
    mut look: impl FnMut(u64, &Changed) -> Result<(), AnswerOrHalt>,
) -> Result<bool, AnswerOrHalt> {
    if since + 1 < stage.meta.changes_floor.max(stage.meta.redacted_below()) {
        return Ok(false);
    }
    let mut from = Bound::Excluded(keys::change(since, u32::MAX));
    let end = keys::change(stage.rev, 0);
    let mut looked_at = 0;
    loop {
        let chunk = stage.chunk(from, &end, STEP)?;
        let Some((last, _)) = chunk.last() else { return Ok(true) };
        from = Bound::Excluded(last.clone());
        for (key, value) in &chunk {
            for change in Changed::decode(key, value)?.1 {
                // Count changes, because chunk boundaries differ between replicas.
                looked_at += 1;
                if looked_at > MAX_EXAMINED_CHANGES {
                    return Ok(false);
                }
                if stage.budget.charge(CHANGE_STEPS).is_err() {
                    return Ok(false);
                }
                look(change.position.rev, &change)?;
            }
        }
    }
}

struct ReadRanges<'a> {
    read: &'a Reads,
    ids: Ranges<'a>,
    /// Key ranges by index id.
    keys: BTreeMap<u64, Ranges<'a>>,
}

impl<'a> ReadRanges<'a> {
    fn of(read: &'a Reads) -> Self {
        let mut keys: BTreeMap<u64, Vec<_>> = BTreeMap::new();
        read.seen.keys.iter().for_each(|(index, range)| keys.entry(*index).or_default().push(range));
        let keys = keys.into_iter().map(|(index, ranges)| (index, ranges.into_iter().collect())).collect();
        ReadRanges { read, ids: read.seen.ids.iter().collect(), keys }
    }

    /// Whether a changed document is in one of the ranges. `known` holds the documents that were already checked.
    fn has(
        &self,
        stage: &Stage<'_>,
        since: u64,
        id: &str,
        known: &mut BTreeSet<(CollectionId, String)>,
    ) -> Result<bool, AnswerOrHalt> {
        if self.ids.contains(id) {
            return Ok(true);
        }
        let Some(collection) = collection(stage, self.read).filter(|_| !self.keys.is_empty()) else { return Ok(false) };
        if !known.insert((collection, id.to_owned())) {
            return Ok(false);
        }
        let Some(document) = stage.live(collection, id)?.filter(|document| document.rev > since) else {
            return Ok(false);
        };
        let body = document.body().map_or(&[][..], |body| body);
        let shape = Shape::of(body);
        // Without the budget to tell, the document counts as a conflict: a retry has fewer changes to examine.
        if charge_read(stage, Some(&document)).is_err() {
            return Ok(true);
        }
        Ok(self.keys.iter().any(|(number, ranges)| {
            stage.core.catalog.index(collection, CollectionId(*number)).is_none_or(|index| {
                if index.definition.charge(&stage.budget, body, shape).is_err() {
                    return true;
                }
                // A document that cannot be indexed has no entries.
                let keys = index.definition.keys_of(body).unwrap_or_default();
                keys.iter().any(|key| ranges.contains(&crate::sys::random::to_hex(key)))
            })
        }))
    }
}

fn range_conflict(stage: &Stage<'_>, read: &Reads, rev: u64) -> AnswerOrHalt {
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
fn conflict_message(stage: &Stage<'_>, cause: &str, legacy_cause: &str) -> String {
    if stage.core.feature_level < feature::CONFLICT_MESSAGES {
        return format!("{legacy_cause}: nothing was written; begin it anew");
    }
    format!("{cause}: nothing was written; retry in a new transaction")
}
