//! Transactions commit beside concurrent writes that change none of their results.

use bson::{Document, doc};
use futures_util::future::join_all;
use serde_json::json;

use super::wire::{Connection, in_transaction, session_id};
use super::{connect, contents, insert, update, watch};
use crate::common::Node;

/// Runs statements in a new transaction, and returns the command that commits it.
async fn begin(connection: &mut Connection, db: &str, statements: Vec<Document>) -> Document {
    let session = session_id();
    for (n, statement) in statements.into_iter().enumerate() {
        connection.run(db, in_transaction(statement, &session, 1, n == 0)).await.ok();
    }
    in_transaction(doc! { "commitTransaction": 1 }, &session, 1, false)
}

#[tokio::test(flavor = "multi_thread")]
async fn a_transaction_commits_beside_a_counter_a_producer_and_another_user() {
    let node = Node::with_mongo_port().await;
    let mut connection = connect(&node).await;
    node.post("/api/dbs", json!({ "name": "json" })).await.ok();
    let item = |n: i32, state: &str, stock: i32, views: i32| {
        doc! { "_id": format!("{n:03}"), "state": state, "user": n, "stock": stock, "views": views }
    };
    let view = |id: &str| update(id, doc! { "$inc": { "views": 1 } });

    for db in ["json", "bson"] {
        let index = doc! { "key": { "state": 1 }, "name": "state_1" };
        connection.run(db, doc! { "createIndexes": "items", "indexes": [index] }).await.ok();
        let items: Vec<_> = (0..50).map(|n| item(n, "new", 9, 0)).collect();
        connection.run(db, doc! { "insert": "items", "documents": items }).await.ok();

        let claim =
            doc! { "findAndModify": "items", "query": { "state": "new" }, "update": { "$set": { "state": "run" } } };
        let own = doc! { "q": { "state": "new", "user": 1, "$comment": "own" }, "u": { "$set": { "stock": 0 } } };
        for (statement, concurrent) in [
            (update("000", doc! { "$inc": { "stock": -1 } }), view("000")),
            (claim, insert(item(50, "new", 9, 0))),
            (doc! { "update": "items", "updates": [own] }, view("049")),
        ] {
            let commit = begin(&mut connection, db, vec![statement]).await;
            connection.run(db, concurrent).await.ok();
            connection.run("admin", commit).await.ok();
        }
        assert_eq!(contents(&mut connection, db, "items").await[..2], [item(0, "run", 8, 1), item(1, "new", 0, 0)]);
    }
}

#[tokio::test(flavor = "multi_thread")]
async fn concurrent_sign_ups_without_an_index_conflict_only_on_the_same_address() {
    let node = Node::with_mongo_port().await;
    let mut connection = connect(&node).await;
    connection.run("shop", insert(doc! { "_id": "total", "n": 0 })).await.ok();

    // Two of the 33 clients have the same address.
    let mut commits = Vec::new();
    for client in 0..33 {
        let user = doc! { "email": format!("{}@example.com", client % 32) };
        let find = doc! { "aggregate": "users", "pipeline": [{ "$match": &user }, { "$limit": 1 }], "cursor": {} };
        let create = doc! { "insert": "users", "documents": [user] };
        commits.push(
            begin(&mut connection, "shop", vec![find, create, update("total", doc! { "$inc": { "n": 1 } })]).await,
        );
    }
    let replies =
        join_all(commits.into_iter().map(async |commit| connect(&node).await.run("admin", commit).await)).await;

    assert!(replies[1..32].iter().all(|reply| reply.is_ok()));
    assert_eq!(replies.iter().filter(|reply| reply.has_label("TransientTransactionError")).count(), 1);
    assert_eq!(contents(&mut connection, "shop", "users").await.len(), 32);
    assert_eq!(contents(&mut connection, "shop", "items").await, [doc! { "_id": "total", "n": 32 }]);
}

#[tokio::test(flavor = "multi_thread")]
async fn a_change_stream_reports_the_merged_result_of_each_update() {
    let node = Node::with_mongo_port().await;
    let mut connection = connect(&node).await;
    connection.run("shop", insert(doc! { "_id": "a", "n": 0 })).await.ok();
    let add = |n: i32| update("a", doc! { "$inc": { "n": n } });

    let commit = begin(&mut connection, "shop", vec![add(1), add(10)]).await;
    connection.run("shop", add(100)).await.ok();
    let next = watch(&mut connection, "items", doc! {}).await;
    connection.run("admin", commit).await.ok();

    let events = connection.run("shop", next).await.batch().1;
    let fields =
        |event: &Document| event.get_document("updateDescription").unwrap().get_document("updatedFields").cloned();
    assert_eq!(events.iter().flat_map(fields).collect::<Vec<_>>(), [doc! { "n": 101 }, doc! { "n": 111 }]);
}
