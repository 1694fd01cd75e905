//! Copies of collections, and indexes that become unique.

use bson::{Document, doc};
use serde_json::json;

use super::wire::{Connection, code, in_transaction, session_id};
use super::{add_user, connect, connect_as, contents, insert, node_with_password, update};
use crate::common::Node;

const NAMESPACE_EXISTS: i64 = 48;

/// Three documents of 21 bytes, of which two share a key of the index `n`.
async fn fill(connection: &mut Connection, db: &str) -> Vec<Document> {
    let documents = vec![doc! { "_id": 1, "n": 1 }, doc! { "_id": 2, "n": 1 }, doc! { "_id": 3, "n": 3 }];
    connection.run(db, doc! { "insert": "items", "documents": documents.clone() }).await.ok();
    connection.run(db, doc! { "createIndexes": "items", "indexes": [{ "key": { "n": 1 }, "name": "n" }] }).await.ok();
    documents
}

async fn indexes(connection: &mut Connection, db: &str, collection: &str) -> Vec<Document> {
    connection.run(db, doc! { "listIndexes": collection }).await.batch().1.split_off(1)
}

fn set(option: &str, is_dry_run: bool) -> Document {
    doc! { "collMod": "items", "index": { "name": "n", option: true }, "dryRun": is_dry_run }
}

#[tokio::test(flavor = "multi_thread")]
async fn a_capped_clone_has_the_last_documents_and_replaces_nothing() {
    let node = Node::with_mongo_port().await;
    let mut connection = connect(&node).await;
    let documents = fill(&mut connection, "shop").await;
    let clone =
        |from: &str, to: &str, size: i32| doc! { "cloneCollectionAsCapped": from, "toCollection": to, "size": size };

    connection.run("shop", clone("items", "two", 42)).await.ok();
    connection.run("shop", clone("two", "one", 21)).await.ok();
    connection.run("shop", clone("one", "items", 21)).await.error(NAMESPACE_EXISTS);

    assert_eq!(contents(&mut connection, "shop", "items").await, documents);
    assert_eq!(contents(&mut connection, "shop", "two").await, documents[1..]);
    assert_eq!(contents(&mut connection, "shop", "one").await, documents[2..]);
    assert_eq!(indexes(&mut connection, "shop", "two").await, []);
}

#[tokio::test(flavor = "multi_thread")]
async fn a_rename_into_another_database_keeps_indexes_and_loses_no_write() {
    let node = Node::with_mongo_port().await;
    let mut connection = connect(&node).await;
    let documents = fill(&mut connection, "shop").await;

    connection.run("admin", doc! { "renameCollection": "shop.items", "to": "other.items" }).await.ok();
    assert_eq!(contents(&mut connection, "other", "items").await, documents);
    assert_eq!(indexes(&mut connection, "other", "items").await.len(), 1);
    assert_eq!(connection.run("shop", doc! { "listCollections": 1 }).await.batch().1, []);

    let mut writer = connect(&node).await;
    tokio::join!(connection.run("admin", doc! { "renameCollection": "other.items", "to": "shop.items" }), async {
        for id in 4..=30 {
            writer.run("other", insert(doc! { "_id": id })).await.ok();
        }
    });

    let mut stored = contents(&mut connection, "shop", "items").await;
    stored.extend(contents(&mut connection, "other", "items").await);
    assert!((1..=30).all(|id| stored.iter().any(|document| document.get_i32("_id").unwrap() == id)), "{stored:?}");
}

#[tokio::test(flavor = "multi_thread")]
async fn a_rename_needs_permissions_on_both_databases() {
    let node = node_with_password().await;
    node.post("/api/doc?db=shop&col=items", json!({})).await.ok();
    node.post("/api/doc?db=other&col=items", json!({})).await.ok();
    add_user(&node, "ada", "owner", "shop").await;
    let mut ada = connect_as(&node, "ada").await;

    for (from, to) in [("shop.items", "other.new"), ("other.items", "shop.new")] {
        ada.run("admin", doc! { "renameCollection": from, "to": to }).await.error(code::UNAUTHORIZED);
    }
}

#[tokio::test(flavor = "multi_thread")]
async fn a_prepared_index_rejects_new_duplicates_and_becomes_unique_without_the_old_ones() {
    let node = Node::with_mongo_port().await;
    let mut connection = connect(&node).await;
    fill(&mut connection, "shop").await;
    let listed = |option: &str| [doc! { "v": 2, "key": { "n": 1 }, "name": "n", option: true }];
    assert!(!connection.run("shop", set("unique", false)).await.is_ok());

    connection.run("shop", set("prepareUnique", false)).await.ok();
    connection.run("shop", insert(doc! { "n": 3 })).await.error(code::DUPLICATE_KEY);
    let session = session_id();
    connection.run("shop", in_transaction(update(1, doc! { "$set": { "a": 1 } }), &session, 1, true)).await.ok();
    connection
        .run("shop", in_transaction(insert(doc! { "n": 3 }), &session, 1, false))
        .await
        .error(code::DUPLICATE_KEY);

    connection.run("shop", set("unique", false)).await.error(code::DUPLICATE_KEY);
    connection.run("shop", update(2, doc! { "n": 2 })).await.ok();
    connection.run("shop", set("unique", true)).await.ok();
    assert_eq!(indexes(&mut connection, "shop", "items").await, listed("prepareUnique"));

    connection.run("shop", set("unique", false)).await.ok();
    assert_eq!(indexes(&mut connection, "shop", "items").await, listed("unique"));
    connection.run("shop", insert(doc! { "n": 2 })).await.error(code::DUPLICATE_KEY);
}
