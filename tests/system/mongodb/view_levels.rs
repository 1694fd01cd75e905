//! A view may use only the syntax that every member can read.

use bson::{Document, doc};
use serde_json::json;

use super::node_at_level_8;
use super::single_updates::create_databases;

#[tokio::test(flavor = "multi_thread")]
async fn new_syntax_in_a_view_waits_for_its_feature_level() {
    let root = tempfile::tempdir().unwrap();
    let (node, mut driver) = node_at_level_8(root.path()).await;
    node.post("/api/cluster/upgrade", json!({ "featureLevel": 9 })).await.ok();
    create_databases(&node).await;

    let released = [
        doc! { "$match": { "name": { "$regex": "^(?=a)\\p{L}+$" }, "granularity": "$$CLUSTER_TIME" } },
        doc! { "$bucketAuto": { "groupBy": "$$NOW", "buckets": 2 } },
    ];
    driver.run("bson", doc! { "create": "view", "viewOn": "items", "pipeline": released }).await.ok();

    let stages = [
        doc! { "$bucketAuto": { "groupBy": "$a", "buckets": 2, "granularity": "R5" } },
        doc! { "$set": { "a": "$$CLUSTER_TIME" } },
        doc! { "$set": { "a": { "$meta": "indexKey" } } },
        doc! { "$set": { "a": { "$toHashedIndexKey": 1 } } },
        doc! { "$sort": { "a": { "$meta": "randVal" } } },
        doc! { "$sample": { "size": 1.5 } },
        doc! { "$match": { "a": { "$exists": "yes" } } },
        doc! { "$lookup": { "as": "a", "pipeline": [{ "$documents": [] }] } },
        doc! { "$unionWith": { "coll": "items", "pipeline": [{ "$collStats": {} }] } },
        doc! { "$fill": { "output": { "a": { "value": 1 } } } },
    ];
    let change = |stage: &Document| doc! { "collMod": "view", "pipeline": [stage] };
    for stage in &stages {
        assert!(driver.run("bson", change(stage)).await.error(115).contains("feature level 10"), "{stage}");
    }

    node.post("/api/cluster/upgrade", json!({ "featureLevel": 10 })).await.ok();
    for stage in &stages {
        driver.run("bson", change(stage)).await.ok();
    }
}
