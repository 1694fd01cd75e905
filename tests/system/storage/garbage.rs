//! Deleted and overwritten data leaves the disk under load, is reported, and costs neither history nor a snapshot.

use std::sync::atomic::{AtomicUsize, Ordering};

use futures_util::future::join_all;
use serde_json::{Value, json};

use super::disk_space::file_bytes;
use super::restart::store;
use crate::common::{Cluster, LIMIT, Node, SECOND, SmallDisk, eventually, incompressible_text, member_config};

const MIB: u64 = 1 << 20;
const TEXT_BYTES: usize = 32 << 10;
const KINDS: [&str; 4] = ["ttl", "queue", "capped", "overwrite"];

async fn run(node: &Node, command: &str) {
    node.post("/api/command?db=shop&timeout=60", json!({ "command": command })).await.ok();
}

async fn create_without_history(node: &Node, collection: &str, options: Value) {
    run(node, &format!("db.createCollection({collection:?}, {options})")).await;
    node.put(&format!("/api/history/retention?db=shop&col={collection}"), json!({"maxAgeMs": 0})).await.ok();
}

fn id(number: usize) -> String {
    format!("{number:08}")
}

async fn save(node: &Node, collection: &str, numbers: impl IntoIterator<Item = usize>) {
    let document = |n| json!({"_id": id(n), "at": "2020-01-01T00:00:00Z", "text": incompressible_text(TEXT_BYTES, n)});
    let documents: Value = numbers.into_iter().map(document).collect();
    node.post(&format!("/api/docs?db=shop&col={collection}&timeout=60"), documents).await.ok();
}

async fn delete(node: &Node, collection: &str, numbers: impl IntoIterator<Item = usize>) {
    let ids: Vec<String> = numbers.into_iter().map(id).collect();
    run(node, &format!("db.{collection}.deleteMany({})", json!({"_id": {"$in": ids}}))).await;
}

/// The bytes of documents, indexes and history.
async fn retained_bytes(node: &Node) -> u64 {
    let report = node.get("/api/history?db=shop").await.ok();
    let sizes =
        |usage: &Value| ["documentBytes", "indexBytes", "historyBytes"].map(|name| usage[name].as_u64().unwrap());
    report["collections"].as_array().unwrap().iter().flat_map(sizes).sum()
}

/// Writes without a pause and without an end. `saved` numbers the documents of all clients.
async fn write_steadily(node: &Node, kind: &str, client: usize, saved: &AtomicUsize) {
    let mut previous = None;
    loop {
        let number = saved.fetch_add(1, Ordering::Relaxed);
        save(node, kind, [if kind == "overwrite" { client } else { number }]).await;
        if kind == "queue" {
            delete(node, kind, previous.replace(number)).await;
        }
    }
}

#[tokio::test(flavor = "multi_thread")]
async fn space_returns_on_every_member_while_clients_never_pause() {
    let cluster = Cluster::start_with(3, json!({"WriteBufferBytes": 2 * MIB})).await;
    let first = &cluster.nodes[0];
    for kind in KINDS {
        let options = if kind == "capped" { json!({"capped": true, "size": MIB}) } else { json!({}) };
        create_without_history(first, kind, options).await;
    }
    run(first, "db.ttl.createIndex({at: 1}, {expireAfterSeconds: 0})").await;

    let saved = AtomicUsize::new(0);
    let clients = join_all((0..32).map(|client| write_steadily(first, KINDS[client % 4], client, &saved)));
    let check = async {
        for node in &cluster.nodes {
            eventually(4 * LIMIT, "the store is within its bound", async || {
                let written = (saved.load(Ordering::Relaxed) * TEXT_BYTES) as u64;
                let bound = (2 * retained_bytes(node).await + 4 * MIB).min(written / 3);
                let stored = file_bytes(&store(node));
                if written >= 32 * MIB && stored < bound {
                    return Ok(());
                }
                Err(format!("{stored} bytes instead of {bound}, after {written} were written"))
            })
            .await;
        }
    };
    tokio::select! {
        _ = clients => unreachable!(),
        () = check => {}
    }
    cluster.digests_agree().await;
}

/// Writes 27 MiB and deletes a ninth, which is too little to be worth a rewrite.
async fn leave_garbage(node: &Node) {
    create_without_history(node, "items", json!({})).await;
    for batch in 0..27 {
        save(node, "items", batch * 32..(batch + 1) * 32).await;
    }
    delete(node, "items", (0..27 * 32).step_by(9)).await;
}

async fn garbage_is_measured(node: &Node) {
    eventually(2 * LIMIT, "the metric shows the garbage", async || {
        let bytes: u64 = node.metric("jettra_store_garbage_bytes").await?;
        if (2 * MIB..4 * MIB).contains(&bytes) { Ok(()) } else { Err(format!("{bytes} bytes")) }
    })
    .await;
}

#[tokio::test(flavor = "multi_thread")]
async fn the_metric_and_the_doctor_show_garbage_also_after_a_restart() {
    let mut node = Node::standalone(json!({ "StorageEngine": "fjall", "WriteBufferBytes": 4 * MIB })).await;
    leave_garbage(&node).await;
    garbage_is_measured(&node).await;

    // The disk becomes almost full, but not tight.
    let disk = nix::sys::statvfs::statvfs(node.dir()).unwrap();
    node.configure("DiskReserveBytes", (disk.blocks_available() * disk.fragment_size() / 3).min(1 << 40));
    node.restart().await;
    garbage_is_measured(&node).await;

    let report: Value = serde_json::from_str(&node.get("/api/cluster/doctor").await.body).unwrap();
    assert!(!report["findings"].to_string().contains("garbage"), "{report}");
    // No reserve makes a disk with 4 TiB of free space almost full.
    let is_almost_full = report["findings"].to_string().contains("almost full");
    assert_eq!(report["notices"].to_string().contains("are garbage"), is_almost_full, "{report}");
}

#[tokio::test(flavor = "multi_thread")]
#[ignore = "needs root to mount a tmpfs"]
async fn a_snapshot_needs_no_space_for_the_garbage_of_its_sender() {
    let settings = json!({"WriteBufferBytes": 4 * MIB, "LogRetainBytes": MIB});
    let disk = SmallDisk::new(72);
    let mut cluster = Cluster::start_with(1, settings).await;

    let mut config = member_config("node2", false);
    config["DataDir"] = json!(disk.path().join("data"));
    config["DiskReserveBytes"] = json!(0);
    cluster.add("node2", config).start().await;
    let replica = json!({"url": cluster.nodes[1].peer_url(), "voter": false});
    eventually(LIMIT, "the replica is registered", async || {
        cluster.nodes[0].try_post("/api/cluster/register", &replica).await?.success()
    })
    .await;

    cluster.nodes[1].kill();
    leave_garbage(&cluster.nodes[0]).await;
    garbage_is_measured(&cluster.nodes[0]).await;
    cluster.nodes[1].start().await;

    // 24 MiB of documents, rounded up, and the 64 MiB that stay free.
    eventually(2 * LIMIT, "the rejection names the size without garbage", async || {
        let report = cluster.nodes[0].try_get("/api/cluster/doctor").await?.body;
        let is_named = (88..=90).any(|mib| report.contains(&format!("a snapshot needs {mib} MiB")));
        if is_named { Ok(()) } else { Err(report) }
    })
    .await;
}

#[tokio::test(flavor = "multi_thread")]
#[ignore = "needs root to mount a tmpfs"]
async fn a_queue_on_a_small_disk_does_not_cost_the_recovery_window() {
    let disk = SmallDisk::new(160);
    let data = disk.path().join("data");
    let node =
        Node::standalone(json!({"DataDir": data, "DiskReserveBytes": 32 * MIB, "WriteBufferBytes": 8 * MIB})).await;
    save(&node, "orders", 0..10).await;
    let dropped = node.delete("/api/cols?database=shop&collection=orders").await.number("x-jettra-index");

    create_without_history(&node, "queue", json!({})).await;
    for batch in 0..200_usize {
        let numbers = batch * 32..(batch + 1) * 32;
        save(&node, "queue", numbers.clone()).await;
        delete(&node, "queue", numbers.filter_map(|number| number.checked_sub(8 * 32))).await;
        // The node checks its disk once a second, and this reserve is small.
        tokio::time::sleep(SECOND / 8).await;
    }

    node.post("/api/undo", json!({"db": "shop", "col": "orders", "at": dropped - 1, "as": "orders"})).await.ok();
    assert_eq!(node.get("/api/count?db=shop&col=orders").await.ok()["count"], 10);
}
