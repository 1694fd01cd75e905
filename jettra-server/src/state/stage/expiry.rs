//! The node-local schedule of expiry indexes, with which only those that may have an overdue entry are read.
//!
//! It holds only lower bounds, so its contents never change which documents expire.

use std::collections::{BTreeMap, BTreeSet};
use std::ops::Range;

use super::gaps::check_gap;
use crate::state::model::{CatalogVersion, ExpiryIndex, Halt};
use crate::state::view::Core;
use crate::storage::Store;
use crate::storage::keys::{self, CollectionId};

/// The search for an index's next deadline covers this multiple of the time since its last expiry. An index that
/// expires documents often thus does not pass the same tombstones of later entries each time.
const LOOKAHEAD_FACTOR: u64 = 64;

#[derive(Default)]
pub struct ExpirySchedule {
    catalog: CatalogVersion,
    feature_level: u64,
    cursors: BTreeMap<CollectionId, Cursor>,
    /// The indexes by the deadline in their cursor.
    queue: BTreeSet<(u64, CollectionId)>,
    /// The index that is being read concurrently with the writer, and the least key that was added to it meanwhile.
    probe: Option<(CollectionId, Vec<u8>)>,
    /// The number of the latest probe.
    probe_number: u64,
}

struct Cursor {
    index: ExpiryIndex,
    /// The position of the index in [`Catalog::expiry_indexes`](crate::state::model::Catalog::expiry_indexes).
    rank: usize,
    /// No live entry precedes this key.
    from: Vec<u8>,
    last_expiry_ms: u64,
}

/// The key before all entries with this deadline.
pub fn expiry_key(index: CollectionId, due_ms: u64) -> Vec<u8> {
    keys::entry(index, &due_ms.to_be_bytes(), "")
}

fn deadline_of(key: &[u8]) -> u64 {
    keys::number(key, keys::ENTRY_KEY).unwrap_or(0)
}

impl ExpirySchedule {
    /// The indexes that may have an entry up to `now_ms`. They are in catalog order, rotated left by `rotation`.
    pub fn due(&mut self, core: &Core, now_ms: u64, rotation: u64) -> Vec<ExpiryIndex> {
        if self.catalog.update(&core.catalog) || self.feature_level != core.feature_level {
            self.rebuild(core);
        }
        debug_assert_eq!(self.queue.len(), self.cursors.len());

        let first = rotation as usize % self.cursors.len().max(1);
        let queued = self.queue.iter().take_while(|(due_ms, _)| *due_ms <= now_ms);
        let mut due: Vec<_> = queued.filter_map(|(_, id)| self.cursors.get(id)).collect();
        due.sort_by_key(|cursor| (cursor.rank < first, cursor.rank));
        due.into_iter().map(|cursor| cursor.index.clone()).collect()
    }

    /// Checks that each cursor is queued, and precedes all live entries.
    pub fn check(&self, store: &Store) -> Result<(), Halt> {
        for (id, cursor) in &self.cursors {
            check_gap(store, &expiry_key(*id, 0), &cursor.from)?;
            if !self.queue.contains(&(deadline_of(&cursor.from), *id)) {
                return Err(Halt::damage(format!("the expiry index {id} is not queued at its deadline")));
            }
        }
        Ok(())
    }

    fn rebuild(&mut self, core: &Core) {
        let mut known = std::mem::take(&mut self.cursors);
        let cursor = |(rank, index): (usize, ExpiryIndex)| match known.remove(&index.id) {
            Some(cursor) => (index.id, Cursor { index, rank, ..cursor }),
            None => (index.id, Cursor { from: expiry_key(index.id, 0), last_expiry_ms: 0, index, rank }),
        };

        self.cursors = core.catalog.expiry_indexes(core.feature_level).into_iter().enumerate().map(cursor).collect();
        self.queue = self.cursors.iter().map(|(id, cursor)| (deadline_of(&cursor.from), *id)).collect();
        self.feature_level = core.feature_level;
    }

    /// The keys in which to look for the first live entry of an index. They include all that are overdue at `now_ms`.
    pub fn search_range(&self, index: CollectionId, now_ms: u64) -> Range<Vec<u8>> {
        let Some(cursor) = self.cursors.get(&index) else { return expiry_key(index, 0)..expiry_key(index, now_ms + 1) };
        let lookahead = now_ms.saturating_sub(cursor.last_expiry_ms).saturating_mul(LOOKAHEAD_FACTOR);
        cursor.from.clone()..expiry_key(index, lookahead.saturating_add(now_ms + 1))
    }

    /// Records that no live entry of an index precedes `key`.
    pub fn seek(&mut self, index: CollectionId, key: Vec<u8>) {
        let Some(cursor) = self.cursors.get_mut(&index) else { return };
        self.queue.remove(&(deadline_of(&cursor.from), index));
        self.queue.insert((deadline_of(&key), index));
        cursor.from = key;
    }

    /// Starts a search for the first entry of an index, during which the writer continues. Returns its number.
    pub fn begin_probe(&mut self, index: CollectionId) -> u64 {
        self.probe = Some((index, expiry_key(index, u64::MAX)));
        self.probe_number += 1;
        self.probe_number
    }

    /// Records the result of a search, unless a later one has started.
    pub fn end_probe(&mut self, number: u64, first: Vec<u8>) {
        if number == self.probe_number
            && let Some((index, least_added)) = self.probe.take()
        {
            self.seek(index, first.min(least_added));
        }
    }

    pub fn record_expiry(&mut self, index: CollectionId, now_ms: u64) {
        if let Some(cursor) = self.cursors.get_mut(&index) {
            cursor.last_expiry_ms = now_ms;
        }
    }

    /// Keeps the cursor at or before a new entry. Ignores other kinds of index.
    pub(super) fn record_entry(&mut self, index: CollectionId, key: &[u8]) {
        if let Some((_, least)) = self.probe.as_mut().filter(|(probed, least)| *probed == index && *key < least[..]) {
            *least = key.to_vec();
        }
        if self.cursors.get(&index).is_some_and(|cursor| *key < cursor.from[..]) {
            self.seek(index, key.to_vec());
        }
    }
}
