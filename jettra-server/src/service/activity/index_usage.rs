//! How often the queries of this node have used each index.

use std::collections::{BTreeMap, BTreeSet};
use std::sync::atomic::{AtomicU64, Ordering::Relaxed};

use parking_lot::RwLock;

use crate::document::{CollectionName, DatabaseName};
use crate::state::State;
use crate::sys::environment::WallClock;

/// Counters by index id, which survives a rename and is never reused.
pub struct IndexCounters {
    counters: RwLock<BTreeMap<u64, Counter>>,
    clock: WallClock,
}

struct Counter {
    uses: AtomicU64,
    since_ms: u64,
}

impl IndexCounters {
    pub fn new(clock: WallClock) -> Self {
        IndexCounters { counters: RwLock::default(), clock }
    }

    fn new_counter(&self) -> Counter {
        Counter { uses: AtomicU64::new(0), since_ms: self.clock.now_ms() }
    }

    pub fn count(&self, index: u64) {
        let counted = self.counters.read().get(&index).map(|counter| counter.uses.fetch_add(1, Relaxed));
        if counted.is_none() {
            self.counters.write().entry(index).or_insert_with(|| self.new_counter()).uses.fetch_add(1, Relaxed);
        }
    }

    /// Counts a use of a collection's `_id` index.
    pub fn count_primary(&self, state: &State, (db, col): (&DatabaseName, &CollectionName)) {
        if let Some(index) = state.primary_index(db.as_str(), col.as_str()) {
            self.count(index);
        }
    }

    pub fn reset(&self, index: u64) {
        if let Some(counter) = self.counters.write().get_mut(&index) {
            *counter = self.new_counter();
        }
    }

    /// The number of uses, and the time at which counting began.
    pub fn get(&self, index: u64) -> (u64, u64) {
        self.counters
            .read()
            .get(&index)
            .map_or_else(|| (0, self.clock.now_ms()), |counter| (counter.uses.load(Relaxed), counter.since_ms))
    }

    /// Starts the counters of new indexes and removes those of dropped ones.
    pub fn synchronize(&self, existing: impl Fn() -> BTreeSet<u64>) {
        if existing().iter().eq(self.counters.read().keys()) {
            return;
        }
        // The catalog is read again under the lock, so that the first use of a new index is not removed.
        let mut counters = self.counters.write();
        *counters =
            existing().into_iter().map(|id| (id, counters.remove(&id).unwrap_or_else(|| self.new_counter()))).collect();
    }
}
