//! Each node's health report for the doctor, fetched in parallel and cached briefly.

use std::collections::BTreeMap;
use std::sync::Arc;
use std::time::Duration;

use futures_util::future::join_all;
use parking_lot::Mutex;
use serde::{Deserialize, Serialize};
use serde_json::json;
use tokio::time::Instant;

use super::limit_usage::ArchiveUsage;
use super::machines::MachineCache;
use crate::backup::shelf::BackupDirectory;
use crate::cluster::local::copies::Sighting;
use crate::cluster::local::disk_guard::DiskGuard;
use crate::cluster::local::garbage_monitor::GarbageReport;
use crate::cluster::local::node::LocalNode;
use crate::cluster::local::task_failures::FailingTask;
use crate::cluster::local::write_throttle::Slowdown;
use crate::raft::{Consensus, Envelope};
use crate::state::MemberDoc;
use crate::sys::window_counter::WindowCounter;
use crate::tls;

/// How long another member's report is cached.
const CACHE_LIFETIME: Duration = Duration::from_secs(2);
/// A leader refreshes the reports more often, so an older one is from an earlier term.
const MAX_REPORT_AGE: Duration = Duration::from_secs(15);
/// The time limit for fetching another member's report.
const PEER_TIMEOUT: Duration = Duration::from_millis(500);

/// A member's verdict on the automatic raise of the feature level.
#[derive(Debug, Clone, Copy, PartialEq, Eq, Serialize, Deserialize)]
#[serde(rename_all = "camelCase")]
pub enum LevelRaise {
    /// No member has run an earlier release for a day.
    Due,
    /// The node has `HoldFeatureLevel`.
    Held,
}

/// The response to `report`: a node's version and health.
#[derive(Debug, Clone, PartialEq, Serialize, Deserialize)]
#[serde(rename_all = "camelCase")]
pub struct Report {
    /// Version of the program.
    pub version: String,
    /// The highest feature level that the node supports.
    pub feature_level: u64,
    /// Whether it agrees to an automatic raise to that level. Absent at that level, and during the first day.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    pub level_raise: Option<LevelRaise>,
    /// Its `MongoPort`.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    pub driver_port: Option<u16>,
    /// Its `MongoAdvertise`.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    pub driver_address: Option<String>,
    /// The node's wall clock, in milliseconds since 1970.
    pub clock_ms: u64,
    /// The free bytes on the disk that holds the data directory.
    pub disk_free: u64,
    /// The capacity of that disk in bytes; 0 if the operating system does not report it.
    pub disk_total: u64,
    /// Writes are rejected unless this many bytes are free.
    pub disk_reserve: u64,
    /// The bytes that it lacks and cannot gain from garbage or its log.
    pub disk_deficit: u64,
    /// Sorted runs in its store that wait for a compaction.
    #[serde(default)]
    pub unmerged_runs: usize,
    /// Present while it slows writes.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    pub slowdown: Option<Slowdown>,
    /// Present while its store has notable garbage.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    pub garbage: Option<GarbageReport>,
    /// Its background tasks that keep failing.
    #[serde(default, skip_serializing_if = "Vec::is_empty")]
    pub failing_tasks: Vec<FailingTask>,
    /// The changes that it holds for the continuous backup, if there are any.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    pub backlog_bytes: Option<u64>,
    /// The segments of the archive in the bucket, if it has counted them.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    pub bucket_segments: Option<u64>,
    /// The number of Raft log fsyncs in the last minute.
    pub fsyncs: u64,
    /// The 99th percentile of their latency, in microseconds.
    pub fsync_p99_us: u64,
    /// Their total duration, in microseconds.
    #[serde(default)]
    pub fsync_all_us: u64,
    /// The index of the last applied log entry.
    pub applied: u64,
    /// Milliseconds since the process started.
    pub uptime_ms: u64,
    /// The log index of the last digest check that the node applied.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    pub digest_index: Option<u64>,
    /// The number of wrong passwords that the node received in the last minute.
    #[serde(default)]
    pub wrong_passwords: u64,
    /// Since when its `AdminPassword` is known to differ from the stored password.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    pub admin_password_differs_since: Option<u64>,
    /// The URLs in its `Peers` at which a node of another cluster responds.
    #[serde(default, skip_serializing_if = "Vec::is_empty")]
    pub foreign_peers: Vec<String>,
    /// The copied and rolled-back nodes that it rejects.
    #[serde(default, skip_serializing_if = "Vec::is_empty")]
    pub copies: Vec<Sighting>,
    /// The absolute path of its data directory.
    pub data_dir: String,
    /// The status of its TLS certificate, if it has one.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    pub tls: Option<tls::CertificateStatus>,
    /// Its timings and log; absent while Raft is not running.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    pub raft: Option<RaftReport>,
}

/// The part of a [`Report`] about consensus.
#[derive(Debug, Clone, Default, PartialEq, Serialize, Deserialize)]
#[serde(rename_all = "camelCase", default)]
pub struct RaftReport {
    /// `HeartbeatMs`.
    pub heartbeat_ms: u64,
    /// `ElectionMinMs`.
    pub election_min_ms: u64,
    /// The member with the longest measured round trip.
    pub slowest_link: Option<Link>,
    /// The member to which a new connection or a name lookup takes longest.
    pub slowest_setup: Option<Setup>,
    /// The size of the log on disk.
    pub log_bytes: u64,
    /// The size that the log exceeds only if it cannot be purged.
    pub log_alarm_bytes: u64,
    /// Why the node cannot store the snapshot that it is being sent.
    pub snapshot_error: Option<String>,
    /// Whether the node is about to stop.
    pub is_draining: bool,
}

/// The network path to another member.
#[derive(Debug, Clone, PartialEq, Serialize, Deserialize)]
#[serde(rename_all = "camelCase")]
pub struct Link {
    /// The member's `NodeID`.
    pub peer: String,
    /// The round-trip time in milliseconds.
    pub round_trip_ms: u64,
}

/// The time to open a connection to another member.
#[derive(Debug, Clone, PartialEq, Serialize, Deserialize)]
#[serde(rename_all = "camelCase")]
pub struct Setup {
    /// The member's URL.
    pub url: String,
    /// The duration of the latest name lookup.
    pub lookup_ms: u64,
    /// The time until a new connection carries a response; 0 unless it is repeatedly slow.
    pub connect_ms: u64,
}

/// The result of the latest request for a member's report.
#[derive(Debug, Clone, PartialEq)]
pub struct PeerReport {
    /// The report, or `None` if the member did not respond.
    pub report: Option<Report>,
    /// How far the member's clock is ahead of this node's, in milliseconds.
    pub clock_ahead_ms: i64,
    /// When the member stopped responding, in milliseconds since 1970.
    pub silent_since: Option<u64>,
    asked: Instant,
}

/// Builds this node's report and collects those of the other members.
pub struct Reports {
    local: Arc<LocalNode>,
    disk: Arc<DiskGuard>,
    machines: Arc<MachineCache>,
    wrong_passwords: Arc<WindowCounter>,
    backups: Arc<BackupDirectory>,
    started: Instant,
    foreign_peers: Mutex<Vec<String>>,
    is_level_due: Mutex<bool>,
    admin_password_differs_since: Mutex<Option<u64>>,
    /// The latest reports by Raft id.
    cache: Mutex<BTreeMap<u64, PeerReport>>,
}

impl Reports {
    pub fn new(
        local: &Arc<LocalNode>,
        disk: &Arc<DiskGuard>,
        machines: &Arc<MachineCache>,
        wrong_passwords: Arc<WindowCounter>,
        backups: &Arc<BackupDirectory>,
    ) -> Arc<Self> {
        Arc::new(Reports {
            local: local.clone(),
            disk: disk.clone(),
            machines: machines.clone(),
            wrong_passwords,
            backups: backups.clone(),
            started: Instant::now(),
            foreign_peers: Mutex::default(),
            is_level_due: Mutex::default(),
            admin_password_differs_since: Mutex::default(),
            cache: Mutex::default(),
        })
    }

    /// How this node is.
    pub async fn own(&self) -> Report {
        let machine = self.machines.own().await;
        let consensus = self.local.lifecycle.running();
        let fsyncs = consensus.as_ref().map(|c| c.log().fsyncs());
        let archive = ArchiveUsage::of(&self.backups.observed.lock());
        Report {
            version: env!("CARGO_PKG_VERSION").to_owned(),
            feature_level: self.local.environment.feature_level,
            level_raise: consensus.as_ref().and_then(|consensus| self.level_raise(consensus)),
            driver_port: self.local.options().driver_port,
            driver_address: self.local.options().driver_address.clone(),
            clock_ms: self.local.environment.clock.now_ms(),
            disk_free: machine.disk_free,
            disk_total: machine.disk_total,
            disk_reserve: self.disk.reserve(),
            disk_deficit: self.disk.deficit_bytes(),
            unmerged_runs: self.disk.backlog().runs,
            slowdown: self.disk.throttle.slowdown(),
            garbage: self.disk.garbage_monitor.report(),
            failing_tasks: self.local.failures.current(self.local.environment.clock.now_ms()),
            backlog_bytes: Some(archive.backlog_bytes).filter(|bytes| *bytes > 0),
            bucket_segments: Some(archive.bucket_segments).filter(|count| *count > 0),
            fsyncs: fsyncs.map_or(0, |f| f.count),
            fsync_p99_us: fsyncs.map_or(0, |f| u64::try_from(f.p99.as_micros()).unwrap_or(u64::MAX)),
            fsync_all_us: fsyncs.map_or(0, |f| u64::try_from(f.all.as_micros()).unwrap_or(u64::MAX)),
            applied: consensus.as_ref().map_or(0, |c| c.applied_index()),
            uptime_ms: u64::try_from(self.started.elapsed().as_millis()).unwrap_or(u64::MAX),
            raft: consensus.as_ref().map(|c| self.raft_report(c)),
            digest_index: consensus.and_then(|c| c.state().digest_checks().pop()).map(|check| check.index),
            wrong_passwords: self.wrong_passwords.within_a_minute(),
            admin_password_differs_since: *self.admin_password_differs_since.lock(),
            foreign_peers: self.foreign_peers.lock().clone(),
            copies: self.local.copies.current(),
            data_dir: self.local.full_data_dir(),
            tls: self.local.tls.standing(),
        }
    }

    /// The copies that this node or a cached report names, sorted by name.
    pub fn copies(&self) -> Vec<Sighting> {
        let mut copies = self.local.copies.current();
        for cached in self.cache.lock().values().filter(|cached| cached.asked.elapsed() < MAX_REPORT_AGE) {
            copies.extend(cached.report.iter().flat_map(|report| report.copies.clone()));
        }
        copies.sort();
        copies
    }

    /// Notes whether this node has seen no earlier release for a day.
    pub fn set_level_due(&self, is_due: bool) {
        *self.is_level_due.lock() = is_due;
    }

    fn level_raise(&self, consensus: &Consensus) -> Option<LevelRaise> {
        if consensus.state().feature_level() >= self.local.environment.feature_level {
            return None;
        }
        if self.local.options().holds_feature_level {
            return Some(LevelRaise::Held);
        }
        self.is_level_due.lock().then_some(LevelRaise::Due)
    }

    /// Sets [`Report::foreign_peers`].
    pub fn set_foreign_peers(&self, urls: Vec<String>) {
        *self.foreign_peers.lock() = urls;
    }

    /// Sets [`Report::admin_password_differs_since`]. Returns whether the difference is new.
    pub fn set_admin_password_differs(&self, differs: bool) -> bool {
        let mut since = self.admin_password_differs_since.lock();
        let is_new = differs && since.is_none();
        *since = differs.then(|| since.unwrap_or_else(|| self.local.environment.clock.now_ms()));
        is_new
    }

    fn raft_report(&self, consensus: &Consensus) -> RaftReport {
        let ms = |duration: Duration| u64::try_from(duration.as_millis()).unwrap_or(u64::MAX);
        let link = |doc: MemberDoc| {
            Some(Link { round_trip_ms: ms(self.local.peers.round_trips.get(doc.raft_id)?), peer: doc.id })
        };
        let setups = consensus.state().members().into_iter().filter(|doc| doc.raft_id != consensus.id()).map(|doc| {
            let peer = self.local.peers.member(doc.raft_id, &doc.url);
            Setup { url: doc.url, lookup_ms: ms(peer.lookup_time()), connect_ms: peer.slow_setup().map_or(0, ms) }
        });
        RaftReport {
            slowest_setup: setups.max_by_key(|setup| setup.lookup_ms.max(setup.connect_ms)),
            heartbeat_ms: ms(self.local.options().raft.heartbeat),
            election_min_ms: ms(self.local.options().raft.election_min),
            slowest_link: consensus
                .state()
                .members()
                .into_iter()
                .filter_map(link)
                .max_by_key(|link| link.round_trip_ms),
            log_bytes: consensus.log().disk_bytes(),
            log_alarm_bytes: consensus.log_alarm_bytes(),
            snapshot_error: consensus.contact().snapshot_error(),
            is_draining: self.local.lifecycle.is_draining(),
        }
    }

    /// The reports of the members in `docs` and of this node, by Raft id. A member that does not respond has an entry too.
    pub async fn all(&self, consensus: &Consensus, docs: &[MemberDoc]) -> BTreeMap<u64, PeerReport> {
        let is_cached =
            |id: u64| self.cache.lock().get(&id).is_some_and(|cached| cached.asked.elapsed() < CACHE_LIFETIME);
        let mut refreshes = Vec::new();
        for doc in docs {
            if doc.raft_id != consensus.id() && !is_cached(doc.raft_id) {
                refreshes.push(self.refresh(consensus, doc));
            }
        }
        join_all(refreshes).await;
        let own =
            PeerReport { report: Some(self.own().await), clock_ahead_ms: 0, silent_since: None, asked: Instant::now() };

        let mut cache = self.cache.lock();
        cache.retain(|id, _| docs.iter().any(|doc| doc.raft_id == *id));
        let mut reports = cache.clone();
        reports.insert(consensus.id(), own);
        reports
    }

    /// Fetches the report of `member` into the cache.
    async fn refresh(&self, consensus: &Consensus, member: &MemberDoc) {
        let sent_ms = self.local.environment.clock.now_ms();
        let sent = Instant::now();
        let report = fetch_report(&self.local, consensus, member.raft_id, &member.url).await;

        // The member read its clock at about the middle of the round trip.
        let read_ms = sent_ms + u64::try_from(sent.elapsed().as_millis() / 2).unwrap_or(0);
        let signed = |ms: u64| i64::try_from(ms).unwrap_or(0);
        let clock_ahead_ms = report.as_ref().map_or(0, |report| signed(report.clock_ms) - signed(read_ms));

        let mut cache = self.cache.lock();
        let first_failure = cache.get(&member.raft_id).and_then(|cached| cached.silent_since).unwrap_or(read_ms);
        let silent_since = report.is_none().then_some(first_failure);
        cache.insert(member.raft_id, PeerReport { report, clock_ahead_ms, silent_since, asked: Instant::now() });
    }
}

/// Requests the report of member `id`, bypassing the cache. Yields `None` if the member does not respond in time.
pub fn fetch_report(
    local: &LocalNode,
    consensus: &Consensus,
    id: u64,
    url: &str,
) -> impl Future<Output = Option<Report>> + use<> {
    let (peer, limit) = (local.peers.member(id, url), local.peers.round_trips.timeout(id, PEER_TIMEOUT));
    let call = Envelope { cluster: consensus.cluster().to_owned(), from: consensus.id(), to: id, body: json!({}) };
    async move { peer.call_json::<Report>("/raft/rpc/report", &call, limit).await.ok() }
}
