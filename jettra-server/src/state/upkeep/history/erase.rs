//! Removes purged data from the engine's files, where a deleted record otherwise stays until a compaction happens to reach it.

use std::ops::Bound;

use super::HistorySweep;
use crate::state::machine::State;
use crate::state::model::{Change, Changed, Halt, made_at, system};
use crate::state::view::View;
use crate::storage::{Batch, ChunkLimit, Order, keys};

/// The `META` record with the revision of the last purge that this store has completed. It is in no snapshot.
const META_ERASED: &str = "erased";
const REDACTION_STEP: ChunkLimit = ChunkLimit { pairs: 4_096, bytes: 2 << 20 };

/// The phase of an erasure, with the key at which it continues.
pub(super) enum Phase {
    RedactingChanges(Vec<u8>),
    RewritingFiles(Vec<u8>),
}

impl State {
    /// The revision of the last purge, if this node has not yet removed its data from the files of the store.
    pub fn unfinished_purge(&self) -> Result<Option<u64>, Halt> {
        let purged = self.view().meta.window.as_ref().map(|window| window.purged.rev);
        let Some(purged) = purged.filter(|rev| *rev > 0) else { return Ok(None) };
        Ok((self.last_erased()? < purged).then_some(purged))
    }

    fn last_erased(&self) -> Result<u64, Halt> {
        Ok(self.store().get(&keys::meta(META_ERASED))?.and_then(|value| keys::number(&value, 0)).unwrap_or(0))
    }

    /// Removes ids and values from the next purged change records below `rev`. Their names and times remain, so that only the
    /// affected streams find a gap. Returns the last key that was read.
    fn redact_changes(&self, after: &[u8], rev: u64) -> Result<Option<Vec<u8>>, Halt> {
        let (store, view, end) = (self.store(), self.oldest_view(), keys::change(rev, 0));
        let chunk = store.chunk(Bound::Excluded(after), Bound::Excluded(&end), Order::Ascending, REDACTION_STEP)?;
        let (is_purged, mut redacted) = (view.purged_changes(), Vec::new());
        for (key, value) in chunk.iter().filter(|(_, value)| !Changed::is_nameless(value)) {
            let (collection, changes) = Changed::decode(key, value)?;
            let Some(changed) = changes.first().filter(|changed| is_purged(collection, changed)) else { continue };
            let time = changed.second().map(|second| format!(r#"{{"time":{}}}"#, second * 1000).into_bytes());
            let record =
                Change::Deleted { id: String::new() }.encode(collection, &changed.db, &changed.col, time.as_deref());
            redacted.extend((record != *value).then(|| (key.to_vec(), record)));
        }
        let _between_applies = self.writer();
        let (reclaimed, mut batch) = (self.reclaim_cursors().lock().changes.clone(), Batch::default());
        for (key, record) in redacted {
            // The reclaimer may have deleted the record meanwhile, and would not return to it.
            if key > reclaimed || store.get(&key)?.is_some() {
                batch.put(key, record);
            }
        }
        if !batch.is_empty() {
            store.apply(batch)?;
        }
        Ok(chunk.last().map(|(key, _)| key.to_vec()))
    }

    /// Whether the sweep and the reclaimer have deleted everything that the purge at `rev` covers.
    fn has_deleted(&self, view: &View, rev: u64) -> Result<bool, Halt> {
        let is_swept = |id: keys::CollectionId| {
            let (census, purged) =
                (self.ledger().lock().account(id).census, view.core.policies.of(id).purged.rev.min(rev));
            system::is_system(id) || purged < made_at(id.0) || census.is_some_and(|census| census.policy >= purged)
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

impl HistorySweep {
    /// Does one step of erasing the data of a purge. Call it between rounds. Returns whether it made progress. Blocks.
    ///
    /// # Errors
    /// The store failed.
    pub fn erase_purged(&mut self, state: &State) -> Result<bool, Halt> {
        let Some((rev, phase)) = &mut self.erasure else {
            let view = state.oldest_view();
            let rev = view.meta.redacted_below();
            if rev > 0 && state.last_erased()? < rev && state.has_deleted(&view, rev)? {
                self.erasure = Some((rev, Phase::RedactingChanges(vec![keys::CHANGES])));
            }
            return Ok(self.erasure.is_some());
        };
        match phase {
            Phase::RedactingChanges(after) => match state.redact_changes(after, *rev)? {
                Some(last) => *after = last,
                None if state.can_write() => {
                    state.store().durable_point()?;
                    *phase = Phase::RewritingFiles(vec![0]);
                }
                None => return Ok(false),
            },
            Phase::RewritingFiles(from) => match state.store().erase_deleted(from, &[u8::MAX])? {
                Some(next) if next == *from => return Ok(false),
                Some(next) => *from = next,
                None => {
                    let mut batch = Batch::default();
                    batch.put(keys::meta(META_ERASED), rev.to_be_bytes().to_vec().into());
                    let _between_applies = state.writer();
                    state.store().apply(batch)?;
                    self.erasure = None;
                }
            },
        }
        Ok(true)
    }
}
