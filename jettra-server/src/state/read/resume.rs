//! Finds the oldest position from which a change stream is complete.
//!
//! The change log reaches further back than the versions that its events carry. The search reads it from the newest
//! change to the first one that has lost a version. It judges by the retention rule and not by what the sweep has left, so
//! its result holds on every node.

use std::collections::{BTreeMap, BTreeSet};
use std::ops::Bound;

use crate::document::ValueModel;
use crate::state::machine::State;
use crate::state::model::{Change, ChangeRecord, Changed, Halt, Verdict, position_of};
use crate::state::versions::Versions;
use crate::state::view::View;
use crate::storage::keys::{self, CollectionId};
use crate::storage::{ChunkLimit, Order};

const STEP: ChunkLimit = ChunkLimit { pairs: 1_024, bytes: 1 << 20 };
/// The work of one search. A change record or a previous version counts 1.
const MAX_WORK: u64 = 1_000_000;
/// The work of finding a document.
const DOCUMENT_WORK: u64 = 20;
/// This many bytes that are read count as 1, and so do this many of an id that is remembered.
const READ_BYTES_PER_WORK: u64 = 1 << 10;
const ID_BYTES_PER_WORK: u64 = 16;

/// The result of a search.
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub struct OldestResume {
    /// The changes after this revision are complete.
    pub rev: u64,
    /// False if the search has ended early, so that an older position may be complete too.
    pub is_exact: bool,
}

/// A search in progress. It pins nothing between its steps.
pub struct ResumeSearch {
    /// The changes after this revision were found to be complete.
    checked: u64,
    /// The end of the unread part of the log.
    unread: Bound<Vec<u8>>,
    /// The revision of the oldest retained version of each document that was examined.
    oldest_versions: BTreeMap<(CollectionId, String), u64>,
    remaining_work: u64,
}

/// The state at one step.
struct Step<'a> {
    state: &'a State,
    view: &'a View,
    stored: BTreeSet<CollectionId>,
    /// The results of [`complete_after`] so far.
    complete_after: BTreeMap<CollectionId, u64>,
}

impl ResumeSearch {
    pub fn new(state: &State) -> Self {
        let checked = state.view().rev();
        let unread = Bound::Included(keys::change(checked, u32::MAX));
        ResumeSearch { checked, unread, oldest_versions: BTreeMap::new(), remaining_work: MAX_WORK }
    }

    /// Makes the next step the last.
    pub fn give_up(&mut self) {
        self.remaining_work = 0;
    }

    /// Examines the next older changes whose database and collection are `wanted`. Returns the result once there is one.
    /// Blocks.
    ///
    /// # Errors
    /// The store failed or is corrupt.
    pub fn step(&mut self, state: &State, wanted: impl Fn(&str, &str) -> bool) -> Result<Option<OldestResume>, Halt> {
        let found = self.search(state, &wanted)?;

        // Checked last, because the log may have been compacted during the search.
        let compacted = state.oldest_change_position().unwrap_or(0);
        Ok(found.map(|found| OldestResume {
            rev: found.rev.max(compacted),
            is_exact: found.is_exact || found.rev <= compacted,
        }))
    }

    fn search(&mut self, state: &State, wanted: &impl Fn(&str, &str) -> bool) -> Result<Option<OldestResume>, Halt> {
        let view = state.view();
        if self.checked < view.meta.changes_floor {
            return Ok(Some(OldestResume { rev: self.checked, is_exact: true }));
        }

        let first = keys::change(view.meta.changes_floor, 0);
        let unread = self.unread.as_ref().map(Vec::as_slice);
        let chunk = state.store().chunk(Bound::Included(&first), unread, Order::Descending, STEP)?;
        let Some((last, _)) = chunk.last() else { return Ok(Some(OldestResume { rev: 0, is_exact: true })) };
        self.unread = Bound::Excluded(last.to_vec());

        let stored = view.core.stored_collections();
        let mut step = Step { state, view: &view, stored, complete_after: BTreeMap::new() };
        for (key, value) in &chunk {
            self.checked = position_of(key)?.rev;
            self.charge(1 + value.len() as u64 / READ_BYTES_PER_WORK);

            let is_complete = !Changed::is_nameless(value)
                && (Changed::only_collection(value).is_none_or(|(db, col)| !wanted(db, col))
                    || self.is_complete(&mut step, &ChangeRecord::decode(key, value)?)?);
            if self.remaining_work == 0 {
                return Ok(Some(OldestResume { rev: self.checked.min(promised(&view, wanted)), is_exact: false }));
            }
            if !is_complete {
                return Ok(Some(OldestResume { rev: self.checked, is_exact: true }));
            }
        }
        Ok(None)
    }

    /// Whether the changes of a record can be read, with the versions that they wrote and their pre-images.
    fn is_complete(&mut self, step: &mut Step<'_>, record: &ChangeRecord<'_>) -> Result<bool, Halt> {
        let rev = record.first.rev;
        let collection = record.collection;
        let view = step.view;
        let is_stored = step.stored.contains(&collection);
        if is_stored && rev > *step.complete_after.entry(collection).or_insert_with(|| complete_after(view, collection))
        {
            return Ok(true);
        }

        // The purges of a collection that is no longer stored are not recorded, so any purge may have redacted it.
        let last_purge = view.meta.window.as_ref().map_or(0, |window| window.purged.rev);
        let purged = if is_stored { view.core.policies.of(collection).purged.rev } else { last_purge };
        let pre_image = record.detail.and_then(|detail| ValueModel::Json.value(detail).member("beforeRev"));
        let pre_image = pre_image.and_then(|rev| rev.integer()).map(i64::unsigned_abs);

        for change in &record.changes {
            let (id, needed) = match change {
                Change::Saved { id } => (id.as_str(), pre_image.or(Some(rev))),
                Change::Deleted { id } | Change::Expired { id } => (id.as_str(), pre_image),
                // A purge redacts this record too.
                Change::Erased => ("", None),
                Change::Defined | Change::Dropped | Change::Renamed { .. } => continue,
            };
            if rev < purged {
                return Ok(false);
            }
            if let Some(needed) = needed
                && (!is_stored || self.oldest_version(step, collection, id)? > needed)
            {
                return Ok(false);
            }
        }
        Ok(true)
    }

    /// The revision of the oldest retained version of a document. It is too high if the work runs out.
    fn oldest_version(&mut self, step: &Step<'_>, collection: CollectionId, id: &str) -> Result<u64, Halt> {
        let document = (collection, id.to_owned());
        if let Some(oldest) = self.oldest_versions.get(&document) {
            return Ok(*oldest);
        }

        let rule = step.view.retention(collection);
        let versions = Versions::of(step.state.store(), collection, id);
        let Some(newest) = versions.newest()?.filter(|newest| !rule.has_expired(newest)) else { return Ok(u64::MAX) };
        let bytes = newest.body().map_or(0, |body| body.len() as u64);
        self.charge(DOCUMENT_WORK + bytes / READ_BYTES_PER_WORK + id.len() as u64 / ID_BYTES_PER_WORK);

        let mut oldest = newest.rev;
        let mut walk = rule.walk(&newest);
        for version in versions.before(&newest, u64::MAX) {
            let version = version?;
            if self.remaining_work == 0 || walk.judge(&version) == Verdict::Expired {
                break;
            }
            self.charge(1 + version.length.unwrap_or(0) / READ_BYTES_PER_WORK);
            oldest = version.written().rev;
        }

        self.oldest_versions.insert(document, oldest);
        Ok(oldest)
    }

    fn charge(&mut self, work: u64) {
        self.remaining_work = self.remaining_work.saturating_sub(work);
    }
}

/// The revision after which the recovery window retains all versions of a stored collection.
fn complete_after(view: &View, collection: CollectionId) -> u64 {
    view.meta.window.as_ref().map_or(u64::MAX, |window| view.retention(collection).retains_all_after(window))
}

/// The revision after which the recovery window retains all versions of the collections that are `wanted`.
fn promised(view: &View, wanted: &impl Fn(&str, &str) -> bool) -> u64 {
    let Some(window) = &view.meta.window else { return u64::MAX };

    // A purge also releases dropped collections, which the lists below no longer have.
    let mut rev = window.floor.rev.max(window.purged.rev);
    for (db, database) in view.core.catalog.databases() {
        for (_, id) in database.collections.iter().filter(|(col, _)| wanted(db.as_str(), col.as_str())) {
            rev = rev.max(complete_after(view, *id));
        }
    }
    for (id, dropped) in view.core.policies.dropped().filter(|(_, dropped)| wanted(&dropped.db, &dropped.col)) {
        rev = rev.max(complete_after(view, id).min(dropped.at.rev));
    }
    rev
}
