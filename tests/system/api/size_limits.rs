//! The limits on the memory of rules.

use serde_json::{Value, json};

use crate::common::{Answer, Node};

async fn post(node: &Node, path: &str, body: &Value) -> Answer {
    node.post(&format!("{path}&timeout=35"), body).await
}

#[track_caller]
fn assert_rejected(answer: &Answer, reason: &str) {
    assert!(answer.error("too_large")["message"].as_str().unwrap().contains(reason), "{}", answer.summary());
}

#[tokio::test(flavor = "multi_thread")]
async fn rules_have_a_limit_per_database_and_in_total() {
    let mut node = Node::standalone(json!({})).await;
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
    assert_rejected(&save(&node, "a", "second").await, "the rules of a would");
    assert_rejected(&save(&node, "d", "first").await, "the rules of all databases");
    save(&node, "a", "first").await.ok();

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
