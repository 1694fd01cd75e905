//! The indexes, options and rules of a restore point that precedes the recovery window.

use jettra_client::wire::RestoreReport;
use serde_json::{Value, json};

use super::undo::{documents, revision};
use crate::common::{LIMIT, Node, eventually};
use crate::compatibility::levels::{old_node, upgrade};
use crate::requests::run_ok;

async fn define(node: &Node, model: &str) {
    node.put("/api/cluster/settings", json!({ "recoveryWindowMs": 0 })).await.ok();
    node.post("/api/dbs", json!({ "name": model, "model": model })).await.ok();
    for statement in [
        "db.events.createIndex({at: 1}, {name: 'ttl', expireAfterSeconds: 2000000000})",
        "db.events.insertOne({_id: 'a', at: ISODate('2020-01-01T00:00:00Z')})",
        "db.createCollection('people', {validator: {age: {$gt: 0}}})",
        "db.people.createIndex({mail: 1}, {name: 'mail', unique: true})",
        "db.people.createIndex({age: 1}, {name: 'age'})",
        "db.createCollection('adults', {viewOn: 'people', pipeline: [{$match: {age: {$gte: 18}}}]})",
        "db.createCollection('log', {capped: true, size: 100000, max: 9})",
    ] {
        run_ok(node, model, statement).await;
    }
}

/// Changes every definition, and returns a full backup from after the TTL has deleted the event.
async fn redefine(node: &Node, db: &str) -> String {
    for statement in [
        "db.runCommand({collMod: 'events', index: {name: 'ttl', expireAfterSeconds: 30}})",
        "db.runCommand({collMod: 'events', validator: {later: true}})",
        "db.runCommand({collMod: 'people', validator: {age: {$gt: 50}}})",
        "db.runCommand({collMod: 'people', validator: {age: {$gt: 60}}})",
        "db.runCommand({collMod: 'people', index: {name: 'age', hidden: true}})",
        "db.people.dropIndex('mail')",
        "db.people.createIndex({other: 1}, {name: 'mail'})",
        "db.runCommand({collMod: 'adults', viewOn: 'people', pipeline: []})",
        "db.runCommand({collMod: 'log', cappedMax: 1})",
    ] {
        run_ok(node, db, statement).await;
    }
    eventually(LIMIT, "the event has expired", async || {
        let left = documents(node, db, "events").await;
        if left == json!([]) { Ok(()) } else { Err(left.to_string()) }
    })
    .await;
    node.post("/api/backup", "").await.ok()["file"].as_str().unwrap().to_owned()
}

async fn contents(node: &Node, db: &str) -> [Value; 5] {
    [
        node.get(&format!("/api/cols/options?db={db}")).await.ok(),
        run_ok(node, db, "db.events.getIndexes()").await,
        run_ok(node, db, "db.people.getIndexes()").await,
        documents(node, db, "events").await,
        documents(node, db, "_rules").await,
    ]
}

#[tokio::test(flavor = "multi_thread")]
async fn a_point_before_the_window_is_restored_with_its_own_definitions() {
    let node = Node::standalone(json!({})).await;
    for db in ["json", "bson"] {
        define(&node, db).await;
        let rule = "/api/doc?db=json&col=_rules&id=r";
        node.put(rule, json!({ "people": [{ "mail": { "type": "unique" } }] })).await.ok();
        let at = revision(&node).await;
        let expected = contents(&node, db).await;
        node.delete(rule).await.ok();
        let file = redefine(&node, db).await;

        let restored = node.post("/api/restore", json!({ "file": file, "db": db, "at": at })).await.ok();
        assert_eq!(contents(&node, db).await, expected);
        assert_eq!(restored["warning"], Value::Null);
    }
}

#[tokio::test(flavor = "multi_thread")]
#[ignore = "builds the release from git history, unless JETTRA_SERVER_8E58ECF0 names its binary"]
async fn soak_released_a_restore_without_the_earlier_definitions_warns_and_applies_no_later_ttl() {
    let dir = tempfile::tempdir().unwrap();
    let mut node = old_node(dir.path(), 9).await;
    define(&node, "bson").await;
    let at = revision(&node).await;
    let of_level_9 = redefine(&node, "bson").await;
    upgrade(&mut node).await;
    let later = node.post("/api/backup", "").await.ok()["file"].take();

    for file in [of_level_9.as_str(), later.as_str().unwrap()] {
        let response = node.post("/api/restore", json!({ "file": file, "db": "copy", "from": "bson", "at": at })).await;
        let report: RestoreReport = serde_json::from_value(response.ok()).unwrap();
        assert_eq!(report.ttl_left_out, ["events.ttl"]);
        let warning = report.warning.unwrap();
        for part in ["TTL of events.ttl", r#""people", "adults", "log""#, "an index that was dropped"] {
            assert!(warning.contains(part), "{warning}");
        }

        let indexes = run_ok(&node, "copy", "db.events.getIndexes()").await.to_string();
        assert!(indexes.contains("ttl") && !indexes.contains("expireAfterSeconds"), "{indexes}");
        assert_eq!(documents(&node, "copy", "events").await[0]["_id"], "a");
    }
}
