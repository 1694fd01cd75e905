//! The statistics of the port on this node, since it started.

use std::collections::{BTreeMap, HashMap};
use std::hash::BuildHasher;
use std::sync::Arc;
use std::sync::atomic::{AtomicU64, Ordering};
use std::time::Duration;

use parking_lot::Mutex;

use crate::net::connection::Connection;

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

/// A number of commands, and their total duration.
#[derive(Clone, Copy, Default)]
pub struct Total {
    pub count: u64,
    pub micros: u64,
}

impl Latency {
    pub fn total(&self) -> Total {
        Total { count: self.histogram.values().sum(), micros: self.micros }
    }
}

/// The successful commands on one collection.
#[derive(Clone, Default)]
pub struct Usage {
    /// By [`Class`].
    pub latencies: [Latency; 3],
    /// In the order of [`OPERATIONS`].
    pub operations: [Total; 6],
}

/// Lists a connection while it lives.
pub struct OpenConnection<'a> {
    counters: &'a Counters,
    id: i64,
}

impl Drop for OpenConnection<'_> {
    fn drop(&mut self) {
        self.counters.connections.lock().remove(&self.id);
    }
}

/// All counters.
#[derive(Default)]
pub struct Counters {
    /// In the order of [`OPERATIONS`].
    pub operations: [Counter; 6],
    /// The running commands, by [`Class`].
    pub active: [Counter; 3],
    /// The successful commands and their microseconds, by [`Class`].
    pub completed: [Counter; 3],
    pub micros: [Counter; 3],
    pub failures: Counter,
    /// The open connections, by id.
    pub connections: Mutex<BTreeMap<i64, Arc<Connection>>>,
    pub accepted: Counter,
    pub requests: Counter,
    pub bytes_in: Counter,
    pub bytes_out: Counter,
    /// The timestamps that have replaced empty ones.
    pub timestamps: Counter,
    /// By the hash of the namespace, so that recording allocates no name.
    usage: Mutex<HashMap<u64, Usage>>,
    /// By command and result. Looking up a metric in the recorder allocates its labels.
    exported: Mutex<BTreeMap<[&'static str; 2], CommandMetrics>>,
}

struct CommandMetrics {
    total: metrics::Counter,
    seconds: metrics::Histogram,
}

/// The position of a command in [`OPERATIONS`].
fn position(command: &str) -> usize {
    ["insert", "find", "update", "delete", "getMore"].iter().take_while(|name| **name != command).count()
}

impl Counters {
    pub fn open(&self, id: i64, connection: Arc<Connection>) -> OpenConnection<'_> {
        self.accepted.add(1);
        self.connections.lock().insert(id, connection);
        OpenConnection { counters: self, id }
    }

    /// Counts a command, or each statement of a write.
    pub fn count(&self, command: &str, statements: impl FnOnce() -> usize) {
        let count = if matches!(command, "insert" | "update" | "delete") { statements() } else { 1 };
        self.operations[position(command)].add(count);
    }

    /// Adds a finished command to the node's metrics.
    pub fn export(&self, command: &'static str, result: &'static str, elapsed: Duration) {
        let mut all = self.exported.lock();
        let handles = all.entry([command, result]).or_insert_with(|| {
            let total = metrics::counter!("jettra_mongo_commands_total", "command" => command, "result" => result);
            let seconds = metrics::histogram!("jettra_mongo_command_seconds", "command" => command);
            CommandMetrics { total, seconds }
        });
        handles.total.increment(1);
        handles.seconds.record(elapsed.as_secs_f64());
    }

    pub fn record_latency(&self, command: &str, namespace: Option<(&str, &str)>, class: Class, elapsed: Duration) {
        let micros = elapsed.as_micros() as u64;
        self.completed[class as usize].add(1);
        self.micros[class as usize].add(micros as usize);

        let Some(namespace) = namespace else { return };
        let mut all = self.usage.lock();
        let key = all.hasher().hash_one(namespace);
        if command == "drop" {
            all.remove(&key);
            return;
        }
        if all.len() >= MAX_COLLECTIONS && !all.contains_key(&key) {
            all.clear();
        }

        let usage = all.entry(key).or_default();
        let total = &mut usage.operations[position(command)];
        total.count += 1;
        total.micros += micros;

        let latency = &mut usage.latencies[class as usize];
        latency.micros += micros;
        *latency.histogram.entry(micros.checked_ilog2().map_or(0, |bits| 1 << bits)).or_default() += 1;
    }

    /// The usage of a collection, if it has any.
    pub fn usage(&self, namespace: (&str, &str)) -> Option<Usage> {
        let all = self.usage.lock();
        all.get(&all.hasher().hash_one(namespace)).cloned()
    }
}
