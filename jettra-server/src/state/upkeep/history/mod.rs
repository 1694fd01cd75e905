//! The background sweep over previous versions: it deletes expired ones, converts full copies to deltas and measures the rest.
//!
//! This file chooses the collections; `pass` sweeps one of them; `erase` removes purged data from the engine's files, and
//! `cleanup` completes that on request. Every step is one atomic batch that changes no result, so a crash only repeats work.

mod cleanup;
mod erase;
mod pass;

use std::sync::Arc;

pub use self::cleanup::StoreCleanup;
pub use self::erase::Erasure;
use self::erase::awaits_erasure;
use self::pass::{Pass, rule_revision};
use crate::state::machine::State;
use crate::state::model::{Account, Halt, When, Window, system};
use crate::state::view::View;
use crate::storage::keys::CollectionId;

/// The records that each round may read on average for sweeps that promise little.
const ROUTINE_RECORDS: u64 = 1_000;
/// The cost of starting a sweep, in records.
const START_RECORDS: u64 = 20;
/// Less growth than this is left to routine sweeps.
const MIN_GROWTH_BYTES: u64 = 256 << 10;
/// A round lags fully once this many bytes were written during it.
const MAX_LAG_BYTES: u64 = 1 << 30;

#[derive(Debug, Clone, Copy, PartialEq, Eq)]
enum Need {
    None,
    /// A few records may have expired.
    Routine,
    /// The policy has changed, or the work is paid for by a proportional number of writes or expired records.
    Prompt,
}

/// The progress of the sweep over one state. One caller owns it.
#[derive(Default)]
pub struct HistorySweep {
    /// The collections that remain in this round.
    queue: Vec<(CollectionId, Need)>,
    pass: Option<(Pass, Need)>,
    /// The records that routine sweeps have read beyond their allowance.
    debt: u64,
    last_routine: Option<CollectionId>,
    /// The ledger's count of file drops when the collections were last checked.
    file_drops: u64,
    records_read: u64,
    collections: usize,
    /// The store's applied bytes at the start of the round.
    round_start_bytes: u64,
}

fn need(view: &View, window: &Window, collection: CollectionId, account: &Account) -> Need {
    let policy = view.core.policies.of(collection);
    let Some(census) = account.census.filter(|census| census.policy == rule_revision(view, collection)) else {
        return Need::Prompt;
    };
    let floor = window.floor_of(collection);
    let expired = census.by_window.expired(floor.rev) + census.by_time.expired(view.meta.time_ms);
    if expired == 0 && account.added_bytes == 0 && !census.is_partial {
        return Need::None;
    }
    let may_expire = floor.rev > census.window_floor
        || policy.own.max_age_ms.is_some()
        || view.retention(collection).is_lowered_after(When::Rev(view.rev()));
    let has_grown = account.added_bytes >= MIN_GROWTH_BYTES.max(census.bytes / 2);
    if expired > census.records / 3 || (has_grown && may_expire) { Need::Prompt } else { Need::Routine }
}

impl HistorySweep {
    /// A sweep that skips the collections in which little has expired.
    pub(super) fn without_routine_work() -> HistorySweep {
        HistorySweep { debt: u64::MAX, ..HistorySweep::default() }
    }

    /// The records that were read since the last call.
    pub fn take_records_read(&mut self) -> u64 {
        std::mem::take(&mut self.records_read)
    }

    /// The collections that the last round has considered.
    pub fn collections(&self) -> usize {
        self.collections
    }

    /// How far the current round is behind the writes. From 1 on it should run without rests.
    pub fn lag(&self, state: &State) -> f64 {
        state.store().applied_bytes().saturating_sub(self.round_start_bytes) as f64 / MAX_LAG_BYTES as f64
    }

    /// Does one bounded step. Returns false at the end of a round; the caller should then pause for about a second.
    /// Blocks.
    pub fn step(&mut self, state: &State) -> Result<bool, Halt> {
        if self.pass.is_none() && self.queue.is_empty() {
            self.plan_round(state);
        }
        if self.pass.is_none() {
            let Some((collection, need)) = self.queue.pop() else { return Ok(false) };
            let erased = state.last_erased()?;
            let _between_applies = state.writer();
            let view = state.oldest_view();
            // A dropped collection goes as a whole, so it is only measured.
            let is_dropped = view.core.policies.of(collection).dropped.is_some();
            let only_counts = is_dropped && !awaits_erasure(&view, collection, erased);
            self.pass = Some((Pass::new(state, &view, collection, only_counts), need));
        }
        if let Some((pass, _)) = &mut self.pass {
            self.records_read += pass.read_ahead(state)? as u64;
        }

        // The reclaimer must not have a planned step, which would miss the records that this one writes.
        let _no_reclaimer = state.reclaim_cursors().lock();
        let _between_applies = state.writer();
        self.forget_released(state);
        if let Some((pass, need)) = &mut self.pass
            && let Some(census) = pass.step(state, &state.oldest_view())?
        {
            self.debt += if *need == Need::Routine { census.records } else { 0 };
            self.pass = None;
        }
        Ok(self.pass.is_some() || !self.queue.is_empty())
    }

    /// Abandons the collections that may have lost files, and with them the bases of deltas.
    fn forget_released(&mut self, state: &State) {
        let file_drops = state.ledger().lock().file_drops;
        if std::mem::replace(&mut self.file_drops, file_drops) == file_drops {
            return;
        }

        let stored = state.view().core.stored_collections();
        self.queue.retain(|(collection, _)| stored.contains(collection));
        self.pass.take_if(|(pass, _)| !stored.contains(&pass.collection));
    }

    fn plan_round(&mut self, state: &State) {
        self.round_start_bytes = state.store().applied_bytes();
        let view = state.oldest_view();
        let Some(window) = &view.meta.window else { return };
        let (newest, mut routine) = (state.view(), Vec::new());
        let mut stored = newest.core.stored_collections();
        stored.retain(|id| system::is_versioned(*id));
        self.collections = stored.len();

        let mut ledger = state.ledger().lock();
        ledger.accounts.retain(|id, _| stored.contains(id));
        Arc::make_mut(&mut ledger.without_tombstones).retain(|id| stored.contains(id));
        for collection in stored {
            let account = ledger.account(collection);
            match need(&view, window, collection, account) {
                Need::None => {}
                Need::Routine => routine.push((collection, account.census.map_or(0, |census| census.records))),
                Need::Prompt => self.queue.push((collection, Need::Prompt)),
            }
        }
        self.debt = self.debt.saturating_sub(ROUTINE_RECORDS);
        let served = routine.partition_point(|(collection, _)| Some(*collection) <= self.last_routine);
        routine.rotate_left(served);
        let mut planned = self.debt;
        for (collection, records) in routine {
            if planned >= ROUTINE_RECORDS {
                break;
            }
            planned += START_RECORDS + records;
            self.last_routine = Some(collection);
            self.queue.push((collection, Need::Routine));
        }
    }
}
