//! The doctor and the dry run of an upgrade name the views and validators with a path such as `"$a.0"`.

use serde_json::{Value, json};

use super::levels::node_at_level;
use crate::common::Node;
use crate::requests::run_ok;

const VALIDATOR: &str = "validator: {$expr: {$lt: ['$range.0', '$range.1']}}";

/// The descriptions of the definitions, on which both reports must agree.
async fn reported(node: &Node) -> Vec<String> {
    let descriptions = |list: &Value| -> Vec<String> {
        let entries = list.as_array().into_iter().flatten().filter(|entry| entry["collection"].is_string());
        entries.map(|entry| entry["what"].as_str().unwrap().to_owned()).collect()
    };
    let doctor = node.get("/api/cluster/doctor").await.ok();
    let plan = node.post("/api/cluster/upgrade?dry_run=true", "").await.ok();

    assert_eq!(plan["allowed"], true);
    assert!(descriptions(&doctor["findings"]).is_empty(), "{doctor}");
    assert_eq!(descriptions(&doctor["notices"]), descriptions(&plan["changedDefinitions"]));
    descriptions(&doctor["notices"])
}

#[tokio::test(flavor = "multi_thread")]
async fn definitions_are_named_until_they_are_rewritten() {
    let root = tempfile::tempdir().unwrap();
    let node = node_at_level(root.path(), 9).await;
    for db in ["json", "bson"] {
        node.post("/api/dbs", json!({ "name": db, "model": db })).await.ok();
        run_ok(&node, db, &format!("db.createCollection('c', {{{VALIDATOR}}})")).await;
        run_ok(&node, db, "db.createView('east', 'c', [{$project: {lon: '$loc.0'}}])").await;
        run_ok(&node, db, "db.createView('unaffected', 'c', [{$match: {'loc.0': {$gt: 10}}}])").await;
    }

    let before = reported(&node).await;
    let [validator, view] = &before[..] else { panic!("{before:?}") };
    assert!(validator.contains(r#"bson/c has the path "$range.0", in which a number is a position"#), "{validator}");
    assert!(view.contains(r#"bson/east has the path "$loc.0", in which a number is a field name"#), "{view}");

    node.post("/api/cluster/upgrade", "").await.ok();
    assert_eq!(reported(&node).await, before);
    run_ok(&node, "bson", &format!("db.runCommand({{collMod: 'c', {VALIDATOR}}})")).await;
    assert!(reported(&node).await[0].contains("a number is a field name"));

    run_ok(&node, "bson", "db.runCommand({collMod: 'c', validator: {$expr: {$arrayElemAt: ['$range', 0]}}})").await;
    run_ok(&node, "bson", "db.runCommand({collMod: 'east', viewOn: 'c', pipeline: [{$set: {lon: {$first: '$loc'}}}]})")
        .await;
    assert!(reported(&node).await.is_empty());
}
