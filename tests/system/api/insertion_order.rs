//! Collections that keep insertion order, in both value models. `n` counts the inserts, and the ids are scattered.

use jettra_client::JettraClient;
use serde_json::{Value, json};

use super::collections::{DATABASES, insert, query, run_all, start};
use crate::common::Node;
use crate::requests::run;

/// A node whose databases default to insertion order, each with the documents `0..count` in `c`.
async fn start_with(count: u64) -> (Node, JettraClient) {
    let (node, client) = start().await;
    for db in DATABASES {
        node.post("/api/dbs", json!({ "name": db })).await.ok();
        client.set_default_insertion_order(db, Some(true)).await.unwrap();
        insert(&node, db, 0..count / 2).await;
        insert(&node, db, count / 2..count).await;
    }
    (node, client)
}

/// Whether a collection, which may not exist yet, returns two new documents in insertion order.
async fn keeps_order(node: &Node, db: &str, col: &str) -> bool {
    run(node, db, &format!("db.{col}.insertMany([{{_id: 'z', n: 0}}, {{_id: 'a', n: 1}}])")).await.ok();
    query(node, db, &format!("db.{col}.find()")).await == [0, 1]
}

#[tokio::test(flavor = "multi_thread")]
async fn the_order_of_a_new_collection_comes_from_its_option_its_database_or_the_cluster() {
    let (node, client) = start().await;
    assert!(!keeps_order(&node, "d", "old").await);
    client.create_collection_with("d", "on", json!({ "insertionOrder": true })).await.unwrap();
    assert!(keeps_order(&node, "d", "on").await);

    node.put("/api/cluster/settings", json!({ "insertionOrder": 1 })).await.ok();
    let creations = [
        "db.createCollection('off', {insertionOrder: false})",
        "db.createCollection('checked', {validator: {n: {$gte: 0}}})",
        "db.createCollection('old')",
        "db.createCollection('on')",
        "db.createView('view', 'on', [])",
        "db.indexed.createIndex({n: 1})",
    ];
    run_all(&node, "d", &creations).await;
    for (col, expected) in [("off", false), ("checked", true), ("indexed", true), ("implicit", true)] {
        assert_eq!(keeps_order(&node, "d", col).await, expected, "{col}");
    }

    // A restore applies no default, and keeps that of the database.
    client.set_default_insertion_order("d", Some(false)).await.unwrap();
    let options = run(&node, "d", "db.getCollectionInfos()").await.ok();
    let file = node.post("/api/backup?db=d", "").await.ok()["file"].take();
    node.post("/api/restore", json!({ "file": file, "db": "d" })).await.ok();
    node.post("/api/dbs/rename", json!({ "oldName": "d", "newName": "e" })).await.ok();
    run_all(&node, "e", &creations).await;
    assert_eq!(run(&node, "e", "db.getCollectionInfos()").await.ok(), options);
    assert_eq!(client.default_insertion_order("e").await.unwrap(), Some(false));
    assert!(!keeps_order(&node, "e", "later").await);

    client.set_default_insertion_order("e", None).await.unwrap();
    assert!(keeps_order(&node, "e", "last").await);
    for (statement, status) in [
        ("db.createCollection('old', {insertionOrder: true})", 409),
        ("db.createCollection('on', {insertionOrder: false})", 409),
        ("db.createCollection('x', {insertionOrder: 'yes'})", 400),
        ("db.createCollection('x', {insertionOrder: true, viewOn: 'on'})", 400),
        ("db.createCollection('x', {insertionOrder: false, capped: true, size: 4096})", 400),
        ("db.runCommand({collMod: 'old', insertionOrder: true})", 400),
    ] {
        assert_eq!(run(&node, "e", statement).await.status, status, "{statement}");
    }
}

#[tokio::test(flavor = "multi_thread")]
async fn queries_follow_insertion_order_with_every_kind_of_index() {
    const QUERIES: [(&str, [u64; 3]); 14] = [
        ("db.c.find({g: 1}).limit(3)", [1, 4, 7]),
        ("db.c.find({g: {$gt: 0}}).sort({$natural: -1}).limit(3)", [59, 58, 56]),
        ("db.c.find().sort({g: -1}).limit(3)", [2, 5, 8]),
        ("db.c.aggregate([{$set: {h: '$g'}}, {$sort: {h: -1}}, {$limit: 3}])", [2, 5, 8]),
        (
            "db.c.aggregate([{$facet: {f: [{$sort: {g: 1}}, {$limit: 3}]}}, {$unwind: '$f'}, {$set: {n: '$f.n'}}])",
            [0, 3, 6],
        ),
        ("db.view.find().sort({h: 1}).limit(3)", [0, 3, 6]),
        ("SELECT n FROM c ORDER BY g LIMIT 3", [0, 3, 6]),
        ("SELECT n FROM c WHERE g IN (0, 2) LIMIT 3", [0, 2, 3]),
        ("db.c.aggregate([{$group: {_id: '$g', n: {$first: '$n'}}}])", [0, 1, 2]),
        ("db.c.aggregate([{$group: {_id: '$g', n: {$last: '$n'}}}])", [57, 58, 59]),
        (
            "db.c.aggregate([{$lookup: {from: 'c', localField: 'g', foreignField: 'g', as: 'j'}}, {$unwind: '$j'},
                {$skip: 200}, {$limit: 3}, {$project: {n: '$j.n'}}])",
            [1, 4, 7],
        ),
        ("db.c.find({$text: {$search: 'word'}}).limit(3)", [0, 1, 2]),
        ("db.c.find({$text: {$search: 'word'}}).sort({s: {$meta: 'textScore'}}).limit(3)", [0, 1, 2]),
        ("db.c.find({p: {$near: [0, 0]}}).limit(3)", [0, 1, 2]),
    ];

    let (node, _) = start_with(60).await;
    for db in DATABASES {
        run(&node, db, "db.createView('view', 'c', [{$set: {h: '$g'}}])").await.ok();
        run(&node, db, "db.c.createIndex({t: 'text'})").await.ok();
        run_all(&node, db, &["db.c.updateMany({}, {$set: {t: 'word', p: [1, 1]}})", "db.c.createIndex({p: '2d'})"])
            .await;

        for keys in ["{other: 1}", "{g: 1}", "{g: -1, _id: 1}", "{g: 'hashed'}", "{'$**': 1}"] {
            run(&node, db, &format!("db.c.createIndex({keys}, {{name: 'i'}})")).await.ok();
            for (statement, expected) in QUERIES {
                assert_eq!(query(&node, db, statement).await, expected, "{db}, {keys}: {statement}");
            }

            for (sort, expected) in [("{}", 1), ("{g: -1}", 2), ("{$natural: -1}", 59)] {
                let update =
                    format!("db.c.findOneAndUpdate({{g: {{$in: [1, 2]}}}}, {{$inc: {{x: 1}}}}, {{sort: {sort}}})");
                assert_eq!(run(&node, db, &update).await.ok()["n"], expected, "{db}, {keys}: {update}");
            }
            run(&node, db, "db.c.dropIndex('i')").await.ok();
        }
    }
}

#[tokio::test(flavor = "multi_thread")]
async fn a_page_continues_in_insertion_order_after_its_last_document_is_deleted() {
    let (node, _) = start_with(30).await;
    for db in DATABASES {
        for (sort, last, expected) in [("", 1, [2, 3]), ("$natural:desc", 28, [27, 26]), ("g", 3, [6, 9])] {
            let path = format!("/api/query?db={db}&col=c&limit=2&sort={sort}");
            let first = node.get(&path).await;
            assert_eq!(first.ok()[1]["n"], last);
            run(&node, db, &format!("DELETE FROM c WHERE n = {last}")).await.ok();

            let next = node.get(&format!("{path}&after={}", first.header("x-jettra-next").unwrap())).await.ok();
            assert_eq!([&next[0]["n"], &next[1]["n"]].map(Value::as_u64), expected.map(Some), "{db}: {sort}");
        }

        // The document with this id had n = 1.
        assert_eq!(node.get(&format!("/api/query?db={db}&col=c&after=k7919")).await.ok()[0]["n"], 2);
        assert_eq!(node.get(&format!("/api/query?db={db}&col=c&after=unknown")).await.status, 400);
    }
}

#[tokio::test(flavor = "multi_thread")]
async fn every_copy_of_a_collection_keeps_its_insertion_order() {
    let (node, client) = start_with(50).await;
    let expected = Vec::from_iter(0..50);
    for db in DATABASES {
        let copies = [
            "UPDATE c SET seen = TRUE WHERE g = 1",
            "db.c.aggregate([{$sort: {n: -1}}, {$out: 'reversed'}])",
            "db.c.aggregate([{$merge: 'merged'}])",
            "db.merged.renameCollection('renamed')",
        ];
        run_all(&node, db, &copies).await;
        let exported = node.get(&format!("/api/export?db={db}&col=c&format=ndjson")).await.body;
        node.post(&format!("/api/import?db={db}&col=imported&format=ndjson"), exported).await.ok();

        let before = node.get("/api/dbs").await.number("x-jettra-index");
        run_all(&node, db, &["DELETE FROM c WHERE g = 0", "UPDATE c SET seen = FALSE WHERE TRUE"]).await;
        insert(&node, db, 0..10).await;
        let file = node.post("/api/backup", "").await.ok()["file"].take();
        let restore = json!({ "file": file, "db": db, "col": "c", "as": "restored", "at": before.to_string() });
        node.post("/api/restore", restore).await.ok();
        node.post("/api/undo", json!({ "db": db, "col": "c", "as": "undone", "at": before })).await.ok();

        for col in ["renamed", "imported", "restored", "undone"] {
            assert_eq!(query(&node, db, &format!("db.{col}.find()")).await, expected, "{db}.{col}");
        }
        assert_eq!(query(&node, db, "db.reversed.find().sort({$natural: -1})").await, expected);
        client.alter_collection(db, "undone", json!({ "capped": true, "size": 4096, "max": 3 })).await.unwrap();
        assert_eq!(query(&node, db, "db.undone.find()").await, [47, 48, 49]);
    }
}
