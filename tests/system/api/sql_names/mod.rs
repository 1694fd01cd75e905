//! SQL that misreads a name or an operand.

mod aliases;
mod generated_writes;
mod guard;
mod misspellings;
mod shop;
mod strict;
mod types;
mod warnings;

use serde_json::{Value, json};

use crate::common::{Answer, Node};
use crate::requests::run;

/// The databases, which are named after their value models.
const DATABASES: [&str; 2] = ["json", "bson"];

fn staff() -> Value {
    json!([
        { "_id": "a", "id": 1, "Email": "a@example.org", "team": 1, "pay": 10, "zip": 10115, "hired": "2023-05-01" },
        { "_id": "b", "id": 2, "Email": "b@example.org", "team": 1, "pay": 30, "zip": 20095, "hired": "2024-05-01" },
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

/// The warnings of a successful statement; empty if there are none.
fn warning(response: &Answer) -> String {
    response.ok();
    response.header("x-jettra-warning").unwrap_or_default()
}
