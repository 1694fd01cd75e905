//! The last 15 minutes of the cluster's throughput, commit latency and replication lag.

use std::collections::{BTreeMap, VecDeque};
use std::sync::Arc;
use std::time::Duration;

use parking_lot::Mutex;
use serde::{Deserialize, Serialize};
use tokio::sync::watch;
use tokio::time::Instant;

use super::traffic::{NodeTraffic, Percentiles, Traffic};

/// The number of retained samples, which cover 15 minutes.
const MAX_SAMPLES: usize = 450;

/// The cluster's metrics for one two-second interval, measured by the leader.
#[derive(Debug, Clone, PartialEq, Serialize, Deserialize)]
#[serde(rename_all = "camelCase")]
pub struct Sample {
    /// The end of the interval, in milliseconds since 1970. The times of samples strictly increase.
    pub time: u64,
    /// Committed commands per second. A bulk load or a batch counts as one command.
    pub writes_per_second: f64,
    /// The latency from proposal to apply on the leader; null if the interval had no commands.
    pub commit_ms: Option<Percentiles>,
    /// The replication lag of each other member in log entries, by `NodeID`.
    pub lag: BTreeMap<String, u64>,
    /// The reads, connections and usage of the members that report them, by `NodeID`.
    #[serde(default, skip_serializing_if = "BTreeMap::is_empty")]
    pub nodes: BTreeMap<String, NodeTraffic>,
}

/// The samples of a node. Clones share them.
#[derive(Clone)]
pub struct Samples {
    /// When the node started.
    born: Instant,
    kept: Arc<Mutex<VecDeque<Arc<Sample>>>>,
    /// The time of the newest sample.
    newest: watch::Sender<u64>,
    pub traffic: Arc<Traffic>,
}

impl Default for Samples {
    fn default() -> Self {
        Samples { born: Instant::now(), kept: Arc::default(), newest: watch::Sender::new(0), traffic: Arc::default() }
    }
}

impl Samples {
    /// How long the node has been running.
    pub fn uptime(&self) -> Duration {
        self.born.elapsed()
    }

    /// The samples that are newer than `time`, oldest first.
    pub fn after(&self, time: u64) -> Vec<Arc<Sample>> {
        self.kept.lock().iter().filter(|sample| sample.time > time).cloned().collect()
    }

    /// Subscribes to the time of the newest sample.
    pub fn subscribe(&self) -> watch::Receiver<u64> {
        self.newest.subscribe()
    }

    /// The time of the newest sample, or 0 if there is none.
    pub fn newest(&self) -> u64 {
        *self.newest.borrow()
    }

    /// Appends those of `fresh` that are newer than the newest sample, and drops the oldest.
    pub fn keep(&self, fresh: Vec<Sample>) {
        let mut newest = self.newest();
        let mut kept = self.kept.lock();
        for sample in fresh.into_iter().take(MAX_SAMPLES) {
            if sample.time > newest {
                newest = sample.time;
                kept.push_back(Arc::new(sample));
            }
        }
        let surplus = kept.len().saturating_sub(MAX_SAMPLES);
        kept.drain(..surplus);
        drop(kept);
        self.newest.send_if_modified(|time| std::mem::replace(time, newest) != newest);
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    fn sample(time: u64) -> Sample {
        Sample { time, writes_per_second: 0.0, commit_ms: None, lag: BTreeMap::new(), nodes: BTreeMap::new() }
    }

    #[test]
    fn the_newest_are_kept_once_and_in_order() {
        let samples = Samples::default();
        samples.keep((1..=MAX_SAMPLES as u64).map(sample).collect());
        samples.keep(vec![sample(450), sample(451), sample(452)]);
        assert_eq!(samples.after(0).len(), MAX_SAMPLES);
        assert_eq!((samples.after(0)[0].time, samples.newest()), (3, 452));
        assert_eq!(samples.after(450).iter().map(|s| s.time).collect::<Vec<_>>(), [451, 452]);
    }

    #[test]
    fn a_sample_has_the_fields_of_the_contract() {
        let one = Sample {
            writes_per_second: 12.5,
            commit_ms: Some(Percentiles { p50: 1.25, p99: 7.0 }),
            lag: BTreeMap::from([("node2".to_owned(), 3)]),
            ..sample(9)
        };
        let text = r#"{"time":9,"writesPerSecond":12.5,"commitMs":{"p50":1.25,"p99":7.0},"lag":{"node2":3}}"#;
        assert_eq!(serde_json::to_string(&one).unwrap_or_default(), text);
    }
}
