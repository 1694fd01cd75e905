//! New rules in other dialects of JSON Schema, and rules that would take too long to compile.

use serde_json::{Map, Value, json};

use crate::common::{Cluster, Node};
use crate::compatibility::levels::node_at_last_level;

const DRAFT_7: &str = "http://json-schema.org/draft-07/schema#";

fn rules(schema: Value) -> Value {
    json!({ "_id": "r", "c": [{ ".": { "type": "jsonschema", "value": schema } }] })
}

/// Each resource refers to both of the next layer, and is compiled once for each path to it.
fn layered_schema() -> Value {
    let both = |n: usize| json!({ "l": { "$ref": format!("l{n}") }, "r": { "$ref": format!("r{n}") } });
    let resource = |name: String, n: usize| {
        (name.clone(), json!({ "$id": name, "properties": if n < 40 { both(n + 1) } else { json!({}) } }))
    };
    let resources: Map<_, _> =
        (0..=40).flat_map(|n| ["l", "r"].map(|side| resource(format!("{side}{n}"), n))).collect();
    json!({ "properties": both(0), "$defs": resources })
}

fn nested_dialect() -> Value {
    json!({ "properties": { "payload": { "$schema": DRAFT_7, "contentMediaType": "application/json" } } })
}

async fn assert_new_rules_are_checked(node: &Node) {
    for (schema, advice) in [
        (nested_dialect(), "#/properties/payload"),
        (json!({ "$schema": DRAFT_7, "properties": { "mail": { "format": "email" } } }), "write a pattern"),
        (json!({ "properties": { "schema": { "$ref": DRAFT_7 } } }), "another dialect"),
        (json!({ "pattern": format!("(?i){}", r"[\s\S]{0}".repeat(400)) }), "too long to compile"),
    ] {
        let rules = rules(schema);
        let statement = json!({ "command": format!("db.getCollection('_rules').insertOne({rules})") });
        for (path, body) in [
            ("/api/doc?db=d&col=_rules", &rules),
            ("/api/rules/check?db=d", &rules),
            ("/api/import?db=d&col=_rules&format=ndjson", &rules),
            ("/api/command?db=d", &statement),
        ] {
            let answer = node.post(path, body).await;
            assert!(answer.status >= 400 && answer.body.contains(advice), "{path}: {}", answer.summary());
        }
    }
    let answer = node.post("/api/doc?db=d&col=_rules", rules(layered_schema())).await;
    assert!(answer.body.contains("too complex to compile"), "{}", answer.summary());

    // This one means the same in both drafts.
    let schema = json!({ "$schema": DRAFT_7, "required": ["a"], "properties": { "$schema": { "const": DRAFT_7 } } });
    node.post("/api/doc?db=d&col=_rules", rules(schema)).await.ok();
    node.post("/api/doc?db=d&col=c", json!({ "a": 1 })).await.ok();
    node.post("/api/doc?db=d&col=c", json!({ "b": 1 })).await.error("validation_failed");
}

#[tokio::test(flavor = "multi_thread")]
async fn a_new_rule_is_enforced_as_written_or_rejected() {
    let cluster = Cluster::start(3).await;
    let node = &cluster.nodes[cluster.followers().await[0]];
    assert_new_rules_are_checked(node).await;

    // An update in a transaction is first checked by `apply`.
    let tx = node.post("/api/tx/begin", "").await.ok()["txID"].as_str().unwrap().to_owned();
    let set = json!({ "$set": { "c": rules(nested_dialect())["c"] } });
    let update = json!({ "command": format!("db.getCollection('_rules').updateMany({{}}, {set})") });
    let staged = node.post(&format!("/api/command?db=d&tx={tx}"), update).await;
    let committed = node.post(&format!("/api/tx/commit?txID={tx}"), "").await;
    assert!([&staged, &committed].iter().any(|answer| answer.body.contains("another dialect")), "{}", staged.summary());

    node.post("/api/doc?db=d&col=c", json!({ "b": 1 })).await.error("validation_failed");
    cluster.digests_agree().await;
}

#[tokio::test(flavor = "multi_thread")]
#[ignore = "builds the release from git history, unless JETTRA_SERVER_8E58ECF0 names its binary"]
async fn soak_released_new_rules_are_checked_before_the_level_is_raised() {
    let root = tempfile::tempdir().unwrap();
    assert_new_rules_are_checked(&node_at_last_level(root.path()).await).await;
}
