//! The checks of SQL, with default settings.

mod aliases;
mod evidence;
mod generated_writes;
mod misspellings;
mod names;
mod shop;
mod types;

use serde_json::{Value, json};

use crate::common::{Answer, Node};
use crate::requests::{begin, run};

/// The databases, which are named after their value models.
const DATABASES: [&str; 2] = ["json", "bson"];

fn staff() -> Value {
    json!([
        {
            "_id": "a", "id": 1, "Email": "a@example.org", "team": 1, "pay": 10, "zip": 10115, "hired": "2023-05-01",
            "bonus": 5, "logins": 7, "seen": 1_700_000_000, "manager": null,
        },
        {
            "_id": "b", "id": 2, "Email": "b@example.org", "team": 1, "pay": 30, "zip": 20095, "hired": "2024-05-01",
            "bonus": "12.50", "kind": "team", "line1": "x", "address": { "city": "Rome" },
        },
        { "_id": "c", "id": 3, "Email": null, "team": 2, "pay": 20, "zip": 10117, "Home": [{ "City": "Oslo" }], "Év": 1 },
    ])
}

async fn load(node: &Node) {
    for db in DATABASES {
        node.post("/api/dbs", json!({ "name": db, "model": db })).await.ok();
        node.post(&format!("/api/docs?db={db}&col=staff"), staff()).await.ok();
        run(node, db, "INSERT INTO teams (id) VALUES (1)").await.ok();
    }
}

async fn start() -> Node {
    let node = Node::standalone(json!({})).await;
    load(&node).await;
    node
}

/// Fills the collection `large`, and puts `rare` where no sample finds it.
async fn load_large(node: &Node, db: &str, rare: &str) {
    let document = |n| json!({ "_id": format!("{n:04}"), "n": n, "Email": "x" });
    let mut documents: Value = (0..1_000).map(document).collect();
    documents[500][rare] = json!(1);
    node.post(&format!("/api/docs?db={db}&col=large"), documents).await.ok();
}

/// Runs a statement in a transaction that is rolled back.
async fn rehearse(node: &Node, target: &str, statement: &str) -> Answer {
    let tx = begin(node).await;
    let response = run(node, &format!("{target}&tx={tx}"), statement).await;
    node.post(&format!("/api/tx/rollback?txID={tx}"), json!({})).await.ok();
    response
}

async fn assert_rejected(node: &Node, target: &str, statement: &str, part: &str) {
    let response = run(node, target, statement).await;
    assert_eq!(response.status, 400, "{target}: {statement}: {}", response.body);

    let error = response.error("bad_request");
    assert!(error["message"].as_str().unwrap().contains(part), "{target}: {statement}: {error}");
    assert!(error["confirm"][0].is_string(), "{target}: {statement}: {error}");
}
