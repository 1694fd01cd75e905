//! Insertion order through the MongoDB port.

use bson::{Document, doc};

use super::connect;
use super::single_updates::{contend, create_databases, write};
use super::wire::{Connection, integer};
use crate::common::Node;

/// Inserts documents whose ids descend while `n` ascends.
async fn fill(connection: &mut Connection, db: &str, col: &str, count: i32) {
    let documents: Vec<_> =
        (0..count).map(|n| doc! { "_id": format!("k{}", 99_999 - n), "n": n, "state": "new" }).collect();
    write(connection, db, doc! { "insert": col, "documents": documents, "ordered": false }).await;
}

async fn numbers(connection: &mut Connection, db: &str, command: Document) -> Vec<i64> {
    let (_, rows) = connection.run(db, command).await.batch();
    rows.iter().map(|row| row.get("n").and_then(integer).unwrap()).collect()
}

#[tokio::test(flavor = "multi_thread")]
async fn hints_choose_between_insertion_order_and_the_order_of_ids() {
    let node = Node::with_mongo_port().await;
    let mut connection = connect(&node).await;
    for (col, hint, expected) in [
        ("none", doc! {}, [0, 1, 2]),
        ("forward", doc! { "$natural": 1 }, [0, 1, 2]),
        ("backward", doc! { "$natural": -1 }, [2, 1, 0]),
        ("ids", doc! { "_id": 1 }, [2, 1, 0]),
    ] {
        write(&mut connection, "d", doc! { "create": col, "insertionOrder": true }).await;
        fill(&mut connection, "d", col, 3).await;

        let find = doc! { "find": col, "hint": &hint };
        let aggregate = doc! { "aggregate": col, "pipeline": [], "cursor": {}, "hint": &hint };
        assert_eq!(numbers(&mut connection, "d", find.clone()).await, expected, "{hint}");
        assert_eq!(numbers(&mut connection, "d", aggregate).await, expected, "{hint}");

        let update = doc! { "q": {}, "u": { "$set": { "n": 9 } }, "hint": &hint };
        write(&mut connection, "d", doc! { "delete": col, "deletes": [{ "q": {}, "limit": 1, "hint": &hint }] }).await;
        write(&mut connection, "d", doc! { "update": col, "updates": [update] }).await;
        assert_eq!(numbers(&mut connection, "d", find).await, [9, expected[2]], "{hint}");
    }
}

#[tokio::test(flavor = "multi_thread")]
async fn contended_writes_take_the_oldest_matches_with_one_entry_each() {
    let node = Node::with_mongo_port().await;
    let mut connection = connect(&node).await;
    create_databases(&node).await;

    for db in ["json", "bson"] {
        let index = doc! { "createIndexes": "large", "indexes": [{ "key": { "state": 1 }, "name": "s" }] };
        write(&mut connection, db, doc! { "setDefaultInsertionOrder": true }).await;
        write(&mut connection, db, index).await;

        for (col, count) in [("small", 900), ("large", 1_200)] {
            fill(&mut connection, db, col, count).await;
            let claim = doc! { "q": { "state": "new" }, "u": { "$set": { "state": "taken" } } };
            let remove = doc! { "q": { "state": { "$in": ["new", "failed"] } }, "limit": 1 };
            contend(&node, db, |_| doc! { "delete": col, "deletes": [&remove] }).await;
            contend(&node, db, |_| doc! { "update": col, "updates": [&claim] }).await;

            let taken = doc! { "find": col, "filter": { "state": "taken" } };
            assert_eq!(numbers(&mut connection, db, taken).await, Vec::from_iter(32..64), "{db}.{col}");
        }
    }
}

#[tokio::test(flavor = "multi_thread")]
async fn a_split_write_in_insertion_order_reaches_each_document_once() {
    const COUNT: i32 = 50;
    let node = Node::with_mongo_port().await;
    let mut connection = connect(&node).await;
    write(&mut connection, "d", doc! { "create": "c", "insertionOrder": true }).await;
    fill(&mut connection, "d", "c", COUNT).await;

    // With a text index, a step ends after 1 MiB.
    let index = doc! { "createIndexes": "c", "indexes": [{ "key": { "state": "text" }, "name": "t" }] };
    write(&mut connection, "d", index).await;

    let change = doc! { "$inc": { "x": 1 }, "$set": { "padding": "x".repeat(50_000) } };
    let update = doc! { "update": "c", "updates": [{ "q": {}, "u": change, "multi": true }] };
    let delete = doc! { "delete": "c", "deletes": [{ "q": { "x": 1 }, "limit": 0 }] };
    for command in [update, delete] {
        assert_eq!(write(&mut connection, "d", command).await.get("n").and_then(integer), Some(i64::from(COUNT)));
    }
}
