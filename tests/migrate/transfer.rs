//! Documents, definitions and their changes arrive intact.

use mongodb::bson::oid::ObjectId;
use mongodb::bson::{Bson, DateTime, Timestamp, bson, doc};

use crate::harness::{Migration, Side, assert_has, assert_identical};

#[tokio::test(flavor = "multi_thread")]
async fn documents_and_definitions_move_and_the_source_is_not_written_to() {
    let (source, target) = Side::pair().await;
    let ids = bson!([Bson::MinKey, null, 1.5, 2_i64, "", "a", { "b": 1 }, ObjectId::new(), true, DateTime::now()]);
    let zero = Timestamp { time: 0, increment: 0 };
    let typed = |id| doc! { "_id": id, "z": -0.0, "a": [f64::NAN, 1_i64], "t": zero, "$x": { "a.b": 1 } };
    source.insert("typed", ids.as_array().unwrap().iter().map(typed)).await;
    for command in [
        doc! { "collMod": "items", "validator": { "key": { "$gt": 2 } } },
        doc! { "create": "empty" },
        doc! { "create": "log", "capped": true, "size": 4096, "max": 3 },
        doc! { "create": "names", "collation": { "locale": "en", "strength": 2 } },
        doc! { "create": "cheap", "viewOn": "items", "pipeline": [{ "$match": { "key": 1 } }] },
    ] {
        source.run(command).await;
    }
    source.insert("log", [9, 3, 7, 1].map(|id| doc! { "_id": id })).await;
    source.insert("names", [doc! { "_id": "B", "n": "x" }, doc! { "_id": "a", "n": "X" }]).await;
    source
        .index("names", doc! { "name": "n", "key": { "n": 1 }, "unique": true, "collation": { "locale": "simple" } })
        .await;
    source.index("items", doc! { "name": "ttl", "key": { "at": 1 }, "expireAfterSeconds": 60 }).await;
    source.index("items", doc! { "name": "words", "key": { "title": "text" }, "weights": { "title": 3 } }).await;
    let mut writes = source.client.watch().await.unwrap();

    let migration = Migration::ready(&source, &target, &[]).await;
    let indexes = target.list("shop", doc! { "listIndexes": "items" }).await;
    assert_eq!(indexes.iter().filter(|index| !index.contains_key("expireAfterSeconds")).count(), 3);
    assert_has(&migration.cut_over(0).await, &["18 documents in 5 collections"]);

    assert_identical(&source, &target).await;
    assert!(writes.next_if_any().await.unwrap().is_none());
    Migration::start(&source, &target, &["--verify"]).exits_with(0).await;
}

#[tokio::test(flavor = "multi_thread")]
async fn exchanged_unique_keys_and_reused_ids_keep_their_order() {
    let (source, target) = Side::pair().await;
    source.run(doc! { "create": "ordered", "insertionOrder": true }).await;
    source.run(doc! { "create": "log", "capped": true, "size": 4096, "max": 4 }).await;
    source.run(doc! { "create": "names", "collation": { "locale": "en", "strength": 2 } }).await;
    source.insert("names", [doc! { "_id": "a" }]).await;
    for name in ["ordered", "log"] {
        source.insert(name, [3, 2, 1].map(|n| doc! { "_id": n, "key": n })).await;
    }
    for name in ["items", "ordered", "log"] {
        source.index(name, doc! { "name": "key", "key": { "key": 1 }, "unique": true }).await;
    }
    Migration::ready(&source, &target, &[]).await.kill().await;

    // These changes arrive in one batch, without the intermediate key 0.
    for name in ["items", "ordered", "log"] {
        for (id, key) in [(1, 0), (2, 1), (1, 2)] {
            source.set_key(name, id, key).await;
        }
        source.delete(name, doc! { "_id": 3 }).await;
        let inserted = [doc! { "_id": 9, "key": 3, "$x": 1 }, doc! { "_id": 3.0, "key": 4 }, doc! { "_id": 5 }];
        source.insert(name, inserted).await;
    }
    source.delete("names", doc! {}).await;
    source.insert("names", [doc! { "_id": "A" }]).await;

    Migration::start(&source, &target, &["--cutover-command", "true"]).exits_with(0).await;
    assert_identical(&source, &target).await;
}

#[tokio::test(flavor = "multi_thread")]
async fn schema_changes_during_the_migration_are_followed() {
    let (source, target) = Side::pair().await;
    for name in ["dropped", "recreated", "renamed", "totals"] {
        source.insert(name, [doc! { "_id": name }]).await;
    }
    source.index("items", doc! { "name": "key", "key": { "key": 1 }, "unique": true }).await;
    let migration = Migration::ready(&source, &target, &[]).await;

    for command in [
        doc! { "drop": "dropped" },
        doc! { "drop": "recreated" },
        doc! { "insert": "recreated", "documents": [{ "_id": "new" }] },
        doc! { "dropIndexes": "items", "index": "key" },
        doc! { "insert": "items", "documents": [{ "_id": 4, "key": 1 }] },
        doc! { "createIndexes": "items", "indexes": [{ "name": "key", "key": { "key": -1 } }] },
        doc! { "collMod": "items", "validator": { "key": { "$gt": 0 } } },
        doc! { "aggregate": "items", "pipeline": [{ "$out": "totals" }], "cursor": {} },
        doc! { "create": "all", "viewOn": "items", "pipeline": [] },
    ] {
        source.run(command).await;
    }
    let rename = doc! { "renameCollection": "shop.renamed", "to": "shop.moved" };
    source.client.database("admin").run_command(rename).await.unwrap();
    source.client.database("later").collection("c").insert_one(doc! {}).await.unwrap();

    migration.cut_over(0).await;
    assert_identical(&source, &target).await;
}

#[tokio::test(flavor = "multi_thread")]
async fn a_selected_database_can_be_dropped_and_recreated() {
    let (source, target) = Side::pair().await;
    let other = source.client.database("other");
    other.collection("c").insert_one(doc! {}).await.unwrap();
    let migration = Migration::ready(&source, &target, &["--db", "shop"]).await;

    source.run(doc! { "dropDatabase": 1 }).await;
    source.insert("items", [doc! { "_id": "new" }]).await;
    migration.cut_over(0).await;

    other.drop().await.unwrap();
    assert_identical(&source, &target).await;
}

#[tokio::test(flavor = "multi_thread")]
async fn a_migration_survives_the_loss_of_each_process() {
    let (mut source, mut target) = Side::pair().await;
    Migration::ready(&source, &target, &[]).await.kill().await;
    source.set_key("items", 1, 10).await;

    let migration = Migration::ready(&source, &target, &[]).await;
    target.node.kill();
    source.set_key("items", 2, 20).await;
    tokio::join!(source.restart(), target.restart());
    source.delete("items", doc! { "_id": 3 }).await;

    let output = migration.cut_over(0).await;
    assert!(!output.contains("copied"), "{output}");
    assert_identical(&source, &target).await;
}

#[tokio::test(flavor = "multi_thread")]
async fn the_insertion_order_can_be_chosen_again_with_a_restart() {
    let (source, target) = Side::pair().await;
    Migration::ready(&source, &target, &[]).await.kill().await;
    assert_has(&Migration::start(&source, &target, &["--insertion-order"]).exits_with(1).await, &["--restart"]);

    Migration::start(&source, &target, &["--insertion-order", "--restart", "--cutover"]).exits_with(0).await;
    for name in ["items", "later"] {
        target.insert(name, [doc! { "_id": 9 }, doc! { "_id": 0 }]).await;
        assert_eq!(target.list("shop", doc! { "find": name }).await.pop(), Some(doc! { "_id": 0 }));
    }
}

#[tokio::test(flavor = "multi_thread")]
async fn vector_indexes_move_and_follow_their_changes() {
    let (source, target) = Side::pair().await;
    let definition = |length: i32| {
        doc! { "fields": [{ "type": "vector", "path": "v", "numDimensions": length, "similarity": "cosine" }] }
    };
    let indexes = ["changed", "dropped"].map(|name| doc! { "name": name, "definition": definition(2) });
    source.run(doc! { "createSearchIndexes": "notes", "indexes": indexes.to_vec() }).await;
    let list = doc! { "aggregate": "notes", "pipeline": [{ "$listSearchIndexes": {} }], "cursor": {} };

    let migration = Migration::ready(&source, &target, &[]).await;
    assert_eq!(target.list("shop", list.clone()).await.len(), 2);
    source.run(doc! { "updateSearchIndex": "notes", "name": "changed", "definition": definition(3) }).await;
    source.run(doc! { "dropSearchIndex": "notes", "name": "dropped" }).await;
    migration.cut_over(0).await;

    let listed = target.list("shop", list).await;
    assert_eq!(listed.len(), 1);
    assert_eq!(listed[0].get_document("latestDefinition").unwrap(), &definition(3));
}
