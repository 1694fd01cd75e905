//! Graceful stops: a node sends its clients away while it still serves them.

use std::sync::atomic::{AtomicBool, AtomicU64, Ordering};

use bson::doc;
use futures_util::future::join_all;
use jettra_client::JettraClient;
use nix::sys::signal::Signal;
use serde_json::{Value, json};

use crate::common::{Cluster, LIMIT, Node, SECOND, eventually, free_ports, member_config};
use crate::mongodb::helpers::connect;
use crate::mongodb::wire::Message;

/// A drain that outlasts the test.
const ENDLESS_MS: u64 = 3_600_000;
const EXHAUST_ALLOWED: u32 = 1 << 16;

#[tokio::test(flavor = "multi_thread")]
async fn a_draining_node_is_not_ready_but_still_serves() {
    let mut cluster = Cluster::start_with(3, json!({ "DrainMs": ENDLESS_MS })).await;
    let first = cluster.leader().await;
    cluster.nodes[first].signal(Signal::SIGTERM);
    let leader = cluster.leader_other_than(first).await;
    let second = 3 - first - leader;

    let stop = |force| json!({ "node": cluster.nodes[second].id, "force": force });
    let rejection = cluster.nodes[leader].post("/api/cluster/stop", stop(false)).await.error("quorum_at_risk");
    assert!(rejection.to_string().contains("is shutting down"), "{rejection}");
    cluster.nodes[leader].post("/api/cluster/stop", stop(true)).await.ok();

    for node in [&cluster.nodes[first], &cluster.nodes[second]] {
        assert!(node.wait_for_readiness(503).await.contains("[-] shutdown"));
        let path = format!("/api/doc?db=shop&col=orders&id={}", node.id);
        node.put(&path, r#"{"n":1}"#).await.ok();
        let read = node.get(&path).await;
        assert_eq!((&read.ok()["n"], read.header("connection")), (&json!(1), Some("close".to_owned())));
    }
    cluster.nodes[first].signal(Signal::SIGTERM);
    assert_eq!(cluster.nodes[first].wait_for_exit(LIMIT).await.code(), Some(130));
}

#[tokio::test(flavor = "multi_thread")]
async fn a_drivers_monitor_learns_of_a_drain_without_polling() {
    let node = Node::standalone(json!({ "MongoPort": free_ports(1), "DrainMs": ENDLESS_MS })).await;
    node.wait_for_readiness(200).await;
    let (mut monitor, mut application) = (connect(&node).await, connect(&node).await);
    let hello = monitor.run("admin", doc! { "hello": 1 }).await.ok();
    let version = hello.get_document("topologyVersion").unwrap();
    let awaitable = doc! { "hello": 1, "topologyVersion": version, "maxAwaitTimeMS": 1 };
    application.run("admin", awaitable.clone()).await.ok();
    monitor.send(&Message::new("admin", awaitable).flag(EXHAUST_ALLOWED)).await.unwrap();
    for _ in 0..2 {
        monitor.receive().await.unwrap().ok();
    }

    node.signal(Signal::SIGTERM);
    let failure = eventually(LIMIT, "the stream fails", async || {
        let reply = monitor.receive().await.unwrap();
        if reply.is_ok() { Err(reply.to_string()) } else { Ok(reply) }
    })
    .await;
    failure.error(91);
    assert!(connect(&node).await.run("admin", doc! { "isMaster": 1 }).await.has_label("RetryableWriteError"));
    application.run("shop", doc! { "insert": "orders", "documents": [{ "_id": 1 }] }).await.ok();
}

#[tokio::test(flavor = "multi_thread")]
async fn a_handshake_that_fails_without_a_leader_is_retryable() {
    let dir = tempfile::tempdir().unwrap();
    let mut node = Node::new(dir.path(), "waiting", member_config("waiting", false));
    node.configure("MongoPort", free_ports(1));
    node.configure("DrainMs", ENDLESS_MS);
    node.start().await;
    let reply = connect(&node).await.run("admin", doc! { "hello": 1 }).await;
    reply.error(189);
    assert!(reply.has_label("RetryableWriteError"), "{reply}");
    // It has no clients to send away.
    assert!(node.stop_gracefully().await.0.success());
}

#[tokio::test(flavor = "multi_thread")]
async fn a_client_sees_no_error_during_a_rolling_restart() {
    restart_under_load(3, 200).await;
}

#[tokio::test(flavor = "multi_thread")]
#[ignore = "takes two minutes"]
async fn soak_a_client_sees_no_error_during_30_graceful_restarts() {
    restart_under_load(30, 2_000).await;
}

/// Follows the manual's rolling restart, while each of four workers checks that its writes are applied exactly once.
async fn restart_under_load(restarts: usize, drain_ms: u64) {
    let mut cluster = Cluster::start_with(3, json!({ "DrainMs": drain_ms })).await;
    let client = JettraClient::builder().urls(cluster.nodes.iter().map(Node::url)).build().unwrap();
    let (is_done, operations) = (AtomicBool::new(false), AtomicU64::new(0));
    let work = async |worker: u32| {
        let orders = client.collection::<Value>("shop", format!("orders{worker}"));
        orders.save(&json!({ "_id": "counter", "n": 0 })).await.unwrap();
        for round in (1..).take_while(|_| !is_done.load(Ordering::Relaxed)) {
            orders.save(&json!({ "round": round })).await.unwrap();
            orders.update_one(r#"{"_id":"counter"}"#, r#"{"$inc":{"n":1}}"#).await.unwrap();
            assert_eq!(orders.get("counter").await.unwrap().unwrap()["n"], round);
            assert_eq!(orders.count("{}").await.unwrap(), round + 1);
            operations.fetch_add(4, Ordering::Relaxed);
            // Limits the CPU time of the test.
            tokio::time::sleep(SECOND / 25).await;
        }
    };
    let restart = async {
        for number in 0..restarts {
            let (node, before) = (&mut cluster.nodes[number % 3], operations.load(Ordering::Relaxed));
            eventually(LIMIT, "the load continues and the node is safe to stop", async || {
                if operations.load(Ordering::Relaxed) == before {
                    return Err("no operation has finished".to_owned());
                }
                node.try_get(&format!("/api/cluster/safe-to-stop?node={}", node.id)).await?.success()
            })
            .await;
            assert!(node.stop_gracefully().await.0.success());
            node.start().await;
            node.wait_for_readiness(200).await;
        }
        is_done.store(true, Ordering::Relaxed);
    };
    tokio::join!(join_all([work(0), work(1), work(2), work(3)]), restart);
    println!("{restarts} restarts, {} operations, no errors", operations.load(Ordering::Relaxed));
}
