//! The reads, client connections and resource usage of each member. Members report theirs when they fetch the leader's samples.

use std::collections::BTreeMap;
use std::sync::OnceLock;
use std::time::Duration;

use parking_lot::Mutex;
use serde::{Deserialize, Serialize};
use tokio::time::Instant;

use crate::sys::latencies::{Latencies, LatencySummary};

/// An older report leaves a gap in the plots.
const MAX_REPORT_AGE: Duration = Duration::from_secs(4);

/// One member's figures for one sample.
#[derive(Debug, Clone, Copy, PartialEq, Serialize, Deserialize)]
#[serde(rename_all = "camelCase")]
pub struct NodeTraffic {
    /// Queries and reads by id, on both ports.
    pub reads_per_second: f64,
    /// The time until their first results; null if there were none.
    pub read_ms: Option<Percentiles>,
    pub connections: usize,
    pub process: ProcessUsage,
}

/// The usage of a node's own process. `MachineMetrics` describes the whole machine.
#[derive(Debug, Clone, Copy, PartialEq, Serialize, Deserialize)]
#[serde(rename_all = "camelCase")]
pub struct ProcessUsage {
    /// The CPU seconds per second.
    pub used_cores: f64,
    pub cores: usize,
    pub used_bytes: Option<u64>,
    /// The node's memory total.
    pub total_bytes: usize,
}

/// The median and the 99th percentile, in milliseconds.
#[derive(Debug, Clone, Copy, PartialEq, Serialize, Deserialize)]
pub struct Percentiles {
    pub p50: f64,
    pub p99: f64,
}

impl Percentiles {
    pub fn of(summary: LatencySummary) -> Option<Self> {
        let ms = |time: Duration| (time.as_secs_f64() * 1e6).round() / 1e3;
        summary.p50_p99.map(|(p50, p99)| Percentiles { p50: ms(p50), p99: ms(p99) })
    }
}

/// A rate with one decimal; zero if the period is too short to give one.
pub fn per_second(count: u64, period: Duration) -> f64 {
    let seconds = period.as_secs_f64();
    if seconds > 0.1 { (count as f64 / seconds * 10.0).round() / 10.0 } else { 0.0 }
}

/// Measures this node, and on the leader also holds the latest report of each member.
#[derive(Default)]
pub struct Traffic {
    reads: Latencies,
    count_connections: OnceLock<Box<dyn Fn() -> usize + Send + Sync>>,
    /// By Raft id.
    reports: Mutex<BTreeMap<u64, (Instant, NodeTraffic)>>,
}

/// Records a read when it is dropped.
pub struct ReadTimer<'a> {
    reads: &'a Latencies,
    started: Instant,
}

impl Drop for ReadTimer<'_> {
    fn drop(&mut self) {
        self.reads.record(self.started.elapsed());
    }
}

impl Traffic {
    pub fn time_read(&self) -> ReadTimer<'_> {
        ReadTimer { reads: &self.reads, started: Instant::now() }
    }

    /// Sets the source of the number of connections, once the node listens.
    pub fn count_connections_with(&self, count: impl Fn() -> usize + Send + Sync + 'static) {
        self.count_connections.get_or_init(|| Box::new(count));
    }

    /// This node's figures for the `period` since the previous call.
    pub fn take(&self, period: Duration, process: ProcessUsage) -> NodeTraffic {
        let reads = self.reads.take();
        NodeTraffic {
            reads_per_second: per_second(reads.count, period),
            read_ms: Percentiles::of(reads),
            connections: self.count_connections.get().map_or(0, |count| count()),
            process,
        }
    }

    pub fn report(&self, member: u64, traffic: NodeTraffic) {
        let mut reports = self.reports.lock();
        reports.retain(|_, (at, _)| at.elapsed() < MAX_REPORT_AGE);
        reports.insert(member, (Instant::now(), traffic));
    }

    /// A member's latest report, unless it is outdated.
    pub fn of(&self, member: u64) -> Option<NodeTraffic> {
        let (at, traffic) = *self.reports.lock().get(&member)?;
        (at.elapsed() < MAX_REPORT_AGE).then_some(traffic)
    }
}
