//! A database is dropped and then used by a MongoDB client, with each request on another node. It must become `bson`.

use std::time::Duration;

use bson::oid::ObjectId;
use bson::{DateTime, doc};
use serde_json::json;

use super::mongo::Session;
use crate::mongo::code;
use crate::workload::clients::{Client, ClientContext};
use crate::workload::history::ScenarioKind;

pub struct Recreations(pub Session);

impl Client for Recreations {
    async fn step(&mut self, desk: &mut ClientContext) {
        // Each round has its own name, because a drop with an unknown outcome may still be applied.
        let db = format!("recreated{}", desk.work.tag());
        if let Some(outcome) = play(desk, &mut self.0, &db).await {
            desk.judge(ScenarioKind::Recreations, outcome);
        }
        self.0.run_anywhere(desk, &db, doc! { "dropDatabase": 1 }).await;
        desk.idle(Duration::from_millis(400) + desk.work.options.pace).await;
    }
}

/// Returns `None` if a fault got in the way.
async fn play(desk: &mut ClientContext, session: &mut Session, db: &str) -> Option<Result<(), String>> {
    let (url, model) = (desk.node()?.url, *desk.seed.pick(&["json", "bson"]));
    desk.submit(&url, "/api/dbs", json!({ "name": db, "model": model })).await?;
    let id = ObjectId::new();
    let document = doc! { "_id": id, "at": DateTime::from_millis(1) };
    let index = doc! { "createIndexes": "c", "indexes": [{ "key": { "at": 1 }, "name": "at" }] };
    let first = desk.seed.pick(&[None, Some(doc! { "create": "c" }), Some(index)]).clone();
    let commands = [Some(doc! { "dropDatabase": 1 }), first, Some(doc! { "insert": "c", "documents": [&document] })];
    for command in commands.into_iter().flatten() {
        let reply = session.run_anywhere(desk, db, command).await?;
        if !reply.is_ok() {
            return (reply.code() == Some(code::WRITE_CONFLICT)).then(|| Err(format!("{db}: {reply}")));
        }
    }
    let found = session.find(desk, db, "c", doc! { "_id": id }).await?;
    Some(if found == [document] { Ok(()) } else { Err(format!("{db} was {model}, and now returns {found:?}")) })
}
