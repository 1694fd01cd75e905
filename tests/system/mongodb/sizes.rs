//! Documents and replies are measured as BSON. Most tests lower the limits, to stay fast.

use bson::spec::BinarySubtype;
use bson::{Binary, Bson, Document, doc};
use serde_json::json;

use super::wire::{Connection, code, in_transaction, retryable, session_id};
use super::{connect, contents, insert, update, watch};
use crate::common::{Cluster, LIMIT, Node, eventually, free_ports, member_config, run_to_end};

const SMALL_LIMIT: usize = 256 << 10;

async fn small_node() -> (Node, Connection) {
    let node = Node::standalone(json!({ "MongoPort": free_ports(1), "MaxBodyBytes": SMALL_LIMIT })).await;
    node.put("/api/cluster/settings", json!({ "maxDocumentBytes": SMALL_LIMIT })).await.ok();
    node.post("/api/dbs", json!({ "name": "shop", "model": "bson" })).await.ok();
    node.post("/api/dbs", json!({ "name": "plain" })).await.ok();
    let connection = connect(&node).await;
    (node, connection)
}

fn size(document: &Document) -> usize {
    document.to_vec().unwrap().len()
}

/// Adds binary data to a document until it has exactly `bytes` bytes.
fn padded(mut document: Document, bytes: usize) -> Document {
    let binary = |length| Binary { subtype: BinarySubtype::Generic, bytes: vec![7; length] };
    document.insert("data", binary(0));
    document.insert("data", binary(bytes - size(&document)));
    document
}

/// Reads `count` rows of a cursor, and checks that each reply fits the announced size of a message.
async fn read(connection: &mut Connection, mut command: Document, count: usize) -> Vec<Document> {
    let limit = connection.run("admin", doc! { "hello": 1 }).await.ok().get_i32("maxMessageSizeBytes").unwrap();
    let mut rows = Vec::new();
    while rows.len() < count {
        let reply = connection.run("shop", command).await;
        assert!(size(&reply.body) + 21 <= limit as usize, "a reply has {} bytes", size(&reply.body));
        let (cursor, batch) = reply.batch();
        assert!(!batch.is_empty());
        rows.extend(batch);
        command = doc! { "getMore": cursor, "collection": "items" };
    }
    rows
}

#[tokio::test(flavor = "multi_thread")]
async fn every_reply_fits_into_a_message() {
    let (_node, mut connection) = small_node().await;
    let stream = watch(&mut connection, "items", doc! {}).await;
    let documents: Vec<_> =
        (0..4).map(|id| doc! { "_id": id, "a": { "list": vec![id; 9_000 + 4_000 * id as usize] } }).collect();
    for document in &documents {
        connection.run("shop", insert(document.clone())).await.ok();
    }
    for command in [doc! { "find": "items" }, doc! { "aggregate": "items", "pipeline": [], "cursor": {} }] {
        assert!(read(&mut connection, command, 4).await == documents);
    }
    let events = read(&mut connection, stream, 4).await;
    assert!(events.iter().map(|event| event.get_document("fullDocument").unwrap()).eq(&documents));

    connection.run("shop", doc! { "distinct": "items", "key": "a" }).await.error(code::TOO_LARGE);
    let group = doc! { "$group": { "_id": 0, "all": { "$push": "$a" } } };
    connection
        .run("shop", doc! { "aggregate": "items", "pipeline": [group], "cursor": {} })
        .await
        .error(code::TOO_LARGE);

    let invalid = vec![doc! { "_id": [] }; 2_500];
    let reply = connection.run("shop", doc! { "insert": "items", "documents": invalid, "ordered": false }).await.body;
    assert!(reply.get_array("writeErrors").unwrap().len() == 2_500 && size(&reply) < SMALL_LIMIT);
}

#[tokio::test(flavor = "multi_thread")]
async fn a_single_batch_is_filled_up_to_the_size_of_a_reply() {
    let node = Node::with_mongo_port().await;
    let mut connection = connect(&node).await;
    for id in 0..3 {
        connection.run("shop", insert(doc! { "_id": id, "text": "x".repeat(600_000) })).await.ok();
    }
    let (cursor, rows) = connection.run("shop", doc! { "find": "items", "singleBatch": true }).await.batch();
    assert_eq!((cursor, rows.len()), (0, 3));
}

#[tokio::test(flavor = "multi_thread")]
async fn a_driver_writes_documents_up_to_the_announced_size_and_no_larger() {
    let (node, mut connection) = small_node().await;
    let largest =
        |n: i32| padded(doc! { "_id": 1, "n": n, "list": [Bson::Null, true, 1.5, 2_i64, "\"é"] }, SMALL_LIMIT);
    connection.run("shop", insert(padded(doc! { "_id": 1 }, SMALL_LIMIT + 1))).await.error(code::TOO_LARGE);
    connection.run("shop", insert(largest(0))).await.ok();
    connection.run("shop", update(1, largest(1))).await.ok();
    connection.run("shop", update(1, doc! { "$inc": { "n": 1 } })).await.ok();
    connection.run("shop", update(1, doc! { "$set": { "n": 1_i64 } })).await.error(code::TOO_LARGE);
    assert!(contents(&mut connection, "shop", "items").await == [largest(2)]);
    node.patch("/api/doc?db=shop&col=items&id=1", json!({ "n": 3 })).await.ok();

    // A step of an update of many ends before a document that does not fit into it.
    connection.run("shop", insert(doc! { "_id": 0 })).await.ok();
    let all = doc! { "update": "items", "updates": [{ "q": {}, "u": { "$inc": { "n": 1 } }, "multi": true }] };
    connection.run("shop", all).await.ok();
    assert!(contents(&mut connection, "shop", "items").await == [doc! { "_id": 0, "n": 1 }, largest(4)]);

    // As text, these results are far below the limit.
    for db in ["shop", "plain"] {
        connection.run(db, insert(doc! { "_id": "z", "a": vec![0; 24_800] })).await.ok();
        let push = update("z", doc! { "$push": { "a": { "$each": vec![0; 50] } } });
        let copy = update("z", vec![doc! { "$set": { "b": "$a" } }]);
        for command in [in_transaction(push.clone(), &session_id(), 1, true), push, copy] {
            connection.run(db, command).await.error(code::TOO_LARGE);
        }
    }
}

#[tokio::test(flavor = "multi_thread")]
async fn a_stored_document_that_bson_cannot_hold_is_named_and_can_be_repaired() {
    let (node, mut connection) = small_node().await;
    let stream = watch(&mut connection, "items", doc! {}).await;
    connection.run("shop", insert(doc! { "_id": "a" })).await.ok();
    for (db, value, error) in
        [("shop", json!(vec![0; 40_000]), code::TOO_LARGE), ("plain", json!({ "x\0": 1 }), code::BAD_VALUE)]
    {
        let stored = json!({ "_id": "odd", "n": 0, "value": value });
        node.post(&format!("/api/doc?db={db}&col=items"), &stored).await.ok();
        assert_eq!(node.get(&format!("/api/doc?db={db}&col=items&id=odd")).await.ok(), stored);
        assert!(connection.run(db, doc! { "find": "items" }).await.error(error).contains(r#"_id "odd""#));
        connection.run(db, doc! { "find": "items", "projection": { "n": 1 } }).await.ok();

        let mut modify = doc! { "findAndModify": "items", "query": { "_id": "odd" }, "update": { "$inc": { "n": 1 } } };
        connection.run(db, modify.clone()).await.error(error);
        modify.insert("fields", doc! { "n": 1 });
        connection.run(db, modify).await.ok();
        connection.run(db, update("odd", doc! { "$unset": { "value": 1 } })).await.ok();
        assert_eq!(contents(&mut connection, db, "items").await.last(), Some(&doc! { "_id": "odd", "n": 1 }));
    }
    assert_eq!(connection.run("shop", stream.clone()).await.batch().1.len(), 1);
    connection.run("shop", stream).await.error(code::TOO_LARGE);
}

#[tokio::test(flavor = "multi_thread")]
async fn no_write_stores_a_field_name_with_a_zero_byte_in_a_bson_database() {
    let (node, mut connection) = small_node().await;
    let stored = doc! { "_id": "a", "text": "\0", "\\u0000": 1 };
    for db in ["shop", "plain"] {
        connection.run(db, insert(stored.clone())).await.ok();
        for command in [
            update("a", doc! { "$rename": { "text": "x\0" } }),
            update("a", vec![doc! { "$set": { "o": { "$arrayToObject": [[["$text", 1]]] } } }]),
            update("a", vec![doc! { "$set": { "o": { "$setField": { "field": "x\0", "input": {}, "value": 1 } } } }]),
        ] {
            assert!(connection.run(db, command).await.error(code::BAD_VALUE).contains("zero byte"));
        }
    }
    let bad = json!({ "list": [{ "x\0": null }] });
    let command = async |text: &str| node.post("/api/command?db=shop", json!({ "command": text })).await;
    for answer in [
        node.post("/api/doc?db=shop&col=items", &bad).await,
        node.patch("/api/doc?db=shop&col=items&id=a", &bad).await,
        node.post("/api/import?db=shop&col=items&format=ndjson", &bad).await,
        command(&format!("db.items.insertOne({bad})")).await,
        command(&format!("db.items.updateOne({{_id: 'a'}}, {{$set: {bad}}})")).await,
        command(r#"db.items.updateOne({_id: 'b', "x\u0000": 1}, {$set: {n: 1}}, {upsert: true})"#).await,
        command("UPDATE items SET \"x\0\" = 1 WHERE _id = 'a'").await,
    ] {
        assert!(matches!(answer.status, 400 | 422) && answer.body.contains("zero byte"), "{}", answer.summary());
    }
    node.patch("/api/doc?db=shop&col=items&id=a", json!({ "x\0": null })).await.ok();
    assert_eq!(contents(&mut connection, "shop", "items").await, [stored]);
}

#[tokio::test(flavor = "multi_thread")]
async fn only_a_bson_database_stores_text_beyond_the_limit_if_its_bson_fits() {
    let node = Node::standalone(json!({})).await;
    node.put("/api/cluster/settings", json!({ "maxDocumentBytes": 1_024 })).await.ok();
    node.post("/api/dbs", json!({ "name": "b", "model": "bson" })).await.ok();
    let quotes = json!({ "text": "\"".repeat(900) });
    node.post("/api/doc?db=b&col=c", &quotes).await.ok();
    node.post("/api/doc?db=shop&col=c", &quotes).await.error("too_large");
}

/// Writes a document through a follower in each way, and copies it with a snapshot and with a backup.
async fn replicate_and_restore(mut document: Document, max_body_bytes: usize) {
    let config = |number: usize| {
        let mut config = member_config(&format!("node{number}"), number == 1);
        let settings = json!({
            "MongoPort": free_ports(1), "MaxBodyBytes": max_body_bytes, "MaxInFlightBytes": max_body_bytes,
            "LogRetainBytes": 1 << 20, "LogRetainEntries": 1, "RequestTimeoutMs": 300_000,
        });
        config.as_object_mut().unwrap().extend(settings.as_object().unwrap().clone());
        config
    };
    let mut cluster = Cluster::unregistered(|number| (number <= 3).then(|| config(number))).await;
    for node in &mut cluster.nodes {
        node.start().await;
    }
    // Read replicas, so that the first node stays the leader however slow the build is.
    let (leader, follower, late) = (&cluster.nodes[0], &cluster.nodes[1], &cluster.nodes[2]);
    let slow = async |path: &str, body: serde_json::Value| {
        leader.send(leader.request("POST", path).body(body.to_string()).timeout(20 * LIMIT)).await.ok()
    };
    leader.catch_up().await;
    slow("/api/cluster/register", json!({ "url": follower.peer_url(), "voter": false })).await;
    follower.catch_up().await;

    let (mut connection, session) = (connect(follower).await, session_id());
    connection.run("shop", in_transaction(insert(document.clone()), &session, 1, true)).await.ok();
    connection.run("admin", in_transaction(doc! { "commitTransaction": 1 }, &session, 1, false)).await.ok();
    // This command has two versions of the document, and its stored result has one.
    let modify = doc! { "findAndModify": "items", "update": [{ "$set": { "n": 1 } }] };
    let modified = connection.run("shop", retryable(modify, &session, 2)).await.ok();
    assert!(modified.get_document("value").unwrap() == &document);
    document.insert("n", 1);
    let has_document =
        async |node: &Node, db| contents(&mut connect(node).await, db, "items").await == [document.clone()];

    let index = u64::from(modified.get_timestamp("operationTime").unwrap().increment);
    eventually(10 * LIMIT, "the log is purged", async || {
        leader
            .try_post("/api/doc?db=filler&col=c", json!({ "_id": "f", "text": "x".repeat(100_000) }))
            .await?
            .success()?;
        let first: u64 = leader.metric("jettra_log_first_index").await?;
        if first > index { Ok(()) } else { Err(format!("the log begins at {first}")) }
    })
    .await;
    slow("/api/cluster/register", json!({ "url": late.peer_url(), "voter": false })).await;
    eventually(10 * LIMIT, "the snapshot is installed", async || late.try_get("/api/dbs").await?.success()).await;
    assert!(has_document(late, "shop").await);

    let file = slow("/api/backup", json!({})).await["file"].take();
    slow("/api/restore", json!({ "file": file, "from": "shop", "db": "copy" })).await;
    assert!(has_document(leader, "copy").await);
    let (root, file) = (tempfile::tempdir().unwrap(), leader.dir().join("data/backups").join(file.as_str().unwrap()));
    let mut restored = Node::new(root.path(), "restored", json!({ "MongoPort": free_ports(1) }));
    let output = run_to_end(restored.dir(), &["restore", file.to_str().unwrap(), "--data-dir", "data"]).await;
    assert!(output.status.success(), "{output:?}");
    restored.start().await;
    restored.catch_up().await;
    assert!(has_document(&restored, "shop").await);
}

#[tokio::test(flavor = "multi_thread")]
async fn a_document_with_longer_text_is_forwarded_replicated_and_restored() {
    replicate_and_restore(padded(doc! { "_id": 1, "n": 0 }, SMALL_LIMIT), SMALL_LIMIT).await;
}

#[tokio::test(flavor = "multi_thread")]
#[ignore = "soak: copies 48 MiB many times"]
async fn soak_the_largest_document_is_forwarded_replicated_and_restored() {
    // Within 200 bytes of both limits: a quote takes two bytes of text, and U+0001 six.
    let text = "\"\"\"\u{1}".repeat((4 << 20) - 16);
    replicate_and_restore(doc! { "_id": 1, "n": 0, "text": text }, 16 << 20).await;
}
