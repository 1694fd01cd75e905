//! Nodes with a memory total, and a watchdog that ends any of them above it, as a container's limit would.

use std::sync::Arc;
use std::sync::atomic::{AtomicU64, Ordering::Relaxed};
use std::time::Duration;

use bson::doc;
use nix::sys::signal::Signal;
use serde_json::json;

use crate::common::{Cluster, Node, free_ports, signal};
use crate::mongodb::helpers::connect;

pub const MIB: u64 = 1 << 20;

/// The total does not cover the leaves that sled has written. They take about three times their size, and the largest
/// index of these tests has 240 MB.
const SLED_LEAVES_BYTES: u64 = 768 * MIB;

pub struct SmallCluster {
    pub cluster: Cluster,
    limit: u64,
    peaks: Arc<Vec<AtomicU64>>,
    _backups: tempfile::TempDir,
}

pub fn anonymous_bytes(pid: u32) -> Option<u64> {
    let status = std::fs::read_to_string(format!("/proc/{pid}/status")).ok()?;
    let kib = status.lines().find_map(|line| line.strip_prefix("RssAnon:"))?;
    Some(kib.trim().trim_end_matches(" kB").parse::<u64>().ok()? << 10)
}

impl SmallCluster {
    /// Nodes with continuous backup, and with the `bson` database `shop`.
    pub async fn start(size: usize, total_mib: u64) -> Self {
        let total = total_mib * MIB;
        // Other tests share the cores, and no test here depends on a deadline.
        let timeout_ms = 120_000;
        let backups = tempfile::tempdir().unwrap();
        let settings = || {
            json!({
                "MongoPort": free_ports(1),
                "MemoryBytes": total,
                "RequestTimeoutMs": timeout_ms,
                "SendTimeoutMs": timeout_ms,
                "BackupDir": backups.path(),
            })
        };
        let mut cluster = Cluster::start_each_with(size, settings).await;
        for node in &mut cluster.nodes {
            node.set_client_timeout(Duration::from_millis(timeout_ms + 10_000));
        }
        cluster.nodes[0].put("/api/backup/schedule", json!({ "every": "1h", "continuous": true })).await.ok();
        cluster.nodes[0].post("/api/dbs", json!({ "name": "shop", "model": "bson" })).await.ok();

        let uses_sled = cluster.nodes[0].get("/api/config").await.ok()["StorageEngine"] == "sled";
        let limit = if uses_sled { total + SLED_LEAVES_BYTES } else { total };
        let pids: Vec<u32> = cluster.nodes.iter().map(|node| node.pid().unwrap()).collect();
        let peaks = Arc::new(pids.iter().map(|_| AtomicU64::new(0)).collect::<Vec<_>>());
        let watched = Arc::downgrade(&peaks);
        std::thread::spawn(move || {
            while let Some(peaks) = watched.upgrade() {
                for (pid, peak) in pids.iter().zip(&*peaks) {
                    let bytes = anonymous_bytes(*pid).unwrap_or(0);
                    if peak.fetch_max(bytes, Relaxed) <= limit && bytes > limit {
                        eprintln!("the watchdog ends process {pid} at {} MiB", bytes / MIB);
                        signal(*pid, Signal::SIGKILL);
                    }
                }
                drop(peaks);
                std::thread::sleep(Duration::from_millis(2));
            }
        });
        SmallCluster { cluster, limit, peaks, _backups: backups }
    }

    pub fn node(&self, place: usize) -> &Node {
        &self.cluster.nodes[place % self.cluster.nodes.len()]
    }

    /// Indexes `shop.articles` so that each tag of a document repeats its summary.
    pub async fn index_articles(&self) {
        let index = doc! { "key": { "tags": 1, "summary": 1 }, "name": "by_tag" };
        connect(self.node(0)).await.run("shop", doc! { "createIndexes": "articles", "indexes": [index] }).await.ok();
    }

    pub fn has_lost_a_node(&self) -> bool {
        self.peaks.iter().any(|peak| peak.load(Relaxed) > self.limit)
    }

    /// Waits until every node has applied everything, and checks that none has exceeded its total.
    pub async fn finish(self) {
        if !self.has_lost_a_node() {
            for node in &self.cluster.nodes {
                node.get("/api/count?db=shop&col=none").await.ok();
            }
            if self.cluster.nodes.len() > 1 {
                self.cluster.digests_agree().await;
            }
        }
        let peaks: Vec<u64> = self.peaks.iter().map(|peak| peak.load(Relaxed) / MIB).collect();
        println!("peak memory in MiB, of {}: {peaks:?}", self.limit / MIB);
        assert!(!self.has_lost_a_node(), "the peaks in MiB are {peaks:?}");
    }
}
