//! Collations that differ only in `normalization`, which MongoDB lists as true for some locales.

use serde_json::json;

use crate::common::{Cluster, Node};

const LISTED: &str = "{locale: 'vi', strength: 2, normalization: true}";
const WRITTEN: &str = "{locale: 'vi', strength: 2}";
const DIFFERENT: &str = "{locale: 'vi', strength: 1}";

const DEFINITIONS: [&str; 5] = [
    "db.c.createIndex({name: 1}, {collation: @})",
    "db.runCommand({createIndexes: 'c', indexes: [{key: {city: 1}, name: 'city', collation: @}]})",
    "db.c.createIndex({n: 1}, {partialFilterExpression: {kind: 'a'}, collation: @})",
    "db.createCollection('collated', {validator: {kind: 'a'}, collation: @})",
    "db.createView('view', 'c', [], {collation: @})",
];

async fn check(node: &Node, model: &str, stored: &str, requested: &str) {
    node.post("/api/dbs", json!({ "name": model, "model": model })).await.ok();
    let path = format!("/api/command?db={model}");
    let run =
        async |text: &str, collation: &str| node.post(&path, json!({ "command": text.replace('@', collation) })).await;
    let catalog = async || [run("db.c.getIndexes()", "").await.ok(), run("db.getCollectionInfos()", "").await.ok()];

    let documents: Vec<_> = (0..50).map(|n| json!({ "name": format!("name{n}"), "kind": "a", "n": n })).collect();
    node.post(&format!("/api/docs?db={model}&col=c"), json!(documents)).await.ok();
    for definition in DEFINITIONS {
        run(definition, stored).await.ok();
    }

    let before = catalog().await;
    for definition in DEFINITIONS {
        run(definition, requested).await.ok();
        assert_ne!(run(definition, DIFFERENT).await.status, 200, "{definition}");
    }
    assert_eq!(catalog().await, before);

    for filter in ["{name: 'NAME1'}", "{kind: 'A', n: 1}"] {
        let plan = run(&format!("db.c.find({filter}).collation(@).explain()"), requested).await.ok();
        assert_eq!(plan["documentsExamined"], 1, "{plan}");
    }
    run("db.c.updateOne({name: 'NAME1'}, {$set: {n: 100}}, {collation: @})", requested).await.ok();
    assert_eq!(run("db.view.find({name: 'NAME1'}).collation(@)", requested).await.ok()[0]["n"], 100);
}

#[tokio::test(flavor = "multi_thread")]
async fn normalization_does_not_distinguish_collations() {
    let cluster = Cluster::start(3).await;
    check(&cluster.nodes[1], "bson", LISTED, WRITTEN).await;
    check(&cluster.nodes[2], "json", WRITTEN, LISTED).await;
    cluster.digests_agree().await;
}
