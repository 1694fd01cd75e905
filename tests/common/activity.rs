//! A query that runs until it is killed, and waits for the lists of operations and slow queries.

use serde_json::{Value, json};

use super::{LIMIT, Node, eventually};

/// Examines 200⁵ rows of the collection that [`fill`] creates.
pub const ENDLESS_SQL: &str = "SELECT SUM(a.n * e.n) FROM items a JOIN items b ON a.k = b.k JOIN items c ON b.k = c.k \
                               JOIN items d ON c.k = d.k JOIN items e ON d.k = e.k";

/// Saves 200 documents in `shop/items`.
pub async fn fill(node: &Node) {
    let documents: Value = (0..200).map(|n| json!({"k": 1, "n": n, "tag": format!("private-{n}")})).collect();
    node.post("/api/docs?db=shop&col=items", documents).await.ok();
}

/// Waits until the array `list` of a response has an entry that `is_wanted` accepts.
pub async fn entry(node: &Node, path: &str, list: &str, is_wanted: impl Fn(&Value) -> bool) -> Value {
    eventually(LIMIT, path, async || {
        let response = node.get(path).await.success()?;
        response[list].as_array().unwrap().iter().find(|entry| is_wanted(entry)).cloned().ok_or(response.to_string())
    })
    .await
}

/// Waits for an operation of this kind and state, and returns its id.
pub async fn operation(node: &Node, kind: &str, state: &str) -> String {
    let is_wanted = |operation: &Value| operation["query"]["kind"] == kind && operation["state"] == state;
    entry(node, "/api/operations", "operations", is_wanted).await["id"].as_str().unwrap().to_owned()
}

pub async fn slow_query(node: &Node, is_wanted: impl Fn(&Value) -> bool) -> Value {
    entry(node, "/api/slow-queries?db=shop", "queries", is_wanted).await
}
