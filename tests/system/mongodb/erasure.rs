//! What drivers see of an erasure.

use bson::doc;
use serde_json::json;

use super::wire::{in_transaction, retryable, session_id};
use super::{connect, insert, update, watch};
use crate::common::Node;

#[tokio::test(flavor = "multi_thread")]
async fn streams_continue_and_retries_are_not_applied_again() {
    let node = Node::with_mongo_port().await;
    let mut connection = connect(&node).await;
    connection.run("shop", doc! { "create": "items" }).await.ok();
    let plain = watch(&mut connection, "items", doc! {}).await;
    let expanded = watch(&mut connection, "items", doc! { "showExpandedEvents": true }).await;

    let inserting = retryable(insert(doc! { "_id": 1, "name": "confidential" }), &session_id(), 1);
    let modify =
        doc! { "findAndModify": "items", "query": { "_id": 1 }, "update": { "$inc": { "n": 1 } }, "upsert": true };
    let modifying = retryable(modify, &session_id(), 1);
    for write in [inserting.clone(), modifying.clone(), insert(doc! { "_id": 2 })] {
        connection.run("shop", write).await.ok();
    }
    let session = session_id();
    let read = in_transaction(doc! { "find": "items", "filter": { "_id": 1 } }, &session, 1, true);
    assert_eq!(connection.run("shop", read).await.batch().1.len(), 1);

    let erased = node.post("/api/history/erase?db=shop&col=items", json!({"ids": ["1.0"]})).await.ok();
    assert_eq!((&erased["documents"], &erased["changes"]), (&json!(1), &json!(3)));

    assert_eq!(connection.run("shop", inserting).await.ok().get_i32("n").unwrap(), 1);
    assert!(connection.run("shop", modifying).await.error(239).contains("was applied"));
    // The open transaction must not write the document back.
    connection.run("shop", in_transaction(update(1, doc! { "$set": { "n": 9 } }), &session, 1, false)).await;
    assert!(
        !connection.run("admin", in_transaction(doc! { "commitTransaction": 1 }, &session, 1, false)).await.is_ok()
    );
    assert_eq!(connection.run("shop", doc! { "find": "items" }).await.batch().1, [doc! { "_id": 2 }]);

    for (stream, expected) in [(plain, &["insert"][..]), (expanded, &["erased", "erased", "insert", "erased"])] {
        let events = connection.run("shop", stream).await.batch().1;
        let operations: Vec<_> = events.iter().map(|event| event.get_str("operationType").unwrap()).collect();
        assert_eq!(operations, expected);
        assert_eq!(events.iter().filter(|event| event.contains_key("documentKey")).count(), 1);
    }
}
