//! The conditions that hold for a whole run.

use std::fmt::{self, Display};
use std::ops::RangeInclusive;
use std::time::Duration;

use jettra_server::environment::SharedTunables;
use jettra_server::feature;
use serde_json::{Map, Value};

use super::rng::Rng;
use super::sizes;

pub const ADMIN_PASSWORD: &str = "simulated password";
pub const CLUSTER_SECRET: &str = "the secret of a simulated cluster";
pub const DATA_DIR: &str = "/simulated/data";

#[derive(Debug, Clone)]
pub struct Settings {
    /// The number of voters at the start.
    pub nodes: usize,
    /// Whether the cluster forms with `BootstrapExpect`, and not with `Bootstrap` on `n1`.
    pub founders: bool,
    /// Whether the only node runs without `distributed`.
    pub standalone: bool,
    /// Whether the operator sets priorities, zones and the number of voters, and may add a spare.
    pub autopilot: bool,
    /// The level that each machine supports at first.
    pub feature_level: u64,
    /// The one-way delay of the network in milliseconds.
    pub latency: RangeInclusive<u64>,
    /// The duration of an fsync in milliseconds.
    pub sync_latency: RangeInclusive<u64>,
    /// How late the timers of an idle process may fire.
    pub timer_slack: Duration,
    /// Whether the clients reach each node within a tick, so that their requests overtake the messages between nodes.
    pub has_near_clients: bool,
    pub limits: SharedTunables,
    /// Whether each machine draws its own memory and its other limits.
    pub has_mixed_sizes: bool,
    /// The time after which an idle transaction is rolled back, if it is not the usual one.
    pub transaction_idle: Option<Duration>,
    /// Whether the memory of a node is compared with its store. Scenarios may damage a store, or make it large.
    pub is_audited: bool,
    /// Keys of `config.json` for all machines.
    pub config: Map<String, Value>,
}

impl Settings {
    /// A cluster with the default configuration on a fast network and fast disks.
    pub fn new(nodes: usize) -> Self {
        Settings {
            nodes,
            founders: false,
            standalone: false,
            autopilot: false,
            feature_level: feature::LEVEL,
            latency: 1..=2,
            sync_latency: 1..=3,
            timer_slack: Duration::ZERO,
            has_near_clients: false,
            limits: SharedTunables::default(),
            has_mixed_sizes: false,
            transaction_idle: None,
            is_audited: false,
            config: Map::new(),
        }
    }

    pub fn with(mut self, key: &str, value: impl Into<Value>) -> Self {
        self.config.insert(key.to_owned(), value.into());
        self
    }

    /// The longest time that a commit takes without faults.
    pub fn commit_ms(&self) -> u64 {
        2 * self.latency.end() + self.sync_latency.end()
    }

    /// The delay that the fault `distant-node` adds to its victim's messages: a quarter of a heartbeat.
    pub fn distant_delay_ms(&self) -> u64 {
        self.config.get("HeartbeatMs").and_then(Value::as_u64).map_or(0, |heartbeat_ms| heartbeat_ms / 4)
    }

    /// The settings of a random run.
    pub fn draw(rng: &Rng, has_clients: bool) -> Self {
        // A run without clients has only faults of a minority. It mostly waits, and then heartbeats take most of its CPU time.
        let nodes =
            *rng.pick(if has_clients { &[1, 2, 3, 3, 3, 3, 3, 4, 5, 5] } else { &[3, 3, 3, 3, 3, 3, 3, 4, 5, 5] });
        let heartbeats_ms = if has_clients { [50, 100, 100, 250, 250] } else { [100, 250, 250, 250, 250] };

        // Short timings fit more elections into a run. The latencies stay within what the timings support.
        let heartbeat_ms = *rng.pick(&heartbeats_ms);
        let max_latency = *rng.pick(&[1, 3, heartbeat_ms / 10, heartbeat_ms * 3 / 10]);
        let max_sync_latency = *rng.pick(&[2, 10, 30, heartbeat_ms / 2]);

        let mut settings = Settings {
            founders: nodes > 1 && rng.percent(50),
            standalone: nodes == 1 && rng.percent(30),
            feature_level: if rng.percent(25) { feature::LEVEL - 1 } else { feature::LEVEL },
            latency: rng.range(1..=max_latency)..=max_latency,
            sync_latency: 1..=max_sync_latency,
            limits: sizes::draw_shared(&rng.fork("limits")),
            has_mixed_sizes: true,
            transaction_idle: rng.fork("transactions").percent(30).then_some(Duration::from_secs(4)),
            is_audited: true,
            timer_slack: Duration::from_millis(crate::knobs::get("SLACK").unwrap_or(heartbeat_ms / 5)),
            has_near_clients: rng.fork("clients").percent(70),
            ..Settings::new(nodes)
        };
        settings.autopilot = nodes > 1 && settings.feature_level == feature::LEVEL && rng.fork("autopilot").percent(65);

        // With a short log, a node that misses a few seconds needs a snapshot.
        settings
            .with("HeartbeatMs", heartbeat_ms)
            .with("LogRetainEntries", *rng.pick(&[2, 5, 10, 20, 50, 100_000]))
            .with("DrainMs", *rng.pick(&[0, 200, 2000]))
    }
}

impl Display for Settings {
    fn fmt(&self, formatter: &mut fmt::Formatter<'_>) -> fmt::Result {
        let Settings { nodes, feature_level, autopilot, latency, sync_latency, limits, .. } = self;
        let formation = match (self.standalone, self.founders) {
            (true, _) => "standalone",
            (false, true) => "founders",
            (false, false) => "bootstrap",
        };
        write!(formatter, "{nodes} nodes ({formation}), level {feature_level}, autopilot {autopilot}, ")?;
        write!(formatter, "{limits:?}, near clients {}, ", self.has_near_clients)?;
        write!(formatter, "latency {latency:?} ms, fsync {sync_latency:?} ms, {}", Value::from(self.config.clone()))
    }
}
