//! Requests that many tests make.

use base64::Engine as _;
use base64::engine::general_purpose::STANDARD as BASE64;
use jettra_client::JettraClient;
use serde_json::{Value, json};

use crate::common::{Answer, LIMIT, Node, eventually};

/// Runs an SQL statement or a mongosh call. `db` may be followed by further parameters, as in `shop&tx=1`.
pub async fn run(node: &Node, db: &str, statement: &str) -> Answer {
    node.post(&format!("/api/command?db={db}"), json!({ "command": statement })).await
}

/// Like [`run`], but returns the result and panics if the statement fails.
pub async fn run_ok(node: &Node, db: &str, statement: &str) -> Value {
    run(node, db, statement).await.ok()
}

/// Begins a transaction and returns its id.
pub async fn begin(node: &Node) -> String {
    node.post("/api/tx/begin", "").await.ok()["txID"].as_str().unwrap().to_owned()
}

/// The number of documents in a collection.
pub async fn count(node: &Node, db: &str, col: &str) -> u64 {
    node.get(&format!("/api/count?db={db}&col={col}")).await.ok()["count"].as_u64().unwrap()
}

/// A Rust client that uses only this node.
pub fn client_of(node: &Node) -> JettraClient {
    JettraClient::builder().url(node.url()).discover(false).build().unwrap()
}

/// The value of an `Authorization` header with these credentials.
pub fn basic(user: &str, password: &str) -> String {
    format!("Basic {}", BASE64.encode(format!("{user}:{password}")))
}

/// Waits until `is_done` accepts the JSON response to a `GET` of `path`, and returns that response.
pub async fn until(node: &Node, path: &str, what: &str, is_done: impl Fn(&Value) -> bool) -> Value {
    eventually(2 * LIMIT, what, async || {
        let response = node.try_get(path).await?.success()?;
        if is_done(&response) { Ok(response) } else { Err(response.to_string()) }
    })
    .await
}

/// Waits until the response to a `GET` of `path` contains `text`, whatever its status.
pub async fn wait_for_text(node: &Node, path: &str, text: &str) {
    eventually(LIMIT, &format!("{path} on {} contains {text:?}", node.id), async || {
        let body = node.try_get(path).await?.body;
        if body.contains(text) { Ok(()) } else { Err(body) }
    })
    .await;
}
