//! Validators that were set before and after a feature level corrected their operators.

use serde_json::json;

use super::levels::{node_at_last_level, old_node, upgrade};
use crate::common::Node;
use crate::requests::run;

/// `2024/06/15` is a date only from level 10.
const VALIDATOR: &str = "validator: {$expr: {$toDate: '$s'}}";

/// The feature level whose meaning the validator of a collection shows.
async fn level(node: &Node, db: &str, col: &str) -> u64 {
    let insert = async |text: &str| node.post(&format!("/api/doc?db={db}&col={col}"), json!({ "s": text })).await;
    insert("2024-06-15").await.ok();
    insert("never").await.error("validation_failed");

    let response = insert("2024/06/15").await;
    if response.success().is_ok() {
        return 10;
    }
    response.error("validation_failed");
    9
}

async fn assert_level_survives(node: &Node, db: &str, col: &str, expected: u64) {
    for statement in [
        format!("db.createCollection('{col}', {{{VALIDATOR}}})"),
        format!("db.runCommand({{collMod: '{col}', validationLevel: 'moderate'}})"),
        format!("db.{col}.aggregate([{{$out: '{col}'}}])"),
        format!("db.runCommand({{collMod: '{col}', capped: true, size: 100000}})"),
    ] {
        run(node, db, &statement).await.ok();
        assert_eq!(level(node, db, col).await, expected, "{db}: {statement}");
    }

    let at = node.post("/api/doc?db=marks&col=c", "{}").await.ok()["rev"].take();
    node.post("/api/undo", json!({ "db": db, "col": col, "at": at, "as": "undone" })).await.ok();
    run(node, db, &format!("db.undone.renameCollection('{col}', true)")).await.ok();
    assert_eq!(level(node, db, col).await, expected, "{db}/{col} after an undo and a rename");

    let copy = format!("{db}_{col}");
    let file = node.post(&format!("/api/backup?db={db}"), "").await.ok()["file"].take();
    node.post("/api/restore", json!({ "file": file, "db": copy })).await.ok();
    assert_eq!(level(node, &copy, col).await, expected, "{db}/{col} after a restore");
}

#[tokio::test(flavor = "multi_thread")]
#[ignore = "builds the release from git history, unless JETTRA_SERVER_8E58ECF0 names its binary"]
async fn soak_released_a_validator_keeps_its_meaning_until_it_is_set_again() {
    const MODELS: [&str; 2] = ["json", "bson"];
    let root = tempfile::tempdir().unwrap();
    let mut node = old_node(root.path(), 9).await;

    for db in MODELS {
        node.post("/api/dbs", json!({ "name": db, "model": db })).await.ok();
        run(&node, db, &format!("db.createCollection('early', {{{VALIDATOR}}})")).await.ok();
        assert_eq!(level(&node, db, "early").await, 9);
    }

    upgrade(&mut node).await;
    for db in MODELS {
        run(&node, db, &format!("db.createCollection('late', {{{VALIDATOR}}})")).await.ok();
        assert_level_survives(&node, db, "early", 9).await;
        assert_level_survives(&node, db, "late", 10).await;
    }

    node.stop_gracefully().await;
    node.start().await;
    node.catch_up().await;
    for db in MODELS {
        assert_eq!([level(&node, db, "early").await, level(&node, db, "late").await], [9, 10]);
        run(&node, db, &format!("db.runCommand({{collMod: 'early', {VALIDATOR}}})")).await.ok();
        assert_eq!(level(&node, db, "early").await, 10);
    }
}

#[tokio::test(flavor = "multi_thread")]
async fn unicode_escapes_work_in_statements_and_validators() {
    const CREATE: &str = r"db.createCollection('checked', {validator: {name: /[\u00c0-\u017f]/}})";
    let node = Node::standalone(json!({})).await;
    node.post("/api/dbs", json!({ "name": "b", "model": "bson" })).await.ok();

    run(&node, "b", "db.c.insertOne({_id: 1, names: ['José', 'Ann']})").await.ok();
    run(&node, "b", r"db.c.updateOne({_id: 1}, {$pull: {names: /\u00e9/}})").await.ok();
    let found = run(&node, "b", r"db.c.find({names: /(?u)^\u{41}/})").await.ok();
    assert_eq!(found, json!([{ "_id": 1, "names": ["Ann"] }]));

    run(&node, "b", CREATE).await.ok();
    run(&node, "b", "db.checked.insertOne({name: 'José'})").await.ok();
    run(&node, "b", "db.checked.insertOne({name: 'Ann'})").await.error("validation_failed");
}

#[tokio::test(flavor = "multi_thread")]
async fn a_validator_may_repeat_large_classes() {
    const CREATE: &str = r"db.createCollection('c', {validator: {first: /^\p{L}{2,30}$/, last: /^[\p{L} .-]{1,100}$/,
        $jsonSchema: {properties: {bio: {pattern: '^.{1,2000}$'}}}}})";
    let node = Node::standalone(json!({})).await;
    for db in ["json", "bson"] {
        node.post("/api/dbs", json!({ "name": db, "model": db })).await.ok();
        run(&node, db, CREATE).await.ok();

        let path = format!("/api/doc?db={db}&col=c");
        let person = |first: &str, length| json!({ "first": first, "last": "de Sá", "bio": "é".repeat(length) });
        node.post(&path, person("Zoë", 2_000)).await.ok();
        node.post(&path, person("Zo€", 1)).await.error("validation_failed");
        node.post(&path, person("Zoë", 50_000)).await.error("validation_failed");
    }
}

#[tokio::test(flavor = "multi_thread")]
#[ignore = "builds the release from git history, unless JETTRA_SERVER_8E58ECF0 names its binary"]
async fn soak_released_a_validator_of_a_higher_level_is_restored_only_after_the_raise() {
    let source = Node::standalone(json!({})).await;
    run(&source, "d", &format!("db.createCollection('c', {{{VALIDATOR}}})")).await.ok();
    let file = source.post("/api/backup?db=d", "").await.ok()["file"].take();
    let backup = std::fs::read(source.dir().join("data/backups").join(file.as_str().unwrap())).unwrap();

    let root = tempfile::tempdir().unwrap();
    let node = node_at_last_level(root.path()).await;
    let restore = async || node.send(node.request("POST", "/api/restore/upload?db=d").body(backup.clone())).await;
    let rejected = restore().await;
    assert!(rejected.error("conflict").to_string().contains("needs feature level"), "{}", rejected.body);

    node.post("/api/cluster/upgrade", "").await.ok();
    restore().await.ok();
    assert_eq!(level(&node, "d", "c").await, 10);
}
