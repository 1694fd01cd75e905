//! Writes that wait in a node's queue, some of whose clients disconnect; and the time that a limit covers.

use std::time::{Duration, Instant};

use bson::{Document, doc};
use futures_util::future::join_all;
use serde_json::{Value, json};

use super::connect;
use super::wire::{Message, code};
use crate::common::{Cluster, LIMIT, Node, eventually, free_ports};
use crate::overload::stalls::Disks;

const BATCH: usize = 200;
const SMALL_BATCH: usize = 30;
const CLIENTS: usize = 32;
const DROPPED: &str = r#"jettra_admission_rejected_total{reason="abandoned"}"#;
const MAX_TIME_EXPIRED: i64 = 50;

fn insert(collection: &str, count: usize) -> Document {
    doc! { "insert": collection, "documents": vec![doc! { "text": "x".repeat(100) }; count] }
}

async fn count(node: &Node, collection: &str) -> usize {
    let reply = node.get(&format!("/api/count?db=shop&col={collection}")).await.ok();
    reply["count"].as_u64().unwrap() as usize
}

async fn start(mut settings: Value) -> (Node, Disks) {
    settings["MongoPort"] = free_ports(1).into();
    let mut node = Node::standalone(settings).await;
    let disks = Disks::of(std::slice::from_mut(&mut node)).await;
    node.catch_up().await;
    connect(&node).await.run("shop", doc! { "create": "awaited" }).await.ok();
    (node, disks)
}

async fn send_and_close(node: &Node, message: &Message) {
    // The node identifies a local client at its handshake, while the socket is open.
    let mut connection = connect(node).await;
    connection.run("admin", doc! { "hello": 1 }).await.ok();
    connection.send(message).await.unwrap();
}

#[tokio::test(flavor = "multi_thread")]
async fn disconnects_fail_no_patient_client_and_lose_no_unacknowledged_write() {
    let (node, disks) = start(json!({ "MaxBodyBytes": 1 << 20, "MaxInFlightBytes": 2 << 20 })).await;
    let mut unacknowledged = insert("unacknowledged", BATCH);
    unacknowledged.insert("writeConcern", doc! { "w": 0 });
    let abandoned = [
        Message::new("shop", insert("small", SMALL_BATCH)),
        Message::new("shop", unacknowledged),
        Message::new("shop", insert("unacknowledged", BATCH)).more_to_come(),
        Message::new("shop", insert("bulk", BATCH)),
    ];
    let wait = async |_| connect(&node).await.run("shop", insert("awaited", BATCH)).await.ok();

    let deadline = Instant::now() + LIMIT;
    let mut sent = 0;
    while node.metric::<usize>(DROPPED).await.is_err() {
        assert!(Instant::now() < deadline, "no write was dropped");
        let round = async {
            for message in &abandoned {
                join_all((0..CLIENTS).map(|_| send_and_close(&node, message))).await;
            }
            join_all((0..CLIENTS).map(wait)).await
        };
        disks.stall_at_start_of(round).await;
        sent += CLIENTS;
    }

    eventually(LIMIT, "every write is applied or counted as dropped", async || {
        let dropped = node.metric::<usize>(DROPPED).await?;
        let abandoned = count(&node, "bulk").await / BATCH + count(&node, "small").await / SMALL_BATCH;
        let stored = [count(&node, "awaited").await, count(&node, "unacknowledged").await, abandoned];
        let expected = [sent * BATCH, 2 * sent * BATCH, 2 * sent - dropped];
        if stored == expected { Ok(()) } else { Err(format!("{stored:?} of {expected:?}")) }
    })
    .await;
    assert!(node.log().contains("dropped writes whose clients had disconnected"));
    assert_eq!(node.metric::<usize>("jettra_write_queue_waiting").await, Ok(0));
}

#[tokio::test(flavor = "multi_thread")]
async fn an_early_rejection_applies_to_writes_of_any_size_and_writes_nothing() {
    let (node, disks) = start(json!({ "RejectWritesEarly": true })).await;
    let mut stored = 0;
    for size in [1, BATCH] {
        let deadline = Instant::now() + LIMIT;
        let mut has_rejected = false;
        while !has_rejected {
            assert!(Instant::now() < deadline, "no write of {size} was rejected");
            let write = async |_| connect(&node).await.run("shop", insert("awaited", size)).await;
            for reply in disks.stall_at_start_of(join_all((0..12 * CLIENTS).map(write))).await {
                if reply.is_ok() {
                    stored += size;
                } else {
                    assert!(reply.error(code::TEMPORARILY_UNAVAILABLE).contains("RejectWritesEarly"));
                    assert!(reply.has_label("SystemOverloadedError") && reply.has_label("RetryableError"), "{reply}");
                    has_rejected = true;
                }
            }
        }
    }
    assert_eq!(count(&node, "awaited").await, stored);
}

#[tokio::test(flavor = "multi_thread")]
async fn an_early_rejection_spares_unacknowledged_writes() {
    let (node, disks) = start(json!({ "RejectWritesEarly": true })).await;
    let message = Message::new("shop", insert("unacknowledged", BATCH)).more_to_come();
    disks.stall_at_start_of(join_all((0..CLIENTS).map(|_| send_and_close(&node, &message)))).await;

    eventually(LIMIT, "every write is applied", async || {
        let stored = count(&node, "unacknowledged").await;
        if stored == CLIENTS * BATCH { Ok(()) } else { Err(stored.to_string()) }
    })
    .await;
}

/// Kills the leader and a follower, and returns the position of the third node once it knows of no leader.
async fn lose_majority(cluster: &mut Cluster) -> usize {
    let survivor = cluster.followers().await[0];
    cluster.nodes[survivor].post("/api/doc?db=shop&col=awaited", json!({})).await.ok();
    cluster.settled().await;
    (0..3).filter(|place| *place != survivor).for_each(|place| cluster.nodes[place].kill());

    eventually(LIMIT, "the survivor knows of no leader", async || {
        let view = cluster.nodes[survivor].try_get("/api/cluster").await?.success()?;
        if view["leaderId"].is_null() { Ok(()) } else { Err(view.to_string()) }
    })
    .await;
    survivor
}

#[tokio::test(flavor = "multi_thread")]
async fn a_lost_majority_is_not_reported_as_overload() {
    let mut cluster = Cluster::start_with(3, json!({ "RejectWritesEarly": true })).await;
    let survivor = lose_majority(&mut cluster).await;

    let documents = json!(vec![json!({ "n": 1 }); 1_000]);
    let write =
        async |_| cluster.nodes[survivor].post("/api/docs?db=shop&col=awaited&timeout=3", documents.clone()).await;
    for response in join_all((0..CLIENTS).map(write)).await {
        assert!(matches!(response.error_code().as_str(), "no_leader" | "timeout"), "{}", response.summary());
    }
}

#[tokio::test(flavor = "multi_thread")]
#[ignore = "waits for the default timeout, and compares times"]
async fn soak_the_wait_in_the_queue_counts_while_there_is_no_majority() {
    const DEFAULT_TIMEOUT: Duration = Duration::from_secs(10);
    let mut cluster = Cluster::with_mongo_ports(3).await;
    let survivor = lose_majority(&mut cluster).await;

    let write = async |_| {
        let mut connection = connect(&cluster.nodes[survivor]).await;
        let start = Instant::now();
        assert!(!connection.run("shop", insert("awaited", 1_000)).await.is_ok());
        start.elapsed()
    };
    let longest = join_all((0..CLIENTS).map(write)).await.into_iter().max().unwrap();
    assert!(longest < DEFAULT_TIMEOUT * 3 / 2, "a write has waited for {longest:?}");
}

#[tokio::test(flavor = "multi_thread")]
async fn bulk_updates_that_search_for_long_keep_no_other_bulk_write_out() {
    const SEARCHERS: usize = 12;
    let node = Node::with_mongo_port().await;
    connect(&node).await.run("shop", insert("items", 20_000)).await.ok();

    // Each of these scans 400 million documents, and proposes nothing.
    let statement = doc! { "q": { "missing": 1 }, "u": { "$set": { "n": 1 } }, "multi": true };
    let search = Message::new("shop", doc! { "update": "items", "updates": vec![statement; 20_000] }).encode(1);
    let mut searchers = join_all((0..SEARCHERS).map(|_| connect(&node))).await;
    for connection in &mut searchers {
        connection.send_bytes(&search).await.unwrap();
    }

    // A command is counted when it starts. At most eight such writes fit into the window at first.
    eventually(2 * LIMIT, "all the updates have started", async || {
        let status = connect(&node).await.run("admin", doc! { "serverStatus": 1 }).await.ok();
        let updates = status.get_document("opcounters").unwrap().get_i64("update").unwrap() as usize;
        if updates == SEARCHERS * 20_000 { Ok(()) } else { Err(updates.to_string()) }
    })
    .await;

    let reply = connect(&node).await.run("shop", insert("other", 2_000)).await.ok();
    assert_eq!(reply.get_i32("n").unwrap(), 2_000);
}

#[tokio::test(flavor = "multi_thread")]
async fn a_time_limit_does_not_cover_the_upload() {
    const TIME_LIMIT: Duration = Duration::from_secs(3);
    let node = Node::with_mongo_port().await;
    connect(&node).await.run("shop", insert("items", 1)).await.ok();

    let upload = async |mut command: Document| {
        command.insert("maxTimeMS", TIME_LIMIT.as_millis() as i64);
        let bytes = Message::new("shop", command).encode(1);
        let (start, rest) = bytes.split_at(bytes.len() / 2);

        let mut connection = connect(&node).await;
        connection.send_bytes(start).await.unwrap();
        tokio::time::sleep(TIME_LIMIT).await;
        connection.send_bytes(rest).await.unwrap();
        connection.receive().await.unwrap().ok().get_i32("n").unwrap()
    };
    let query = |ids: i32| doc! { "count": "items", "query": { "_id": { "$nin": Vec::from_iter(0..ids) } } };
    let commands = [query(1), query(5_000), insert("new", 1), insert("new", 500)];
    assert_eq!(join_all(commands.map(upload)).await, [1, 1, 1, 500]);
}

#[tokio::test(flavor = "multi_thread")]
async fn a_read_that_times_out_behind_a_write_reports_no_change_of_the_leader() {
    let cluster = Cluster::with_mongo_ports(3).await;
    let mut writer = connect(&cluster.nodes[0]).await;
    writer.run("shop", insert("items", 5_000)).await.ok();

    let update = doc! { "update": "items", "updates": [{ "q": {}, "u": { "$inc": { "n": 1 } }, "multi": true }] };
    let writes = async {
        loop {
            writer.run("shop", update.clone()).await.ok();
        }
    };
    let reads = cluster.nodes.iter().map(async |node| {
        let mut reader = connect(node).await;
        let mut timeouts = 0;
        while timeouts < 20 {
            let reply = reader.run("shop", doc! { "find": "items", "limit": 1, "maxTimeMS": 1 }).await;
            if !reply.is_ok() {
                reply.error(MAX_TIME_EXPIRED);
                timeouts += 1;
            }
        }
    });
    tokio::select! {
        () = writes => {}
        _ = join_all(reads) => {}
    }
}
