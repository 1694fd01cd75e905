//! Removes purged data from the engine's files, where a deleted record otherwise stays until a compaction happens to reach it.

use std::ops::Bound;

use super::HistorySweep;
use crate::state::machine::State;
use crate::state::model::{Halt, system};
use crate::state::view::View;
use crate::storage::{Batch, Order, keys};

/// The `META` record with the revision of the last purge that this store has completed. It is in no snapshot.
const META_ERASED: &str = "erased";

impl State {
    /// The revision of the last purge, if this node has not yet removed its data from the files of the store.
    pub fn unfinished_purge(&self) -> Result<Option<u64>, Halt> {
        let purged = self.view().meta.window.as_ref().map(|window| window.purged.rev);
        let Some(purged) = purged.filter(|rev| *rev > 0) else { return Ok(None) };
        let erased = self.store().get(&keys::meta(META_ERASED))?.and_then(|value| keys::number(&value, 0));
        Ok((erased < Some(purged)).then_some(purged))
    }

    /// Whether the sweep and the reclaimer have deleted everything that the purge at `rev` covers.
    fn has_deleted(&self, view: &View, rev: u64) -> Result<bool, Halt> {
        let is_swept = |id| {
            let census = self.ledger().lock().account(id).census;
            system::is_system(id) || census.is_some_and(|census| census.policy >= view.core.policies.of(id).purged.rev)
        };
        if view.meta.changes_floor < rev || !view.core.stored_collections().into_iter().all(is_swept) {
            return Ok(false);
        }
        for end in [keys::change(rev, 0), keys::garbage(rev + 1, 0), vec![keys::EXPIRY, u8::MAX]] {
            if self.store().first(Bound::Included(&end[..1]), Bound::Excluded(&end), Order::Ascending)?.is_some() {
                return Ok(false);
            }
        }
        Ok(true)
    }
}

impl HistorySweep {
    /// Rewrites some files if a purge requires it. Call it between rounds. Returns whether it made progress. Blocks.
    ///
    /// # Errors
    /// The store failed.
    pub fn erase_purged(&mut self, state: &State) -> Result<bool, Halt> {
        let Some((rev, from)) = self.erasure.take() else {
            let Some(rev) = state.unfinished_purge()? else { return Ok(false) };
            if state.can_write() && state.has_deleted(&state.oldest_view(), rev)? {
                state.store().durable_point()?;
                self.erasure = Some((rev, vec![0]));
            }
            return Ok(self.erasure.is_some());
        };
        if let Some(next) = state.store().erase_deleted(&from)? {
            let has_advanced = next != from;
            self.erasure = Some((rev, next));
            return Ok(has_advanced);
        }
        let mut batch = Batch::default();
        batch.put(keys::meta(META_ERASED), rev.to_be_bytes().to_vec().into());
        let _between_applies = state.writer();
        state.store().apply(batch)?;
        Ok(false)
    }
}
