//! Duplicate keys in transactions and index builds, and conflicting index definitions.

use bson::{Document, doc};
use serde_json::json;

use super::wire::{code, in_transaction, session_id};
use super::{connect, contents, insert, update};
use crate::common::Node;
use crate::requests::run_ok;

fn index(mut options: Document) -> Document {
    options.extend(doc! { "key": { "k": 1 }, "name": "k_1" });
    doc! { "createIndexes": "items", "indexes": [options] }
}

#[tokio::test(flavor = "multi_thread")]
async fn a_visible_duplicate_fails_its_statement_and_a_later_one_is_a_conflict() {
    let node = Node::with_mongo_port().await;
    let mut connection = connect(&node).await;
    node.post("/api/dbs", json!({ "name": "json" })).await.ok();
    let item = |id: &str, key: i32| doc! { "_id": id, "k": key };
    let set = |id: &str, key: i32| update(id, doc! { "$set": { "k": key } });
    let commit = |session| in_transaction(doc! { "commitTransaction": 1 }, &session, 1, false);
    for db in ["json", "bson"] {
        connection.run(db, index(doc! { "unique": true })).await.ok();
        connection.run(db, insert(item("a", 1))).await.ok();
        let batch = doc! { "insert": "items", "documents": [item("c", 3), item("d", 4), item("e", 3)] };
        for (failing, written) in
            [(insert(item("c", 1)), 0), (set("a", 2), 0), (insert(doc! { "k": [7, 2] }), 0), (batch, 2)]
        {
            let session = session_id();
            connection.run(db, in_transaction(insert(item("b", 2)), &session, 1, true)).await.ok();
            let reply = connection.run(db, in_transaction(failing, &session, 1, false)).await;
            assert!(reply.error(code::DUPLICATE_KEY).contains(&format!("collection: {db}.items index: k_1")));
            assert_eq!(reply.body.get_i32("n").unwrap(), written);
            connection.run("admin", commit(session)).await.error(code::NO_SUCH_TRANSACTION);
        }
        // A key that the transaction has freed can be taken.
        let session = session_id();
        connection.run(db, in_transaction(set("a", 2), &session, 1, true)).await.ok();
        connection.run(db, in_transaction(insert(item("b", 1)), &session, 1, false)).await.ok();
        connection.run(db, insert(item("c", 2))).await.ok();
        assert!(connection.run("admin", commit(session)).await.has_label("TransientTransactionError"));
        assert_eq!(contents(&mut connection, db, "items").await, [item("a", 1), item("c", 2)]);
    }
}

#[tokio::test(flavor = "multi_thread")]
async fn index_errors_have_the_codes_and_fields_of_mongodb() {
    let node = Node::with_mongo_port().await;
    let mut connection = connect(&node).await;
    connection.run("shop", doc! { "insert": "items", "documents": [{ "k": "a" }, { "k": "a" }] }).await.ok();
    let failed = connection.run("shop", index(doc! { "unique": true })).await;
    assert!(failed.error(code::DUPLICATE_KEY).ends_with(r#"shop.items index: k_1 dup key: { k: "a" }"#), "{failed}");
    assert_eq!(failed.body.get_document("keyPattern").unwrap(), &doc! { "k": 1 });
    connection.run("shop", index(doc! {})).await.ok();
    connection.run("shop", index(doc! { "expireAfterSeconds": 5 })).await.error(85);
    connection.run("shop", index(doc! { "sparse": true })).await.error(86);
}

#[tokio::test(flavor = "multi_thread")]
async fn a_conflict_with_an_existing_index_is_found_before_any_is_built() {
    let node = Node::with_mongo_port().await;
    let mut connection = connect(&node).await;
    let index = |field: &str, name: &str| doc! { "key": { field: 1 }, "name": name };
    connection.run("shop", doc! { "createIndexes": "items", "indexes": [index("old", "old")] }).await.ok();
    for (rejected, code) in [(index("old", "renamed"), 85), (index("other", "old"), 86)] {
        let indexes = [index("new", "new"), rejected];
        connection.run("shop", doc! { "createIndexes": "items", "indexes": indexes }).await.error(code);
        let listed = connection.run("shop", doc! { "listIndexes": "items" }).await.batch().1;
        assert_eq!(listed.iter().map(|index| index.get_str("name").unwrap()).collect::<Vec<_>>(), ["_id_", "old"]);
    }
}

#[tokio::test(flavor = "multi_thread")]
async fn invalid_geometry_fails_its_statement_and_equal_geometry_does_not() {
    let node = Node::with_mongo_port().await;
    let mut connection = connect(&node).await;
    let sphere = doc! { "createIndexes": "items", "indexes": [{ "key": { "g": "2dsphere" }, "name": "g" }] };
    let line = |end: i32| insert(doc! { "g": { "type": "LineString", "coordinates": [[0, 0], [end, 0]] } });
    connection.run("bson", sphere).await.ok();
    connection.run("bson", line(1)).await.ok();

    let session = session_id();
    connection.run("bson", in_transaction(line(1), &session, 1, true)).await.ok();
    let reply = connection.run("bson", in_transaction(line(0), &session, 1, false)).await;
    assert!(reply.error(16755).contains("fewer than two different vertices"));
}

#[tokio::test(flavor = "multi_thread")]
async fn an_index_on_id_accepts_the_options_that_it_satisfies() {
    let node = Node::with_mongo_port().await;
    let mut connection = connect(&node).await;
    node.post("/api/dbs", json!({ "name": "json" })).await.ok();

    for db in ["json", "bson"] {
        for mut index in
            [doc! { "unique": true }, doc! { "sparse": true }, doc! { "partialFilterExpression": { "a": 1 } }]
        {
            index.extend(doc! { "key": { "_id": 1 }, "name": "_id_1" });
            connection.run(db, doc! { "createIndexes": "c", "indexes": [index] }).await.ok();
        }
        connection.run(db, doc! { "insert": "c", "documents": [{ "_id": "a" }] }).await.ok();
        assert_eq!(connection.run(db, doc! { "listIndexes": "c" }).await.batch().1.len(), 1);

        let statement = json!({ "command": "db.c.createIndex({_id: 1}, {unique: true})" });
        node.post(&format!("/api/command?db={db}"), statement).await.ok();
    }
}

#[tokio::test(flavor = "multi_thread")]
async fn only_an_http_transaction_can_swap_unique_keys_directly() {
    let node = Node::with_mongo_port().await;
    let mut connection = connect(&node).await;
    let item = |id: &str, key: i32| doc! { "_id": id, "k": key };
    connection.run("shop", index(doc! { "unique": true })).await.ok();
    connection.run("shop", doc! { "insert": "items", "documents": [item("a", 1), item("b", 2)] }).await.ok();

    let first_half = in_transaction(update("a", doc! { "$set": { "k": 2 } }), &session_id(), 1, true);
    connection.run("shop", first_half).await.error(code::DUPLICATE_KEY);

    let begun = node.post("/api/tx/begin", "").await.ok();
    let id = begun["txID"].as_str().unwrap();
    for statement in ["UPDATE items SET k = 2 WHERE _id = 'a'", "UPDATE items SET k = 1 WHERE _id = 'b'"] {
        run_ok(&node, &format!("shop&tx={id}"), statement).await;
    }
    node.post(&format!("/api/tx/commit?txID={id}"), "").await.ok();
    assert_eq!(contents(&mut connection, "shop", "items").await, [item("a", 2), item("b", 1)]);
}
