//! Reads a document through a secondary index. A missing or stale index entry then appears as an incorrect read.

use reqwest::Method;
use serde_json::{Value, json};

use super::wire;
use super::{ClientContext, plain};
use crate::transport::Answer;
use crate::workload::directory::{Directory, Target};
use crate::workload::history::{Key, Name, Op, Outcome, SendMode};
use crate::workload::work::Options;

/// The indexed collection.
pub const COLLECTION: &str = "documents";
pub const INDEX: &str = "by-id";

/// Creates the index before the clients start. It includes the tag `v`, so every save replaces the document's entry.
pub async fn make(directory: &Directory) {
    let db = Options::default().database;
    let definition = json!({ "database": db, "collection": COLLECTION, "name": INDEX, "keys": [["_id", 1], ["v", 1]] });
    wire::set_up(directory, "/api/index", &definition).await;
}

/// Reads one document through the index and records the call.
pub async fn read(desk: &mut ClientContext, target: &Target, key: Key, op: Op) {
    let Op::Read { fresh, min_index } = op else { return };
    let (name, db) = (desk.work.name(key), desk.work.options.database.clone());
    let filter = format!("%7B%22_id%22:%22{}%22%7D", name.id);
    let place = format!("db={db}&col={}&hint={INDEX}&filter={filter}&{}", name.collection, wire::LIMIT);
    let url = format!("{}/api/query?{place}&{}", target.url, wire::freshness(fresh, min_index));
    let request = desk.http.request(&desk.work.directory, Method::GET, &url);
    let begun = desk.begin(key, SendMode::Plain, op);
    let outcome = plain::settled(&op, wire::send(request).await, |answer| seen(&name, &op, answer));
    desk.end(begun, &target.name, outcome);
}

fn seen(name: &Name, op: &Op, answer: &Answer) -> Outcome {
    let index = answer.header("x-jettra-index").and_then(|index| index.parse().ok());
    let found: Result<Vec<Value>, _> = serde_json::from_str(&answer.body);
    match found.as_deref() {
        Ok([]) => Outcome::Seen { content: None, rev: None, index },
        Ok([one]) => wire::document(&name.id, one).map_or_else(Outcome::Wrong, |content| Outcome::Seen {
            content: Some(content),
            rev: None,
            index,
        }),
        Ok(more) => Outcome::Wrong(format!("{} documents with the id {}", more.len(), name.id)),
        // A node rejects the hint until the index exists.
        Err(_) if answer.status == 400 => Outcome::Refused("no index".to_owned()),
        Err(_) => wire::outcome(name, op, answer),
    }
}
