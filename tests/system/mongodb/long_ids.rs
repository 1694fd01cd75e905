//! Values of `_id` whose keys exceed 512 bytes.

use bson::doc;

use super::wire::{code, in_transaction, session_id};
use super::{connect, contents, insert, update};
use crate::common::Node;

#[tokio::test(flavor = "multi_thread")]
async fn a_long_id_works_in_writes_indexes_and_queries() {
    let node = Node::with_mongo_port().await;
    let mut connection = connect(&node).await;
    let [a, b, c] = ["a", "b", "c"].map(|last| "x".repeat(2_047) + last);
    let upsert = doc! { "update": "items", "updates": [{ "q": { "_id": &b }, "u": { "$set": { "t": "fox" } }, "upsert": true }] };
    let indexes = [doc! { "key": { "t": 1 }, "name": "plain" }, doc! { "key": { "t": "text" }, "name": "text" }];
    let session = session_id();
    for command in [
        upsert,
        doc! { "createIndexes": "items", "indexes": indexes },
        insert(doc! { "_id": &c, "t": "fox" }),
        in_transaction(insert(doc! { "_id": &a }), &session, 1, true),
        in_transaction(doc! { "commitTransaction": 1 }, &session, 1, false),
        update(&a, doc! { "$set": { "t": "fox" } }),
        doc! { "delete": "items", "deletes": [{ "q": { "_id": &c }, "limit": 1 }] },
    ] {
        connection.run("links", command).await.ok();
    }
    connection.run("links", insert(doc! { "_id": &a })).await.error(code::DUPLICATE_KEY);
    connection.run("links", insert(doc! { "_id": format!("{a}a") })).await.error(code::BAD_VALUE);
    let expected = [&a, &b].map(|id| doc! { "_id": id, "t": "fox" });
    assert_eq!(contents(&mut connection, "links", "items").await, expected);
    for filter in [doc! { "t": "fox" }, doc! { "$text": { "$search": "foxes" } }, doc! { "_id": { "$lte": &b } }] {
        assert_eq!(connection.run("links", doc! { "find": "items", "filter": filter }).await.batch().1, expected);
    }
    assert_eq!(node.get(&format!("/api/doc?db=links&col=items&id={a}")).await.ok()["t"], "fox");
}
