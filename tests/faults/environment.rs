//! Conditions that last for a whole run. Faults happen on top of them.

use std::str::FromStr;
use std::time::Duration;

use serde_json::{Value, json};

use crate::network::{LinkGuard, Links, Pair, Quality};
use crate::workload;
use crate::workload::seed::Seed;

const MIB: u64 = 1 << 20;

/// Bytes per second on the links that lead to the slow member.
pub const SLOW_LINK_RATE: u32 = 300_000;

/// The size at which the server closes a log chunk, for the retention limits used here.
const LOG_CHUNK_BYTES: u64 = 8 * MIB;

/// Lets the cache grow once. The default depends on the machine's memory, and so would the check for leaks.
const CACHE_BYTES: u64 = 48 * MIB;

/// `DiskReserveBytes` in `tight-disks`. A node accepts a snapshot only while 64 MiB stay free, so this is a little more.
pub const TIGHT_RESERVE_MIB: u64 = 80;

#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub enum Environment {
    /// No added latency, short timeouts and unpaced clients: as many calls and elections per minute as possible.
    Local,
    Zones,
    Regions,
    SlowDisks,
    SlowReplica,
    TightDisks,
    /// Continuous backup to an S3 server.
    Bucket,
}

impl Environment {
    const ALL: [Environment; 7] =
        [Self::Local, Self::Zones, Self::Regions, Self::SlowDisks, Self::SlowReplica, Self::TightDisks, Self::Bucket];

    pub fn name(self) -> &'static str {
        match self {
            Self::Local => "local",
            Self::Zones => "zones",
            Self::Regions => "regions",
            Self::SlowDisks => "slow-disks",
            Self::SlowReplica => "slow-replica",
            Self::TightDisks => "tight-disks",
            Self::Bucket => "bucket",
        }
    }

    /// The number of voters, unless the run asks for another.
    pub fn nodes(self) -> usize {
        if self == Self::Zones { 5 } else { 3 }
    }

    /// The longest time that a connected majority with disk space may go without acknowledging a write.
    pub fn write_bound(self) -> Duration {
        Duration::from_secs(match self {
            Self::Local => 8,
            Self::Zones | Self::TightDisks | Self::Bucket => 12,
            Self::Regions | Self::SlowReplica => 15,
            Self::SlowDisks => 25,
        })
    }

    /// The place of the member behind the slow link.
    pub fn slow_member(self, nodes: usize) -> Option<usize> {
        (self == Self::SlowReplica).then(|| nodes - 1)
    }

    /// Extra time for anything that has to wait until the slow member has received a snapshot or a backlog.
    pub fn transfer_time(self) -> Duration {
        if self == Self::SlowReplica { Duration::from_secs(90) } else { Duration::ZERO }
    }

    /// Extra time for the slow member to fetch the whole state, whose recovery window holds the 64 MiB of a flood.
    pub fn fetch_time(self) -> Duration {
        if self == Self::SlowReplica { Duration::from_secs(240) } else { Duration::ZERO }
    }

    /// Extra time for a node to install a snapshot, which takes up to 50 consecutive fsyncs.
    pub fn install_time(self) -> Option<Duration> {
        (self == Self::SlowDisks).then_some(Duration::from_secs(25))
    }

    /// Small, so that a follower that was away needs a snapshot; but a slow member must be able to lag within the log.
    fn log_retain_bytes(self) -> u64 {
        if self == Self::SlowReplica { 10 * MIB } else { MIB }
    }

    /// The most bytes that a node's log may take, whatever its followers do.
    pub fn log_bound(self) -> u64 {
        (4 * self.log_retain_bytes()).max(16 * MIB) + 2 * LOG_CHUNK_BYTES
    }

    /// The nodes' configuration. Only `local` sets timings, with `election` as the longest election timeout.
    pub fn settings(self, election: Duration) -> Value {
        let reserve = if self == Self::TightDisks { TIGHT_RESERVE_MIB } else { 8 };
        let mut settings = json!({
            "LogRetainBytes": self.log_retain_bytes(), "DiskReserveBytes": reserve * MIB, "BackupDir": "backups",
            "CacheBytes": CACHE_BYTES,
        });
        // The smallest buffer gives many tables and levels, so that faults meet compactions.
        if matches!(self, Self::Local | Self::Zones | Self::Regions) {
            settings["WriteBufferBytes"] = MIB.into();
        }
        if self == Self::Local {
            let longest = u64::try_from(election.as_millis()).unwrap();
            settings["HeartbeatMs"] = 50.into();
            settings["ElectionMinMs"] = (longest / 2).into();
            settings["ElectionMaxMs"] = longest.into();
            settings["LogRetainEntries"] = 200.into();
        }
        settings
    }

    /// Whether clients and faults save CPU, so that several runs fit on a small machine.
    pub fn is_paced(self) -> bool {
        self != Self::Local
    }

    pub fn workload(self) -> workload::Options {
        let unpaced =
            workload::Options { scenarios: true, has_schedule: self == Self::Bucket, ..workload::Options::default() };
        if !self.is_paced() {
            return unpaced;
        }
        // Every write costs CPU time on each node.
        let pace = Duration::from_secs(self.nodes() as u64);
        workload::Options { hot: 1, rotation: Duration::from_secs(15), pace, transactions: 2, ..unpaced }
    }

    /// The faults that matter most here. A run starts with each of them alone, so that no seed misses them.
    pub fn opening_faults(self) -> &'static [&'static str] {
        match self {
            Self::Local => &[],
            Self::Zones => &["partial partition"],
            Self::Regions => &["kill leader", "silent sender"],
            Self::SlowDisks => &["kill leader"],
            Self::SlowReplica => &["backlog", "flood"],
            Self::TightDisks => &["fill and drop"],
            Self::Bucket => &["returning member", "archive gap", "slow bucket", "bucket outage"],
        }
    }

    /// Gives the links their latency and rate, until the holds are dropped.
    pub fn shape(self, links: &Links, nodes: usize) -> Vec<LinkGuard> {
        if let Some(slow) = self.slow_member(nodes) {
            return vec![throttle(links, slow, nodes, SLOW_LINK_RATE)];
        }
        let round_trip_ms = |(a, b): Pair| match self {
            Self::Zones => Some(2),
            Self::Regions => Some([150, 30, 80][(a + b) % 3]),
            _ => None,
        };
        let pairs = (0..nodes).flat_map(|a| (0..a).map(move |b| (a, b)));
        pairs.filter_map(|pair| Some(separate(links, pair, round_trip_ms(pair)?))).collect()
    }
}

impl FromStr for Environment {
    type Err = String;

    fn from_str(name: &str) -> Result<Self, String> {
        let found = Self::ALL.into_iter().find(|environment| environment.name() == name);
        found.ok_or_else(|| format!("expected one of {}", Self::ALL.map(Self::name).join(", ")))
    }
}

/// Puts two nodes a round trip of `round_trip_ms` apart, with up to 10 % of jitter on top.
pub fn separate(links: &Links, (a, b): Pair, round_trip_ms: u64) -> LinkGuard {
    let delay = Duration::from_millis(round_trip_ms) / 2;
    links.impair(&[(a, b), (b, a)], Quality { delay, jitter: delay / 10, ..Quality::default() })
}

/// Limits each link that leads to `place` to `rate` bytes per second.
pub fn throttle(links: &Links, place: usize, nodes: usize, rate: u32) -> LinkGuard {
    let pairs: Vec<Pair> = (0..nodes).filter(|from| *from != place).map(|from| (from, place)).collect();
    links.impair(&pairs, Quality { rate: Some(rate), ..Quality::default() })
}

/// The fsync delay of each node in `slow-disks` for one round, in milliseconds. The first round has the worst case.
pub fn fsync_delays(round: usize, nodes: usize, seed: &mut Seed) -> Vec<u64> {
    if round == 0 {
        return vec![500; nodes];
    }
    let delay = *seed.pick(&[20, 50, 100, 220, 350, 500]);
    let only = seed.chance(50).then(|| seed.below(nodes));
    (0..nodes).map(|place| if only.is_none_or(|only| only == place) { delay } else { 0 }).collect()
}
