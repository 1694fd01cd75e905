//! Unique keys that a transaction holds only between its statements.

use bson::{Document, doc};
use serde_json::json;

use super::wire::{Connection, code, in_transaction, session_id};
use super::{connect, insert, update};
use crate::common::Cluster;

fn unique(field: &str) -> Document {
    doc! { "createIndexes": "items", "indexes": [{ "key": { field: 1 }, "name": field, "unique": true, "sparse": true }] }
}

fn take(id: &str, key: i32) -> Document {
    insert(doc! { "_id": id, "k": key })
}

fn delete(id: &str) -> Document {
    doc! { "delete": "items", "deletes": [{ "q": { "_id": id }, "limit": 1 }] }
}

/// Runs a transaction on the document `a` with the key 1. Returns whether it conflicts with the `concurrent` command.
async fn conflicts(connection: &mut Connection, db: &str, statements: &[Document], concurrent: &Document) -> bool {
    connection.run(db, unique("k")).await.ok();
    connection.run(db, insert(doc! { "_id": "a", "k": 1, "n": 1 })).await.ok();

    let session = session_id();
    for (n, statement) in statements.iter().enumerate() {
        connection.run(db, in_transaction(statement.clone(), &session, 1, n == 0)).await.ok();
    }
    connection.run(db, concurrent.clone()).await.ok();

    let commit = connection.run("admin", in_transaction(doc! { "commitTransaction": 1 }, &session, 1, false)).await;
    if !commit.is_ok() {
        commit.error(code::WRITE_CONFLICT);
        assert!(commit.has_label("TransientTransactionError"), "{commit}");
    }
    connection.run(db, doc! { "drop": "items" }).await.ok();
    !commit.is_ok()
}

#[tokio::test(flavor = "multi_thread")]
async fn a_statement_that_would_now_meet_a_duplicate_is_a_conflict() {
    let cluster = Cluster::with_mongo_ports(3).await;
    let node = &cluster.nodes[cluster.followers().await[0]];
    node.post("/api/dbs", json!({ "name": "json" })).await.ok();
    let mut connection = connect(node).await;

    let set = |key: i32| update("a", doc! { "$set": { "k": key } });
    let increment = |field: &str, by: i32| update("a", doc! { "$inc": { field: by } });
    let cases = [
        (vec![take("lock", 7), delete("lock")], take("other", 7), true),
        (vec![set(7), set(8)], take("other", 7), true),
        (
            vec![insert(doc! { "_id": "b", "k": [6, 7] }), update("b", doc! { "$pull": { "k": 7 } })],
            take("other", 7),
            true,
        ),
        (vec![take("b", 7), increment("k", 1)], set(7), true),
        (vec![take("b", 7), increment("k", 1), increment("k", 1)], set(6), true),
        (vec![insert(doc! { "_id": "b", "n": 1 }), delete("b")], unique("n"), true),
        (vec![take("lock", 7), delete("lock")], take("other", 8), false),
        (vec![set(7), set(8)], increment("n", 1), false),
        (vec![increment("n", 1), increment("k", 1)], increment("k", 1), false),
        (vec![take("b", 7), take("c", 8)], unique("n"), false),
    ];

    let mut wrong = Vec::new();
    for db in ["json", "bson"] {
        for (n, (statements, concurrent, expected)) in cases.iter().enumerate() {
            if conflicts(&mut connection, db, statements, concurrent).await != *expected {
                wrong.push((db, n));
            }
        }
    }
    assert!(wrong.is_empty(), "{wrong:?}");
    cluster.digests_agree().await;
}
