//! `modify`: finds one document and changes it, so that concurrent updates never conflict.
//!
//! `program` parses and evaluates the command, and `search` finds its document. A command that needs more work than
//! its limit is declined, and its proposer then reads the documents itself.

mod program;
mod search;
mod walk;

use bytes::Bytes;

use super::documents;
use crate::document::budget::steps::StepBudget;
use crate::document::index::duplicate_key::duplicate_id;
use crate::document::names::quote_for_model;
use crate::document::update::UpdateTime;
use crate::document::value::size::{self, BsonSize, bson_bytes_over};
use crate::document::{Environment, IdentifiedDocument, ValueModel};
use crate::error::{Cause, Error};
use crate::state::command::{Action, Image, Modify, Write};
use crate::state::model::{ApplyError, CommandResult};
use crate::state::stage::Stage;

pub use program::Program;
use search::{Match, Search};

type Result<T> = std::result::Result<T, ApplyError>;

/// The steps that searching and updating may take, whatever the size of the documents.
const BASE_STEPS: u64 = 1 << 25;
/// Further steps for each byte of the largest document that is read, from [`crate::replay::UPDATE_WORK`] on. They cover
/// a few operations on each value. Declining those would not spare the log: it would have to carry the whole document.
const STEPS_PER_BYTE: u64 = 256;
/// The limit for documents of any size.
const MAX_STEPS: u64 = 1 << 29;

/// The limit of a command that reads a document of this length.
fn step_limit(bytes: usize) -> u64 {
    (BASE_STEPS + STEPS_PER_BYTE * bytes as u64).min(MAX_STEPS)
}

fn declined() -> Error {
    Error::conflict("the update must read its documents outside the log").because(Cause::Declined, true)
}

/// The matching document, and the write that the command amounts to.
type Evaluation = (Option<Match>, Option<Action>);

/// Finds the document and computes its change, without staging it.
fn evaluate(stage: &mut Stage<'_>, command: &Modify) -> Result<Evaluation> {
    let model = stage.core.catalog.model(command.db.as_str()).unwrap_or(command.model);
    if model != command.model {
        return Err(model.mismatch(command.db.as_str()).into());
    }
    stage.core.catalog.check_stored(command.db.as_str(), command.col.as_str())?;

    // If this thread's allowance is the lower limit, exceeding it fails the charge below, which defers the command.
    let budget = stage.budget.part(BASE_STEPS);
    let evaluation = evaluate_within(stage, command, &budget);
    if matches!(evaluation, Err(ApplyError::Halt(_))) {
        return evaluation;
    }

    stage.budget.charge(budget.used().min(budget.limit()))?;
    if budget.used() > budget.limit() { Err(declined().into()) } else { evaluation }
}

fn evaluate_within(stage: &mut Stage<'_>, command: &Modify, budget: &StepBudget) -> Result<Evaluation> {
    let program = Program::parse(command, stage.core.feature_level, budget)?;
    if !has_right_collation(stage, &program) {
        return Err(declined().into());
    }

    let collection = stage.core.catalog.collection(command.db.as_str(), command.col.as_str());
    let found = Search { program: &program, collection }.find(stage)?;
    // The change record is charged last. If that would defer the command, the work before it would be done twice.
    if let Some((_, old)) = &found
        && command.model.is_bson()
        && command.update.is_some()
        && 2 * documents::DIFFERENCE_BYTE_STEPS * old.len() as u64 > stage.budget.available()
    {
        stage.budget.require_blocking_thread()?;
    }

    let time = UpdateTime::at(stage.present_ms(), stage.rev, stage.core.feature_level);
    let action = match &found {
        Some((id, old)) => program.change(id, old, time)?,
        None => program.upserted(time)?.map(Action::Save),
    };
    if let (None, Some(Action::Save(new)), Some(collection)) = (&found, &action, collection)
        && stage.live(collection, new.id.as_str())?.is_some()
    {
        return Err(upsert_conflict(new, command.model).into());
    }

    if let Some(document) = returned(command, found.as_ref(), action.as_ref()) {
        program.check_columns(document)?;
    }
    Ok((found, action))
}

/// The proposer may not have known the default collation of the collection.
fn has_right_collation(stage: &Stage<'_>, program: &Program<'_>) -> bool {
    let command = program.command;
    let default = stage.core.catalog.collation(command.db.as_str(), command.col.as_str());

    match &command.extension {
        Some(extension) => {
            extension.has_own_collation || extension.environment.collation == Environment::of(&default).collation
        }
        None => default.is_simple() || !program.compares_strings(),
    }
}

pub(super) fn modify(stage: &mut Stage<'_>, command: &Modify) -> Result<CommandResult> {
    let before = stage.budget.used();
    let evaluation = evaluate(stage, command)?;
    let is_long = stage.budget.used() - before > BASE_STEPS;

    match store(stage, command, evaluation) {
        // Indexes and rules have the whole budget if the proposer evaluates the update.
        Err(ApplyError::Answer(_)) if is_long && stage.budget.used() > stage.budget.limit() => Err(declined().into()),
        result => result,
    }
}

fn store(stage: &mut Stage<'_>, command: &Modify, (found, action): Evaluation) -> Result<CommandResult> {
    // The history keeps one version per revision, so a second change of a document needs the next entry.
    if stage.has_earlier_commands()
        && let Some(action) = &action
        && let Some(collection) = stage.core.catalog.collection(command.db.as_str(), command.col.as_str())
        && stage.envelope(collection, action.id().as_str())?.is_some_and(|newest| newest.rev == stage.rev)
    {
        return Err(declined().into());
    }
    let document = returned(command, found.as_ref(), action.as_ref());
    if let Some(limit) = command.max_bson_bytes {
        let new = action.as_ref().and_then(Action::document);
        stage.budget.charge(new.into_iter().chain(document).map(|json| size::BYTE_STEPS * json.len() as u64).sum())?;
        if new.is_some_and(|new| bson_bytes_over(new, command.model, limit).is_some())
            || document.is_some_and(|returned| !BsonSize::of(returned, command.model).fits(limit))
        {
            return Err(declined().into());
        }
    }
    let document = document.map(|json| String::from_utf8_lossy(json).into_owned());
    let write =
        action.map(|action| Write { db: command.db.clone(), col: command.col.clone(), action, condition: None });
    match documents::writes_showing_ids(stage, write.as_slice(), command.model)? {
        CommandResult::Written(written) => {
            Ok(CommandResult::Amended { matched: found.is_some().into(), written, document })
        }
        other => Ok(other),
    }
}

/// The version of the document that the answer contains.
fn returned<'a>(command: &Modify, found: Option<&'a Match>, action: Option<&'a Action>) -> Option<&'a Bytes> {
    match (command.returns?, action) {
        (Image::After, Some(action)) => action.document(),
        _ => found.map(|(_, old)| old),
    }
}

/// The error of an upsert whose new document has the id of one that does not match the filter.
pub fn upsert_conflict(document: &IdentifiedDocument, model: ValueModel) -> Error {
    let id = document.id.as_str();
    let message =
        format!("document {} exists but does not match the filter: nothing was written", quote_for_model(id, model));
    let id = crate::document::extended::id::for_client(id, Some(&document.json), model);
    duplicate_id(Error::conflict(message).with("id", id), model.value(&document.json))
}
