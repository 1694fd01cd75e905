//! Conflicts and leases on the collection `shop/items`.

use serde_json::json;

use super::{Answer, Node};

/// Runs a statement on `shop`, in the transaction `tx` if there is one.
pub async fn run(node: &Node, tx: Option<&str>, statement: &str) -> Answer {
    let tx = tx.map(|id| format!("&tx={id}")).unwrap_or_default();
    node.post(&format!("/api/command?db=shop{tx}"), json!({ "command": statement })).await
}

/// Creates the documents `a` and `b`, each with an indexed `sku` and the counter `n`.
pub async fn create_items(node: &Node) {
    run(node, None, "db.items.insertMany([{_id: 'a', sku: 'A', n: 0}, {_id: 'b', sku: 'B', n: 0}])").await.ok();
    run(node, None, "db.items.createIndex({sku: 1})").await.ok();
}

/// Increments the counter of `a` and returns it, so that a transaction depends on its value.
pub const INCREMENT: &str = "db.items.findOneAndUpdate({sku: 'A'}, {$inc: {n: 1}})";

pub async fn begin(node: &Node, failed: Option<&str>) -> String {
    let retry = failed.map(|id| format!("?retry={id}")).unwrap_or_default();
    node.post(&format!("/api/tx/begin{retry}"), "").await.ok()["txID"].as_str().unwrap().to_owned()
}

pub async fn commit(node: &Node, tx: &str) -> Answer {
    node.post(&format!("/api/tx/commit?txID={tx}"), "").await
}

/// Returns the id of a transaction that has failed with a conflict on `a`.
pub async fn fail_transaction(node: &Node) -> String {
    let tx = begin(node, None).await;
    run(node, Some(&tx), INCREMENT).await.ok();
    run(node, None, INCREMENT).await.ok();
    commit(node, &tx).await.error("conflict");
    tx
}

/// The leases with this event on all `nodes`. On a busy machine a lease may expire, which excuses one conflict.
pub async fn leases(nodes: impl IntoIterator<Item = &Node>, event: &str) -> u64 {
    let mut sum = 0;
    for node in nodes {
        sum += node.metric::<u64>(&format!("jettra_leases_total{{event=\"{event}\"}}")).await.unwrap_or(0);
    }
    sum
}
