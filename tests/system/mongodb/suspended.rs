//! Cursors as suspended queries: their rows, their memory and their end.

use bson::{Document, doc};
use futures_util::future::join_all;
use serde_json::json;

use super::connect;
use super::wire::{Connection, Message, code, in_transaction, session_id};
use crate::common::{Cluster, LIMIT, Node, eventually, free_ports};

const CURSOR_MEMORY: &str = r#"jettra_query_memory_bytes{holder="cursors"}"#;
const QUERY_MEMORY: &str = r#"jettra_query_memory_bytes{holder="queries"}"#;
const SPILLED: &str = "jettra_query_spilled_bytes_total";
const POOL_BYTES: usize = 2 << 20;

async fn small_node() -> Node {
    Node::standalone(json!({ "MongoPort": free_ports(1), "QueryMemoryBytes": POOL_BYTES })).await
}

/// Inserts documents and returns them by ascending price.
async fn fill(connection: &mut Connection, count: i32) -> Vec<Document> {
    let item = |price: i32| doc! { "_id": price * 7 % count, "price": price, "pad": "x".repeat(500) };
    let documents: Vec<_> = (0..count).map(item).collect();
    connection.run("shop", doc! { "insert": "items", "documents": documents.clone() }).await.ok();
    documents
}

fn by_price() -> Document {
    doc! { "find": "items", "sort": { "price": 1 }, "batchSize": 10 }
}

fn get_more(cursor: i64, size: i32) -> Document {
    doc! { "getMore": cursor, "collection": "items", "batchSize": size }
}

fn index_on_price() -> Document {
    doc! { "createIndexes": "items", "indexes": [{ "key": { "price": 1 }, "name": "price_1" }] }
}

fn raise_prices(filter: Document) -> Document {
    doc! { "update": "items", "updates": [{ "q": filter, "u": { "$inc": { "price": 50 } }, "multi": true }] }
}

async fn read_all(
    connection: &mut Connection,
    (mut cursor, mut rows): (i64, Vec<Document>),
    size: i32,
) -> Vec<Document> {
    while cursor != 0 {
        let (next, batch) = connection.run("shop", get_more(cursor, size)).await.batch();
        assert!(next == 0 || batch.len() == size as usize);
        rows.extend(batch);
        cursor = next;
    }
    rows
}

async fn wait_for(node: &Node, gauge: &str, value: u64) {
    eventually(LIMIT, &format!("{gauge} is {value}"), async || match node.metric::<u64>(gauge).await? {
        actual if actual == value => Ok(()),
        actual => Err(actual.to_string()),
    })
    .await;
}

#[tokio::test(flavor = "multi_thread")]
async fn a_cursor_sorts_once_and_frees_its_memory_and_disk_space() {
    let node = small_node().await;
    let mut connection = connect(&node).await;
    let documents = fill(&mut connection, 1_000).await;
    let pipeline = [
        doc! { "$group": { "_id": "$price", "item": { "$first": "$$ROOT" } } },
        doc! { "$replaceWith": "$item" },
        doc! { "$sort": { "price": 1 } },
    ];
    for (query, size) in [(by_price(), 7), (doc! { "aggregate": "items", "pipeline": pipeline, "cursor": {} }, 300)] {
        let opened = connection.run("shop", query).await.batch();
        let spilled: u64 = node.metric(SPILLED).await.unwrap();
        assert!(read_all(&mut connection, opened, size).await == documents);
        // At most the rest of the result is written once more.
        assert!(node.metric::<u64>(SPILLED).await.unwrap() < spilled + 600_000);
    }
    for gauge in [CURSOR_MEMORY, QUERY_MEMORY, "jettra_query_spill_bytes", "jettra_cursors"] {
        wait_for(&node, gauge, 0).await;
    }
}

#[tokio::test(flavor = "multi_thread")]
async fn cursors_with_large_filters_stay_within_the_pool() {
    let node = small_node().await;
    let mut connection = connect(&node).await;
    let documents = fill(&mut connection, 30).await;
    let (mut query, mut opened) = (by_price(), Vec::new());
    query.insert("filter", doc! { "pad": { "$ne": "y".repeat(100_000) } });
    for _ in 0..40 {
        opened.push(connection.run("shop", query.clone()).await.batch());
    }
    assert!((1..POOL_BYTES).contains(&node.metric(CURSOR_MEMORY).await.unwrap()));
    assert!(node.metric::<u64>("jettra_query_spill_bytes").await.unwrap() > 0);
    for cursor in opened {
        assert!(read_all(&mut connection, cursor, 15).await == documents);
    }
}

#[tokio::test(flavor = "multi_thread")]
async fn more_aggregations_than_threads_and_memory_wait_and_succeed() {
    let node = small_node().await;
    fill(&mut connect(&node).await, 200).await;
    let aggregate = async |_| {
        let pipeline = [
            doc! { "$group": { "_id": null, "all": { "$push": "$pad" } } },
            doc! { "$project": { "n": { "$size": "$all" } } },
        ];
        connect(&node)
            .await
            .run("shop", doc! { "aggregate": "items", "pipeline": pipeline, "cursor": {} })
            .await
            .batch()
    };
    assert_eq!(join_all((0..100).map(aggregate)).await, vec![(0, vec![doc! { "_id": null, "n": 200 }]); 100]);
}

#[tokio::test(flavor = "multi_thread")]
async fn a_full_disk_fails_only_the_query_that_must_spill() {
    let mut node = small_node().await;
    fill(&mut connect(&node).await, 1_000).await;
    node.configure("DiskReserveBytes", 1_u64 << 40);
    node.restart().await;
    node.catch_up().await;
    let sort = json!([{ "$set": { "a": 1 } }, { "$sort": { "price": 1 } }]);
    node.post("/api/aggregate?db=shop&col=items", sort).await.error("storage_full");
    assert_eq!(node.get("/api/query?db=shop&col=items&sort=price:desc&limit=5").await.ok()[0]["price"], 999);
}

#[tokio::test(flavor = "multi_thread")]
async fn a_cursor_does_not_see_the_later_writes_of_its_transaction() {
    let node = Node::with_mongo_port().await;
    let (mut connection, session) = (connect(&node).await, session_id());
    fill(&mut connection, 200).await;
    let ranges =
        doc! { "find": "items", "filter": { "price": { "$gte": 0 } }, "sort": { "price": -1 }, "batchSize": 10 };
    let union = doc! { "aggregate": "items", "pipeline": [{ "$unionWith": { "coll": "items", "pipeline": [{ "$sort": { "price": 1 } }] } }], "cursor": { "batchSize": 10 } };
    for (number, query) in (1..).zip([by_price(), by_price(), ranges, union]) {
        let mut run =
            async |command, is_first| connection.run("shop", in_transaction(command, &session, number, is_first)).await;
        run(raise_prices(doc! { "price": { "$lt": 20 } }), true).await.ok();
        let mut results = Vec::new();
        for writes in [false, true] {
            let (mut cursor, mut rows) = run(query.clone(), false).await.batch();
            while cursor != 0 {
                if writes {
                    run(raise_prices(doc! { "_id": { "$mod": [2, 0] } }), false).await.ok();
                }
                let (next, batch) = run(get_more(cursor, 90), false).await.batch();
                rows.extend(batch);
                cursor = next;
            }
            results.push(rows);
        }
        assert!(results[0].len() >= 200 && results[0] == results[1], "{query}");
        connection.run("shop", index_on_price()).await.ok();
    }
}

#[tokio::test(flavor = "multi_thread")]
async fn a_commit_validates_the_range_that_an_open_cursor_has_read() {
    let node = Node::with_mongo_port().await;
    let (mut connection, session) = (connect(&node).await, session_id());
    fill(&mut connection, 30).await;
    for (number, phantom, expected) in [(1, 99.0, None), (2, 0.5, Some(code::WRITE_CONFLICT))] {
        let find = doc! { "find": "items", "batchSize": 2 };
        assert_ne!(connection.run("shop", in_transaction(find, &session, number, true)).await.batch().0, 0);
        connection
            .run("shop", in_transaction(doc! { "insert": "log", "documents": [{}] }, &session, number, false))
            .await
            .ok();
        connection.run("shop", doc! { "insert": "items", "documents": [{ "_id": phantom }] }).await.ok();
        let commit = in_transaction(doc! { "commitTransaction": 1 }, &session, number, false);
        assert_eq!(connection.run("admin", commit).await.code(), expected);
    }
}

#[tokio::test(flavor = "multi_thread")]
async fn cursors_end_with_their_transaction_or_session() {
    let node = Node::with_mongo_port().await;
    let (mut connection, session) = (connect(&node).await, session_id());
    fill(&mut connection, 3).await;
    let find = doc! { "find": "items", "batchSize": 1 };
    for _ in 0..1_100 {
        connection.run("shop", doc! { "find": "items", "batchSize": 1, "lsid": &session }).await.ok();
    }
    connection.run("shop", find.clone()).await.ok();
    connection.run("shop", in_transaction(find, &session, 1, true)).await.ok();
    wait_for(&node, "jettra_cursors", 1_102).await;
    connection.run("admin", in_transaction(doc! { "abortTransaction": 1 }, &session, 1, false)).await.ok();
    wait_for(&node, "jettra_cursors", 1_101).await;
    connection.run("admin", doc! { "endSessions": [session] }).await.ok();
    wait_for(&node, "jettra_cursors", 1).await;
}

#[tokio::test(flavor = "multi_thread")]
async fn a_query_ends_when_its_client_disconnects() {
    let node = Node::with_mongo_port().await;
    let mut connection = connect(&node).await;
    fill(&mut connection, 1).await;
    let multiply = [doc! { "$set": { "a": { "$range": [0, 100] } } }, doc! { "$unwind": "$a" }];
    let endless: Vec<_> = multiply.into_iter().cycle().take(16).chain([doc! { "$count": "n" }]).collect();
    let query = doc! { "aggregate": "items", "pipeline": endless, "cursor": {}, "maxTimeMS": 600_000 };
    connection.send(&Message::new("shop", query)).await.unwrap();
    wait_for(&node, "jettra_queries", 1).await;
    drop(connection);
    wait_for(&node, "jettra_queries", 0).await;
}

#[tokio::test(flavor = "multi_thread")]
async fn an_installed_snapshot_never_shortens_a_result() {
    let mut cluster = Cluster::start_with(3, json!({ "LogRetainEntries": 50, "LogRetainBytes": 1 << 20 })).await;
    let follower = cluster.followers().await[0];
    cluster.nodes[follower].configure("MongoPort", free_ports(1));
    cluster.nodes[follower].restart().await;
    let (other, follower) = (&cluster.nodes[(follower + 1) % 3], &cluster.nodes[follower]);
    follower.catch_up().await;
    let mut connection = connect(follower).await;
    let documents = fill(&mut connection, 300).await;
    connection.run("shop", index_on_price()).await.ok();
    let (cursor, first) = connection.run("shop", by_price()).await.batch();
    let rev = other.post("/api/doc?db=filler&col=c", "{}").await.ok()["rev"].as_u64().unwrap();
    let page = format!("/api/query?db=shop&col=items&sort=price&limit=250&at={rev}");
    let before = follower.get(&page).await.ok();
    let store = || std::fs::read(follower.dir().join("data/state/CURRENT")).unwrap();
    let old_store = store();

    follower.pause();
    let update = json!({ "command": "db.items.updateMany({_id: {$mod: [2, 0]}}, {$set: {price: -1}})" });
    eventually(LIMIT, "the update", async || other.post("/api/command?db=shop", &update).await.success()).await;
    let filler = json!({ "_id": "a", "pad": "x".repeat(100_000) });
    eventually(4 * LIMIT, "the log is purged", async || {
        other.post("/api/doc?db=filler&col=c", &filler).await.success()?;
        for node in cluster.nodes.iter().filter(|node| node.id != follower.id) {
            let first: u64 = node.metric("jettra_log_first_index").await?;
            (first > rev + 30).then_some(()).ok_or(first.to_string())?;
        }
        Ok(())
    })
    .await;
    follower.resume();
    eventually(LIMIT, "the snapshot is installed", async || {
        (store() != old_store).then_some(()).ok_or_else(String::new)
    })
    .await;
    follower.catch_up().await;

    let reply = connect(follower).await.run("shop", get_more(cursor, 1_000)).await;
    assert!(reply.code() == Some(code::CURSOR_NOT_FOUND) || [first, reply.batch().1].concat() == documents);
    assert_eq!(before.as_array().unwrap().len(), 250);
    follower.get(&page).await.error("compacted");
}
