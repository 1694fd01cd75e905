//! Change streams over all databases, and the sessions of transactions in events.

use bson::{Document, doc};
use jettra_client::{JettraClient, Watch, WatchOptions};
use serde_json::json;
use sha2::{Digest as _, Sha256};

use super::wire::{Connection, in_transaction, retryable, session_id};
use super::{PASSWORD, add_user, connect, connect_as, insert, node_with_password, update, watch};
use crate::common::{Cluster, LIMIT, Node, eventually};

/// Opens a stream over all databases, and returns the command that reads it.
async fn watch_all(connection: &mut Connection, mut options: Document, stages: &[Document]) -> Document {
    options.insert("allChangesForCluster", true);
    let pipeline = [&[doc! { "$changeStream": options }][..], stages].concat();
    let open = doc! { "aggregate": 1, "pipeline": pipeline, "cursor": { "batchSize": 0 } };
    doc! { "getMore": connection.run("admin", open).await.batch().0, "collection": "$cmd.aggregate" }
}

async fn take(connection: &mut Connection, stream: &Document, count: usize) -> Vec<Document> {
    let mut events = Vec::new();
    eventually(LIMIT, "all events arrive", async || {
        events.extend(connection.run("admin", stream.clone()).await.batch().1);
        if events.len() >= count { Ok(()) } else { Err(format!("{events:?}")) }
    })
    .await;
    events
}

fn summaries(events: &[Document]) -> Vec<String> {
    let summary = |event: &Document| {
        let db = event.get_document("ns").unwrap().get_str("db").unwrap();
        format!("{} {db}", event.get_str("operationType").unwrap())
    };
    events.iter().map(summary).collect()
}

/// The next documents that an HTTP stream reports.
async fn documents(watch: &mut Watch, count: usize) -> Vec<String> {
    let mut found = Vec::new();
    while found.len() < count {
        let change = tokio::time::timeout(LIMIT, watch.next()).await.unwrap().unwrap();
        found.extend(change.id.map(|id| format!("{} {id}", change.database)));
    }
    found
}

#[tokio::test(flavor = "multi_thread")]
async fn a_stream_over_all_databases_follows_drops_and_renames_and_resumes_on_any_node() {
    let cluster = Cluster::with_mongo_ports(3).await;
    let node = &cluster.nodes[0];
    let mut connection = connect(node).await;
    let stream = watch_all(&mut connection, doc! {}, &[]).await;

    for db in ["a", "admin", "b"] {
        connection.run(db, insert(doc! { "_id": 1 })).await.ok();
    }
    for _ in 0..2 {
        node.post("/api/doc?db=plain&col=items", r#"{"_id":"x","n":5000000000}"#).await.ok();
    }
    node.delete("/api/doc?db=plain&col=items&id=x").await.ok();
    connection.run("a", doc! { "dropDatabase": 1 }).await.ok();
    node.post("/api/dbs/rename", json!({ "oldName": "b", "newName": "a" })).await.ok();
    connection.run("a", update(1, doc! { "$set": { "n": 1 } })).await.ok();

    let events = take(&mut connection, &stream, 9).await;
    assert_eq!(
        summaries(&events).join(", "),
        "insert a, insert b, insert plain, replace plain, delete plain, drop a, dropDatabase a, rename b, update a"
    );
    assert_eq!(events[2].get_document("fullDocument").unwrap(), &doc! { "_id": "x", "n": 5_000_000_000_i64 });
    assert_eq!(events[7].get_document("to").unwrap(), &doc! { "db": "a", "coll": "items" });

    for (n, event) in events[..8].iter().enumerate() {
        let mut other = connect(&cluster.nodes[n % 3]).await;
        let resumed = watch_all(&mut other, doc! { "resumeAfter": event.get_document("_id").unwrap() }, &[]).await;
        assert_eq!(take(&mut other, &resumed, 8 - n).await, events[n + 1..]);
    }

    let stage = doc! { "$changeStream": { "allChangesForCluster": true } };
    connection.run("a", doc! { "aggregate": 1, "pipeline": [stage], "cursor": {} }).await.error(72);
}

#[tokio::test(flavor = "multi_thread")]
async fn a_stream_over_all_databases_has_only_those_that_its_user_may_read() {
    let node = node_with_password().await;
    let mut admin = connect_as(&node, "admin").await;
    let start = admin.run("shop", insert(doc! { "_id": "earlier owner" })).await.ok();
    admin.run("shop", doc! { "dropDatabase": 1 }).await.ok();
    admin.run("shop", insert(doc! { "_id": "first" })).await.ok();
    add_user(&node, "eva", "reader", "shop").await;

    let client = JettraClient::builder().url(node.url()).credentials("eva", PASSWORD).build().unwrap();
    let mut live = client.watch_all(&WatchOptions::new()).await.unwrap();
    for db in ["secret", "shop"] {
        admin.run(db, doc! { "create": "audited" }).await.ok();
        admin.run(db, insert(doc! { "_id": "second" })).await.ok();
    }
    assert_eq!(documents(&mut live, 1).await, ["shop second"]);
    let mut late = client.watch_all(&WatchOptions::new().after("0".parse().unwrap())).await.unwrap();
    assert_eq!(documents(&mut late, 2).await, ["shop first", "shop second"]);

    let mut eva = connect_as(&node, "eva").await;
    let options = doc! { "startAtOperationTime": start.get_timestamp("operationTime").unwrap() };
    let stream = watch_all(&mut eva, options, &[]).await;
    assert_eq!(summaries(&take(&mut eva, &stream, 2).await), ["insert shop", "insert shop"]);

    node.put("/api/users?id=eva", json!({ "allowed_dbs": ["other"] })).await.ok();
    for db in ["shop", "other"] {
        admin.run(db, insert(doc! { "_id": "third" })).await.ok();
    }
    assert_eq!(summaries(&take(&mut eva, &stream, 1).await), ["insert other"]);
    assert_eq!(documents(&mut live, 1).await, ["other third"]);

    // A grant takes effect without a reconnect.
    node.put("/api/users?id=eva", json!({ "grant": [{ "role": "read", "db": "granted" }] })).await.ok();
    admin.run("granted", insert(doc! { "_id": "fourth" })).await.ok();
    admin.run("granted", doc! { "dropDatabase": 1 }).await.ok();
    let events = take(&mut eva, &stream, 3).await;
    assert_eq!(summaries(&events), ["insert granted", "drop granted", "dropDatabase granted"]);
    assert_eq!(documents(&mut live, 1).await, ["granted fourth"]);
}

#[tokio::test(flavor = "multi_thread")]
async fn the_events_of_a_transaction_have_its_session_and_number_in_every_stream() {
    let node = node_with_password().await;
    node.post("/api/doc?db=plain&col=items", "{}").await.ok();
    let mut connection = connect_as(&node, "admin").await;
    let debezium = [
        doc! { "$replaceRoot": { "newRoot": { "namespace": { "$concat": ["$ns.db", ".", "$ns.coll"] }, "event": "$$ROOT" } } },
        doc! { "$match": { "$and": [{ "event.operationType": { "$in": ["insert", "update", "replace", "delete"] } }] } },
        doc! { "$replaceRoot": { "newRoot": "$event" } },
    ];
    let streams = [
        (watch_all(&mut connection, doc! { "fullDocument": "updateLookup" }, &debezium).await, 4),
        (watch(&mut connection, 1, doc! {}).await, 3),
        (watch(&mut connection, "items", doc! {}).await, 3),
    ];

    let session = session_id();
    let writes = [
        ("shop", insert(doc! { "_id": 1 })),
        ("plain", insert(doc! { "_id": "x" })),
        ("shop", update(1, doc! { "$inc": { "n": 1 } })),
        ("shop", doc! { "delete": "items", "deletes": [{ "q": { "_id": 1 }, "limit": 1 }] }),
        ("admin", doc! { "commitTransaction": 1 }),
    ];
    for (n, (db, write)) in writes.into_iter().enumerate() {
        connection.run(db, in_transaction(write, &session, 7, n == 0)).await.ok();
    }
    connection.run("shop", retryable(insert(doc! { "_id": 2 }), &session, 8)).await.ok();

    for (stream, count) in streams {
        let events = take(&mut connection, &stream, count + 1).await;
        for event in &events[..count] {
            let lsid = event.get_document("lsid").unwrap();
            assert_eq!(lsid.get("id"), session.get("id"));
            assert_eq!(lsid.get_binary_generic("uid").unwrap(), &Sha256::digest("admin@admin").to_vec());
            assert_eq!(event.get_i64("txnNumber").unwrap(), 7);
        }
        assert!(!events[count].contains_key("lsid") && !events[count].contains_key("txnNumber"));
    }
}

#[tokio::test(flavor = "multi_thread")]
async fn a_missing_pre_image_fails_only_the_streams_that_select_its_event() {
    let node = Node::with_mongo_port().await;
    let mut connection = connect(&node).await;
    let required = doc! { "fullDocumentBeforeChange": "required" };
    let selective = watch_all(&mut connection, required.clone(), &[doc! { "$match": { "ns.db": "shop" } }]).await;
    let by_image = watch_all(&mut connection, required.clone(), &[doc! { "$match": { "fullDocument.n": 9 } }]).await;
    let complete = watch_all(&mut connection, required, &[]).await;

    connection.run("other", insert(doc! { "_id": 1 })).await.ok();
    connection.run("other", update(1, doc! { "n": 1 })).await.ok();
    connection.run("shop", insert(doc! { "_id": 1 })).await.ok();

    assert_eq!(summaries(&take(&mut connection, &selective, 1).await), ["insert shop"]);
    assert_eq!(summaries(&take(&mut connection, &complete, 1).await), ["insert other"]);
    for stream in [complete, by_image] {
        connection.run("admin", stream).await.error(47);
    }
}
