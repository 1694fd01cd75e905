//! The reclaimer: deletes the garbage that `apply` has noted, in small batches and never past the oldest pin.
//!
//! Garbage is already invisible to commands, so replicas may delete it at different times.
//!
//! A step reads without the writer's lock. Only tombstones and index entries can be written again meanwhile. The step
//! compares those under the lock, and is repeated there, from the cache, if one has changed.

use std::collections::HashMap;
use std::ops::Bound;

use crate::planted::{self, Bug};
use crate::state::machine::{State, WriteVolume};
use crate::state::model::{Content, EntrySpans, Envelope, Halt, Note, ReclaimCursors, system};
use crate::state::view::View;
use crate::storage::keys::{self, CollectionId};
use crate::storage::{Batch, ChunkLimit, Order, Store, as_slice};

/// The volume of writes by which the background job may lag. Beyond it, the writer reclaims too.
const MAX_LAG: WriteVolume = WriteVolume { keys: 32_768, bytes: 16 << 20 };
/// The volume that one step deletes.
const STEP: WriteVolume = WriteVolume { keys: 512, bytes: 1 << 20 };
/// The most keys that the writer deletes in one batch. A large entry can leave far more, and no reservation covers them.
const MAX_OWED_BATCH_KEYS: usize = 4_096;

/// The result of a step.
#[derive(Debug, Clone, Copy)]
pub struct Reclaimed {
    pub keys: usize,
    /// Whether the step ended before the garbage that is due.
    pub has_more: bool,
}

impl State {
    /// Deletes up to about `max_keys` keys of garbage and returns their number; 0 if nothing can be deleted now.
    #[cfg(test)]
    pub fn reclaim(&self, max_keys: usize) -> Result<usize, Halt> {
        Ok(self.reclaim_within(WriteVolume { keys: max_keys, ..STEP })?.keys)
    }

    /// Does one step of the background job.
    pub fn reclaim_step(&self) -> Result<Reclaimed, Halt> {
        self.reclaim_within(STEP)
    }

    /// How far the reclaimer is behind the writes, as a fraction of the limit.
    pub fn reclaim_lag(&self) -> f64 {
        let lag = *self.unreclaimed().lock();
        (lag.keys as f64 / MAX_LAG.keys as f64).max(lag.bytes as f64 / MAX_LAG.bytes as f64)
    }

    /// Whether the writer must call [`State::reclaim_owed`].
    pub fn owes(&self) -> bool {
        self.reclaim_lag() >= 1.0
    }

    /// Deletes the volume that brings the lag below its limit, so that the reclaimer keeps up with any load. Returns the
    /// number of keys; 0 if nothing can be deleted now.
    pub fn reclaim_owed(&self) -> Result<usize, Halt> {
        let lag = *self.unreclaimed().lock();
        let excess = 1.0 - 1.0 / self.reclaim_lag().max(1.0);
        let owed = |lag: usize| (lag as f64 * excess) as usize;
        let total = WriteVolume { keys: owed(lag.keys) + STEP.keys, bytes: owed(lag.bytes) + STEP.bytes };
        let batches = total.keys.div_ceil(MAX_OWED_BATCH_KEYS);
        let limit = WriteVolume { keys: total.keys.div_ceil(batches), bytes: total.bytes.div_ceil(batches) };

        let mut keys = 0;
        for _ in 0..batches {
            let step = self.reclaim_within(limit)?;
            keys += step.keys;
            if !step.has_more {
                break;
            }
        }
        Ok(keys)
    }

    fn reclaim_within(&self, limit: WriteVolume) -> Result<Reclaimed, Halt> {
        let mut cursors = self.reclaim_cursors().lock();
        let (view, newest_rev) = {
            let _between_applies = self.writer();
            (self.oldest_view(), self.view().rev())
        };
        let mut sweep = Sweep::plan(self, &view, limit, &cursors)?;

        let _one_writer = self.writer();
        let rev = self.view().rev();
        if rev != newest_rev && sweep.is_outdated()? {
            sweep = Sweep::plan(self, &view, limit, &cursors)?;
        }

        // Several notes may name one key, so this can exceed the size of the batch.
        let deleted = limit.keys - sweep.left;
        let has_caught_up = !sweep.is_exhausted();
        for (collection, id, tombstone) in &sweep.moves {
            move_tombstone(self, &mut sweep.batch, *collection, id, tombstone);
        }
        if deleted > 0 {
            debug_assert!(
                view.rev() <= self.oldest_view().rev() || planted::has(Bug::ApplyTwice),
                "nothing that a pin can see is deleted"
            );
            self.store().apply(sweep.batch)?;
            self.store().note_deleted(sweep.deleted_bytes);
        } else if view.rev() == rev && !self.is_pinned() && !cursors.is_dropping_files {
            self.clear_system_garbage();
        }
        *cursors = sweep.cursors;

        let mut lag = self.unreclaimed().lock();
        lag.keys = if has_caught_up { 0 } else { lag.keys.saturating_sub(limit.keys) };
        lag.bytes = if has_caught_up { 0 } else { lag.bytes.saturating_sub(limit.bytes) };
        Ok(Reclaimed { keys: deleted, has_more: !has_caught_up })
    }
}

/// Moves a tombstone out of the way of scans. No view may be older than it, and the caller holds the writer's lock.
pub(super) fn move_tombstone(
    state: &State,
    batch: &mut Batch,
    collection: CollectionId,
    id: &str,
    tombstone: &Envelope,
) {
    let (key, value) = (keys::tombstone(collection, id), tombstone.encode());
    state.ledger().lock().add_tombstone(collection, key.len() + value.len());
    batch.put(key, value);
    batch.delete(keys::current(collection, id));
}

/// How a range is read.
#[derive(Clone, Copy)]
enum Read {
    Cached(Order),
    /// In ascending order.
    Uncached,
}

/// The writes of one step.
struct Sweep<'a> {
    store: &'a Store,
    batch: Batch,
    /// The number of keys that this step may still delete.
    left: usize,
    /// The bytes that may still be read.
    bytes: usize,
    /// Bytes of the keys and values in the ranges that were deleted.
    deleted_bytes: usize,
    /// The tombstones to move, with their collections and ids.
    moves: Vec<(CollectionId, String, Envelope)>,
    /// The records that the step changes and that `apply` may write too, as they were read. They are copies, because a
    /// value from the store keeps its whole block in memory.
    expected: Vec<(Vec<u8>, Vec<u8>)>,
    /// The oldest view that is needed.
    view: &'a View,
    /// The cursors after the step.
    cursors: ReclaimCursors,
    /// The last key that the step has deleted from a range.
    reached: Vec<u8>,
    /// The revision up to which this batch deletes each document's versions. The store still has them until the step
    /// ends.
    deleted: HashMap<(CollectionId, String), u64>,
}

impl<'a> Sweep<'a> {
    /// Finds up to about `limit` of the garbage that the oldest `view` does not need. It writes nothing.
    fn plan(state: &'a State, view: &'a View, limit: WriteVolume, from: &ReclaimCursors) -> Result<Self, Halt> {
        let mut sweep = Sweep {
            store: state.store(),
            batch: Batch::default(),
            left: limit.keys,
            bytes: limit.bytes,
            deleted_bytes: 0,
            moves: Vec::new(),
            expected: Vec::new(),
            view,
            cursors: from.clone(),
            reached: Vec::new(),
            deleted: HashMap::new(),
        };

        sweep.cursors.changes = sweep.changes(state.needed_changes_floor(), &from.changes)?;
        sweep.cursors.garbage =
            sweep.notes(keys::GARBAGE, &from.garbage, |key| Some(keys::number(key, 1)? <= view.rev()))?;
        sweep.cursors.expiry = sweep.notes(keys::EXPIRY, &from.expiry, |key| {
            // With a recovery window, the tombstones of earlier feature levels move to the history right away.
            let is_due = view.meta.window.is_some() || keys::number(key, 1)? <= view.meta.time_ms;
            Some(is_due && keys::number(key, 9)? <= view.rev())
        })?;
        Ok(sweep)
    }

    fn is_outdated(&self) -> Result<bool, Halt> {
        for (key, value) in &self.expected {
            if self.store.get(key)?.as_deref() != Some(value) {
                return Ok(true);
            }
        }
        Ok(false)
    }

    fn is_exhausted(&self) -> bool {
        self.left == 0 || self.bytes == 0
    }

    fn delete(&mut self, key: Vec<u8>) {
        self.batch.delete(key);
        self.left = self.left.saturating_sub(1);
    }

    /// Deletes the changes below `floor`, and returns the new cursor.
    fn changes(&mut self, floor: u64, swept: &[u8]) -> Result<Vec<u8>, Halt> {
        let from = if swept.is_empty() { vec![keys::CHANGES] } else { swept.to_vec() };
        let floor = keys::change(floor, 0);
        let is_complete =
            self.range(Bound::Included(&from), Bound::Excluded(&floor), Read::Cached(Order::Ascending))?;
        // The next step skips the deleted range.
        Ok(from.max(if is_complete { floor } else { std::mem::take(&mut self.reached) }))
    }

    /// Processes the notes of a key space in order, up to the first that is not due. Returns the new cursor.
    fn notes(&mut self, space: u8, swept: &[u8], is_due: impl Fn(&[u8]) -> Option<bool>) -> Result<Vec<u8>, Halt> {
        let mut swept = if swept.is_empty() { vec![space] } else { swept.to_vec() };
        let store = self.store;
        for pair in store.scan(Bound::Excluded(swept.clone()), Bound::Excluded(vec![space + 1])) {
            let (key, value) = pair?;
            let broken = || Halt::damage(format!("the garbage collection record at {key:?} is invalid"));
            if self.is_exhausted() || !is_due(&key).ok_or_else(broken)? {
                break;
            }
            if !self.note(&Note::decode(&value).ok_or_else(broken)?)? {
                break;
            }
            self.delete(key.to_vec());
            swept = key.to_vec();
        }
        Ok(swept)
    }

    /// Deletes the records that a note names. Returns whether it finished.
    fn note(&mut self, note: &Note) -> Result<bool, Halt> {
        match note {
            Note::Versions { collection, id, rev } => self.versions(*collection, id, *rev),
            Note::Tombstone { collection, id, rev } => {
                let key = keys::current(*collection, id);
                // This batch may have deleted its collection.
                let stored = if self.batch.get(&key).is_some() { None } else { self.store.get(&key)? };
                let Some(stored) = stored else { return Ok(true) };
                let newest = Envelope::decode(&stored)?;
                if newest.rev != *rev || !matches!(newest.content, Content::Tombstone { .. }) {
                    return Ok(true);
                }

                self.expected.push((key.clone(), stored.to_vec()));
                if !self.view.retention(*collection).has_expired(&newest) {
                    self.moves.push((*collection, id.clone(), newest));
                    self.left = self.left.saturating_sub(2);
                    return Ok(true);
                }
                if !self.versions(*collection, id, *rev)? {
                    return Ok(false);
                }
                let outdated = keys::tombstone(*collection, id);
                if system::is_versioned(*collection) && self.store.get(&outdated)?.is_some() {
                    self.delete(outdated);
                }
                self.delete(key);
                Ok(true)
            }
            Note::Collection { .. } | Note::Index { .. } if self.cursors.is_dropping_files => Ok(false),
            // Its moved tombstones must be in the store first, or they would stay behind.
            Note::Collection { .. } if !self.moves.is_empty() => {
                self.bytes = 0;
                Ok(false)
            }
            Note::Collection { collection } => {
                let (history, current) = (keys::history_prefix(*collection), keys::current_prefix(*collection));
                let is_past_history = self.cursors.within.starts_with(&current);
                Ok((is_past_history || self.delete_prefix(&history)?) && self.delete_prefix(&current)?)
            }
            Note::Entry { index, key } => self.entry(*index, key),
            Note::Index { index } => {
                let (from, to) = (keys::entry(*index, &[], ""), keys::entry(CollectionId(index.0 + 1), &[], ""));
                self.delete_long_range(&from, Bound::Excluded(&to))
            }
        }
    }

    /// Drops the spans of an index entry that no view needs, and the entry if none remains.
    fn entry(&mut self, index: CollectionId, key: &[u8]) -> Result<bool, Halt> {
        let place = keys::entry(index, key, "");
        let Some(bytes) = self.store.get(&place)? else { return Ok(true) };
        let mut lives = EntrySpans::decode(&bytes)?;
        self.expected.push((place.clone(), bytes.to_vec()));

        lives.spans.retain(|(_, gone)| *gone == 0 || *gone > self.view.rev());
        if lives.spans.is_empty() {
            self.delete(place);
        } else {
            self.batch.put(place, lives.encode());
            self.left = self.left.saturating_sub(1);
        }
        Ok(true)
    }

    /// Deletes the previous versions of a document up to `rev`. Returns whether it finished.
    fn versions(&mut self, collection: CollectionId, id: &str, rev: u64) -> Result<bool, Halt> {
        let document = (collection, id.to_owned());
        let newest = keys::history(collection, id, rev);
        let oldest = match self.deleted.get(&document) {
            Some(deleted) => Bound::Excluded(keys::history(collection, id, *deleted)),
            None => Bound::Included(keys::history(collection, id, 0)),
        };
        // Oldest first, so that an unfinished step leaves no gap in the history.
        let is_complete = self.range(Bound::Included(&newest), as_slice(&oldest), Read::Cached(Order::Descending))?;
        if is_complete {
            let deleted = self.deleted.entry(document).or_default();
            *deleted = rev.max(*deleted);
        }
        Ok(is_complete)
    }

    /// Returns whether it finished.
    fn delete_prefix(&mut self, prefix: &[u8]) -> Result<bool, Halt> {
        let to = keys::after_prefix(prefix);
        self.delete_long_range(prefix, to.as_deref().map_or(Bound::Unbounded, Bound::Excluded))
    }

    /// Deletes a range over several steps, each resuming after the last. The range must not be written any more.
    fn delete_long_range(&mut self, from: &[u8], to: Bound<&[u8]>) -> Result<bool, Halt> {
        let is_inside =
            self.cursors.within[..] >= *from && !matches!(to, Bound::Excluded(to) if self.cursors.within[..] >= *to);
        let before = if is_inside { std::mem::take(&mut self.cursors.within) } else { Vec::new() };
        self.reached.clear();
        let begin = if before.is_empty() { Bound::Included(from) } else { Bound::Excluded(&before[..]) };
        let is_complete = self.range(begin, to, Read::Uncached)?;
        if !is_complete {
            // Keep the cursor if this step deleted nothing.
            self.cursors.within = if self.reached.is_empty() { before } else { std::mem::take(&mut self.reached) };
        }
        Ok(is_complete)
    }

    /// Deletes the keys between the bounds. Returns whether it finished.
    fn range(&mut self, from: Bound<&[u8]>, to: Bound<&[u8]>, read: Read) -> Result<bool, Halt> {
        let owned = |bound: Bound<&[u8]>| match bound {
            Bound::Included(key) => Bound::Included(key.to_vec()),
            Bound::Excluded(key) => Bound::Excluded(key.to_vec()),
            Bound::Unbounded => Bound::Unbounded,
        };
        let (mut from, mut to) = (owned(from), owned(to));
        loop {
            if self.is_exhausted() {
                return Ok(false);
            }
            let limit = ChunkLimit { pairs: self.left.min(STEP.keys), bytes: STEP.bytes };
            let chunk = match read {
                Read::Cached(order) => self.store.chunk(as_slice(&from), as_slice(&to), order, limit)?,
                Read::Uncached => self.store.chunk_uncached(as_slice(&from), as_slice(&to), limit)?,
            };
            let Some((last, _)) = chunk.last() else { return Ok(true) };
            match read {
                Read::Cached(Order::Ascending) | Read::Uncached => from = Bound::Excluded(last.to_vec()),
                Read::Cached(Order::Descending) => to = Bound::Excluded(last.to_vec()),
            }
            self.reached = last.to_vec();
            let size: usize = chunk.iter().map(|(key, value)| key.len() + value.len()).sum();
            self.bytes = self.bytes.saturating_sub(size);
            self.deleted_bytes += size;
            for (key, _) in &chunk {
                self.delete(key.to_vec());
            }
        }
    }
}
