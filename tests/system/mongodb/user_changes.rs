//! Requests that are running when their user is changed or deleted.

use bson::{Timestamp, doc};
use serde_json::json;

use super::wire::{Connection, Message, code, retryable, session_id};
use super::{add_user, connect_as, node_with_password};
use crate::common::Node;

async fn shop() -> Node {
    let node = node_with_password().await;
    node.post("/api/dbs", json!({ "name": "shop", "model": "bson" })).await.ok();
    add_user(&node, "eva", "writereader", "shop").await;
    node
}

/// A connection whose `getMore` waits for a change. Of two that use one cursor, the later one is rejected at once.
async fn waiting_stream(node: &Node) -> Connection {
    let (mut first, mut second) = (connect_as(node, "eva").await, connect_as(node, "eva").await);
    let watch = doc! { "aggregate": "items", "pipeline": [{ "$changeStream": {} }], "cursor": {} };
    let (cursor, _) = first.run("shop", watch).await.batch();
    let more = Message::new("shop", doc! { "getMore": cursor, "collection": "items", "maxTimeMS": 30_000 });
    first.send(&more).await.unwrap();
    second.send(&more).await.unwrap();
    let (rejection, is_first) = tokio::select! {
        reply = first.receive() => (reply.unwrap(), true),
        reply = second.receive() => (reply.unwrap(), false),
    };
    assert!(rejection.to_string().contains("in use"), "{rejection}");
    if is_first { second } else { first }
}

#[tokio::test(flavor = "multi_thread")]
async fn a_waiting_read_returns_nothing_that_is_written_after_its_user_is_deleted() {
    let node = shop().await;
    let applied = node.get("/api/dbs").await.number("x-jettra-index");
    let later = Timestamp { time: 1, increment: u32::try_from(applied).unwrap() + 10 };
    let find = doc! {
        "find": "items", "filter": { "_id": "a" }, "maxTimeMS": 60_000,
        "$readPreference": { "mode": "nearest" }, "readConcern": { "afterClusterTime": later },
    };
    let mut reader = connect_as(&node, "eva").await;
    reader.send(&Message::new("shop", find)).await.unwrap();
    let mut stream = waiting_stream(&node).await;

    node.delete("/api/users?id=eva").await.ok();
    for n in 0..10 {
        node.post("/api/doc?db=shop&col=items", json!({ "_id": "a", "n": n })).await.ok();
    }
    stream.receive().await.unwrap().error(code::UNAUTHORIZED);
    reader.receive().await.unwrap().error(code::UNAUTHORIZED);
}

#[tokio::test(flavor = "multi_thread")]
async fn a_request_that_a_grant_interrupts_can_be_retried() {
    const UPDATES: i32 = 100;
    let node = shop().await;
    let (mut stream, mut writer) = (waiting_stream(&node).await, connect_as(&node, "eva").await);
    let increments = vec![doc! { "q": { "_id": "a" }, "u": { "$inc": { "n": 1 } }, "upsert": true }; UPDATES as usize];
    let update = retryable(doc! { "update": "counters", "updates": increments }, &session_id(), 1);
    writer.send(&Message::new("shop", update.clone())).await.unwrap();
    node.put("/api/users?id=eva", json!({ "allowed_dbs": ["shop", "stock"] })).await.ok();

    let reply = writer.receive().await.unwrap();
    assert!(reply.is_ok() || reply.has_label("RetryableWriteError"), "{reply}");
    writer.run("shop", update).await.ok();
    assert_eq!(writer.run("shop", doc! { "find": "counters" }).await.batch().1, [doc! { "_id": "a", "n": UPDATES }]);
    let reply = stream.receive().await.unwrap();
    assert!(reply.has_label("ResumableChangeStreamError"), "{reply}");
}
