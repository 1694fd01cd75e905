//! Deadlines, retries and conflicts of writes, and the recovery window beside a busy document.

use std::time::{Duration, Instant};

use bson::{Timestamp, doc};
use futures_util::future::join_all;
use serde_json::json;
use tokio::io::{AsyncReadExt as _, AsyncWriteExt as _};

use super::requests::load;
use super::stalls::Disks;
use crate::common::{Cluster, LIMIT, Node, eventually};
use crate::mongodb::helpers::connect;
use crate::mongodb::wire::{Message, in_transaction, retryable, session_id};

#[tokio::test(flavor = "multi_thread")]
async fn an_expired_deadline_is_not_reported_as_a_lost_leader() {
    let mut cluster = Cluster::with_mongo_ports(3).await;
    let disks = Disks::of(&mut cluster.nodes).await;
    cluster.settled().await;
    connect(&cluster.nodes[0]).await.exchange(&load("items", 1, 10)).await.unwrap().ok();

    let insert = doc! { "insert": "items", "documents": vec![doc! { "n": 1 }; 10_000], "maxTimeMS": 2 };
    for node in &cluster.nodes {
        let mut connection = connect(node).await;
        let write = connection.run("shop", retryable(insert.clone(), &session_id(), 1));
        let reply = disks.stall_at_start_of(write).await;
        assert_eq!(reply.code(), Some(50));
        assert!(!reply.has_label("RetryableWriteError"));
    }
}

#[tokio::test(flavor = "multi_thread")]
async fn a_retry_takes_the_same_steps_although_its_timestamps_differ() {
    let node = Node::with_mongo_port().await;
    let mut connection = connect(&node).await;
    let document = |n: i32| doc! { "_id": n, "at": Timestamp { time: 0, increment: 0 }, "pad": "x".repeat(400) };
    let insert = doc! { "insert": "items", "documents": (0..6_000).map(document).collect::<Vec<_>>() };
    let insert = Message::new("shop", retryable(insert, &session_id(), 1));

    for _ in 0..3 {
        let reply = connection.exchange(&insert).await.unwrap().ok();
        assert_eq!((reply.get_i32("n").unwrap(), reply.get("writeErrors")), (6_000, None));
    }
}

#[tokio::test(flavor = "multi_thread")]
async fn a_read_of_a_missing_database_conflicts_with_its_creation_in_the_other_model() {
    let node = Node::with_mongo_port().await;
    let mut connection = connect(&node).await;
    connection.run("d", doc! { "create": "c" }).await.ok();
    let session = session_id();
    let find = doc! { "find": "c", "filter": { "_id": "a" } };
    assert!(connection.run("j", in_transaction(find, &session, 1, true)).await.batch().1.is_empty());
    connection
        .run("d", in_transaction(doc! { "insert": "c", "documents": [{ "_id": "b" }] }, &session, 1, false))
        .await
        .ok();

    let tx = node.post("/api/tx/begin", "").await.ok()["txID"].as_str().unwrap().to_owned();
    node.get(&format!("/api/doc?db=d&col=c&id=b&tx={tx}")).await.error("not_found");
    node.put(&format!("/api/doc?db=j&col=c&id=a&tx={tx}"), json!({})).await.ok();
    node.post(&format!("/api/tx/commit?txID={tx}"), "").await.ok();

    let commit = connection.run("admin", in_transaction(doc! { "commitTransaction": 1 }, &session, 1, false)).await;
    assert!(commit.has_label("TransientTransactionError"), "{:?}", commit.code());
    node.get("/api/doc?db=d&col=c&id=b").await.error("not_found");
}

#[tokio::test(flavor = "multi_thread")]
async fn a_write_that_need_not_wait_runs_although_its_client_closes_right_after_sending() {
    let node = Node::with_mongo_port().await;
    connect(&node).await.run("shop", doc! { "create": "items" }).await.ok();
    let has_documents = async |expected: usize| {
        eventually(LIMIT, "the documents are stored", async || {
            let count = node.get("/api/count?db=shop&col=items").await.ok()["count"].clone();
            if count == expected { Ok(()) } else { Err(format!("{count} of {expected}")) }
        })
        .await;
    };

    let mut sent = 0;
    for count in [1, 30, 4_000] {
        // Protected mode can identify the user of a socket only while it is open.
        let mut connection = connect(&node).await;
        connection.run("shop", doc! { "count": "items" }).await.ok();
        let insert = doc! { "insert": "items", "documents": vec![doc! { "n": 1 }; count] };
        connection.send(&Message::new("shop", insert)).await.unwrap();
        drop(connection);

        sent += count;
        has_documents(sent).await;
    }
}

#[tokio::test(flavor = "multi_thread")]
async fn a_bulk_save_behind_abandoned_ones_is_stored_or_rejected_as_a_whole() {
    const BATCH: usize = 500;
    const CLIENTS: usize = 32;
    let settings = json!({ "MaxBodyBytes": 1 << 20, "MaxInFlightBytes": 4 << 20, "RejectWritesEarly": true });
    let mut cluster = Cluster::start_with(3, settings).await;
    let disks = Disks::of(&mut cluster.nodes).await;
    cluster.settled().await;

    let node = &cluster.nodes[cluster.followers().await[0]];
    let body = format!("{}\n", json!({ "text": "x".repeat(100) })).repeat(BATCH);
    let save = async |col: &str| node.post(&format!("/api/docs?db=shop&col={col}"), &body).await;
    let abandon = async |_| tokio::time::timeout(Duration::from_millis(50), save("abandoned")).await;
    let wait = async |_| save("awaited").await;

    let deadline = Instant::now() + LIMIT;
    let mut accepted = 0;
    let mut rejected = 0;
    while rejected == 0 {
        assert!(Instant::now() < deadline, "no client was turned away");
        let round = async {
            join_all((0..CLIENTS).map(abandon)).await;
            join_all((0..CLIENTS).map(wait)).await
        };
        for answer in disks.stall_at_start_of(round).await {
            if answer.success().is_ok() {
                accepted += 1;
            } else {
                answer.error("busy");
                rejected += 1;
            }
        }
    }

    // With an empty queue, the writes that have started can still fill the window.
    node.wait_for_metric("jettra_write_queue_waiting", 0).await;
    eventually(LIMIT, "a later save is accepted", async || {
        let answer = save("later").await;
        answer.success().inspect_err(|_| drop(answer.error("busy")))
    })
    .await;
    assert_eq!(node.get("/api/count?db=shop&col=awaited").await.ok()["count"], accepted * BATCH);
    cluster.digests_agree().await;
}

#[tokio::test(flavor = "multi_thread")]
async fn the_timeout_of_a_request_does_not_cover_its_upload() {
    const TIMEOUT: Duration = Duration::from_secs(3);
    let node = Node::standalone(json!({})).await;
    let upload = async |padding: usize| {
        let body = json!({ "pad": "x".repeat(padding) }).to_string();
        let head = format!(
            "POST /api/doc?db=shop&col=items&timeout={}s HTTP/1.1\r\nHost: localhost\r\nContent-Length: {}\r\n\r\n",
            TIMEOUT.as_secs(),
            body.len()
        );
        let (start, rest) = body.split_at(body.len() / 2);

        let mut connection = tokio::net::TcpStream::connect(("127.0.0.1", node.port)).await.unwrap();
        connection.write_all((head + start).as_bytes()).await.unwrap();
        tokio::time::sleep(TIMEOUT).await;
        connection.write_all(rest.as_bytes()).await.unwrap();

        let mut status = [0; 12];
        connection.read_exact(&mut status).await.unwrap();
        assert_eq!(&status, b"HTTP/1.1 200");
    };
    join_all([10, 100_000].map(upload)).await;
}

#[tokio::test(flavor = "multi_thread")]
async fn a_busy_document_shortens_only_the_window_of_its_collection() {
    let mut cluster = Cluster::start(3).await;
    let node = &cluster.nodes[0];
    node.put("/api/cluster/settings", json!({ "recoveryWindowBytes": 16 << 20 })).await.ok();
    node.put("/api/doc?db=busy&col=c&id=a", json!({ "n": 0, "pad": "x".repeat(500_000) })).await.ok();
    node.put("/api/doc?db=shop&col=orders&id=a", json!({ "n": 1 })).await.ok();
    let before = node.get("/api/doc?db=shop&col=orders&id=a").await.header("etag").unwrap();
    let before: u64 = before.trim_matches('"').parse().unwrap();
    node.post("/api/command?db=shop", json!({ "command": "db.orders.drop()" })).await.ok();
    assert_eq!(node.metric::<u8>("jettra_recovery_window_shortened").await, Ok(0));

    for n in 0..150 {
        node.patch("/api/doc?db=busy&col=c&id=a", json!({ "n": n })).await.ok();
    }
    let notices = node.get("/api/cluster/doctor").await.ok()["notices"].to_string();
    assert!(notices.contains("the recovery window of busy/c"), "{notices}");
    assert_eq!(node.metric::<u8>("jettra_recovery_window_shortened").await, Ok(1));

    // Neither a higher limit nor a restart brings back versions that some member has deleted.
    let versions = node.get("/api/versions?db=busy&col=c&id=a").await.ok().as_array().unwrap().len();
    node.put("/api/cluster/settings", json!({ "maxVersions": 1_000 })).await.ok();
    cluster.nodes[1].restart().await;
    cluster.settled().await;
    let node = &cluster.nodes[1];
    assert_eq!(versions, 100, "beyond its window, the default of maxVersions applies");
    assert_eq!(node.get("/api/versions?db=busy&col=c&id=a").await.ok().as_array().unwrap().len(), versions);

    node.post("/api/undo", json!({ "db": "shop", "col": "orders", "at": before, "as": "orders" })).await.ok();
    assert_eq!(node.get("/api/doc?db=shop&col=orders&id=a").await.ok()["n"], 1);
    let refused = node.post("/api/undo", json!({ "db": "busy", "col": "c", "at": before, "as": "old" })).await;
    assert!(refused.body.contains("have filled recoveryWindowBytes"), "{}", refused.summary());
    cluster.digests_agree().await;
}
