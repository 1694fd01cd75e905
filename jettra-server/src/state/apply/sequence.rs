//! Several commands in one entry, each with its own step budget and outcome. The entry may end after any command, and the
//! proposer sends the remaining ones again.

use jettra_client::wire::ErrorCode;

use super::{conclude, documents, run_once};
use crate::document::ValueModel;
use crate::document::budget::steps;
use crate::error::{Cause, Error, KeyRejection};
use crate::state::command::{Command, Head, Write};
use crate::state::model::{ApplyError, CommandResult, Halt, Outcome};
use crate::state::stage::Stage;

/// No further command starts after this many steps, because all other writes wait.
const MAX_STEPS: u64 = steps::MAX_STEPS / 32;
/// No further command starts after this many bytes of new documents: a short update can create a large one.
const MAX_SAVED_BYTES: usize = 8 << 20;
/// No further command starts after the entry has staged this much, from [`crate::replay::ENTRY_MEMORY`] on.
const MAX_MEMORY_BYTES: u64 = 24 << 20;
/// No further command starts after this many bytes of errors, which limits the size of the answer.
const MAX_ERROR_BYTES: usize = 256 << 10;

/// Whether an error belongs to one operation of a bulk write and left nothing written. Any other error ends the whole
/// request. `apply` depends on this, so a change needs a new feature level.
///
/// It judges the serialized form, as every release does: a message that starts with a collection name or a path can
/// look like a key rejection, and all replicas must then end the entry at the same command.
pub fn is_operation_error(error: &Error) -> bool {
    matches!(
        error.code(),
        ErrorCode::BadRequest | ErrorCode::Conflict | ErrorCode::TooLarge | ErrorCode::ValidationFailed
    ) && KeyRejection::decode(error.code(), error.message()).is_none()
        && !ValueModel::is_mismatch(error)
}

/// `sequence`: `modify` commands with their own request keys. A retry may therefore group them differently.
pub(super) fn sequence(
    stage: &mut Stage<'_>,
    head: &Head,
    commands: &[Command],
    is_ordered: bool,
) -> Result<Outcome, Halt> {
    one_by_one(stage, commands.len(), is_ordered, |stage, n| run_once(stage, head, &commands[n]))
}

/// `unordered_batch`: applies the writes together, or each by itself if one of them is rejected.
pub(super) fn unordered_batch(stage: &mut Stage<'_>, writes: &[Write]) -> Result<CommandResult, ApplyError> {
    match documents::writes(stage, writes) {
        Err(ApplyError::Answer(error)) if is_operation_error(&error) => stage.discard(),
        result => return result,
    }

    let superseded = documents::superseded(stage, writes.iter().map(|one| (&one.db, &one.col, one.action.id())));
    let outcome = one_by_one(stage, writes.len(), false, |stage, n| {
        let result = documents::single_write(stage, &writes[n], superseded.contains(&n));
        conclude(stage, result)
    })?;
    Ok(outcome.result?)
}

/// `insert_slice`. Its answer is short, because the outcomes of many slices would evict those of other clients.
pub(super) fn insert_slice(
    stage: &mut Stage<'_>,
    writes: &[Write],
    step_len: u64,
    skips_rejected: bool,
    returns_ids: bool,
) -> Result<CommandResult, ApplyError> {
    let answer = if skips_rejected { unordered_batch(stage, writes) } else { documents::writes(stage, writes) }?;
    let CommandResult::Written(results) = answer else { return Ok(answer) };

    let count = results.len() as u64;
    let ids = if returns_ids { results.into_iter().map(|result| result.id).collect() } else { Vec::new() };
    Ok(CommandResult::Inserted { count, step_len, ids })
}

/// Runs the first of `count` commands, as far as the limits of one entry allow.
fn one_by_one(
    stage: &mut Stage<'_>,
    count: usize,
    is_ordered: bool,
    run: impl Fn(&mut Stage<'_>, usize) -> Result<Outcome, Halt>,
) -> Result<Outcome, Halt> {
    // A finished command cannot be discarded, so the entry must not be deferred later.
    if let Err(deferred) = stage.budget.require_blocking_thread() {
        return Ok(Outcome::of(stage.rev, Err(deferred)));
    }
    let (mut outcomes, mut steps, mut error_bytes) = (Vec::new(), 0_u64, 0);
    for n in 0..count {
        stage.budget.restart(stage.core.feature_level, u64::MAX);
        let outcome = run(stage, n)?;
        stage.next_command();
        let is_last = match &outcome.result {
            Ok(_) => false,
            Err(error) if error.has_cause(Cause::Declined) => break,
            Err(error) if error.has_cause(Cause::NeedsMemory) && n == 0 => return Ok(outcome),
            Err(error) if error.has_cause(Cause::NeedsMemory) => break,
            Err(error) => {
                error_bytes += serde_json::to_vec(error).map_or(0, |json| json.len());
                is_ordered || !is_operation_error(error)
            }
        };
        outcomes.push(outcome);
        steps = steps.saturating_add(stage.budget.used());
        let is_large = stage.memory.allowance.is_some() && stage.entry_memory() > MAX_MEMORY_BYTES;
        if is_last
            || is_large
            || steps > MAX_STEPS
            || stage.saved_bytes > MAX_SAVED_BYTES
            || error_bytes > MAX_ERROR_BYTES
        {
            break;
        }
    }
    Ok(Outcome::of(stage.rev, Ok(CommandResult::Sequence(outcomes))))
}
