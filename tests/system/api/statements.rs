//! Helpers for tests that run tables of commands on one node.

use serde_json::json;

use crate::common::{Answer, Node};
use crate::table::{ids, table};

/// A standalone node with these collections, given as NDJSON, in the database `t`.
pub async fn node_with(collections: &[(&str, &str)]) -> Node {
    let node = Node::standalone(json!({ "distributed": false })).await;
    for (name, documents) in collections {
        node.post(&format!("/api/docs?db=t&col={name}"), *documents).await.ok();
    }
    node
}

pub async fn run(node: &Node, command: &str) -> Answer {
    node.post("/api/command?db=t", json!({ "command": command })).await
}

/// Runs the rows `command → expectation` in order. The expectation is a JSON array for the exact response, `ids: …` for
/// the ids of the documents, `error: …` for a part of a `bad_request` message, or else the `message` of the response.
pub async fn check(node: &Node, rows: &str) {
    let mut failures = Vec::new();
    for (command, want) in table(rows) {
        let answer = run(node, command).await;
        let body: serde_json::Value = serde_json::from_str(&answer.body).unwrap();
        let message = body.get("error").unwrap_or(&body)["message"].as_str().unwrap_or_default();
        let is_right = match (want.strip_prefix("error:"), want.strip_prefix("ids:")) {
            (Some(part), _) => body["error"]["code"] == "bad_request" && message.contains(part.trim()),
            _ if answer.success().is_err() => false,
            (_, Some(wanted)) => ids(&answer) == wanted.trim(),
            _ if want.starts_with('[') => answer.body == want,
            _ => message == want,
        };
        if !is_right {
            failures.push(format!("{command}\n  expected {want}\n  received {}", answer.summary()));
        }
    }
    assert!(failures.is_empty(), "{}", failures.join("\n"));
}
