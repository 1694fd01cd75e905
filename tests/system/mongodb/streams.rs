//! The events of change streams, and the times at which they start.

use bson::{Document, Timestamp, doc};
use serde_json::json;

use super::wire::{Connection, in_transaction, retryable, session_id};
use super::{connect, insert, update, watch};
use crate::common::{LIMIT, Node, eventually};

async fn events(connection: &mut Connection, stream: Document) -> Vec<Document> {
    connection.run("shop", stream).await.batch().1
}

fn operations(events: &[Document]) -> Vec<&str> {
    events.iter().map(|event| event.get_str("operationType").unwrap()).collect()
}

#[tokio::test(flavor = "multi_thread")]
async fn a_stream_that_starts_at_the_time_of_a_write_begins_with_that_write() {
    let node = Node::with_mongo_port().await;
    connect(&node).await.run("shop", doc! { "create": "items" }).await.ok();
    let writer = async |id: i32| {
        let (mut connection, session) = (connect(&node).await, session_id());
        let increment = doc! { "$inc": { "n": 1 } };
        let modify = doc! { "findAndModify": "items", "query": { "_id": id }, "update": &increment };
        let delete = doc! { "delete": "items", "deletes": [{ "q": { "_id": id }, "limit": 1 }] };
        for (number, write) in (1..).zip([insert(doc! { "_id": id }), update(id, increment), modify, delete]) {
            let write = retryable(write, &session, number);
            let time = connection.run("shop", write.clone()).await.ok().get_timestamp("operationTime").unwrap();
            let retry = connection.run("shop", write).await.ok();
            assert_eq!(retry.get_timestamp("operationTime").unwrap(), time);
            assert!(retry.get_document("$clusterTime").unwrap().get_timestamp("clusterTime").unwrap() >= time);

            let stream = watch(&mut connection, "items", doc! { "startAtOperationTime": time }).await;
            let first = events(&mut connection, stream).await.remove(0);
            assert_eq!(first.get_document("documentKey").unwrap(), &doc! { "_id": id });
            assert_eq!(first.get_timestamp("clusterTime").unwrap(), time);
        }
    };
    futures_util::future::join_all((0..6).map(writer)).await;
}

#[tokio::test(flavor = "multi_thread")]
async fn a_stream_that_lags_behind_a_busy_document_and_a_drop_loses_nothing() {
    let node = Node::with_mongo_port().await;
    let mut connection = connect(&node).await;
    connection.run("shop", doc! { "create": "items" }).await.ok();
    let stream = watch(&mut connection, "items", doc! {}).await;
    let first = doc! { "_id": 1, "n": 0, "pad": "x".repeat(1_000) };
    connection.run("shop", insert(first.clone())).await.ok();
    for _ in 0..101 {
        connection.run("shop", update(1, doc! { "$inc": { "n": 1 } })).await.ok();
    }
    let stats = connection.run("shop", doc! { "collStats": "items" }).await.ok();
    assert!((1_000..20_000).contains(&stats.get_i32("historySize").unwrap()), "{stats}");
    connection.run("shop", doc! { "drop": "items" }).await.ok();
    let mut all = Vec::new();
    for _ in 0..10 {
        if all.len() < 103 {
            all.extend(events(&mut connection, stream.clone()).await);
        }
    }
    assert_eq!(operations(&all)[..103], [&["insert"][..], &["update"; 101], &["drop"]].concat());
    assert_eq!(all[0].get_document("fullDocument").unwrap(), &first);
}

#[tokio::test(flavor = "multi_thread")]
async fn each_write_of_a_transaction_is_an_event_with_its_own_version() {
    let node = Node::with_mongo_port().await;
    let (mut connection, session) = (connect(&node).await, session_id());
    let unique = doc! { "key": { "n": 1 }, "name": "n", "unique": true };
    connection.run("shop", doc! { "createIndexes": "items", "indexes": [unique] }).await.ok();
    let stream = watch(&mut connection, "items", doc! { "fullDocument": "required" }).await;
    let writes = [
        insert(doc! { "_id": 1, "n": 0 }),
        update(1, doc! { "$inc": { "n": 1 } }),
        update(1, doc! { "n": 2 }),
        insert(doc! { "_id": 2, "n": 0 }),
        doc! { "delete": "items", "deletes": [{ "q": { "_id": 2 }, "limit": 1 }] },
    ];
    for (n, write) in writes.into_iter().enumerate() {
        connection.run("shop", in_transaction(write, &session, 1, n == 0)).await.ok();
    }
    connection.run("admin", in_transaction(doc! { "commitTransaction": 1 }, &session, 1, false)).await.ok();

    let all = events(&mut connection, stream).await;
    assert_eq!(operations(&all), ["insert", "update", "replace", "insert", "delete"]);
    let versions = all.iter().filter_map(|event| event.get_document("fullDocument").ok()?.get_i32("n").ok());
    assert_eq!(versions.collect::<Vec<_>>(), [0, 1, 2, 0]);
    let options = doc! { "fullDocument": "required", "resumeAfter": all[0].get("_id").unwrap() };
    let resumed = watch(&mut connection, "items", options).await;
    assert_eq!(events(&mut connection, resumed).await, all[1..]);
    assert_eq!(node.get("/api/query?db=shop&col=items").await.ok(), json!([{ "_id": 1, "n": 2 }]));
}

#[tokio::test(flavor = "multi_thread")]
async fn replacing_a_collection_is_a_rename_without_a_drop() {
    let node = Node::with_mongo_port().await;
    let mut connection = connect(&node).await;
    connection.run("shop", insert(doc! {})).await.ok();
    let out = doc! { "aggregate": "items", "pipeline": [{ "$out": "copy" }], "cursor": {} };
    let rename = doc! { "renameCollection": "shop.items", "to": "shop.copy", "dropTarget": true };
    for (db, command, expected) in [
        ("shop", out.clone(), &["insert", "rename"][..]),
        ("shop", out, &["insert", "rename"]),
        ("admin", rename, &["rename"]),
    ] {
        let (database, target) =
            (watch(&mut connection, 1, doc! {}).await, watch(&mut connection, "copy", doc! {}).await);
        connection.run(db, command).await.ok();
        assert_eq!(operations(&events(&mut connection, database).await), expected);
        let seen = events(&mut connection, target).await;
        assert_eq!(operations(&seen), ["rename", "invalidate"]);
        assert_eq!(seen[0].get_document("to").unwrap(), &doc! { "db": "shop", "coll": "copy" });
    }
}

#[tokio::test(flavor = "multi_thread")]
async fn dropping_a_database_drops_each_collection_first() {
    let node = Node::with_mongo_port().await;
    let mut connection = connect(&node).await;
    for name in ["Orders", "items"] {
        connection.run("shop", doc! { "create": name }).await.ok();
    }
    let (database, collection) =
        (watch(&mut connection, 1, doc! {}).await, watch(&mut connection, "items", doc! {}).await);
    connection.run("shop", doc! { "dropDatabase": 1 }).await.ok();
    assert_eq!(operations(&events(&mut connection, database).await), ["drop", "drop", "dropDatabase", "invalidate"]);
    assert_eq!(operations(&events(&mut connection, collection).await), ["drop", "invalidate"]);
}

#[tokio::test(flavor = "multi_thread")]
async fn a_stream_starts_at_a_wall_clock_time_or_a_time_of_0_2_also_after_a_restart() {
    let mut node = Node::with_mongo_port().await;
    let write =
        async || connect(&node).await.run("shop", insert(doc! {})).await.ok().get_timestamp("operationTime").unwrap();
    let first = write().await;
    let later = eventually(LIMIT, "a write falls into a later second", async || {
        Some(write().await).filter(|time| time.time > first.time).ok_or("the same second".to_owned())
    })
    .await;
    let last = write().await;
    for is_restarted in [false, true] {
        if is_restarted {
            node.stop_gracefully().await;
            node.start().await;
            node.catch_up().await;
        }
        let mut connection = connect(&node).await;
        for (start, expected) in [
            (Timestamp { time: first.time - 60, increment: 1 }, first),
            (Timestamp { increment: 0, ..later }, later),
            (Timestamp { time: 1, ..later }, later),
            (last, last),
        ] {
            let stream = watch(&mut connection, "items", doc! { "startAtOperationTime": start }).await;
            let event = events(&mut connection, stream).await.remove(0);
            assert_eq!(event.get_timestamp("clusterTime").unwrap(), expected, "{start}");
            assert_eq!(event.get_datetime("wallTime").unwrap().timestamp_millis() / 1000, i64::from(expected.time));
        }
    }
}
