//! Compound indexes over one array that were created before they had a key for each element.

use serde_json::json;

use super::levels::{old_node, upgrade};
use crate::common::Node;
use crate::requests::run;

const CREATE: &str = "db.c.createIndex({'l.a': 1, 'l.b': 1}, {name: 'i', unique: true})";
const INSERT: &str = "db.c.insertOne({l: [{a: 7, b: 7}, {a: 8, b: 8}]})";

async fn rejection(node: &Node, db: &str) -> String {
    run(node, db, INSERT).await.error("bad_request")["message"].to_string()
}

async fn copy(node: &Node, to: &str) {
    let file = node.post("/api/backup?db=d", "").await.ok()["file"].take();
    node.post("/api/restore", json!({ "file": file, "db": to })).await.ok();
}

#[tokio::test(flavor = "multi_thread")]
#[ignore = "builds the release from git history, unless JETTRA_SERVER_8E58ECF0 names its binary"]
async fn soak_released_an_index_keeps_its_keys_and_uniqueness_until_it_is_rebuilt() {
    let root = tempfile::tempdir().unwrap();
    let mut node = old_node(root.path(), 9).await;
    run(&node, "d", CREATE).await.ok();
    // With a key for each element, both documents would have (2, null). A rebuilt index must still accept them.
    run(&node, "d", "db.c.insertMany([{_id: 'x', l: [{a: 1, b: 1}, {a: 2}]}, {_id: 'y', l: [{a: 2}]}])").await.ok();
    assert!(rejection(&node, "d").await.contains("both arrays"));

    upgrade(&mut node).await;
    run(&node, "d", CREATE).await.ok();
    run(&node, "d", "db.c.aggregate([{$out: 'c'}])").await.ok();
    copy(&node, "old").await;
    for db in ["d", "old"] {
        assert!(rejection(&node, db).await.contains("drop it and create it again"));
        assert_eq!(run(&node, db, "db.c.distinct('_id', {'l.a': 2})").await.ok(), json!(["x", "y"]));
    }

    run(&node, "d", "db.c.dropIndex('i')").await.ok();
    run(&node, "d", CREATE).await.ok();
    run(&node, "d", INSERT).await.ok();
    copy(&node, "new").await;

    node.stop_gracefully().await;
    node.start().await;
    node.catch_up().await;
    for db in ["d", "new"] {
        run(&node, db, INSERT).await.error("conflict");
        assert_eq!(run(&node, db, "db.c.distinct('_id', {'l.a': 2, 'l.b': 1})").await.ok(), json!(["x"]));
    }
}
