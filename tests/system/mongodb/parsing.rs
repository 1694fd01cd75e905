//! Requests that are expensive to parse.

use bson::{Bson, Document, doc};

use super::{connect, contents};
use crate::common::Node;

#[tokio::test(flavor = "multi_thread")]
async fn large_statements_with_patterns_are_admitted_and_run_in_turn() {
    let node = Node::with_mongo_port().await;
    let mut connection = connect(&node).await;
    let documents = ["a", "b", "c"].map(|id| doc! { "_id": id }).to_vec();
    connection.run("t", doc! { "insert": "c", "documents": documents }).await.ok();
    let delete = |pattern: &str| doc! { "q": { "_id": { "$regex": pattern }, "pad": { "$ne": "x".repeat(2 << 20) } }, "limit": 1 };
    let deletes = ["^a", "^b", "(", "^c"].map(delete).to_vec();
    let reply = connection.run("t", doc! { "delete": "c", "deletes": deletes }).await;
    assert_eq!(reply.body.get_array("writeErrors").unwrap().len(), 1, "{reply}");
    assert_eq!(contents(&mut connection, "t", "c").await, [doc! { "_id": "c" }]);
}

#[tokio::test(flavor = "multi_thread")]
async fn an_update_with_too_many_path_components_is_rejected() {
    let node = Node::with_mongo_port().await;
    let mut connection = connect(&node).await;
    let paths = |name: &str| -> Document {
        (0..4_000).map(|n| (format!("{name}{n}{}", ".a".repeat(31)), Bson::Int32(1))).collect()
    };
    let statement = doc! { "q": { "_id": 1 }, "u": { "$set": paths("s"), "$unset": paths("u") }, "upsert": true };
    let reply = connection.run("t", doc! { "update": "c", "updates": [statement] }).await;
    assert!(reply.body.to_string().contains("250000 components"), "{reply}");
    assert!(contents(&mut connection, "t", "c").await.is_empty());
}
