//! Writes the audit log. The entry of a change is staged with the change, so both are committed or neither is.
//!
//! - `properties`: the state of a command's target; `difference`: the changes between two such states

mod difference;
mod properties;

use jettra_client::wire::ErrorCode;
use serde::Serialize;

use super::journal::{self, Bounds};
use crate::error::{Cause, Error};
use crate::state::command::Op;
use crate::state::model::access::audit::{MAX_BYTES, MAX_ENTRIES};
use crate::state::model::{
    ApplyError, Audit, AuditDoc, AuditEvent, CommandResult, FieldChange, Halt, Outcome, event_id, system,
};
use crate::state::stage::Stage;
use crate::storage::keys::CollectionId;

/// Runs an operation, and records `entry` with its outcome and its changes.
pub(super) fn run(stage: &mut Stage<'_>, op: &Op, entry: &Audit) -> Result<Outcome, Halt> {
    // The comparison is not metered, and may read large rules.
    if let Err(deferred) = stage.budget.require_blocking_thread() {
        return Ok(Outcome::of(stage.rev, Err(deferred)));
    }

    let before = properties::of(stage, op)?;
    let outcome = super::run(stage, op)?;

    match (op, failure(&outcome)) {
        _ if matches!(outcome.result, Ok(CommandResult::Done { changed: false })) => {}
        // The node reads again and proposes a new command.
        (Op::Amend { .. } | Op::SetUser { .. }, Some(error)) if error.has_cause(Cause::RevisionMismatch) => {}
        // The protocol records a denial, which must not displace changes.
        (_, Some(error)) if error.code() == ErrorCode::Forbidden => {}
        // The node records the failure of a restore, whichever step has failed.
        (Op::FinishRestore { .. }, Some(_)) => {}
        (Op::ClusterEvent(_), _) => append_change(stage, system::AUDIT_INTENTS, entry, Vec::new())?,
        (_, error) => {
            let changes = difference::between(&before, &properties::of(stage, op)?);
            let result = error.map_or(Audit::OK, |error| error.code().as_str());
            append_change(stage, system::AUDIT, &Audit { outcome: result.to_owned(), ..entry.clone() }, changes)?;
        }
    }
    Ok(outcome)
}

/// The first error of a command of which no part has succeeded.
fn failure(outcome: &Outcome) -> Option<&Error> {
    match &outcome.result {
        Ok(CommandResult::Sequence(parts)) if !outcome.has_success() => parts.iter().find_map(failure),
        result => result.as_ref().err(),
    }
}

/// `audit`: records an administrative request that no command carried.
pub(super) fn separate_entry(stage: &mut Stage<'_>, entry: &Audit) -> Result<CommandResult, ApplyError> {
    append_change(stage, system::AUDIT, entry, Vec::new())?;
    Ok(CommandResult::Done { changed: true })
}

/// `audit_events`: records denials, logins and exports.
pub(super) fn events(stage: &mut Stage<'_>, events: &[AuditEvent]) -> Result<CommandResult, ApplyError> {
    for event in events {
        let id = event_id(stage.rev, stage.next_event());
        append(stage, event.kind.collection(), &id, event)?;
    }
    Ok(CommandResult::Done { changed: true })
}

fn append_change(
    stage: &mut Stage<'_>,
    collection: CollectionId,
    entry: &Audit,
    changes: Vec<FieldChange>,
) -> Result<(), Halt> {
    let id = event_id(stage.rev, stage.next_event());
    let document = AuditDoc { id: &id, time: stage.now_ms(), what: entry, changes };
    append(stage, collection, &id, &document)
}

fn append(stage: &mut Stage<'_>, collection: CollectionId, id: &str, document: &impl Serialize) -> Result<(), Halt> {
    let body = serde_json::to_vec(document).map_err(|error| Halt::Misuse { what: error.to_string() })?;
    stage.save(collection, id, body.into())?;
    journal::trim(stage, collection, &Bounds { count: MAX_ENTRIES, bytes: MAX_BYTES, ms: u64::MAX })
}
