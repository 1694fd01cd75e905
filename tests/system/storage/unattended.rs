//! Three nodes under a steady load with short retention: resources level off, and undo and the archive are exact.
//!
//! `SOAK_MINUTES` (30), `SOAK_RATE` (writes per second, 200) and `SOAK_PROGRAM` change the run.

use std::cell::{Cell, RefCell};
use std::os::unix::fs::MetadataExt as _;
use std::path::{Path, PathBuf};
use std::time::{Duration, SystemTime, UNIX_EPOCH};

use futures_util::future::join_all;
use serde_json::{Value, json};
use tokio::time::{Instant, MissedTickBehavior, interval, sleep, sleep_until};

use super::continuous::{URL, archived, manifest, start_cluster};
use super::undo::{documents, revision};
use crate::common::{Cluster, Node, program};
use crate::requests::run_ok;
use crate::s3::S3Server;

const WORKERS: usize = 6;
const PERIODS: u32 = 12;
const SAMPLES_PER_PERIOD: u32 = 10;
const MIB: f64 = 1_048_576.0;

fn setting<T: std::str::FromStr>(name: &str, default: T) -> T {
    std::env::var(name).map_or(default, |text| text.parse().unwrap_or_else(|_| panic!("{name} is invalid")))
}

#[derive(Default)]
struct Load {
    is_stopped: Cell<bool>,
    latencies: RefCell<Vec<Duration>>,
    increments: Cell<u64>,
}

impl Load {
    /// Adds a job, takes one, starts a session and increments a counter, in turn.
    async fn work(&self, node: &Node, pause: Duration) {
        let mut ticks = interval(pause);
        ticks.set_missed_tick_behavior(MissedTickBehavior::Skip);
        for step in (0_u64..).take_while(|_| !self.is_stopped.get()) {
            ticks.tick().await;
            let now = SystemTime::now().duration_since(UNIX_EPOCH).unwrap().as_millis();
            let payload: String = (0..8).map(|_| uuid::Uuid::new_v4().to_string()).collect();
            let statement = match step % 4 {
                0 => format!("db.jobs.insertOne({{at: {now}, payload: '{payload}'}})"),
                1 => "db.jobs.findOneAndDelete({}, {sort: {at: 1}})".to_owned(),
                2 => format!("db.sessions.insertOne({{at: {now}, payload: '{payload}'}})"),
                _ => format!("db.counters.updateOne({{_id: 'c{}'}}, {{$inc: {{n: 1}}}}, {{upsert: true}})", step % 5),
            };
            let start = Instant::now();
            run_ok(node, "app", &statement).await;
            self.latencies.borrow_mut().push(start.elapsed());
            self.increments.set(self.increments.get() + u64::from(step % 4 == 3));
        }
    }
}

fn disk_bytes(path: &Path) -> u64 {
    let below: u64 = path.read_dir().into_iter().flatten().flatten().map(|entry| disk_bytes(&entry.path())).sum();
    below + path.metadata().map_or(0, |file| file.blocks() * 512)
}

/// For each period: the mean disk use and memory of a node in MiB, and the p99 of the writes in milliseconds.
async fn observe(cluster: &Cluster, load: &Load, length: Duration) -> Vec<[f64; 3]> {
    let (start, mut periods) = (Instant::now(), Vec::new());
    println!("seconds   writes  disk MiB  memory MiB  p99 ms");
    for period in 0..PERIODS {
        let (mut disk, mut memory) = (0, 0);
        for sample in 1..=SAMPLES_PER_PERIOD {
            sleep_until(start + length * (period * SAMPLES_PER_PERIOD + sample) / (PERIODS * SAMPLES_PER_PERIOD)).await;
            for node in &cluster.nodes {
                disk += disk_bytes(&node.dir().join("data"));
                memory += node.metric::<u64>("process_resident_memory_bytes").await.unwrap();
            }
        }
        let samples = f64::from(SAMPLES_PER_PERIOD) * cluster.nodes.len() as f64;
        let [disk, memory] = [disk, memory].map(|sum| sum as f64 / samples / MIB);
        let mut latencies = load.latencies.take();
        latencies.sort();
        let p99 = latencies[latencies.len() * 99 / 100].as_secs_f64() * 1e3;
        println!("{:7} {:8} {disk:9.1} {memory:11.1} {p99:7.1}", start.elapsed().as_secs(), latencies.len());
        periods.push([disk, memory, p99]);
    }
    periods
}

/// Deletes and drops, and undoes both a third of the run later. Returns the manifest of a revision after that.
async fn make_and_undo_mistakes(node: &Node, length: Duration) -> Value {
    let collections = ["orders", "users"];
    for col in collections {
        let all: Value = (0..2_000).map(|n| json!({ "n": n, "name": format!("{col} {n}") })).collect();
        node.post(&format!("/api/docs?db=app&col={col}"), all).await.ok();
    }
    sleep(length / 2).await;
    run_ok(node, "app", "db.orders.updateMany({n: {$lt: 1000}}, {$set: {paid: true}})").await;
    let (at, expected) = (revision(node).await, join_all(collections.map(|col| documents(node, "app", col))).await);
    run_ok(node, "app", "db.orders.deleteMany({n: {$gt: 200}})").await;
    node.delete("/api/cols?database=app&collection=users").await.ok();
    sleep(length / 3).await;
    let undo =
        |col| node.post("/api/undo", json!({ "db": "app", "col": col, "at": at, "as": format!("{col}_before") }));
    for ((col, response), expected) in collections.iter().zip(join_all(collections.map(undo)).await).zip(expected) {
        assert_eq!(response.ok()["documents"], 2_000);
        assert!(documents(node, "app", &format!("{col}_before")).await == expected, "{col} differs");
    }
    println!("a deleteMany and a drop were undone exactly after {:?}", length / 3);
    manifest(node).await
}

async fn configure(node: &Node, length: Duration) {
    // The window is full before the middle of the run, and still covers the mistakes.
    let window_ms = (length * 2 / 5).as_millis() as u64;
    let settings = json!({
        "recoveryWindowMs": window_ms, "tombstoneMs": window_ms, "maxChangeRevisions": 10_000, "requestMs": 60_000,
    });
    node.put("/api/cluster/settings", settings).await.ok();
    run_ok(node, "app", "db.jobs.createIndex({at: 1})").await;
    run_ok(
        node,
        "app",
        &format!("db.sessions.createIndex({{at: 1}}, {{expireAfterSeconds: {}}})", length.as_secs() / 30),
    )
    .await;
    let every = format!("{}s", (length.as_secs() / 4).max(10));
    let policy = json!({ "every": every, "keep": 3, "to": URL, "continuous": true, "removeUploaded": true });
    node.put("/api/backup/schedule", policy).await.ok();
}

#[tokio::test(flavor = "multi_thread")]
#[ignore = "takes 30 minutes and needs rclone"]
async fn soak_unattended() {
    let length = Duration::from_secs_f64(60.0 * setting("SOAK_MINUTES", 30.0));
    let pause = Duration::from_secs_f64(WORKERS as f64 / setting("SOAK_RATE", 200.0));
    let (server, s3): (PathBuf, _) = (setting("SOAK_PROGRAM", program()), S3Server::start().await);
    let prepare = |node: &mut Node| {
        node.run_program(Some(server.clone()));
        // At a modest rate, the default limits would not be reached within the run.
        for key in ["LogRetainBytes", "WriteBufferBytes", "CacheBytes"] {
            node.configure(key, 16 << 20);
        }
    };
    let cluster = start_cluster(3, &s3, prepare).await;
    let (node, load) = (&cluster.nodes[0], Load::default());
    configure(node, length).await;
    let workers = join_all(cluster.nodes.iter().cycle().take(WORKERS).map(|node| load.work(node, pause)));
    let (_, (periods, expected)) = tokio::join!(workers, async {
        let results = tokio::join!(observe(&cluster, &load, length), make_and_undo_mistakes(node, length));
        load.is_stopped.set(true);
        results
    });
    let counters = documents(node, "app", "counters").await;
    let total: u64 = counters.as_array().unwrap().iter().map(|counter| counter["n"].as_u64().unwrap()).sum();
    assert_eq!(total, load.increments.get());
    cluster.digests_agree().await;
    archived(node, revision(node).await).await;
    drop(cluster);

    let (root, at) = (tempfile::tempdir().unwrap(), expected["rev"].to_string());
    let mut restored = Node::new(root.path(), "restored", json!({}));
    s3.run_program(&server, restored.dir(), &["restore", URL, "--data-dir", "data", "--at", &at]).await.unwrap();
    assert_same_data(&restored.dir().join("data"), &expected);
    s3.admit(&mut restored);
    prepare(&mut restored);
    restored.start().await;
    assert_eq!(restored.get("/api/count?db=app&col=users_before").await.ok()["count"], 2_000);
    println!("the cluster restored from the bucket equals the original at revision {at}");
    assert_level(&periods);
}

/// Reads the directory without a node, which would delete the overdue sessions at once.
fn assert_same_data(dir: &Path, manifest: &Value) {
    use jettra_server::on_disk::{StateStore, StorageOptions};
    let state = StateStore::open(&dir.join("state"), &StorageOptions::default()).unwrap().state();
    state.verify().unwrap();
    let found = state.held(&state.pin(), None).into_iter().map(|one| {
        let (stats, digest) = (one.stats, format!("{:032x}", one.stats.digest));
        json!({ "db": one.db, "col": one.col, "documents": stats.count, "bytes": stats.bytes, "digest": digest })
    });
    assert_eq!(found.collect::<Value>(), manifest["collections"]);
}

/// Compares the last quarter of the run with the one before. Steady growth from zero would give a factor of 1.4.
fn assert_level(periods: &[[f64; 3]]) {
    let quarters: Vec<_> = periods.chunks(periods.len() / 4).collect();
    let mean =
        |quarter: &[[f64; 3]], n: usize| quarter.iter().map(|period| period[n]).sum::<f64>() / quarter.len() as f64;
    let [disk, memory, p99] = [0, 1, 2].map(|n| (mean(quarters[2], n), mean(quarters[3], n)));
    println!("third and last quarter: disk {disk:.1?} MiB, memory {memory:.1?} MiB, p99 {p99:.1?} ms");
    for (name, (before, after)) in [("disk use", disk), ("memory", memory)] {
        assert!(after <= 1.1 * before + 4.0, "{name} has not levelled off");
    }
}
