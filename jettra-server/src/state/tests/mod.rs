//! Tests of the whole state machine, and their shared helpers.

mod array_indexes;
mod audit;
mod budget;
mod catalog;
mod changes;
mod cluster;
mod concurrency;
mod conflicts;
mod dates;
mod documents;
mod erasure;
mod eviction;
mod expiry_schedule;
mod feed;
#[cfg(target_os = "linux")]
mod fuzz;
mod history;
mod indexes;
mod inherited_history;
mod insertion_order;
mod journal;
mod large_documents;
mod library_changes;
mod model;
mod modify;
mod modify_extended;
mod old_definitions;
mod options;
mod placement;
mod positions;
mod prefetch;
mod properties;
mod readers;
mod redo;
mod replay_gates;
mod requests;
mod restore;
mod restore_space;
mod resume;
mod rules;
mod salvage;
mod schemas;
mod scrub;
mod scrub_indexes;
mod size_limits;
mod unchanged_indexes;
mod update_work;
mod upkeep;
mod validator_levels;
mod value_models;
mod vectors;
mod view_levels;
mod window;

use std::sync::Arc;

use bytes::Bytes;

use super::model::system;
use super::*;
use crate::document::{CollectionName, DatabaseName, Document, DocumentId, Filter, MergePatch, NodeName, ValueModel};
use crate::error::Error;
use crate::feature;
use crate::replay;
use crate::storage::Store;

/// A state with its own log index and a manual clock.
struct Replica {
    state: State,
    index: u64,
    now_ms: u64,
}

impl Replica {
    fn new() -> Self {
        Self::on(Arc::new(Store::in_memory()))
    }

    fn at_level(level: u64) -> Self {
        let mut replica = Replica::new();
        replica.run(Op::RaiseFeatureLevel { level }).unwrap();
        replica
    }

    fn on(store: Arc<Store>) -> Self {
        let state = State::open(store).unwrap();
        let index = state.applied().index.unwrap_or(0);
        Replica { state, index, now_ms: 1_700_000_000_000 }
    }

    fn apply(&mut self, command: &Command) -> Outcome {
        self.apply_all(std::slice::from_ref(command)).remove(0)
    }

    /// Applies the commands as one run of entries.
    fn apply_all(&mut self, commands: &[Command]) -> Vec<Outcome> {
        let encoded: Vec<Bytes> = commands.iter().map(|command| command.encode(self.now_ms)).collect();
        self.apply_encoded(&encoded)
    }

    fn apply_encoded(&mut self, encoded: &[Bytes]) -> Vec<Outcome> {
        let entries: Vec<LogEntry<'_>> = encoded
            .iter()
            .map(|bytes| {
                self.index += 1;
                LogEntry { index: self.index, position: b"position", payload: Payload::Command(bytes) }
            })
            .collect();
        self.state.apply(&entries).unwrap()
    }

    fn run(&mut self, op: Op) -> Result<CommandResult, Error> {
        self.apply(&Command::new(op)).result
    }

    fn save(&mut self, db: &str, col: &str, id: &str, body: &str) -> u64 {
        self.run(Op::Write(write(db, col, save(id, body)))).unwrap();
        self.index
    }

    fn body(&self, db: &str, col: &str, id: &str) -> Option<String> {
        let doc = self.state.get(&database(db), &collection(col), &doc_id(id)).unwrap()?;
        Some(String::from_utf8(doc.body.to_vec()).unwrap())
    }

    fn count(&self, collection: CollectionId) -> u64 {
        self.state.view().stats.get(collection).count
    }

    fn versions(&self, id: &str) -> Vec<u64> {
        let versions = self.state.versions(&database("db"), &collection("c"), &doc_id(id)).unwrap();
        versions.into_iter().map(|version| version.rev).collect()
    }
}

fn database(name: &str) -> DatabaseName {
    DatabaseName::parse(name).unwrap()
}

fn collection(name: &str) -> CollectionName {
    CollectionName::parse(name).unwrap()
}

fn doc_id(id: &str) -> DocumentId {
    DocumentId::parse(id).unwrap()
}

fn write(db: &str, col: &str, action: Action) -> Write {
    Write { db: database(db), col: collection(col), action, condition: None }
}

fn write_if(condition: Condition, write: Write) -> Write {
    Write { condition: Some(condition), ..write }
}

fn save(id: &str, body: &str) -> Action {
    let document = Document::parse(&Bytes::copy_from_slice(body.as_bytes()), 1 << 20, ValueModel::Json).unwrap();
    Action::Save(document.with_id(doc_id(id)).unwrap())
}

fn update(id: &str, patch: &str) -> Action {
    let patch = MergePatch::parse(&Bytes::copy_from_slice(patch.as_bytes()), &doc_id(id), ValueModel::Json).unwrap();
    Action::Update { id: doc_id(id), patch }
}

fn delete(id: &str) -> Action {
    Action::Delete { id: doc_id(id) }
}

fn restore(id: &str, version: Version) -> Action {
    Action::RestoreVersion { id: doc_id(id), version }
}

/// All records of a store.
fn dump(store: &Store) -> Vec<(Bytes, Bytes)> {
    store.scan(std::ops::Bound::Unbounded, std::ops::Bound::Unbounded).map(|pair| pair.unwrap()).collect()
}
