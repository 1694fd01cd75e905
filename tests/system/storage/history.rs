//! The recovery window, retention and purges on real nodes, and the cost of history.

use std::hash::{BuildHasher as _, RandomState};
use std::time::{Duration, Instant};

use serde_json::{Value, json};

use super::disk_space::file_bytes;
use crate::common::{Cluster, LIMIT, Node, SECOND, eventually};

async fn run(node: &Node, command: &str) -> Value {
    node.post("/api/command?db=shop&timeout=60", json!({ "command": command })).await.ok()
}

async fn versions(node: &Node, id: &str) -> Vec<Value> {
    node.get(&format!("/api/versions?db=shop&col=items&id={id}")).await.ok().as_array().unwrap().clone()
}

async fn wait_for_report(node: &Node, is_reached: impl Fn(&Value) -> bool) {
    eventually(2 * LIMIT, "the history has shrunk", async || {
        let report = node.get("/api/history?db=shop").await.ok();
        if is_reached(&report) { Ok(()) } else { Err(report.to_string()) }
    })
    .await;
}

#[tokio::test(flavor = "multi_thread")]
async fn a_backup_restores_a_point_before_a_busy_document_a_delete_and_a_drop() {
    let node = Node::standalone(json!({})).await;
    let save = async |id: &str, n: u32| {
        node.post("/api/doc?db=shop&col=items", json!({"_id": id, "n": n, "pad": "x".repeat(200)})).await.ok()
    };
    save("deleted", 0).await;
    node.post("/api/index", json!({"database": "shop", "collection": "items", "field": "n"})).await.ok();
    let at = save("busy", 0).await["rev"].take();
    let before = node.get("/api/query?db=shop&col=items").await.ok();
    node.delete("/api/doc?db=shop&col=items&id=deleted").await.ok();
    for n in 1..=110 {
        save("busy", n).await;
    }
    assert_eq!(versions(&node, "busy").await.len(), 110);
    node.delete("/api/dbs?name=shop").await.ok();
    save("later", 0).await;
    let restore = async || {
        let file = node.post("/api/backup", "").await.ok()["file"].take();
        node.post("/api/restore", json!({"file": file, "from": "shop", "db": "before", "at": at})).await
    };
    restore().await.ok();
    assert_eq!(node.get("/api/query?db=before&col=items").await.ok(), before);
    assert_eq!(node.get("/api/index?db=before&col=items").await.ok()[0]["name"], "n");
    node.post("/api/history/purge?db=shop&col=items", "").await.ok();
    restore().await.error("bad_request");
}

#[tokio::test(flavor = "multi_thread")]
async fn retention_and_purges_free_history_on_every_member() {
    let cluster = Cluster::start(3).await;
    let node = &cluster.nodes[1];
    for n in 0..6 {
        node.post("/api/doc?db=shop&col=items", json!({"_id": "a", "n": n})).await.ok();
    }
    let path = "/api/history/retention?db=shop&col=items";
    for wrong in
        [json!({"maxVersions": -1}), json!({"maxVersions": 100_001}), json!({"maxAgeMs": u64::MAX}), json!({"age": 1})]
    {
        node.put(path, wrong).await.error("bad_request");
    }
    node.put("/api/history/retention?db=shop&col=absent", "{}").await.error("not_found");
    node.put(path, json!({"maxVersions": 2})).await.ok();
    assert_eq!(versions(node, "a").await.len(), 2);

    let file = cluster.nodes[2].post("/api/backup", "").await.ok()["file"].take();
    for wrong in ["", "col=items", "db=shop&all=true"] {
        node.post(&format!("/api/history/purge?{wrong}"), "").await.error("bad_request");
    }
    node.post("/api/history/purge?db=shop&col=", "").await.error("invalid_name");
    node.post("/api/history/purge?db=absent", "").await.error("not_found");
    let purged = node.post("/api/history/purge?all=true", "").await.ok();
    let copies = purged["copies"].as_array().unwrap();
    assert_eq!(copies.iter().filter(|copy| copy["kind"] == "log").count(), 3);
    assert!(copies.iter().any(|copy| copy["location"] == file), "{purged}");
    for node in &cluster.nodes {
        assert!(versions(node, "a").await.is_empty());
        assert_eq!(node.get("/api/cluster").await.ok()["recoveryWindow"]["oldestRestorableRev"], purged["rev"]);
        wait_for_report(node, |report| report["purging"] == false && report["collections"][0]["historyBytes"] == 0)
            .await;
    }
    cluster.digests_agree().await;
}

#[tokio::test(flavor = "multi_thread")]
async fn history_expires_on_an_idle_node() {
    let node = Node::standalone(json!({})).await;
    for col in ["items", "items", "dropped"] {
        node.post(&format!("/api/doc?db=shop&col={col}"), json!({"_id": "a"})).await.ok();
    }
    node.delete("/api/cols?database=shop&collection=dropped").await.ok();
    assert!(node.get("/api/history").await.ok()["collections"][1]["droppedTime"].is_u64());
    node.put("/api/history/retention?db=shop&col=items", json!({"maxAgeMs": 2_000})).await.ok();
    node.put("/api/cluster/settings", json!({"recoveryWindowMs": 500})).await.ok();
    wait_for_report(&node, |report| {
        report["collections"][0]["historyBytes"] == 0 && report["collections"][1].is_null()
    })
    .await;
}

async fn bson_node(engine: &str) -> Node {
    let node = Node::standalone(json!({ "StorageEngine": engine })).await;
    node.post("/api/dbs", json!({"name": "shop", "model": "bson"})).await.ok();
    node
}

async fn measure_updates(engine: &str) {
    let (node, random) = (bson_node(engine).await, RandomState::new());
    let text = |id: u32| (0..310).map(|at| format!("{:016x}", random.hash_one((id, at)))).collect::<String>();
    for batch in 0..20 {
        let documents =
            (batch * 100..(batch + 1) * 100).map(|id| json!({"_id": format!("d{id}"), "n": 0, "text": text(id)}));
        node.post("/api/docs?db=shop&col=items", documents.collect::<Value>()).await.ok();
    }
    for _ in 0..60 {
        run(&node, "db.items.updateMany({}, {$inc: {n: 1}})").await;
    }
    tokio::time::sleep(65 * SECOND).await;
    let bytes = file_bytes(&node.dir().join("data/state"));
    println!("{engine}: 10 MB of documents take {:.1} MB after 60 updates each", bytes as f64 / 1e6);
    for id in (0..2_000).step_by(97) {
        let all = versions(&node, &format!("d{id}")).await;
        assert_eq!(all.len(), 60);
        for (n, version) in all.iter().rev().enumerate() {
            let path = format!("/api/version?db=shop&col=items&id=d{id}&version={}", version.as_str().unwrap());
            assert_eq!(node.get(&path).await.ok(), json!({"_id": format!("d{id}"), "n": n, "text": text(id)}));
        }
    }
    assert!((1..=50_000_000).contains(&bytes));
}

#[tokio::test(flavor = "multi_thread")]
#[ignore = "soak test"]
async fn soak_sixty_updates_take_at_most_50_mb() {
    tokio::join!(measure_updates("fjall"), measure_updates("sled"));
}

async fn used_queue(engine: &str) -> Node {
    let node = bson_node(engine).await;
    let add = async |col: &str, ids: std::ops::Range<u32>| {
        let jobs: Value = ids.map(|id| json!({"_id": id, "due": id})).collect();
        node.post(&format!("/api/docs?db=shop&col={col}"), jobs).await.ok();
    };
    for col in ["used", "fresh"] {
        run(&node, &format!("db.{col}.createIndex({{due: 1}})")).await;
        add(col, 200_000..200_010).await;
    }
    for batch in 0..200 {
        add("used", batch * 1_000..(batch + 1) * 1_000).await;
    }
    for batch in 1..=40 {
        run(&node, &format!("db.used.deleteMany({{_id: {{$lt: {}}}}})", batch * 5_000)).await;
    }
    node
}

#[tokio::test(flavor = "multi_thread")]
#[ignore = "soak test"]
async fn soak_a_used_queue_is_read_as_fast_as_a_fresh_one() {
    let (fjall, sled) = tokio::join!(used_queue("fjall"), used_queue("sled"));
    tokio::time::sleep(60 * SECOND).await;
    let mut worst: f64 = 0.0;
    for (engine, node) in [("fjall", &fjall), ("sled", &sled)] {
        for query in ["findOne()", "find().sort({due: 1}).limit(1)"] {
            let mut times: [Vec<Duration>; 2] = Default::default();
            for (n, col) in ["used", "fresh"].into_iter().enumerate().cycle().take(62) {
                let began = Instant::now();
                run(node, &format!("db.{col}.{query}")).await;
                times[n].push(began.elapsed());
            }
            let [used, fresh] = times.map(|mut times| *times.select_nth_unstable(15).1);
            println!("{engine}: {query} takes {used:?} after 200,000 deletes, and {fresh:?} on a fresh collection");
            worst = worst.max(used.div_duration_f64(fresh));
        }
    }
    assert!(worst <= 2.0, "{worst}");
}
