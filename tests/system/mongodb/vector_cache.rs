//! The vector cache of a running node: concurrent searches, transactions, restores and snapshots.

use bson::{Document, doc};
use futures_util::future::join_all;
use serde_json::json;

use super::wire::{Connection, code, in_transaction, session_id};
use super::{connect, insert, update};
use crate::common::{Cluster, LIMIT, Node, eventually, free_ports, incompressible_text};

const LOADED: &str = r#"jettra_vector_cache_reads_total{reason="load"}"#;
const CACHED_SEARCHES: &str = r#"jettra_vector_searches_total{cached="all"}"#;

/// Document `n` lies at `n` on a line.
async fn fill(connection: &mut Connection, count: i32) {
    let documents: Vec<_> = (0..count).map(|n| doc! { "_id": n, "odd": n % 2, "v": [n, 0] }).collect();
    connection.run("shop", doc! { "insert": "items", "documents": documents }).await.ok();

    let field = doc! { "type": "vector", "path": "v", "numDimensions": 2, "similarity": "euclidean" };
    let index = doc! { "name": "v", "type": "vectorSearch", "definition": { "fields": [field] } };
    connection.run("shop", doc! { "createSearchIndexes": "items", "indexes": [index] }).await.ok();
}

/// Finds the three nearest even documents.
fn search(at: i32) -> Document {
    let stage = doc! { "index": "v", "path": "v", "queryVector": [at, 0], "limit": 3, "filter": { "odd": 0 } };
    doc! { "aggregate": "items", "pipeline": [{ "$vectorSearch": stage }], "cursor": {} }
}

fn move_to(id: i32, at: i32) -> Document {
    update(id, doc! { "$set": { "v": [at, 0] } })
}

fn delete(id: i32) -> Document {
    doc! { "delete": "items", "deletes": [{ "q": { "_id": id }, "limit": 1 }] }
}

async fn ids(connection: &mut Connection, command: Document) -> Vec<i32> {
    connection.run("shop", command).await.batch().1.iter().map(|found| found.get_i32("_id").unwrap()).collect()
}

async fn wait_for_figure(node: &Node, name: &str, expected: u64) {
    eventually(LIMIT, name, async || match node.metric::<u64>(name).await? {
        figure if figure == expected => Ok(()),
        figure => Err(figure.to_string()),
    })
    .await;
}

#[tokio::test]
async fn concurrent_searches_load_the_vector_cache_once_and_see_their_writes() {
    let mut node = Node::with_mongo_port().await;
    let mut connection = connect(&node).await;
    fill(&mut connection, 5_000).await;

    let client = async |at: i32| {
        let mut connection = connect(&node).await;
        assert_eq!(ids(&mut connection, search(at)).await, [at, at - 2, at + 2]);
        connection.run("shop", move_to(at + 50, at)).await.ok();
        assert_eq!(ids(&mut connection, search(at)).await, [at, at + 50, at - 2]);
        connection.run("shop", delete(at)).await.ok();
        assert_eq!(ids(&mut connection, search(at)).await, [at + 50, at - 2, at + 2]);
    };
    join_all((1..=32).map(|n| client(150 * n))).await;
    assert_eq!(node.metric(LOADED).await, Ok(5_000));
    assert_eq!(node.metric(CACHED_SEARCHES).await, Ok(96));

    let report = connection.run("shop", doc! { "explain": search(0), "verbosity": "executionStats" }).await.ok();
    assert!(report.to_string().contains(r#""cachedVectorsExamined": 4968"#), "{report}");

    // No search is needed to fill the cache or to free it.
    node.restart().await;
    node.catch_up().await;
    eventually(LIMIT, "the cache is loaded", async || node.metric::<u64>(LOADED).await).await;
    connect(&node).await.run("shop", doc! { "drop": "items" }).await.ok();
    wait_for_figure(&node, "jettra_vector_cache_bytes", 0).await;
}

#[tokio::test]
async fn a_cached_vector_search_in_a_transaction_is_serializable() {
    let node = Node::with_mongo_port().await;
    let mut connection = connect(&node).await;
    fill(&mut connection, 1_200).await;

    // Each case has its own part of the line.
    let cases = [
        (100, move_to(151, 100), false),
        (200, delete(250), false),
        (300, move_to(350, 300), true),
        (400, delete(402), true),
        (500, insert(doc! { "_id": -1, "odd": 0, "v": [500, 0] }), true),
    ];
    for (at, concurrent, conflicts) in cases {
        let session = session_id();
        let within = |command| in_transaction(command, &session, 1, false);
        connection.run("shop", in_transaction(move_to(at + 20, at), &session, 1, true)).await.ok();
        connection.run("shop", within(delete(at - 2))).await.ok();
        // This read covers the filter of the search, but not the vector.
        let find = doc! { "find": "items", "filter": { "_id": 350 }, "projection": { "odd": 1 } };
        connection.run("shop", within(find)).await.ok();

        // The search outside moves the cache past the transaction's snapshot.
        connection.run("shop", concurrent).await.ok();
        assert!(!ids(&mut connection, search(at)).await.contains(&(at + 20)));
        assert_eq!(ids(&mut connection, within(search(at))).await, [at, at + 20, at + 2]);

        let commit = connection.run("admin", within(doc! { "commitTransaction": 1 })).await;
        assert_eq!(commit.code(), conflicts.then_some(code::WRITE_CONFLICT), "at {at}: {commit}");
    }
    assert_eq!(node.metric(CACHED_SEARCHES).await, Ok(10));
}

#[tokio::test]
async fn the_vector_cache_follows_a_restore_and_serves_sql() {
    let node = Node::with_mongo_port().await;
    let mut connection = connect(&node).await;
    fill(&mut connection, 200).await;
    let file = node.post("/api/backup?db=shop", "").await.ok()["file"].take();

    connection.run("shop", move_to(0, 190)).await.ok();
    assert_eq!(ids(&mut connection, search(0)).await, [2, 4, 6]);
    node.post("/api/restore", json!({ "file": file, "db": "shop" })).await.ok();
    assert_eq!(ids(&mut connection, search(0)).await, [0, 2, 4]);

    let command = "SELECT _id FROM items WHERE _id % 7 = 3 ORDER BY L2_DISTANCE(v, '[0, 0]') LIMIT 2 OFFSET 1";
    let rows = node.post("/api/command?db=shop", json!({ "command": command })).await.ok();
    assert_eq!(rows, json!([{ "_id": 10 }, { "_id": 17 }]));
    assert_eq!(node.metric(CACHED_SEARCHES).await, Ok(3));
}

#[tokio::test(flavor = "multi_thread")]
async fn the_vector_cache_follows_an_installed_snapshot() {
    let settings = || json!({ "MongoPort": free_ports(1), "LogRetainEntries": 50, "LogRetainBytes": 1 << 20 });
    let cluster = Cluster::start_each_with(3, settings).await;
    let leader = &cluster.nodes[cluster.leader().await];
    let follower = &cluster.nodes[cluster.followers().await[0]];
    let mut connection = connect(leader).await;
    fill(&mut connection, 200).await;
    assert_eq!(ids(&mut connect(follower).await, search(0)).await, [0, 2, 4]);

    follower.pause();
    // The follower's socket may still take the first few entries.
    let missed = leader.metric::<u64>("jettra_raft_last_index").await.unwrap() + 200;
    eventually(3 * LIMIT, "the leader has purged the missed entries", async || {
        let filler = |n| leader.post("/api/doc?db=other&col=c", json!({ "text": incompressible_text(2_000, n) }));
        join_all((0..50).map(filler)).await;
        let first: u64 = leader.metric("jettra_log_first_index").await?;
        if first > missed { Ok(()) } else { Err(first.to_string()) }
    })
    .await;
    connection.run("shop", move_to(100, 1)).await.ok();
    follower.resume();

    wait_for_figure(follower, LOADED, 400).await;
    follower.catch_up().await;
    assert_eq!(ids(&mut connect(follower).await, search(0)).await, [0, 100, 2]);
    assert_eq!(follower.metric(CACHED_SEARCHES).await, Ok(2));
}

#[tokio::test]
async fn a_search_finds_no_erased_document_and_all_others() {
    let node = Node::with_mongo_port().await;
    let mut connection = connect(&node).await;
    fill(&mut connection, 100).await;
    assert_eq!(ids(&mut connection, search(50)).await, [50, 48, 52]);

    node.post("/api/history/erase?db=shop&col=items", json!({"ids": ["50"]})).await.ok();
    assert_eq!(ids(&mut connection, search(50)).await, [48, 52, 46]);
    connection.run("shop", insert(doc! { "_id": 50, "odd": 0, "v": [1_000, 0] })).await.ok();
    assert_eq!(ids(&mut connection, search(50)).await, [48, 52, 46]);
    assert_eq!(ids(&mut connection, search(1_000)).await, [50, 98, 96]);
}
