//! Progress under contention: retries take leases, and other writers wait for them.

use std::cell::Cell;

use futures_util::future::join_all;
use jettra_client::JettraClient;
use serde_json::{Value, json};

use crate::common::contention::{INCREMENT, begin, commit, create_items, fail_transaction, leases, run};
use crate::common::{Cluster, LIMIT, Node, eventually};

const DOCUMENT: &str = "/api/doc?db=shop&col=items&id=a";

async fn counter(node: &Node) -> u64 {
    node.get(DOCUMENT).await.ok()["n"].as_u64().unwrap()
}

/// Begins a transaction that holds a lease on `a`.
async fn begin_with_lease(node: &Node) -> String {
    begin(node, Some(&fail_transaction(node).await)).await
}

/// The total of a column of the contention report, over the entries of one kind.
async fn reported(node: &Node, kind: &str, column: &str) -> u64 {
    let report = node.get("/api/contention?db=shop").await.ok();
    let entries = report["queries"].as_array().unwrap().iter().filter(|entry| entry["query"]["kind"] == kind);
    entries.map(|entry| entry[column].as_u64().unwrap()).sum()
}

#[tokio::test(flavor = "multi_thread")]
async fn a_transaction_beside_hot_writers_commits_within_three_attempts() {
    let cluster = Cluster::start(3).await;
    create_items(&cluster.nodes[0]).await;
    let is_done = Cell::new(false);
    let increments = Cell::new(0);

    let writers = join_all(cluster.nodes.iter().map(async |node| {
        while !is_done.get() {
            run(node, None, INCREMENT).await.ok();
            increments.set(increments.get() + 1);
        }
    }));
    let transactions = async {
        for node in cluster.nodes.iter().cycle().take(6) {
            let client = JettraClient::builder().url(node.url()).build().unwrap();
            let attempts = Cell::new(0);
            let add_one = client.transaction(async |tx| {
                attempts.set(attempts.get() + 1);
                let item = tx.collection::<Value>("shop", "items").find_one(json!({"_id": "a"})).await?.unwrap();
                tx.collection::<Value>("shop", "items").patch("a", json!({"n": item["n"].as_u64().unwrap() + 1})).await
            });
            add_one.await.unwrap();
            assert!(attempts.get() <= 3 + leases(&cluster.nodes, "expired").await, "{attempts:?} attempts");
        }
        is_done.set(true);
    };
    tokio::join!(writers, transactions);

    assert_eq!(counter(&cluster.nodes[0]).await, increments.get() + 6);
}

#[tokio::test(flavor = "multi_thread")]
async fn updates_of_many_beside_transactions_wait_their_turn() {
    const CLIENTS: usize = 32;
    let cluster = Cluster::start_with(3, json!({"RequestTimeoutMs": 60_000})).await;
    create_items(&cluster.nodes[0]).await;
    let is_done = Cell::new(false);
    let commits = Cell::new(0);

    let transactions = join_all(cluster.nodes.iter().map(async |node| {
        while !is_done.get() {
            let tx = begin(node, None).await;
            run(node, Some(&tx), INCREMENT).await.ok();
            if commit(node, &tx).await.status == 200 {
                commits.set(commits.get() + 1);
            }
        }
    }));
    let updates = async {
        let update = async |node| run(node, None, "db.items.updateMany({}, {$inc: {n: 1}})").await.ok();
        join_all(cluster.nodes.iter().cycle().take(CLIENTS).map(update)).await;
        is_done.set(true);
    };
    tokio::join!(transactions, updates);

    assert_eq!(counter(&cluster.nodes[0]).await, commits.get() + CLIENTS as u64);
    let conflicts = reported(&cluster.nodes[0], "update", "conflicts").await;
    let excused = 2 * leases(&cluster.nodes, "expired").await;
    assert!((1..=CLIENTS as u64 + excused).contains(&conflicts), "{conflicts} conflicts");
}

#[tokio::test(flavor = "multi_thread")]
async fn an_abandoned_lease_expires_and_delays_only_writes_to_its_documents() {
    let node = Node::standalone(json!({})).await;
    create_items(&node).await;

    // A lease that expires before the patch arrives shows nothing.
    let abandoned = eventually(LIMIT, "a write has waited for a lease", async || {
        let tx = begin_with_lease(&node).await;
        run(&node, Some(&tx), INCREMENT).await.ok();
        run(&node, None, "db.items.updateOne({_id: 'b'}, {$inc: {n: 1}})").await.ok();
        run(&node, None, "db.items.updateOne({sku: 'B'}, {$inc: {n: 1}})").await.ok();
        node.patch(DOCUMENT, json!({"n": -1})).await.ok();
        if node.log().contains("slow wait for a lease") { Ok(tx) } else { Err("no wait was logged".into()) }
    })
    .await;

    assert_eq!(reported(&node, "update", "waits").await, 0);
    assert!(reported(&node, "write", "waitedMs").await > 0);
    assert!(leases([&node], "expired").await > 0);
    commit(&node, &abandoned).await.error("conflict");
}

#[tokio::test(flavor = "multi_thread")]
async fn a_retry_gets_a_lease_on_any_node_and_a_rollback_releases_it() {
    let cluster = Cluster::start(3).await;
    let followers = cluster.followers().await;
    let first = &cluster.nodes[followers[0]];
    let second = &cluster.nodes[followers[1]];
    create_items(first).await;
    let released = async || leases(&cluster.nodes, "granted").await - leases(&cluster.nodes, "expired").await;

    eventually(LIMIT, "a lease has ended before it expired", async || {
        let tx = begin(second, Some(&fail_transaction(first).await)).await;
        second.post(&format!("/api/tx/rollback?txID={tx}"), "").await.ok();
        run(first, None, INCREMENT).await.ok();
        if released().await > 0 { Ok(()) } else { Err("none".into()) }
    })
    .await;
}

#[tokio::test(flavor = "multi_thread")]
async fn a_leader_change_costs_a_holder_one_retry() {
    let mut cluster = Cluster::start(3).await;
    let leader = cluster.leader().await;
    let follower = (leader + 1) % 3;
    create_items(&cluster.nodes[follower]).await;
    let tx = begin_with_lease(&cluster.nodes[follower]).await;
    run(&cluster.nodes[follower], Some(&tx), INCREMENT).await.ok();

    cluster.nodes[leader].kill();
    cluster.leader_other_than(leader).await;
    let node = &cluster.nodes[follower];
    run(node, None, INCREMENT).await.ok();
    commit(node, &tx).await.error("conflict");

    let tx = begin(node, Some(&tx)).await;
    run(node, Some(&tx), INCREMENT).await.ok();
    commit(node, &tx).await.ok();
    assert_eq!(counter(node).await, 3);
}

#[tokio::test(flavor = "multi_thread")]
async fn only_a_conflict_is_reported_and_earns_a_lease() {
    let node = Node::standalone(json!({})).await;
    create_items(&node).await;
    node.post("/api/tx/begin?retry=yes", "").await.error("bad_request");

    let committed = begin(&node, None).await;
    run(&node, Some(&committed), INCREMENT).await.ok();
    commit(&node, &committed).await.ok();
    begin(&node, Some(&committed)).await;
    run(&node, None, "db.items.updateMany({}, {$inc: {n: 1}})").await.ok();
    assert_eq!(leases([&node], "granted").await, 0);
    assert_eq!(node.get("/api/contention").await.ok(), json!({"queries": [], "missingNodes": []}));

    begin_with_lease(&node).await;
    assert_eq!(leases([&node], "granted").await, 1);
    let entry = &node.get("/api/contention").await.ok()["queries"][0];
    let query = json!({"database": "shop", "collection": "items", "kind": "transaction", "shape": "{sku: ?}"});
    assert_eq!((&entry["query"], &entry["conflicts"]), (&query, &json!(1)));
    assert_eq!(node.get("/api/contention?db=other").await.ok()["queries"], json!([]));
}
