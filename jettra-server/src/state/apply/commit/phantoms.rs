//! Finds documents that have entered the result of a scan since the snapshot.

use std::collections::{BTreeMap, HashSet};

use smol_str::SmolStr;

use super::changes::visit_changes_since;
use super::conflict::range_conflict;
use super::queries::Queries;
use super::{collection, has_changed};
use crate::document::ValueModel;
use crate::document::budget::steps::Shape;
use crate::planted::inject;
use crate::replay;
use crate::state::apply::charge_read;
use crate::state::command::{Ranges, Reads};
use crate::state::model::{ApplyError, Change, created_revision};
use crate::state::stage::Stage;
use crate::storage::keys::CollectionId;

pub(super) fn check(stage: &Stage<'_>, since: u64, reads: &[Reads]) -> Result<(), ApplyError> {
    inject!(SkipRanges => return Ok(()));
    for read in reads {
        no_new_arrays(stage, since, read)?;
        same_count(stage, read)?;
    }
    check_scans(stage, since, reads)
}

fn same_count(stage: &Stage<'_>, read: &Reads) -> Result<(), ApplyError> {
    let now = || collection(stage, read).map_or(0, |collection| stage.stats(collection).count);
    if read.seen.count.is_none_or(|count| count == now()) {
        Ok(())
    } else {
        Err(range_conflict(stage, read, stage.rev))
    }
}

/// No path that a query plan assumed to be single-key has become multikey: a document with an array can match the query
/// without having a key in the ranges that were read.
fn no_new_arrays(stage: &Stage<'_>, since: u64, read: &Reads) -> Result<(), ApplyError> {
    let Some(collection) = collection(stage, read) else { return Ok(()) };
    if !stage.core.has(replay::MULTIKEY_CONFLICTS) || stage.stats(collection).mark() == read.seen.mark {
        return Ok(());
    }
    let is_single_key = |number: &u64| {
        stage.core.catalog.index(collection, CollectionId(*number)).is_some_and(|index| {
            !index.multikey.is_set() || index.multikey.changed_at().is_some_and(|rev| rev <= since)
        })
    };
    if read.seen.single_key.iter().all(is_single_key) { Ok(()) } else { Err(range_conflict(stage, read, stage.rev)) }
}

/// Fails if a change since the snapshot falls into a scanned range or matches a query.
fn check_scans(stage: &Stage<'_>, since: u64, reads: &[Reads]) -> Result<(), ApplyError> {
    // A collection with the same live documents as in the snapshot has no phantoms, so its changes need not be read.
    let is_changed = |read: &&Reads| {
        let has_scans = !read.seen.ids.is_empty() || !read.seen.keys.is_empty() || !read.seen.queries.is_empty();
        has_scans && has_changed(stage, read)
    };
    let changed = reads.iter().filter(is_changed).map(|read| Scans::of(stage, since, read));
    let changed = changed.collect::<Result<Vec<_>, _>>()?;
    let Some(first) = changed.first() else { return Ok(()) };

    let places: BTreeMap<_, _> =
        changed.iter().enumerate().map(|(n, one)| ((one.read.db.as_str(), one.read.col.as_str()), n)).collect();
    let mut known = HashSet::new();
    let is_relevant = |db: &str, col: &str| places.contains_key(&(db, col));
    let is_complete = visit_changes_since(stage, since, is_relevant, |record, change| {
        let here = places.get(&(record.db, record.col));
        let met = match change {
            Change::Renamed { db, col } => here.into_iter().chain(places.get(&(&**db, &**col))).min(),
            // An erased change no longer says which document it has written.
            Change::Dropped | Change::Erased => here,
            Change::Defined => None,
            Change::Saved { id } | Change::Deleted { id } | Change::Expired { id } => match here {
                Some(n) if changed[*n].has(stage, since, id, &mut known)? => here,
                _ => None,
            },
        };
        met.map_or(Ok(()), |n| Err(range_conflict(stage, changed[*n].read, record.first.rev)))
    })?;
    // An unexamined change could be a phantom. Aborting is always safe, because the client can retry.
    if is_complete { Ok(()) } else { Err(range_conflict(stage, first.read, stage.rev)) }
}

/// The scans of one collection.
struct Scans<'a> {
    read: &'a Reads,
    collection: Option<CollectionId>,
    ids: Ranges<'a>,
    /// Key ranges by index id.
    keys: BTreeMap<u64, Ranges<'a>>,
    queries: Queries<'a>,
}

impl<'a> Scans<'a> {
    fn of(stage: &Stage<'_>, since: u64, read: &'a Reads) -> Result<Self, ApplyError> {
        let conflict = || range_conflict(stage, read, stage.rev);
        let catalog = &stage.core.catalog;
        let model = catalog.model(read.db.as_str()).unwrap_or(ValueModel::Json);

        // In a collection that is newer than the snapshot, the queries may have another collation, order or model.
        let has_new_options =
            collection(stage, read).is_some_and(|id| created_revision(id.0) > since && catalog.options(id).is_some());
        if read.seen.model.is_some_and(|expected| expected != model || has_new_options) {
            return Err(conflict());
        }
        let queries =
            Queries::parse(&read.seen, stage.core.feature_level, model, &stage.budget).map_err(|_| conflict())?;

        let mut keys: BTreeMap<u64, Vec<_>> = BTreeMap::new();
        read.seen.keys.iter().for_each(|(index, range)| keys.entry(*index).or_default().push(range));
        let keys = keys.into_iter().map(|(index, ranges)| (index, ranges.into_iter().collect())).collect();
        Ok(Scans { read, collection: collection(stage, read), ids: read.seen.ids.iter().collect(), keys, queries })
    }

    /// Whether a changed document affects one of the scans. `known` holds the documents that were already checked.
    fn has(
        &self,
        stage: &Stage<'_>,
        since: u64,
        id: &str,
        known: &mut HashSet<(CollectionId, SmolStr)>,
    ) -> Result<bool, ApplyError> {
        if self.ids.contains(id) {
            return Ok(true);
        }

        let needs_body = !self.keys.is_empty() || !self.queries.is_empty();
        let Some(collection) = self.collection.filter(|_| needs_body) else { return Ok(false) };
        // The transaction is serialized at this entry, so only the current version matters, and one check suffices.
        if !known.insert((collection, id.into())) {
            return Ok(false);
        }
        // A deleted document cannot enter a result. If the transaction had read it, `documents::check` has failed.
        let Some(document) = stage.live(collection, id)?.filter(|document| document.rev > since) else {
            return Ok(false);
        };

        let body = document.body().map_or(&[][..], |body| body);
        let shape = Shape::of(body);
        // Without the budget to tell, the document counts as a conflict: a retry has fewer changes to examine.
        if charge_read(stage, Some(&document)).is_err()
            || self.queries.may_gain(id, document.position(), body, shape, &stage.budget).unwrap_or(true)
        {
            return Ok(true);
        }
        // If an index was dropped, its ranges cannot be checked, so any changed document counts as a conflict.
        Ok(self.keys.iter().any(|(number, ranges)| {
            stage.core.catalog.index(collection, CollectionId(*number)).is_none_or(|index| {
                if index.definition.charge(&stage.budget, body, shape).is_err() {
                    return true;
                }
                // A document that cannot be indexed has no entries.
                let keys = index.definition.keys_of(body).unwrap_or_default();
                keys.iter().any(|key| ranges.contains(&hex::encode(key)))
            })
        }))
    }
}
