//! The memory that all queries of a node share.
//!
//! It counts against the node's shared memory, and has three parts:
//! - *Working memory* is for running operators. Memory that an operator can do without, by spilling or by not caching,
//!   is *optional* and is denied early. For *required* memory it waits.
//! - The *reserve* holds the largest amount that one query may require, and belongs to one query at a time. That query
//!   never waits, so queries that wait for each other's memory cannot deadlock. It also stands for that query's
//!   large rows, so only one query at a time can exceed the pool, and by a few rows.
//! - Suspended cursors have their own part, so that idle clients cannot starve running queries.

use std::sync::Arc;
use std::sync::atomic::{AtomicUsize, Ordering::Relaxed};
use std::time::Duration;

use parking_lot::{Condvar, FairMutex, FairMutexGuard, Mutex};

use super::spill::SpillFile;
use super::time_slices::TimeSlices;
use crate::sys::memory::Meter;

/// The most memory that one query may use for data that cannot be spilled, such as a single group.
pub const MAX_REQUIRED_BYTES: usize = 64 << 20;
/// The most optional memory of one operator. A larger sort buffer gains little.
const MAX_OPERATOR_BYTES: usize = 128 << 20;
/// Working memory is granted in multiples of this size, so that queries rarely lock the pool.
const GRANT_BYTES: usize = 16 << 10;
/// Queries get this much working memory even while other work uses all of the node's.
const GUARANTEED_BYTES: usize = 8 << 20;
/// The pool has one expansion slot for this many of its bytes.
const BYTES_PER_EXPANSION: usize = 64 << 20;
/// A waiting query checks its deadline and its client this often.
const WAIT_INTERVAL: Duration = Duration::from_millis(20);

/// The query memory of a node.
pub struct Pool {
    reserve_bytes: usize,
    working_bytes: usize,
    cursor_bytes: usize,
    usage: Mutex<Usage>,
    released: Condvar,
    /// See [`Budget::expand`](super::Budget::expand).
    expansion_slots: Vec<FairMutex<()>>,
    expansion_waits: AtomicUsize,
    spill: Option<Arc<SpillFile>>,
    /// `None` if long queries need not take turns.
    pub(super) time_slices: Option<TimeSlices>,
}

#[derive(Default)]
struct Usage {
    working: usize,
    cursors: usize,
    is_reserve_taken: bool,
    /// The pool's charge against the node's memory.
    meter: Option<Meter>,
}

/// The memory of one query, and the parts of the pool that cover it.
#[derive(Default)]
pub(super) struct Account {
    pub required: usize,
    pub optional: usize,
    /// Large rows between operators. They are required too, but have no limit per query.
    pub rows: usize,
    working: usize,
    has_reserve: bool,
    /// Bytes taken from the cursors' part.
    cursor: usize,
    /// The part of `cursor` that covers `required` and `optional`.
    prepaid: usize,
}

impl Account {
    /// The working memory that the query needs after it has grown by `bytes`.
    fn working_after(&self, bytes: usize) -> usize {
        let required = if self.has_reserve { 0 } else { self.required + self.rows };
        (required + self.optional + bytes).saturating_sub(self.prepaid).next_multiple_of(GRANT_BYTES)
    }
}

impl Pool {
    /// A pool of `bytes`. Without `spill`, a query that does not fit fails.
    pub fn new(bytes: usize, spill: Option<Arc<SpillFile>>) -> Arc<Pool> {
        Arc::new(Pool::with_parts(bytes, spill))
    }

    /// The pool of a node, whose long queries share `cores`.
    pub fn of_node(bytes: usize, spill: Arc<SpillFile>, meter: Meter, cores: usize) -> Arc<Pool> {
        let usage = Mutex::new(Usage { meter: Some(meter), ..Usage::default() });
        Arc::new(Pool { usage, time_slices: Some(TimeSlices::new(cores)), ..Pool::with_parts(bytes, Some(spill)) })
    }

    fn with_parts(bytes: usize, spill: Option<Arc<SpillFile>>) -> Pool {
        let reserve_bytes = MAX_REQUIRED_BYTES.min(bytes / 2);
        let eighth = (bytes - reserve_bytes) / 8;
        Pool {
            reserve_bytes,
            working_bytes: 4 * eighth,
            cursor_bytes: 3 * eighth,
            usage: Mutex::default(),
            released: Condvar::new(),
            expansion_slots: (0..(bytes / BYTES_PER_EXPANSION).clamp(2, crate::limits::SCANS))
                .map(|_| FairMutex::new(()))
                .collect(),
            expansion_waits: AtomicUsize::new(0),
            spill,
            time_slices: None,
        }
    }

    /// Whether cursors that can do without their read-ahead should leave the remaining memory to others.
    pub(super) fn has_many_cursors(&self) -> bool {
        self.usage.lock().cursors > self.cursor_bytes / 4
    }

    /// Reports a change of the usage to the node's memory.
    fn report(&self, usage: &mut Usage) {
        let bytes = usage.working + usage.cursors + if usage.is_reserve_taken { self.reserve_bytes } else { 0 };
        if let Some(meter) = &mut usage.meter {
            meter.set(bytes);
        }
    }

    /// The memory that running queries hold, and the memory that cursors hold.
    pub fn used_bytes(&self) -> (usize, usize) {
        let usage = self.usage.lock();
        (usage.working + if usage.is_reserve_taken { self.reserve_bytes } else { 0 }, usage.cursors)
    }

    pub fn spill(&self) -> Option<&Arc<SpillFile>> {
        self.spill.as_ref()
    }

    pub(super) fn max_required_bytes(&self) -> usize {
        self.reserve_bytes
    }

    pub(super) fn max_operator_bytes(&self) -> usize {
        MAX_OPERATOR_BYTES.min(self.working_bytes / 4)
    }

    /// Grants optional memory. One query gets at most half of the working memory, and all together three quarters.
    pub(super) fn try_optional(&self, account: &mut Account, bytes: usize) -> bool {
        let is_granted = account.optional + bytes <= self.working_bytes / 2
            && self.try_cover(account, bytes, self.working_bytes / 4 * 3);
        account.optional += if is_granted { bytes } else { 0 };
        is_granted
    }

    /// Grants required memory and memory for rows, from the reserve if necessary.
    pub(super) fn try_required(&self, account: &mut Account, bytes: usize, rows: usize) -> bool {
        if !account.has_reserve && !self.try_cover(account, bytes + rows, self.working_limit(account.rows + rows)) {
            let mut usage = self.usage.lock();
            if std::mem::replace(&mut usage.is_reserve_taken, true) {
                return false;
            }
            self.report(&mut usage);
            account.has_reserve = true;
        }
        account.required += bytes;
        account.rows += rows;
        true
    }

    /// Queries with large rows leave a quarter of the working memory to the others.
    fn working_limit(&self, rows: usize) -> usize {
        if rows > 0 { self.working_bytes / 4 * 3 } else { self.working_bytes }
    }

    /// Waits briefly, after [`Pool::try_required`] has failed.
    pub(super) fn wait_for_release(&self) {
        let mut usage = self.usage.lock();
        if usage.is_reserve_taken {
            self.released.wait_for(&mut usage, WAIT_INTERVAL);
        }
    }

    /// Takes an expansion slot, and waits briefly if none is free.
    pub(super) fn expansion_slot(&self) -> Option<FairMutexGuard<'_, ()>> {
        let slots = &self.expansion_slots;
        let wait = || slots[self.expansion_waits.fetch_add(1, Relaxed) % slots.len()].try_lock_for(WAIT_INTERVAL);
        slots.iter().find_map(FairMutex::try_lock).or_else(wait)
    }

    fn try_cover(&self, account: &mut Account, bytes: usize, limit: usize) -> bool {
        let missing = account.working_after(bytes).saturating_sub(account.working);
        if missing > 0 {
            let mut usage = self.usage.lock();
            let working = usage.working + missing;
            let is_node_full = |meter: &Meter| meter.memory().free_bytes() < missing as isize;
            if working > limit || (working > GUARANTEED_BYTES && usage.meter.as_ref().is_some_and(is_node_full)) {
                return false;
            }

            usage.working = working;
            self.report(&mut usage);
            account.working += missing;
        }
        true
    }

    /// Takes back the memory that a query no longer needs, apart from one grant.
    pub(super) fn trim(&self, account: &mut Account) {
        if account.has_reserve
            && self.try_cover(account, account.required + account.rows, self.working_limit(account.rows))
        {
            account.has_reserve = false;
            let mut usage = self.usage.lock();
            usage.is_reserve_taken = false;
            self.report(&mut usage);
            self.released.notify_one();
        }
        let surplus = account.working.saturating_sub(account.working_after(GRANT_BYTES));
        if surplus > 0 {
            account.working -= surplus;
            let mut usage = self.usage.lock();
            usage.working -= surplus;
            self.report(&mut usage);
            self.released.notify_one();
        }
    }

    /// Moves a query, with `extra` bytes, to the cursors' part. Large cursors must leave room for small ones and
    /// for those with priority. Rows that the cursor retains must be part of `extra`.
    pub(super) fn try_suspend(&self, account: &mut Account, extra: usize, has_priority: bool) -> bool {
        let prepaid = account.required + account.optional;
        let bytes = prepaid + extra;
        let eighths = match bytes >> 10 {
            0..=16 => 8,
            17..=2048 if has_priority => 8,
            17..=2048 => 6,
            _ => 4,
        };
        let mut usage = self.usage.lock();
        if bytes > account.cursor && usage.cursors - account.cursor + bytes > self.cursor_bytes / 8 * eighths {
            return false;
        }
        self.release_locked(&mut usage, account);
        usage.cursors += bytes;
        self.report(&mut usage);
        (account.cursor, account.prepaid) = (bytes, prepaid);
        true
    }

    /// Takes back everything from a query that has ended.
    pub(super) fn release(&self, account: &mut Account) {
        if account.working > 0 || account.cursor > 0 || account.has_reserve {
            self.release_locked(&mut self.usage.lock(), account);
        }
    }

    fn release_locked(&self, usage: &mut Usage, account: &mut Account) {
        usage.working -= std::mem::take(&mut account.working);
        usage.cursors -= std::mem::take(&mut account.cursor);
        usage.is_reserve_taken &= !std::mem::take(&mut account.has_reserve);
        self.report(usage);
        self.released.notify_all();
    }
}
