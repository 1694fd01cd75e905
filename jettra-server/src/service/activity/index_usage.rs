//! How often the queries of this node have used each index.

use std::collections::{BTreeMap, BTreeSet};
use std::sync::atomic::{AtomicU64, Ordering::Relaxed};

use parking_lot::RwLock;

use crate::document::{CollectionName, DatabaseName};
use crate::state::State;
use crate::sys::clock::now_ms;

/// Counters by index id, which survives a rename and is never reused.
#[derive(Default)]
pub struct IndexCounters(RwLock<BTreeMap<u64, Counter>>);

struct Counter {
    uses: AtomicU64,
    since_ms: u64,
}

impl Default for Counter {
    fn default() -> Self {
        Counter { uses: AtomicU64::new(0), since_ms: now_ms() }
    }
}

impl IndexCounters {
    pub fn count(&self, index: u64) {
        let counted = self.0.read().get(&index).map(|counter| counter.uses.fetch_add(1, Relaxed));
        if counted.is_none() {
            self.0.write().entry(index).or_default().uses.fetch_add(1, Relaxed);
        }
    }

    /// Counts a use of a collection's `_id` index.
    pub fn count_primary(&self, state: &State, (db, col): (&DatabaseName, &CollectionName)) {
        if let Some(index) = state.primary_index(db.as_str(), col.as_str()) {
            self.count(index);
        }
    }

    pub fn reset(&self, index: u64) {
        if let Some(counter) = self.0.write().get_mut(&index) {
            *counter = Counter::default();
        }
    }

    /// The number of uses, and the time at which counting began.
    pub fn get(&self, index: u64) -> (u64, u64) {
        self.0
            .read()
            .get(&index)
            .map_or_else(|| (0, now_ms()), |counter| (counter.uses.load(Relaxed), counter.since_ms))
    }

    /// Starts the counters of new indexes and removes those of dropped ones.
    pub fn synchronize(&self, existing: impl Fn() -> BTreeSet<u64>) {
        if existing().iter().eq(self.0.read().keys()) {
            return;
        }
        // The catalog is read again under the lock, so that the first use of a new index is not removed.
        let mut counters = self.0.write();
        *counters = existing().into_iter().map(|id| (id, counters.remove(&id).unwrap_or_default())).collect();
    }
}
