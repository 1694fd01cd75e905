//! The store's part of a requested cleanup, which continues where [`Erasure`](super::Erasure) ends.
//!
//! An ordinary purge does not wait for the continuous backup or for the readers of replaced files. A cleanup waits for both,
//! and then stores a marker. Each step before that removes only data that is already deleted, and the marker becomes durable
//! last, so a crash repeats work and never claims too much.

use std::ops::Bound;
use std::sync::Arc;

use crate::state::machine::State;
use crate::state::model::{CleanupStep, Cleanups, Halt};
use crate::storage::{Batch, Order, keys};

/// The `META` record with the revision through which this store's files are clean. It is in no snapshot, because the
/// receiver may get records that the sender has not deleted yet.
const META_CLEANED: &str = "cleaned";

/// The progress of cleaning one store.
#[derive(Default)]
pub struct StoreCleanup {
    /// The revision through which the files are being cleaned, and the remaining work.
    current: Option<(u64, Phase)>,
}

enum Phase {
    AwaitingArchive,
    /// Continues at this key.
    RewritingBacklog(Vec<u8>),
    /// Waits for the replaced files below this number.
    AwaitingDeletion(u64),
}

impl State {
    /// The requested cleanups and the progress of the members.
    pub fn cleanups(&self) -> Arc<Cleanups> {
        Arc::clone(&self.view().core.cleanups)
    }

    /// The revision through which this store's files are clean. Blocks.
    pub fn store_cleaned(&self) -> Result<u64, Halt> {
        Ok(self.store().get(&keys::meta(META_CLEANED))?.and_then(|value| keys::number(&value, 0)).unwrap_or(0))
    }

    /// Why this store is not yet clean through `rev`, if so. Blocks.
    pub fn store_cleanup_step(&self, rev: u64) -> Result<Option<CleanupStep>, Halt> {
        if self.store_cleaned()? >= rev {
            return Ok(None);
        }
        if self.last_erased()? >= rev {
            return Ok(Some(if self.has_backlog_through(rev)? { CleanupStep::Archive } else { CleanupStep::Store }));
        }

        let is_due = self.view().meta.redacted_below() >= rev;
        let is_pinned = self.oldest_view().meta.redacted_below() < rev;
        Ok(Some(if is_due && is_pinned { CleanupStep::Readers } else { CleanupStep::Store }))
    }

    fn has_backlog_through(&self, rev: u64) -> Result<bool, Halt> {
        let end = keys::backlog(rev, u32::MAX);
        Ok(self.store().first(Bound::Included(&end[..1]), Bound::Included(&end), Order::Ascending)?.is_some())
    }
}

impl StoreCleanup {
    /// Does one step. Returns whether it made progress. Blocks.
    pub fn step(&mut self, state: &State) -> Result<bool, Halt> {
        let store = state.store();
        let Some((rev, phase)) = &mut self.current else {
            let due = state.cleanups().due_rev();
            if due == 0 {
                return Ok(false);
            }
            let rev = due.min(state.last_erased()?);
            if state.store_cleaned()? < rev {
                self.current = Some((rev, Phase::AwaitingArchive));
            }
            return Ok(self.current.is_some());
        };
        if !state.can_write() {
            return Ok(false);
        }

        match phase {
            // Only the archiver deletes redo records, so no change is lost to the archive.
            Phase::AwaitingArchive if state.has_backlog_through(*rev)? => return Ok(false),
            Phase::AwaitingArchive => {
                // The engine can drop a record only once it has the deletion.
                store.durable_point()?;
                *phase = Phase::RewritingBacklog(vec![keys::BACKLOG]);
            }
            Phase::RewritingBacklog(from) => match store.erase_deleted(from, &keys::backlog(*rev, u32::MAX))? {
                Some(next) if next == *from => return Ok(false),
                Some(next) => *from = next,
                None => *phase = Phase::AwaitingDeletion(store.next_file_number()),
            },
            Phase::AwaitingDeletion(number) if store.has_replaced_files(*number)? => return Ok(false),
            Phase::AwaitingDeletion(_) => {
                let mut batch = Batch::default();
                batch.put(keys::meta(META_CLEANED), rev.to_be_bytes().to_vec().into());
                let between_applies = state.writer();
                store.apply(batch)?;
                drop(between_applies);

                store.durable_point()?;
                self.current = None;
            }
        }
        Ok(true)
    }
}
