//! Restores of one database or collection from an archive into a running cluster.

use serde_json::{Value, json};

use super::archive_recovery::{Site, insert};
use super::continuous::{URL, archived};
use crate::common::Node;
use crate::requests::run_ok;

/// The documents and the indexes of a collection.
async fn content(node: &Node, db: &str, col: &str) -> [Value; 2] {
    [run_ok(node, db, &format!("db.{col}.find()")).await, run_ok(node, db, &format!("db.{col}.getIndexes()")).await]
}

#[tokio::test(flavor = "multi_thread")]
async fn data_that_was_created_and_dropped_after_the_full_backup_is_restored() {
    let site = Site::new().await;
    let mut node = site.node("original");
    node.start().await;
    for db in ["json", "bson"] {
        node.post("/api/dbs", json!({ "name": db, "model": db })).await.ok();
        run_ok(&node, db, "db.early.insertMany([{_id: 'a', n: 1}, {_id: 'b', n: 2}, {_id: 'c', n: 3}])").await;
        run_ok(&node, db, "db.early.createIndex({n: 1})").await;
        run_ok(&node, db, "db.early.updateMany({}, {$inc: {n: 10}})").await;
    }
    node.put("/api/backup/schedule", json!({ "every": "1h", "to": URL, "continuous": true })).await.ok();
    let file = archived(&node, 1).await["last"]["file"].take();

    let mut expected = Vec::new();
    for db in ["json", "bson"] {
        for statement in [
            "db.early.updateOne({_id: 'a'}, {$inc: {n: 100}})",
            "db.early.deleteOne({_id: 'b'})",
            "db.early.renameCollection('renamed')",
            "db.createCollection('late', {capped: true, size: 10000, max: 3})",
            "db.late.createIndex({n: 1}, {unique: true})",
            "db.late.insertOne({_id: 'w', n: 0})",
            "db.late.insertMany([{_id: 'z', n: 1}, {_id: 'x', n: 2}, {_id: 'y', n: 3}])",
        ] {
            run_ok(&node, db, statement).await;
        }
        expected.push((db, content(&node, db, "renamed").await, content(&node, db, "late").await));
    }
    let rev = insert(&node, 1).await;
    for db in ["json", "bson"] {
        run_ok(&node, db, "db.late.drop()").await;
        run_ok(&node, db, "db.renamed.deleteMany({})").await;
    }
    node.post("/api/history/purge?all=true", "").await.ok();
    archived(&node, insert(&node, 1).await).await;

    let mut other = site.node("other");
    other.start().await;
    for (db, renamed, late) in expected {
        node.post("/api/restore", json!({ "archive": true, "db": db, "col": "late" })).await.error("not_found");
        node.post("/api/restore", json!({ "file": file, "db": db, "col": "late", "as": "back", "at": rev })).await.ok();
        assert_eq!(content(&node, db, "back").await, late);

        other.post("/api/restore", json!({ "archive": URL, "db": db, "at": rev })).await.ok();
        assert_eq!([content(&other, db, "renamed").await, content(&other, db, "late").await], [renamed, late]);
    }
    assert!(!node.dir().join("data/archive-restore").exists());
}

#[tokio::test(flavor = "multi_thread")]
async fn a_restore_from_a_directory_reaches_the_requested_time_or_changes_nothing() {
    let node = Node::standalone(json!({})).await;
    node.put("/api/backup/schedule", json!({ "every": "1h", "continuous": true })).await.ok();
    archived(&node, 1).await;
    let time = archived(&node, insert(&node, 2).await).await["archivedTime"].as_i64().unwrap();
    archived(&node, insert(&node, 1).await).await;

    let folder = node.dir().join("data/backups");
    let at = jiff::Timestamp::from_millisecond(time).unwrap().to_string().replace('T', " ").replace('Z', "");
    let request = json!({ "archive": folder, "from": "shop", "db": "copy", "at": at });
    assert_eq!(node.post("/api/restore", &request).await.ok()["documents"], 2);

    let before = content(&node, "copy", "c").await;
    for (field, value, message) in [
        ("at", "2999-01-01 00:00", "the last restorable time"),
        ("at", "2001-01-01 00:00", "the first restorable time"),
        ("archive", "backups", "absolute path"),
        ("cluster", "0a1b2c3d", "the option cluster"),
        ("timeline", "0a1b2c3d", "has no timeline"),
        ("file", "all.zip", "either"),
    ] {
        let mut wrong = request.clone();
        wrong[field] = value.into();
        let error = node.post("/api/restore", wrong).await.error("bad_request").to_string();
        assert!(error.contains(message), "{error}");
    }
    assert_eq!(content(&node, "copy", "c").await, before);
}
