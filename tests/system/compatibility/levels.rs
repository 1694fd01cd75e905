//! Data that was written below the newest feature level, and rules that were stored before they were enforced.
//!
//! Release 0.7.0 serves at every level up to its own, so it writes that data for the tests.

use std::path::Path;

use serde_json::{Value, json};

use super::formats::{fixtures, node, unpack};
use super::released::V0_7;
use crate::common::{LIMIT, Node, eventually, supported_level};

/// A cluster of one node that runs 0.7.0 at feature level `level`. It has a database `shop`.
pub async fn old_node(root: &Path, level: u64) -> Node {
    let mut node = node(root);
    unpack(&fixtures().join("data-0.1.0-level-1.ndjson"), &node);
    node.run_program(Some(V0_7.server().await));
    node.start().await;
    node.catch_up().await;
    if level > 1 {
        node.post("/api/cluster/upgrade", json!({ "featureLevel": level })).await.ok();
    }
    node
}

/// Restarts an [`old_node`] with this version, and returns the level at which it then serves.
async fn replace_binary(node: &mut Node) -> Value {
    node.stop_gracefully().await;
    node.run_program(None);
    node.start().await;
    node.wait_for_readiness(200).await;
    node.catch_up().await;
    node.get("/api/cluster").await.ok()["featureLevel"].take()
}

/// Restarts an [`old_node`] below level 13 with this version, which raises the level by itself.
pub async fn upgrade(node: &mut Node) {
    assert_eq!(replace_binary(node).await, supported_level());
}

/// A node of this version that is still at the level of the last release.
pub async fn node_at_last_level(root: &Path) -> Node {
    let mut node = old_node(root, V0_7.level).await;
    assert_eq!(replace_binary(&mut node).await, V0_7.level);
    node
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
#[ignore = "builds the release from git history, unless JETTRA_SERVER_8E58ECF0 names its binary"]
async fn soak_released_unenforced_rules_get_their_indexes_in_an_upgrade_and_in_a_restore() {
    let root = tempfile::tempdir().unwrap();
    let mut node = old_node(root.path(), 1).await;
    store_unenforced_rules(&node).await;
    let file = node.post("/api/backup?db=old", "").await.ok()["file"].take();

    upgrade(&mut node).await;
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

#[tokio::test(flavor = "multi_thread")]
#[ignore = "builds the release from git history, unless JETTRA_SERVER_8E58ECF0 names its binary"]
async fn soak_released_8e58ecf0_going_back_begins_the_day_before_the_raise_again() {
    let root = tempfile::tempdir().unwrap();
    let mut node = node_at_last_level(root.path()).await;
    let record = node.dir().join("data/release.json");
    let since = async |node: &Node| {
        node.wait_for_readiness(200).await;
        eventually(LIMIT, "the day has begun", async || std::fs::read_to_string(&record).map_err(|e| e.to_string()))
            .await
    };

    let first = since(&node).await;
    node.restart().await;
    assert_eq!(since(&node).await, first);

    node.stop_gracefully().await;
    node.run_program(Some(V0_7.server().await));
    node.start().await;
    let addresses = node.dir().join("data/members.json");
    eventually(LIMIT, "the release has stored its addresses", async || {
        match std::fs::read_to_string(&addresses).unwrap() {
            file if file.contains("writtenBy") => Err(file),
            _ => Ok(()),
        }
    })
    .await;

    assert_eq!(replace_binary(&mut node).await, V0_7.level);
    assert_ne!(since(&node).await, first);
}
