//! Restores over a live database. Whatever interrupts a restore, the database holds exactly one complete backup.
//!
//! Each round backs up a new generation of the same documents and restores it. In some rounds an administrator drops
//! the restore's working database meanwhile.

use std::collections::BTreeSet;
use std::time::Duration;

use reqwest::Method;
use serde_json::{Value, json};

use crate::workload::clients::{Client, ClientContext};
use crate::workload::history::ScenarioKind;

const TARGET: &str = "restored";
/// Each generation is written to a database of its own, so that a late write cannot change a later one.
const SOURCE_PREFIX: &str = "source-";
const WORKING_PREFIX: &str = "restoring.";
/// The first one has a unique index.
const COLLECTIONS: [&str; 2] = ["first", "second"];
const DOCUMENTS: usize = 40;

#[derive(Default)]
pub struct Restores {
    /// The generation of the last restore that was acknowledged.
    acknowledged: Option<u64>,
    /// Generations whose restore was not acknowledged, and may take effect at any time.
    in_doubt: BTreeSet<u64>,
}

impl Client for Restores {
    async fn step(&mut self, desk: &mut ClientContext) {
        let Some(url) = desk.node().map(|target| target.url) else { return };
        let generation = desk.work.tag();
        if let Some(file) = back_up(desk, &url, generation).await {
            self.restore(desk, &url, &file, generation).await;
            desk.discard(&url, &format!("/api/backup?file={file}")).await;
        }
        if let Some(outcome) = self.check(desk).await {
            desk.judge(ScenarioKind::Restores, outcome);
        }
        drop_databases(desk, &url, SOURCE_PREFIX).await;
        desk.idle(Duration::from_secs(2) + 3 * desk.work.options.pace).await;
    }
}

impl Restores {
    async fn restore(&mut self, desk: &mut ClientContext, url: &str, file: &str, generation: u64) {
        let interferes = self.acknowledged.is_some() && desk.seed.chance(30);
        let desk = &*desk;
        let administrator = async {
            while interferes && !drop_databases(desk, url, WORKING_PREFIX).await {
                tokio::time::sleep(Duration::from_millis(20)).await;
            }
            std::future::pending().await
        };
        let restored = tokio::select! {
            restored = desk.submit(url, "/api/restore", json!({ "file": file, "db": TARGET })) => restored,
            never = administrator => never,
        };
        if restored.is_some() {
            self.acknowledged = Some(generation);
        } else {
            self.in_doubt.insert(generation);
        }
    }

    /// Returns `None` if there is nothing to check yet or a read failed.
    async fn check(&self, desk: &mut ClientContext) -> Option<Result<(), String>> {
        let (acknowledged, url) = (self.acknowledged?, desk.node()?.url);
        for collection in COLLECTIONS {
            let found = desk.fetch(&url, &format!("/api/query?db={TARGET}&col={collection}&limit=0")).await?;
            let found = found.as_array()?;
            let generations: BTreeSet<u64> = found.iter().map(|one| one["generation"].as_u64().unwrap_or(0)).collect();
            let is_expected = |generation: &u64| *generation == acknowledged || self.in_doubt.contains(generation);
            if found.len() != DOCUMENTS || generations.len() != 1 || !generations.iter().all(is_expected) {
                return Some(Err(format!(
                    "generation {acknowledged} was restored, and {TARGET}/{collection} has {} of {DOCUMENTS} documents, \
                     of generations {generations:?}",
                    found.len()
                )));
            }
        }
        let indexes = desk.fetch(&url, &format!("/api/index?db={TARGET}&col={}", COLLECTIONS[0])).await?;
        let has_index = indexes.as_array()?.iter().any(|index| index["field"] == "n" && index["unique"] == true);
        Some(if has_index { Ok(()) } else { Err(format!("{TARGET} has lost its unique index: {indexes}")) })
    }
}

/// Writes a generation and returns the name of its backup.
async fn back_up(desk: &ClientContext, url: &str, generation: u64) -> Option<String> {
    let db = format!("{SOURCE_PREFIX}{generation}");
    let index = json!({ "database": db, "collection": COLLECTIONS[0], "field": "n", "unique": true });
    desk.submit(url, "/api/index", index).await?;
    for collection in COLLECTIONS {
        let documents = (0..DOCUMENTS).map(|n| json!({ "_id": n.to_string(), "n": n, "generation": generation }));
        desk.submit(url, &format!("/api/docs?db={db}&col={collection}"), documents.collect()).await?;
    }
    let backup = desk.submit(url, &format!("/api/backup?db={db}"), Value::Null).await?;
    backup["file"].as_str().map(str::to_owned)
}

/// Tries to drop the databases whose names start with `prefix`; returns whether there were any.
async fn drop_databases(desk: &ClientContext, url: &str, prefix: &str) -> bool {
    let Some(Value::Array(databases)) = desk.fetch(url, "/api/dbs?consistency=local").await else { return false };
    let names: Vec<&str> =
        databases.iter().filter_map(|db| db["name"].as_str()).filter(|name| name.starts_with(prefix)).collect();
    for name in &names {
        desk.request(Method::DELETE, url, &format!("/api/dbs?name={name}"), Value::Null).await;
    }
    !names.is_empty()
}
