//! The statistics of the port on this node, since it started.

use std::collections::{BTreeMap, HashMap};
use std::hash::BuildHasher;
use std::sync::atomic::{AtomicU64, Ordering};
use std::time::Duration;

use parking_lot::Mutex;

/// With more collections, the latencies of all start again at zero.
const MAX_COLLECTIONS: usize = 10_000;
/// The names of `opcounters`.
pub const OPERATIONS: [&str; 6] = ["insert", "query", "update", "delete", "getmore", "command"];

/// A total, or the number of things that exist now.
#[derive(Default)]
pub struct Counter(AtomicU64);

/// Counts for one while it lives.
pub struct CountGuard<'a>(&'a Counter);

impl Counter {
    /// Returns the new total.
    pub fn add(&self, count: usize) -> u64 {
        self.0.fetch_add(count as u64, Ordering::Relaxed) + count as u64
    }

    pub fn get(&self) -> u64 {
        self.0.load(Ordering::Relaxed)
    }

    pub fn enter(&self) -> CountGuard<'_> {
        self.add(1);
        CountGuard(self)
    }
}

impl Drop for CountGuard<'_> {
    fn drop(&mut self) {
        self.0.0.fetch_sub(1, Ordering::Relaxed);
    }
}

/// The classes of commands for which MongoDB reports latencies.
#[derive(Clone, Copy)]
pub enum Class {
    Read,
    Write,
    Command,
}

/// The durations of one class of commands on one collection.
#[derive(Clone, Default)]
pub struct Latency {
    pub micros: u64,
    /// The number of commands by the lower bound of their microseconds, a power of two.
    pub histogram: BTreeMap<u64, u64>,
}

/// All counters.
#[derive(Default)]
pub struct Counters {
    /// In the order of [`OPERATIONS`].
    pub operations: [Counter; 6],
    /// The running commands, by [`Class`].
    pub active: [Counter; 3],
    pub connections: Counter,
    pub accepted: Counter,
    pub requests: Counter,
    pub bytes_in: Counter,
    pub bytes_out: Counter,
    /// The timestamps that have replaced empty ones.
    pub timestamps: Counter,
    /// By the hash of the namespace, so that recording allocates no name.
    latencies: Mutex<HashMap<u64, [Latency; 3]>>,
}

impl Counters {
    /// Counts a command, or each statement of a write.
    pub fn count(&self, command: &str, statements: impl FnOnce() -> usize) {
        let (position, count) = match command {
            "insert" => (0, statements()),
            "find" => (1, 1),
            "update" => (2, statements()),
            "delete" => (3, statements()),
            "getMore" => (4, 1),
            _ => (5, 1),
        };
        self.operations[position].add(count);
    }

    pub fn record_latency(&self, namespace: (&str, &str), class: Class, elapsed: Duration) {
        let (mut all, micros) = (self.latencies.lock(), elapsed.as_micros() as u64);
        let key = all.hasher().hash_one(namespace);
        if all.len() >= MAX_COLLECTIONS && !all.contains_key(&key) {
            all.clear();
        }
        let latency = &mut all.entry(key).or_default()[class as usize];
        latency.micros += micros;
        *latency.histogram.entry(micros.checked_ilog2().map_or(0, |bits| 1 << bits)).or_default() += 1;
    }

    /// The latencies of a collection, by [`Class`].
    pub fn latencies(&self, namespace: (&str, &str)) -> [Latency; 3] {
        let all = self.latencies.lock();
        all.get(&all.hasher().hash_one(namespace)).cloned().unwrap_or_default()
    }
}
