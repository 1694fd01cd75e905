//! Local reads over a dedicated connection, because they are guaranteed to be monotonic only within one connection.

use std::time::Duration;

use super::wire::{self, DedicatedConnection};
use super::{Client, ClientContext, groups};
use crate::workload::history::{Op, Outcome, ReadLevel, SendMode};

/// A client that reads from one node with `consistency=local`.
pub struct Local {
    node: String,
    /// The connection, its number in the history, and the node's URL.
    line: Option<(DedicatedConnection, u32, String)>,
}

impl Local {
    pub fn of(node: String) -> Self {
        Local { node, line: None }
    }
}

impl Client for Local {
    async fn step(&mut self, desk: &mut ClientContext) {
        let Some(target) = desk.work.directory.find(&self.node) else { return };
        if self.line.as_ref().is_none_or(|(_, _, url)| *url != target.url) {
            let Ok(line) = DedicatedConnection::open(&desk.work.directory, &target.url).await else {
                tokio::time::sleep(Duration::from_millis(100)).await;
                return;
            };
            self.line = Some((line, desk.work.connection(), target.url.clone()));
        }
        let Some((line, connection, _)) = &mut self.line else { return };
        let lane = desk.seed.below(desk.work.options.hot.max(1));
        let is_group = desk.seed.chance(30);
        let key = if is_group { groups::hot(desk, lane) } else { desk.hot(lane) };
        let (name, db) = (desk.work.name(key), desk.work.options.database.clone());
        let min_index = desk.seed.chance(40).then(|| desk.work.newest());
        let op = Op::Read { fresh: ReadLevel::Local, min_index };
        let path = if is_group {
            groups::query(&db, &name, &op)
        } else {
            let (col, id, fresh) = (&name.collection, &name.id, wire::freshness(ReadLevel::Local, min_index));
            format!("/api/doc?db={db}&col={col}&id={id}&{}&{fresh}", wire::LIMIT)
        };
        let begun = desk.begin(key, SendMode::Plain, op);
        let (outcome, broken) = match line.get(&desk.work.directory, &path).await {
            Ok(answer) if is_group => (groups::seen(&name, &op, &answer), false),
            Ok(answer) => (wire::outcome(&name, &op, &answer), false),
            Err(why) => (Outcome::Refused(why), true),
        };
        let connection = *connection;
        if broken {
            self.line = None;
        }
        desk.end_on(begun, &self.node, connection, outcome);
    }
}
