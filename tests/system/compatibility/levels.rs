//! Clusters below the newest feature level, and rules that were stored before they were enforced.

use std::path::Path;

use serde_json::{Value, json};

use super::formats::{fixtures, node, unpack};
use crate::common::{LIMIT, Node, eventually};

/// A running cluster of one node at feature level `level`. It has a database `shop`.
pub async fn node_at_level(root: &Path, level: u64) -> Node {
    let mut node = node(root);
    unpack(&fixtures().join("data-0.1.0-level-1.ndjson"), &node);
    node.start().await;
    node.catch_up().await;
    if level > 1 {
        node.post("/api/cluster/upgrade", json!({ "featureLevel": level })).await.ok();
    }
    node
}

#[tokio::test(flavor = "multi_thread")]
async fn index_types_and_collection_options_are_refused_below_feature_level_9() {
    const STATEMENTS: [&str; 16] = [
        "db.c.createIndex({t: 'text'})",
        "db.c.createIndex({g: '2dsphere'})",
        "db.c.createIndex({p: '2d'})",
        "db.c.createIndex({h: 'hashed'})",
        "db.c.createIndex({'$**': 1})",
        "db.c.createIndex({i: 1}, {hidden: true})",
        "db.c.createIndex({s: 1}, {collation: {locale: 'sv'}})",
        "db.c.hideIndex('plain')",
        "db.createCollection('capped', {capped: true, size: 1000})",
        "db.createCollection('validated', {validator: {n: 1}})",
        "db.createCollection('collated', {collation: {locale: 'sv'}})",
        "db.createCollection('images', {changeStreamPreAndPostImages: {enabled: true}})",
        "db.createView('view', 'c', [])",
        "db.runCommand({collMod: 'c', validator: {n: 1}})",
        "db.c.aggregate([{$out: 'copy'}])",
        "db.c.renameCollection('merged', true)",
    ];
    let root = tempfile::tempdir().unwrap();
    let node = node_at_level(root.path(), 8).await;
    let run =
        async |db: &str, text: &str| node.post(&format!("/api/command?db={db}"), json!({ "command": text })).await;
    for db in ["json", "bson"] {
        node.post("/api/dbs", json!({ "name": db, "model": db })).await.ok();
        run(db, "db.c.insertOne({n: 1, s: 'A'})").await.ok();
        run(db, "db.c.createIndex({n: 1}, {name: 'plain'})").await.ok();
        // These need no new command.
        run(db, "db.c.aggregate([{$merge: 'merged'}])").await.ok();
        let deleted = run(db, "db.merged.deleteOne({s: 'a'}, {collation: {locale: 'en', strength: 1}})").await.ok();
        assert_eq!(deleted["count"], 1);
        let schema = async || [run(db, "db.getCollectionInfos()").await.ok(), run(db, "db.c.getIndexes()").await.ok()];
        let before = schema().await;
        for statement in STATEMENTS {
            let error = run(db, statement).await.success().expect_err(statement);
            assert!(error.contains("feature level 9"), "{statement}: {error}");
        }
        assert_eq!(schema().await, before);
    }
    node.post("/api/cluster/upgrade", json!({ "featureLevel": 9 })).await.ok();
    for statement in STATEMENTS {
        run("json", statement).await.ok();
        run("bson", statement).await.ok();
    }
}

#[tokio::test(flavor = "multi_thread")]
async fn insertion_order_is_rejected_below_feature_level_10() {
    let root = tempfile::tempdir().unwrap();
    let node = node_at_level(root.path(), 9).await;
    node.post("/api/cols/options?db=new&col=by_id", json!({ "insertionOrder": false })).await.ok();

    let requests = async || {
        [
            node.post("/api/cols/options?db=new&col=c", json!({ "insertionOrder": true })).await,
            node.put("/api/dbs/options?db=new", json!({ "insertionOrder": true })).await,
            node.put("/api/cluster/settings", json!({ "insertionOrder": 1 })).await,
        ]
    };
    for response in requests().await {
        assert!(response.body.contains("feature level 10"), "{}", response.body);
    }

    node.post("/api/cluster/upgrade", json!({ "featureLevel": 10 })).await.ok();
    for response in requests().await {
        response.ok();
    }
}

/// Stores rules, and a note among them, as a release did that enforced none.
async fn store_unenforced_rules(node: &Node) {
    for (col, documents) in [
        ("people", json!([{ "_id": "ann", "mail": "a" }, { "_id": "bob", "mail": "b" }])),
        ("orders", json!([{ "_id": "o", "buyer": "ann" }])),
        ("twins", json!([{ "_id": "1", "n": 1 }, { "_id": "2", "n": 1 }])),
    ] {
        node.post(&format!("/api/docs?db=old&col={col}"), documents).await.ok();
    }
    let rules = json!([
        { "_id": "mail", "people": [{ "mail": { "type": "unique" } }] },
        { "_id": "buyer", "orders": [{ "buyer": { "type": "referenced", "collectionreferenced": "people" } }] },
        { "_id": "twins", "twins": [{ "n": { "type": "unique" } }] },
        { "_id": "note", "note": "text" },
    ]);
    // The API validates rules at every level, but before level 4 any collection can be renamed to `_rules`.
    node.post("/api/docs?db=old&col=drafts", rules).await.ok();
    node.delete("/api/cols?database=old&collection=_rules").await.ok();
    node.post("/api/cols/rename", json!({ "database": "old", "oldName": "drafts", "newName": "_rules" })).await.ok();
}

async fn assert_enforced(node: &Node, db: &str) {
    node.post(&format!("/api/doc?db={db}&col=people"), r#"{"mail":"a"}"#).await.error("conflict");
    node.delete(&format!("/api/doc?db={db}&col=people&id=ann")).await.error("conflict");
    node.delete(&format!("/api/doc?db={db}&col=people&id=bob")).await.ok();
}

async fn doctor_reports_twins(node: &Node, wanted: bool) {
    eventually(LIMIT, "the doctor reports exactly the unenforced rules", async || {
        let findings = node.try_get("/api/cluster/doctor").await?.success()?["findings"].to_string();
        assert!(!findings.contains("old/people") && !findings.contains("old/orders"), "{findings}");
        if findings.contains("a rule of old/twins is not enforced") == wanted { Ok(()) } else { Err(findings) }
    })
    .await;
}

#[tokio::test(flavor = "multi_thread")]
async fn rules_stored_before_they_were_enforced_get_their_indexes_in_an_upgrade_and_in_a_restore() {
    let root = tempfile::tempdir().unwrap();
    let node = node_at_level(root.path(), 1).await;
    store_unenforced_rules(&node).await;
    let file = node.post("/api/backup?db=old", "").await.ok()["file"].take();

    node.post("/api/cluster/upgrade", "").await.ok();
    assert_enforced(&node, "old").await;

    // A unique rule over duplicates cannot be enforced until they are corrected.
    doctor_reports_twins(&node, true).await;
    let violations = node.post("/api/rules/check?db=old", "").await.ok()["violations"].take();
    let ids: Vec<&Value> = violations.as_array().unwrap().iter().map(|violation| &violation["id"]).collect();
    assert_eq!(ids, ["note", "2"], "{violations}");
    node.delete("/api/doc?db=old&col=twins&id=2").await.ok();
    node.put("/api/doc?db=old&col=_rules&id=twins", json!({ "twins": [{ "n": { "type": "unique" } }] })).await.ok();
    node.post("/api/doc?db=old&col=twins", r#"{"n":1}"#).await.error("conflict");
    doctor_reports_twins(&node, false).await;

    // A restore skips and reports the note and the rule that the documents break, and loses no other document.
    let restored = node.post("/api/restore", json!({ "file": file, "db": "copy" })).await.ok();
    assert_eq!((&restored["documents"], &restored["failed"]), (&json!(7), &json!(2)), "{restored}");
    let errors: Vec<&str> = restored["errors"].as_array().unwrap().iter().filter_map(Value::as_str).collect();
    assert!(errors[0].starts_with("_rules/note: ") && errors[1].starts_with("_rules/twins: "), "{errors:?}");
    assert_enforced(&node, "copy").await;
    // A note among the live rules does not stop the restore of one collection.
    node.post("/api/restore", json!({ "file": file, "db": "old", "col": "people", "as": "before" })).await.ok();
}
