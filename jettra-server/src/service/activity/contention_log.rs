//! The conflicts and waiting time of this node's requests, summed by shape.

use std::collections::BTreeMap;
use std::time::Duration;

use jettra_client::wire::{ContendedQuery, QueryShape};
use parking_lot::Mutex;

use crate::limits;

/// The cost of contention to one request.
#[derive(Debug, Clone, Copy, Default, PartialEq, Eq)]
pub struct Delay {
    pub conflicts: u64,
    /// The time spent waiting for leases.
    pub waited: Duration,
}

#[derive(Default)]
pub struct ContentionLog(Mutex<BTreeMap<QueryShape, ContendedQuery>>);

impl ContentionLog {
    /// Adds a request. A new shape in a full log replaces the one that was seen least recently.
    pub fn record(&self, query: QueryShape, delay: Delay, now_ms: u64) {
        if delay.conflicts > 0 {
            metrics::counter!("jettra_conflicts_total", "kind" => query.kind.clone()).increment(delay.conflicts);
        }

        let mut request = ContendedQuery::default();
        request.query = query;
        request.conflicts = delay.conflicts;
        request.waited_ms = (delay.waited.as_secs_f64() * 1e3).round() as u64;
        request.waits = u64::from(request.waited_ms > 0);
        request.max_waited_ms = request.waited_ms;
        request.last_seen = now_ms;

        let mut entries = self.0.lock();
        if let Some(totals) = entries.get_mut(&request.query) {
            add(totals, &request);
            return;
        }
        if entries.len() >= limits::SLOW_QUERY_SHAPES
            && let Some(oldest) = entries.values().min_by_key(|entry| entry.last_seen).map(|entry| entry.query.clone())
        {
            entries.remove(&oldest);
        }
        entries.insert(request.query.clone(), request);
    }

    pub fn entries(&self) -> Vec<ContendedQuery> {
        self.0.lock().values().cloned().collect()
    }

    pub fn retain_databases(&self, exists: impl Fn(&str) -> bool) {
        self.0.lock().retain(|query, _| exists(&query.database));
    }
}

/// Adds further requests of the same shape to `totals`.
pub fn add(totals: &mut ContendedQuery, requests: &ContendedQuery) {
    totals.conflicts += requests.conflicts;
    totals.waits += requests.waits;
    totals.waited_ms += requests.waited_ms;
    totals.max_waited_ms = totals.max_waited_ms.max(requests.max_waited_ms);
    totals.last_seen = totals.last_seen.max(requests.last_seen);
}
