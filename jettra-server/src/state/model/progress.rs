//! The progress of the reclaimer and the scrub. It is not persisted.

use std::ops::Bound;
use std::sync::{Arc, Weak};

use super::catalog::stats::Stats;
use crate::storage::Batch;
use crate::storage::keys::{self, CollectionId};

/// The keys up to which the reclaimer has emptied each key space. New keys start with a later revision or time, so the
/// next step can start here instead of scanning the engine's tombstones.
///
/// A step holds their lock from its first read to its write. It is taken before the writer's lock.
#[derive(Debug, Clone, Default)]
pub struct ReclaimCursors {
    pub changes: Vec<u8>,
    pub garbage: Vec<u8>,
    pub expiry: Vec<u8>,
    /// The last deleted key of a collection or index that takes several steps.
    pub within: Vec<u8>,
    /// The last note whose collection or index has lost its whole files.
    pub files_dropped: Vec<u8>,
    /// Whether files are being dropped. That may resurrect keys, so no collection or index counts as deleted meanwhile.
    pub is_dropping_files: bool,
}

/// The trackers of the running scrubs: the periodic one, and at most one for each query thread.
#[derive(Debug, Clone, Default)]
pub struct ScrubTrackers(Vec<ScrubTracker>);

impl ScrubTrackers {
    pub fn get_mut(&mut self, owner: &Arc<()>) -> Option<&mut ScrubTracker> {
        self.0.iter_mut().find(|tracker| tracker.owner.as_ptr() == Arc::as_ptr(owner))
    }

    /// Replaces or removes the tracker of one scrub.
    pub fn set(&mut self, owner: &Arc<()>, tracker: Option<ScrubTracker>) {
        self.0.retain(|tracker| tracker.owner.upgrade().is_some_and(|other| !Arc::ptr_eq(&other, owner)));
        self.0.extend(tracker);
    }

    /// The sums that a write must update; see [`ScrubTracker::change_for`].
    pub fn changes_for(
        &mut self,
        target: CollectionId,
        suffix: &[u8],
        document: &str,
    ) -> impl Iterator<Item = &mut Stats> {
        self.0.iter_mut().filter_map(move |tracker| tracker.change_for(target, suffix, document))
    }

    /// Reports the written keys to the running scrubs, and forgets the abandoned ones.
    pub fn note_writes(&mut self, batch: &Batch) {
        self.0.retain(|tracker| tracker.owner.strong_count() > 0);
        self.0.iter_mut().for_each(|tracker| tracker.note_writes(batch));
    }
}

/// The scrub's position in a collection or an index, and the effects of concurrent writes.
#[derive(Debug, Clone)]
pub struct ScrubTracker {
    /// Identifies the scrub, and shows whether it was abandoned.
    owner: Weak<()>,
    id: CollectionId,
    /// The last key that was read; at first the prefix of all keys.
    pub cursor: Vec<u8>,
    /// The last key to read. Greater ones are counted when they are written, so appends cannot prolong the scrub.
    pub last: Vec<u8>,
    /// The lowest and the highest unread key that was written during the scrub's current read.
    pub written: Option<(Vec<u8>, Vec<u8>)>,
    /// For `id` and then for its indexes: the net effect of the writes to records that the scrub will not read.
    pub changes: Vec<(CollectionId, Stats)>,
}

impl ScrubTracker {
    /// A tracker for which all keys with `prefix` are unread.
    pub fn new(
        owner: &Arc<()>,
        id: CollectionId,
        prefix: Vec<u8>,
        indexes: impl Iterator<Item = CollectionId>,
    ) -> Self {
        debug_assert_eq!(prefix.len(), keys::ENTRY_KEY);
        let last = keys::after_prefix(&prefix).unwrap_or_default();
        let changes = std::iter::once(id).chain(indexes).map(|id| (id, Stats::default())).collect();
        ScrubTracker { owner: Arc::downgrade(owner), id, cursor: prefix, last, written: None, changes }
    }

    /// The sum that a write to the collection or index `target` must update, if any. `suffix` is the written key
    /// without its prefix, and `document` is the id of the document to which it belongs.
    fn change_for(&mut self, target: CollectionId, suffix: &[u8], document: &str) -> Option<&mut Stats> {
        let (_, change) = self.changes.iter_mut().find(|(id, _)| *id == target)?;
        let position = if target == self.id { suffix } else { document.as_bytes() };
        let key = [&self.cursor[..keys::ENTRY_KEY], position].concat();
        (key <= self.cursor || key > self.last).then_some(change)
    }

    /// Extends `written` by the keys of `batch`.
    fn note_writes(&mut self, batch: &Batch) {
        if self.cursor == self.last {
            return;
        }

        let mut unread = batch.range(Bound::Excluded(&self.cursor), Bound::Included(&self.last)).map(|(key, _)| key);
        let Some(first) = unread.next() else { return };
        let last = unread.next_back().unwrap_or(first);
        self.written = Some(match self.written.take() {
            Some((lowest, highest)) => (lowest.min(first.to_vec()), highest.max(last.to_vec())),
            None => (first.to_vec(), last.to_vec()),
        });
    }
}
