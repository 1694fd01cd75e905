//! Runs a script on one node, which has a database for each pair of value model and entry point.

use futures_util::future::join_all;
use serde_json::json;

use super::outcome::{Outcome, Part};
use super::script::{self, Block, EntryPoint, SEPARATOR};
use super::values::{show, typed};
use super::{driver, http, text};
use crate::common::{LIMIT, Node, eventually};

const ENTRY_POINTS: [EntryPoint; 4] = [EntryPoint::Text, EntryPoint::Http, EntryPoint::Driver, EntryPoint::Sql];

pub async fn run(path: &str) {
    let rewrites = std::env::var("JETTRA_WRITE_EXPECTED").is_ok_and(|value| value == "1");
    let blocks = script::parse(&std::fs::read_to_string(path).unwrap());
    assert!(blocks.iter().any(Block::is_case), "{path} has no cases");
    let runner = Runner::start().await;
    let mut rewritten = Vec::new();
    let mut failures = Vec::new();
    for block in blocks {
        if !block.is_case() {
            rewritten.push(block.input);
            continue;
        }
        let place = format!("line {}:\n{}", block.line, block.input);
        match runner.in_all_models(&block).await {
            Ok(actual) if rewrites || actual.to_string() == block.expected => {
                rewritten.push(format!("{}{SEPARATOR}{actual}", block.input));
            }
            Ok(actual) => {
                failures
                    .push(format!("{place}\n== expected\n{}\n== actual\n{actual}{}", block.expected, actual.messages));
            }
            Err(disagreement) => failures.push(format!("{place}\n{disagreement}")),
        }
    }
    assert!(failures.is_empty(), "{path}\n\n{}\n", failures.join("\n\n"));
    if rewrites {
        std::fs::write(path, rewritten.join("\n\n") + "\n").unwrap();
    }
}

fn database(model: &str, entry_point: EntryPoint) -> String {
    format!("{model}_{entry_point:?}").to_lowercase()
}

/// Merges the outcomes of several databases, or describes the first disagreement.
fn agreed(outcomes: Vec<(String, Outcome)>) -> Result<Outcome, String> {
    let mut merged = Outcome::default();
    let mut names = Vec::<String>::new();
    for (name, outcome) in outcomes {
        if !merged.agrees_with(&outcome) {
            let names = names.join(", ");
            return Err(format!("== {names}\n{merged}{}\n== {name}\n{outcome}{}", merged.messages, outcome.messages));
        }
        merged.merge(outcome);
        names.push(name);
    }
    Ok(merged)
}

struct Runner {
    node: Node,
}

impl Runner {
    async fn start() -> Runner {
        let node = Node::with_mongo_port().await;
        for model in ["json", "bson"] {
            for entry_point in ENTRY_POINTS {
                let request = json!({ "name": database(model, entry_point), "model": model });
                // A new node needs a moment to form its cluster.
                eventually(LIMIT, "a database is created", async || node.post("/api/dbs", &request).await.success())
                    .await;
            }
        }
        Runner { node }
    }

    async fn in_all_models(&self, case: &Block) -> Result<Outcome, String> {
        let json = if case.options.bson_only { Vec::new() } else { self.in_model("json", case).await };
        let bson = self.in_model("bson", case).await;
        if !case.options.models_differ {
            return agreed(json.into_iter().chain(bson).collect());
        }
        let (json, bson) = (agreed(json)?, agreed(bson)?);
        if json.agrees_with(&bson) {
            return Err(format!("== the models do not differ\n{json}"));
        }
        Ok(Outcome::result(format!("[json]\n{json}\n[bson]\n{bson}")))
    }

    async fn in_model(&self, model: &str, case: &Block) -> Vec<(String, Outcome)> {
        let outcomes = ENTRY_POINTS.map(|entry_point| async move {
            let db = database(model, entry_point);
            let entry_point = case.options.only.unwrap_or(entry_point);
            let outcome = if case.writes() {
                self.write(entry_point, &db, case).await
            } else {
                self.execute(entry_point, &db, case).await
            };
            outcome.map(|outcome| (db, outcome))
        });
        join_all(outcomes).await.into_iter().flatten().collect()
    }

    /// If `preferred` cannot express the write, another entry point runs it, so that the databases stay equal.
    async fn write(&self, preferred: EntryPoint, db: &str, case: &Block) -> Option<Outcome> {
        let before = self.documents(db).await;
        for entry_point in [preferred, EntryPoint::Text, EntryPoint::Sql] {
            let Some(outcome) = self.execute(entry_point, db, case).await else { continue };
            let after = self.documents(db).await;
            let removed = before.iter().filter(|one| !after.contains(one)).map(|one| format!("- {one}"));
            let added = after.iter().filter(|one| !before.contains(one)).map(|one| format!("+ {one}"));
            return Some(outcome.with(Part::Changes, removed.chain(added).collect::<Vec<_>>().join("\n")));
        }
        None
    }

    /// Returns `None` if the entry point cannot express the case.
    async fn execute(&self, entry_point: EntryPoint, db: &str, case: &Block) -> Option<Outcome> {
        let explains = !case.options.no_plans && !case.writes();
        let call = case.call.as_ref();
        match entry_point {
            EntryPoint::Text => Some(text::mongosh(&self.node, db, call?, explains).await),
            EntryPoint::Http => http::run(&self.node, db, call?, explains).await,
            EntryPoint::Driver => Some(driver::run(&self.node, db, call?, explains).await),
            EntryPoint::Sql => Some(text::sql(&self.node, db, case.sql.as_ref()?, explains).await),
        }
    }

    /// Every document of a database, after the name of its collection.
    async fn documents(&self, db: &str) -> Vec<String> {
        let mut lines = Vec::new();
        let collections = self.node.get(&format!("/api/dbs/{db}/cols")).await.ok();
        let names = collections.as_array().unwrap().iter().map(|name| name.as_str().unwrap());
        for name in names.filter(|name| !name.starts_with('_')) {
            let documents = self.node.get(&format!("/api/query?db={db}&col={name}&limit=0")).await.ok();
            lines.extend(documents.as_array().unwrap().iter().map(|one| format!("{name} {}", show(&typed(one)))));
        }
        lines
    }
}
