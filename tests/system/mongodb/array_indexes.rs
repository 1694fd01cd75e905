//! Compound indexes over the fields of one array.

use bson::{Document, bson, doc};
use serde_json::json;

use super::wire::{code, in_transaction, session_id};
use super::{connect, insert, update};
use crate::common::Node;

const PARALLEL_ARRAYS: i64 = 171;

fn unique_index(mut options: Document) -> Document {
    options.extend(doc! { "key": { "l.a": 1, "l.b": -1 }, "name": "i", "unique": true });
    doc! { "createIndexes": "items", "indexes": [options] }
}

#[tokio::test(flavor = "multi_thread")]
async fn a_compound_index_has_a_key_for_each_element() {
    let node = Node::with_mongo_port().await;
    let mut connection = connect(&node).await;
    node.post("/api/dbs", json!({ "name": "json" })).await.ok();

    for db in ["json", "bson"] {
        let geo = doc! { "key": { "l.a": 1, "l.b": 1, "at": "2dsphere" }, "name": "geo" };
        connection.run(db, doc! { "createIndexes": "items", "indexes": [geo] }).await.ok();
        connection.run(db, unique_index(doc! { "sparse": true })).await.ok();
        connection.run(db, insert(doc! { "_id": "x", "l": [{ "a": 1, "b": 1 }], "at": [0, 0] })).await.ok();
        connection.run(db, update("x", doc! { "$push": { "l": { "a": 2, "b": 2 } } })).await.ok();

        for (elements, error) in [
            (bson!([{ "a": 1, "b": 3 }, { "a": 3, "b": 1 }, {}]), None),
            (bson!([{ "a": [4, 5], "b": 4 }, { "a": 6, "b": [5, 6] }, { "a": 7 }, {}]), None),
            (bson!([{ "a": 9, "b": 9 }, { "a": 5, "b": 4 }]), Some(code::DUPLICATE_KEY)),
            (bson!([{ "a": 9, "b": 9 }, { "a": 7, "b": null }]), Some(code::DUPLICATE_KEY)),
        ] {
            let reply = connection.run(db, insert(doc! { "l": elements })).await;
            assert_eq!(reply.code(), error, "{reply}");
        }

        let crossed = doc! { "l.a": 2, "l.b": 1 };
        let near = doc! { "l.a": 2, "l.b": 1, "at": { "$nearSphere": [0, 0] } };
        assert_eq!(connection.run(db, doc! { "find": "items", "filter": near }).await.batch().1.len(), 1);
        let claim = doc! { "findAndModify": "items", "query": crossed.clone(), "update": { "$inc": { "n": 1 } } };
        assert_eq!(connection.run(db, claim).await.ok().get_document("value").unwrap().get_str("_id").unwrap(), "x");

        // The transaction's own document is the second match.
        let session = session_id();
        let own = insert(doc! { "l": [{ "a": 2, "b": 8 }, { "a": 8, "b": 1 }] });
        connection.run(db, in_transaction(own, &session, 1, true)).await.ok();
        let find = in_transaction(doc! { "find": "items", "filter": crossed }, &session, 1, false);
        assert_eq!(connection.run(db, find).await.batch().1.len(), 2);
    }
    connection.run("bson", insert(doc! { "l": [{ "a": [10, 11], "b": [10, 11] }] })).await.error(PARALLEL_ARRAYS);
}

#[tokio::test(flavor = "multi_thread")]
async fn a_duplicate_key_error_names_the_duplicate_element() {
    let node = Node::with_mongo_port().await;
    let mut connection = connect(&node).await;
    let item = |n: i32| insert(doc! { "l": [{ "a": n, "b": n }, { "a": [n, 50], "b": "x" }] });
    for command in [item(1), item(2)] {
        connection.run("late", command).await.ok();
    }
    for command in [item(1), unique_index(doc! {})] {
        connection.run("early", command).await.ok();
    }

    let transactional = in_transaction(item(2), &session_id(), 1, true);
    for (db, command) in [("late", unique_index(doc! {})), ("early", item(2)), ("early", transactional)] {
        let reply = connection.run(db, command).await;
        assert!(reply.error(code::DUPLICATE_KEY).ends_with(r#"dup key: { l.a: 50, l.b: "x" }"#), "{reply}");
    }
}
