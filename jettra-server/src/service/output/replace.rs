//! `$out`: fills a staging collection that has the options, indexes and retention of the target, and swaps it in with one command.

use bytes::Bytes;

use super::writer::{MAX_STEP, Writer, fill};
use crate::document::CollectionName;
use crate::document::options::CollectionOptions;
use crate::document::sort::NaturalOrder;
use crate::error::{CollectionFault, Result};
use crate::query::Budget;
use crate::query::source::Items;
use crate::state::{Action, CollectionAction, CollectionView, Condition, HistoryOp, Op, Write};

pub(super) fn run(writer: &mut Writer, rows: Items<Bytes>, budget: &Budget) -> Result<()> {
    let ((state, pin), (db, name)) = (writer.snapshot()?, writer.namespace.clone());
    let target = state.collection_at(&db, name.as_str(), &pin);
    if target.options().is_some_and(|options| options.cap.is_some()) {
        return Err(CollectionFault::CappedOutput
            .error(format!("$out cannot replace the capped collection {name}: use $merge")));
    }

    let options = match target.options() {
        Some(options) => options.json().to_owned(),
        // The default for a new target does not apply to its staging collection.
        None if target.natural_order() == NaturalOrder::ByInsertion => {
            CollectionOptions::in_insertion_order(writer.model).json().to_owned()
        }
        None => "{}".to_owned(),
    };
    let action = |from, created_at| CollectionAction::Replace { from, created_at: Some(created_at) };
    swap_in(writer, Template { like: &target, options, has_indexes: true }, rows, budget, action)
}

/// The settings of a staging collection.
pub(super) struct Template<'a> {
    /// The collection whose retention and validator level it gets.
    pub like: &'a CollectionView,
    pub options: String,
    /// Whether it also gets the indexes.
    pub has_indexes: bool,
}

/// Fills a staging collection. `action` makes the last command from its name and the revision that created it.
pub(super) fn swap_in(
    writer: &mut Writer,
    Template { like: target, options, has_indexes }: Template<'_>,
    rows: Items<Bytes>,
    budget: &Budget,
    action: impl FnOnce(String, u64) -> CollectionAction,
) -> Result<()> {
    let (db, name) = writer.namespace.clone();
    let staging = CollectionName::parse(&writer.staging_name)?;
    let validator_level = target.options().and_then(|options| options.stored_level());
    let create = Op::Collection {
        db: db.clone(),
        name: staging.clone(),
        action: CollectionAction::Create { options, validator_level },
    };
    // Only the replacement belongs in the audit log.
    writer.call.is_step = true;
    let replaced = writer.propose(create, None).and_then(|created| {
        for index in target.indexes().iter().filter(|index| has_indexes && index.is_maintained()) {
            let definition = Box::new((*index.definition).clone());
            writer.propose(Op::CreateIndex { db: db.clone(), col: staging.clone(), definition }, None)?;
        }
        load(writer, &staging, rows, budget)?;
        if let Some(retention) = target.own_retention() {
            let op = HistoryOp::SetRetention { db: db.to_string(), col: staging.to_string(), retention };
            writer.propose(Op::History(op), None)?;
        }
        writer.call.is_step = false;
        let action = action(staging.to_string(), created.rev);
        writer.propose(Op::Collection { db: db.clone(), name, action }, writer.key.clone())
    });
    if !replaced.as_ref().is_ok_and(|outcome| !outcome.replayed) {
        // The caller's permission may have been revoked.
        (writer.call.by, writer.call.is_step) = (None, true);
        if let Err(error) = writer.propose(Op::DeleteCollection { db, name: staging.clone() }, None) {
            tracing::warn!(%error, collection = %staging, "failed to drop a staging collection");
        }
    }
    replaced.map(drop)
}

fn load(writer: &mut Writer, staging: &CollectionName, mut rows: Items<Bytes>, budget: &Budget) -> Result<()> {
    let (db, target) = writer.namespace.clone();
    let state = writer.cluster.state()?;
    let mut size = MAX_STEP;
    let mut pending = Vec::new();
    loop {
        let count = fill(&mut pending, &mut rows, size)?;
        let insert = |row: &Bytes| {
            budget.step()?;
            let document = writer.document(row, b"")?;
            // Rules apply by name, so `apply` does not check them for the staging collection.
            state.check_rules(&db, &target, &document.json)?;
            Ok(Write {
                db: db.clone(),
                col: staging.clone(),
                action: Action::Save(document),
                condition: Some(Condition::Absent),
            })
        };
        let writes = pending[..count].iter().map(insert).collect::<Result<Vec<_>>>()?;
        budget.check()?;
        if writes.is_empty() {
            return Ok(());
        }

        match writer.propose(Op::Batch(writes), None) {
            Ok(_) => {
                pending.drain(..count);
                size.grow();
            }
            Err(error) if size.shrink_at_limit(count, &error) => {}
            Err(error) => return Err(error),
        }
    }
}
