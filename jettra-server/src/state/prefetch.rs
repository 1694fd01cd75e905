//! Warms the caches for commands that are about to be applied.
//!
//! Each write is executed alone on a stage that is then discarded. This reads the documents, index entries and unique
//! keys that `apply` will need, on any number of threads, and cannot affect what `apply` decides.

use bytes::Bytes;

use super::apply::{self, UNMETERED_STEPS};
use super::command::{Access, Action, Command, Op, Write};
use super::machine::State;
use super::model::RULES;

/// A write of one document, detached from its command.
pub struct Prefetch(Op);

impl Prefetch {
    /// The writes of an encoded command. An invalid command has none, and `apply` reports it.
    pub fn of(command: &Bytes) -> Vec<Prefetch> {
        Command::decode(command).map(|(command, _)| split(command.op)).unwrap_or_default()
    }

    /// Reads the records that the write needs. Blocks, and must not run concurrently with `apply`.
    pub fn run(&self, state: &State) {
        let (db, col) = match &self.0 {
            Op::Write(write) => (write.db.as_str(), write.col.as_str()),
            Op::Modify(modify) => (modify.db.as_str(), modify.col.as_str()),
            _ => return,
        };
        let view = state.view();
        // Writing a rule would compile it into a shared cache.
        let Some(collection) = view.core.catalog.collection(db, col).filter(|_| col != RULES) else { return };

        let mut stage = state.scratch_stage(&view, collection);
        stage.rev += 1;
        stage.bypasses_validation = true;
        stage.budget.restart(view.core.feature_level, UNMETERED_STEPS);
        // `apply` meets any error again.
        drop(apply::run(&mut stage, &self.0));
    }
}

fn split(op: Op) -> Vec<Prefetch> {
    let single = |write| Prefetch(Op::Write(write));
    match op {
        Op::Write(write) => vec![single(write)],
        Op::Batch(writes)
        | Op::UnorderedBatch(writes)
        | Op::InsertSlice { writes, .. }
        | Op::Amend { writes, .. }
        | Op::Commit { writes, .. } => writes.into_iter().map(single).collect(),
        Op::Load { db, col, documents } => {
            let save = |action| single(Write { db: db.clone(), col: col.clone(), action, condition: None });
            documents.into_iter().map(Action::Save).map(save).collect()
        }
        Op::Sequence { commands, .. } => commands.into_iter().flat_map(|command| split(command.op)).collect(),
        // The writer caches the small collections that it scans.
        Op::Modify(modify) if modify.access.streams().all(|stream| *stream != Access::Scan) => {
            vec![Prefetch(Op::Modify(modify))]
        }
        _ => Vec::new(),
    }
}
