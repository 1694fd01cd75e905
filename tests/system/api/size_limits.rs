//! Size limits of writes, before and after the feature level at which `apply` enforces them.

use serde_json::{Map, Value, json};

use crate::common::{Answer, Node};
use crate::compatibility::levels::node_at_level;

async fn post(node: &Node, path: &str, body: &Value) -> Answer {
    node.post(&format!("{path}&timeout=35"), body).await
}

#[track_caller]
fn assert_rejected(answer: &Answer, reason: &str) {
    assert!(answer.error("too_large")["message"].as_str().unwrap().contains(reason), "{}", answer.summary());
}

#[tokio::test(flavor = "multi_thread")]
async fn an_update_with_an_oversized_description_waits_for_level_9() {
    let root = tempfile::tempdir().unwrap();
    let node = node_at_level(root.path(), 8).await;
    node.post("/api/dbs", json!({ "name": "b", "model": "bson" })).await.ok();
    let name = "\u{1}".repeat(250);
    let fields = |value: u8| (0..45_000).map(|n| (n.to_string(), value.into())).collect::<Map<_, _>>();
    post(&node, "/api/doc?db=b&col=c", &json!({ "_id": "a", "n": { &name: fields(0) } })).await.ok();
    let update = json!({ "$set": { "n": { &name: {} } } });
    let command = |method: &str, filter: &str| json!({ "command": format!("db.c.{method}({filter}, {update})") });
    let patch = json!({ "op": "patch", "db": "b", "col": "c", "id": "a", "doc": { "n": { &name: fields(1) } } });
    for (path, body) in [
        ("/api/command?db=b", command("updateOne", "{_id: 'a'}")),
        ("/api/command?db=b", command("updateMany", "{}")),
        ("/api/batch?", json!({ "operations": [patch] })),
    ] {
        assert_rejected(&post(&node, path, &body).await, "change events");
    }
    node.patch("/api/doc?db=b&col=c&id=a&timeout=35", r#"{"small":1}"#).await.ok();
    node.post("/api/cluster/upgrade", "").await.ok();
    post(&node, "/api/command?db=b", &command("updateMany", "{}")).await.ok();
    assert_eq!(node.get("/api/doc?db=b&col=c&id=a").await.ok()["n"], json!({ &name: {} }));
}

#[tokio::test(flavor = "multi_thread")]
async fn rules_have_a_limit_per_database_and_in_total() {
    let root = tempfile::tempdir().unwrap();
    let mut node = node_at_level(root.path(), 8).await;
    // About 70 MiB by the estimate, and quick to compile.
    let rules = |id: &str| {
        let list = vec![json!({ "s": { "type": "regex", "value": "x" } }); 1_000];
        json!([{ "_id": format!("{id}1"), "c": list }, { "_id": format!("{id}2"), "c": list }])
    };
    let save =
        async |node: &Node, db: &str, id: &str| post(node, &format!("/api/docs?db={db}&col=_rules"), &rules(id)).await;
    for db in ["a", "b", "c"] {
        save(&node, db, "first").await.ok();
    }
    for _level in [8, 9] {
        assert_rejected(&save(&node, "a", "second").await, "the rules of a would");
        assert_rejected(&save(&node, "d", "first").await, "the rules of all databases");
        save(&node, "a", "first").await.ok();
        node.post("/api/cluster/upgrade", "").await.ok();
    }

    // A restore may exceed the total, and all rules stay enforced.
    let file = node.post("/api/backup?db=a", "").await.ok()["file"].take();
    node.post("/api/restore", json!({ "file": file, "db": "copy" })).await.ok();
    node.restart().await;
    node.wait_for_readiness(200).await;
    for db in ["a", "b", "c", "copy"] {
        let path = format!("/api/doc?db={db}&col=c");
        post(&node, &path, &json!({ "s": "y" })).await.error("validation_failed");
        post(&node, &path, &json!({ "s": "x" })).await.ok();
    }
    for db in ["a", "b", "c"] {
        assert_rejected(&save(&node, "d", "first").await, "the rules of all databases");
        node.delete(&format!("/api/doc?db={db}&col=_rules&id=first1")).await.ok();
    }
    node.delete("/api/cols?database=copy&collection=_rules").await.ok();
    save(&node, "d", "first").await.ok();
}
