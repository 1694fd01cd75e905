//! The background sweep over previous versions: it deletes expired ones, converts full copies to deltas and measures the rest.
//!
//! This file chooses the collections; `pass` sweeps one of them; `erase` removes purged data from the engine's files. Every step
//! is one atomic batch that changes no result, so a crash only repeats work.

mod erase;
mod pass;

use std::sync::{Arc, Weak};

use self::pass::{Pass, rule_revision};
use crate::state::machine::State;
use crate::state::model::{Account, Halt, When, Window, system};
use crate::state::view::View;
use crate::storage::Store;
use crate::storage::keys::CollectionId;

/// The records that each round may read on average for sweeps that promise little.
const ROUTINE_RECORDS: u64 = 1_000;
/// The cost of starting a sweep, in records.
const START_RECORDS: u64 = 20;
/// Less growth than this is left to routine sweeps.
const MIN_GROWTH_BYTES: u64 = 256 << 10;

#[derive(Debug, Clone, Copy, PartialEq, Eq)]
enum Need {
    None,
    /// A few records may have expired.
    Routine,
    /// The policy has changed, or the work is paid for by a proportional number of writes or expired records.
    Prompt,
}

/// The progress of the sweep. One caller owns it.
#[derive(Default)]
pub struct HistorySweep {
    /// The state to which the progress belongs: a snapshot replaces it.
    store: Weak<Store>,
    /// The collections that remain in this round.
    queue: Vec<(CollectionId, Need)>,
    pass: Option<(Pass, Need)>,
    /// The records that routine sweeps have read beyond their allowance.
    debt: u64,
    last_routine: Option<CollectionId>,
    /// The revision of the purge whose data is being erased, and the progress.
    erasure: Option<(u64, erase::Phase)>,
}

fn need(view: &View, window: &Window, collection: CollectionId, account: &Account) -> Need {
    let policy = view.core.policies.of(collection);
    let Some(census) = account.census.filter(|census| census.policy == rule_revision(view, collection)) else {
        return Need::Prompt;
    };
    let expired = census.by_window.expired(window.floor.rev) + census.by_time.expired(view.meta.time_ms);
    if expired == 0 && account.added_bytes == 0 && !census.is_partial {
        return Need::None;
    }
    let may_expire = window.floor.rev > census.window_floor
        || policy.own.max_age_ms.is_some()
        || view.retention(collection).is_lowered_after(When::Rev(view.rev()));
    let has_grown = account.added_bytes >= MIN_GROWTH_BYTES.max(census.bytes / 2);
    if expired > census.records / 3 || (has_grown && may_expire) { Need::Prompt } else { Need::Routine }
}

impl HistorySweep {
    /// A sweep that skips the collections in which little has expired.
    pub(super) fn without_routine_work(state: &State) -> HistorySweep {
        HistorySweep { store: Arc::downgrade(state.store()), debt: u64::MAX, ..HistorySweep::default() }
    }

    /// Does one bounded step, during which writes wait. Returns false at the end of a round; the caller should then pause for
    /// about a second. Blocks.
    ///
    /// # Errors
    /// The store failed or is corrupt.
    pub fn step(&mut self, state: &State) -> Result<bool, Halt> {
        if !std::ptr::eq(self.store.as_ptr(), Arc::as_ptr(state.store())) {
            *self = HistorySweep { store: Arc::downgrade(state.store()), ..HistorySweep::default() };
        }
        if self.pass.is_none() && self.queue.is_empty() {
            self.plan_round(state);
        }
        let _between_applies = state.writer();
        let view = state.oldest_view();
        if self.pass.is_none() {
            self.pass = self.queue.pop().map(|(collection, need)| (Pass::new(state, &view, collection), need));
        }
        let Some((pass, need)) = &mut self.pass else { return Ok(false) };
        if let Some(census) = pass.step(state, &view)? {
            self.debt += if *need == Need::Routine { census.records } else { 0 };
            self.pass = None;
        }
        Ok(self.pass.is_some() || !self.queue.is_empty())
    }

    fn plan_round(&mut self, state: &State) {
        let view = state.oldest_view();
        let Some(window) = &view.meta.window else { return };
        let (newest, mut routine) = (state.view(), Vec::new());
        let mut stored = newest.core.stored_collections();
        stored.retain(|id| system::is_versioned(*id));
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
