//! A running node reads a bad block, and its log no longer reaches back to that data.

use std::os::unix::fs::FileExt as _;
use std::path::Path;

use bson::doc;
use serde_json::{Value, json};

use super::corruption::read_through_repair;
use super::restart::{purge_log_beyond, run, store};
use crate::common::{Cluster, LIMIT, Node, eventually, free_ports};
use crate::mongodb::wire::Connection;

pub(super) const COUNT: usize = 600;
pub(super) const ALL: &str = "/api/query?db=shop&col=orders&limit=0";

pub(super) fn order(n: usize) -> Value {
    json!({ "_id": format!("{n:04}"), "n": n, "code": code(n), "text": "x".repeat(200) })
}

/// Text that occurs once, and that compression leaves as it is.
fn code(n: usize) -> String {
    blake3::hash(&n.to_be_bytes()).to_string()
}

pub(super) fn path(n: usize) -> String {
    format!("/api/doc?db=shop&col=orders&id={n:04}")
}

pub(super) async fn fill(nodes: &[Node]) {
    nodes[0].post("/api/index", json!({ "database": "shop", "collection": "orders", "field": "n" })).await.ok();
    let orders: Value = (0..COUNT).map(order).collect();
    let index = nodes[0].post("/api/docs?db=shop&col=orders", orders).await.number("x-jettra-index");
    for node in nodes {
        purge_log_beyond(node, index).await;
    }
}

/// Kills the node and flips one bit of order `n`.
pub(super) fn corrupt(node: &mut Node, n: usize) {
    node.kill();
    assert!(flip_bit(&store(node), n) > 0, "order {n} is in no table");
}

/// Flips one bit in each table that has an intact copy of order `n`, and returns their number. The node may be running.
pub(super) fn flip_bit(store: &Path, n: usize) -> usize {
    let code = code(n);
    let flip = |table: &Path| {
        let bytes = std::fs::read(table).ok()?;
        let at = bytes.windows(12).position(|text| *text == code.as_bytes()[8..20])?;
        std::fs::File::options().write(true).open(table).ok()?.write_all_at(&[bytes[at] ^ 1], at as u64).ok()
    };
    std::fs::read_dir(store.join("tree/tables"))
        .into_iter()
        .flatten()
        .filter_map(|table| flip(&table.ok()?.path()))
        .count()
}

#[tokio::test(flavor = "multi_thread")]
async fn one_member_repairs_itself_and_three_corrupt_ones_are_salvaged_without_loss() {
    let mut cluster = Cluster::start_with(3, json!({ "StorageEngine": "fjall", "LogRetainBytes": 1 << 20 })).await;
    fill(&cluster.nodes).await;
    let node = &mut cluster.nodes[1];
    corrupt(node, 300);
    let (old_store, identity) = (store(node), std::fs::read(node.dir().join("data/node.json")).unwrap());
    node.start().await;
    assert_eq!(read_through_repair(node, &path(300)).await, order(300));
    eventually(LIMIT, "the repair is in the event log", async || {
        let events = node.try_get("/api/cluster/events").await?.body;
        let is_reported = events.contains("node2 found corruption") && events.contains("node2 fetched its state from");
        if is_reported { Ok(()) } else { Err(events) }
    })
    .await;
    assert!(!old_store.exists() && std::fs::read(node.dir().join("data/node.json")).unwrap() == identity);

    cluster.settled().await;
    cluster.nodes[0].post("/api/doc?db=shop&col=orders", order(COUNT)).await.ok();
    let bad = [150, 300, 450];
    cluster.nodes.iter_mut().zip(bad).for_each(|(node, n)| corrupt(node, n));
    let stores: Vec<_> = cluster.nodes.iter().map(store).collect();
    for node in &mut cluster.nodes {
        node.launch();
    }
    for (node, n) in cluster.nodes.iter().zip(bad) {
        eventually(LIMIT, "the node waits for a healthy copy", async || {
            let response = node.try_get(&format!("{}&consistency=local", path(n))).await?;
            assert!(response.status >= 503 && response.body.len() < 400, "{}", response.summary());
            if node.log().contains("jettra-server salvage") { Ok(()) } else { Err(response.body) }
        })
        .await;
    }
    cluster.nodes.iter_mut().for_each(Node::kill);
    assert_eq!(cluster.nodes.iter().map(store).collect::<Vec<_>>(), stores);
    assert!(run(&cluster.nodes[2], "repair --data-dir data").await.1.contains("set aside"));

    let node = &mut cluster.nodes[0];
    let (code, printed) = run(node, "salvage data ../node2/data ../node3/data --into new").await;
    assert!(code == 0 && printed.contains("no document is lost") && printed.contains("state.damaged-1"), "{printed}");
    node.configure("DataDir", "new");
    node.start().await;
    assert_eq!(read_through_repair(node, ALL).await, (0..=COUNT).map(order).collect::<Value>());
}

#[tokio::test(flavor = "multi_thread")]
async fn a_standalone_node_stays_stopped_and_its_salvage_lists_the_lost_documents() {
    let mut node =
        Node::standalone(json!({ "StorageEngine": "fjall", "LogRetainBytes": 1 << 20, "MongoPort": free_ports(1) }))
            .await;
    fill(std::slice::from_ref(&node)).await;
    let segments = std::fs::read_dir(node.dir().join("data/log")).unwrap().map(|entry| entry.unwrap().path());
    let first_segment = segments.filter(|path| path.extension().is_some_and(|end| end == "wal")).min().unwrap();
    eventually(2 * LIMIT, "the log segment with the orders is deleted", async || {
        node.put("/api/doc?db=shop&col=filler&id=1", json!({ "text": "x".repeat(1 << 20) })).await.ok();
        if first_segment.exists() { Err("it exists".to_owned()) } else { Ok(()) }
    })
    .await;
    corrupt(&mut node, 300);
    node.launch();
    // A compaction may find the block before the driver does.
    eventually(LIMIT, "the node exits", async || {
        if let Ok(mut driver) = Connection::open(&node.mongo_address().unwrap()).await
            && let Ok(reply) = driver.try_run("shop", doc! { "find": "orders", "filter": { "_id": "0300" } }).await
        {
            assert!(matches!(reply.body.get_i32("code"), Ok(91 | 189)), "not retryable: {}", reply.body);
        }
        if node.has_ended() { Ok(()) } else { Err("it runs".to_owned()) }
    })
    .await;
    node.launch();
    assert_eq!(node.wait_for_exit(LIMIT).await.code(), Some(2));
    assert!(run(&node, "repair --data-dir data").await.1.contains("jettra-server salvage data"));
    assert_eq!(run(&node, "salvage data --into data").await.0, 2);

    let (code, printed) = run(&node, "salvage data --into new").await;
    assert!(code == 1 && printed.contains("shop/orders"), "{printed}");
    let report: Value =
        serde_json::from_slice(&std::fs::read(node.dir().join("new/salvage/report.json")).unwrap()).unwrap();
    let lost = report["collections"][0]["documents"].as_object().unwrap();
    assert!(lost["0300"] == "missing" && lost.len() < 40, "{report}");
    node.configure("DataDir", "new");
    node.start().await;
    let expected: Value = (0..COUNT).filter(|n| !lost.contains_key(&format!("{n:04}"))).map(order).collect();
    assert_eq!(read_through_repair(&node, ALL).await, expected);
    assert_eq!(node.get(&format!("{ALL}&sort=n")).await.ok(), expected);
}

#[tokio::test(flavor = "multi_thread")]
async fn a_salvage_takes_lost_documents_from_a_partly_purged_log() {
    let mut node = Node::standalone(json!({ "StorageEngine": "fjall", "LogRetainBytes": 1 << 20 })).await;
    let index = node.put("/api/doc?db=shop&col=filler&id=1", "{}").await.number("x-jettra-index");
    purge_log_beyond(&node, index).await;
    node.configure("LogRetainBytes", 64 << 20);
    node.restart().await;
    node.post("/api/docs?db=shop&col=orders", (0..COUNT).map(order).collect::<Value>()).await.ok();
    // A graceful stop writes a checkpoint, unless the disk is slow at that moment.
    eventually(2 * LIMIT, "the orders are in a table", async || {
        if !node.is_running() {
            node.start().await;
            node.catch_up().await;
        }
        node.stop_gracefully().await;
        if flip_bit(&store(&node), 300) > 0 { Ok(()) } else { Err("they are not".to_owned()) }
    })
    .await;

    let (code, printed) = run(&node, "salvage data --into new").await;
    assert!(code == 0 && printed.contains("no document is lost"), "{printed}");
    node.configure("DataDir", "new");
    node.start().await;
    assert_eq!(read_through_repair(&node, ALL).await, (0..COUNT).map(order).collect::<Value>());
}
