//! A `$merge` that is retried with its idempotency key writes each result once, or fails.

use futures_util::future::join_all;
use serde_json::{Value, json};

use super::collections::{DATABASES, query, run_all, start};
use crate::common::{Answer, Node};
use crate::requests::run;

/// Inserts documents with `n: 1` into the source, whose ids sort like their numbers.
async fn insert(node: &Node, db: &str, ids: std::ops::Range<u64>) {
    let documents: Value = ids.map(|id| json!({ "_id": format!("k{id:05}"), "n": 1, "position": id })).collect();
    node.post(&format!("/api/docs?db={db}&col=c"), documents).await.ok();
}

/// Adds the `n` of each result of `stage` to its document in `target`. The name of the target is the idempotency key.
async fn merge(node: &Node, db: &str, stage: Value, target: &str) -> Answer {
    let add = json!([{ "$set": { "n": { "$add": ["$n", "$$new.n"] } } }]);
    let pipeline = json!([stage, { "$merge": { "into": target, "whenMatched": add } }]);
    let request = node.request("POST", &format!("/api/aggregate?db={db}&col=c"));
    node.send(request.header("Idempotency-Key", format!("{db} {target}")).body(pipeline.to_string())).await
}

fn all() -> Value {
    json!({ "$match": {} })
}

/// Runs a merge that stops at position 50, where it cannot add a string. Then it repairs that document.
async fn interrupt(node: &Node, db: &str, stage: Value, target: &str) {
    run(node, db, "db.c.updateOne({position: 50}, {$set: {n: 'text'}})").await.ok();
    merge(node, db, stage, target).await.error("bad_request");
    run(node, db, "db.c.updateOne({position: 50}, {$set: {n: 1}})").await.ok();
}

#[tokio::test(flavor = "multi_thread")]
async fn a_completed_merge_is_not_repeated_after_its_source_changes() {
    let (node, _) = start().await;
    for db in DATABASES {
        merge(&node, db, all(), "empty").await.ok();
        insert(&node, db, 100..200).await;
        for response in join_all((0..32).map(|_| merge(&node, db, all(), "totals"))).await {
            response.ok();
        }

        insert(&node, db, 0..10).await;
        merge(&node, db, all(), "totals").await.ok();
        merge(&node, db, all(), "empty").await.ok();

        assert_eq!(query(&node, db, "db.totals.find()").await, [1; 100]);
        assert!(query(&node, db, "db.empty.find()").await.is_empty());
    }
}

#[tokio::test(flavor = "multi_thread")]
async fn an_interrupted_merge_continues_only_after_the_same_results() {
    let (node, _) = start().await;
    for db in DATABASES {
        insert(&node, db, 0..100).await;
        run(&node, db, "db.c.aggregate([{$out: 'totals'}])").await.ok();
        let one_key = json!({ "$set": { "_id": "sum" } });
        let merges = [(all(), "totals"), (one_key, "sum")];
        for (stage, target) in merges.clone() {
            interrupt(&node, db, stage, target).await;
        }

        for deletion in ["db.c.deleteMany({position: {$lt: 10}})", "db.c.deleteMany({})"] {
            run_all(&node, db, &[deletion]).await;
            for (stage, target) in merges.clone() {
                merge(&node, db, stage, target).await.error("conflict");
            }
        }
        assert_eq!(query(&node, db, "db.totals.find()").await, [[2; 50], [1; 50]].concat());

        insert(&node, db, 0..100).await;
        for (stage, target) in merges {
            merge(&node, db, stage, target).await.ok();
        }
        assert_eq!(query(&node, db, "db.totals.find()").await, [2; 100]);
        assert_eq!(query(&node, db, "db.sum.find()").await, [100]);
    }
}

#[tokio::test(flavor = "multi_thread")]
async fn an_interrupted_merge_into_its_own_source_continues() {
    let (node, _) = start().await;
    for db in DATABASES {
        insert(&node, db, 0..1_200).await;
        interrupt(&node, db, all(), "c").await;

        merge(&node, db, all(), "c").await.ok();

        assert_eq!(query(&node, db, "db.c.find()").await, [2; 1_200]);
    }
}
