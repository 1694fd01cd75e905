//! Removes purged data from the engine's files, where a deleted record otherwise stays until a compaction happens to reach it.

use std::collections::VecDeque;
use std::ops::Bound;

use crate::state::machine::State;
use crate::state::model::{Change, Changed, Halt, created_revision, system};
use crate::state::view::View;
use crate::storage::keys::{self, CollectionId};
use crate::storage::{Batch, ChunkLimit, Order};

/// The `META` record with the revision of the last purge that this store has completed. It is in no snapshot.
const META_ERASED: &str = "erased";
const REDACTION_STEP: ChunkLimit = ChunkLimit { pairs: 512, bytes: 512 << 10 };
/// A smaller collection or index is not skipped, because each further range may rewrite a file again.
const MIN_SKIPPED_BYTES: u64 = 256 << 10;

/// The progress of erasing the data of a purge from one state.
#[derive(Default)]
pub struct Erasure {
    /// The revision of the purge, and the remaining work.
    current: Option<(u64, Phase)>,
}

enum Phase {
    /// Continues after this key.
    RedactingChanges(Vec<u8>),
    RewritingFiles(VecDeque<KeyRange>),
}

/// The first and the last key.
type KeyRange = (Vec<u8>, Vec<u8>);

/// Whether a collection was purged after the purge at the revision `erased`.
pub(super) fn awaits_erasure(view: &View, collection: CollectionId, erased: u64) -> bool {
    let purged = view.core.policies.of(collection).last_removal();
    purged > erased && purged >= created_revision(collection.0)
}

/// The key ranges that may hold data of the purges after `erased`. The ids of released collections and dropped indexes
/// are unknown, so these are all keys except those of unaffected collections.
fn affected_ranges(view: &View, erased: u64) -> VecDeque<KeyRange> {
    let is_large = |id: &CollectionId| view.stats.get(*id).bytes >= MIN_SKIPPED_BYTES;
    let mut skipped = Vec::new();
    for id in view.core.stored_collections() {
        if system::is_system(id) || awaits_erasure(view, id, erased) || !is_large(&id) {
            continue;
        }

        skipped.extend([keys::current_prefix(id), keys::history_prefix(id)]);
        let indexes = view.core.catalog.indexes(id);
        let indexes = indexes.iter().flat_map(|index| [Some(index.id), index.due]);
        skipped.extend(indexes.flatten().filter(is_large).map(|index| keys::entry(index, &[], "")));
    }
    skipped.sort_unstable();

    let mut ranges = VecDeque::new();
    let mut from = vec![0];
    for prefix in skipped {
        let Some(next) = keys::after_prefix(&prefix) else { continue };
        if from < prefix {
            ranges.push_back((from, prefix));
        }
        from = next;
    }
    ranges.push_back((from, vec![u8::MAX]));
    ranges
}

impl State {
    /// The revision of the last purge, if this node has not yet removed its data from the files of the store.
    pub fn unfinished_purge(&self) -> Result<Option<u64>, Halt> {
        let purged = self.view().meta.window.as_ref().map(|window| window.purged.rev);
        let Some(purged) = purged.filter(|rev| *rev > 0) else { return Ok(None) };
        Ok((self.last_erased()? < purged).then_some(purged))
    }

    pub(super) fn last_erased(&self) -> Result<u64, Halt> {
        Ok(self.store().get(&keys::meta(META_ERASED))?.and_then(|value| keys::number(&value, 0)).unwrap_or(0))
    }

    /// Removes ids and values from the next purged change records below `rev`. Their names and times remain, so that only the
    /// affected streams find a gap. Returns the last key that was read.
    fn redact_changes(&self, after: &[u8], rev: u64) -> Result<Option<Vec<u8>>, Halt> {
        // Otherwise the reclaimer could delete a record that is then written again.
        let _no_reclaimer = self.reclaim_cursors().lock();
        let (store, view, end) = (self.store(), self.oldest_view(), keys::change(rev, 0));
        let chunk = store.chunk(Bound::Excluded(after), Bound::Excluded(&end), Order::Ascending, REDACTION_STEP)?;

        let is_purged = view.purged_changes();
        let mut batch = Batch::default();
        for (key, value) in chunk.iter().filter(|(_, value)| !Changed::is_nameless(value)) {
            let (collection, changes) = Changed::decode(key, value)?;
            let Some(changed) = changes.first().filter(|changed| is_purged(collection, changed)) else { continue };
            let time = changed.second().map(|second| format!(r#"{{"time":{}}}"#, second * 1000).into_bytes());
            let record =
                Change::Deleted { id: String::new() }.encode(collection, &changed.db, &changed.col, time.as_deref());
            if record != *value {
                batch.put(key, record);
            }
        }

        if !batch.is_empty() {
            let _between_applies = self.writer();
            store.apply(batch)?;
        }
        Ok(chunk.last().map(|(key, _)| key.to_vec()))
    }

    /// Whether the sweep and the reclaimer have deleted everything that the purge at `rev` covers.
    fn has_deleted(&self, view: &View, rev: u64) -> Result<bool, Halt> {
        let is_swept = |id: CollectionId| {
            let census = self.ledger().lock().account(id).census;
            // Expired versions of the catalog may name a document as the position of an index build.
            let purged = if id == system::CATALOG { rev } else { view.core.policies.of(id).last_removal().min(rev) };
            !system::is_versioned(id)
                || purged < created_revision(id.0)
                || census.is_some_and(|census| census.policy >= purged)
        };
        if !view.core.stored_collections().into_iter().all(is_swept) {
            return Ok(false);
        }
        for end in [keys::garbage(rev + 1, 0), vec![keys::EXPIRY, u8::MAX]] {
            if self.store().first(Bound::Included(&end[..1]), Bound::Excluded(&end), Order::Ascending)?.is_some() {
                return Ok(false);
            }
        }
        Ok(true)
    }
}

impl Erasure {
    /// Does one step. Returns whether it made progress; it waits for the sweep and the reclaimer first. Blocks.
    pub fn step(&mut self, state: &State) -> Result<bool, Halt> {
        let Some((rev, phase)) = &mut self.current else {
            let view = state.oldest_view();
            let rev = view.meta.redacted_below();
            if rev > 0 && state.last_erased()? < rev && state.has_deleted(&view, rev)? {
                self.current = Some((rev, Phase::RedactingChanges(vec![keys::CHANGES])));
            }
            return Ok(self.current.is_some());
        };

        match phase {
            Phase::RedactingChanges(after) => match state.redact_changes(after, *rev)? {
                Some(last) => *after = last,
                None if state.can_write() => {
                    state.store().durable_point()?;
                    *phase = Phase::RewritingFiles(affected_ranges(&state.view(), state.last_erased()?));
                }
                None => return Ok(false),
            },
            Phase::RewritingFiles(ranges) => match ranges.front_mut() {
                Some((from, to)) => match state.store().erase_deleted(from, to)? {
                    Some(next) if next == *from => return Ok(false),
                    Some(next) => *from = next,
                    None => drop(ranges.pop_front()),
                },
                None => {
                    let mut batch = Batch::default();
                    batch.put(keys::meta(META_ERASED), rev.to_be_bytes().to_vec().into());
                    let _between_applies = state.writer();
                    state.store().apply(batch)?;
                    self.current = None;
                }
            },
        }
        Ok(true)
    }
}
