//! `sequence`: several `modify` commands in one entry.
//!
//! Each command has its own request key, step budget and outcome, as if it had its own entry. A retry may therefore group
//! the commands differently. The entry may end after any command, and the proposer sends the remaining ones again.

use jettra_client::wire::ErrorCode;

use super::run_once;
use crate::document::ValueModel;
use crate::document::steps::{self, StepBudget};
use crate::error::{Cause, Error};
use crate::state::command::{Command, Head, KeyRejection};
use crate::state::model::{Answer, Halt, Outcome};
use crate::state::stage::Stage;

/// No further command starts after this many steps, because all other writes wait.
const MAX_STEPS: u64 = steps::MAX_STEPS / 32;
/// No further command starts after this many bytes of new documents: a short update can create a large one.
const MAX_SAVED_BYTES: usize = 8 << 20;
/// No further command starts after this many bytes of errors, which limits the size of the answer.
const MAX_ERROR_BYTES: usize = 256 << 10;

/// Whether an error belongs to one operation of a bulk write and left nothing written. Any other error ends the whole
/// request. `apply` depends on this, so a change needs a new feature level.
pub fn is_operation_error(error: &Error) -> bool {
    matches!(
        error.code(),
        ErrorCode::BadRequest | ErrorCode::Conflict | ErrorCode::TooLarge | ErrorCode::ValidationFailed
    ) && KeyRejection::of(error).is_none()
        && !ValueModel::is_mismatch(error)
}

pub(super) fn sequence(
    stage: &mut Stage<'_>,
    head: &Head,
    commands: &[Command],
    is_ordered: bool,
) -> Result<Outcome, Halt> {
    // A finished command cannot be discarded, so the entry must not be deferred later.
    if let Err(deferred) = stage.budget.require_blocking_thread() {
        return Ok(Outcome::of(stage.rev, Err(deferred)));
    }
    let (mut outcomes, mut steps, mut error_bytes) = (Vec::new(), 0_u64, 0);
    for command in commands {
        stage.budget = StepBudget::at_level(stage.core.feature_level);
        let outcome = run_once(stage, head, command)?;
        stage.next_command();
        let is_last = match &outcome.result {
            Ok(_) => false,
            Err(error) if error.has_cause(Cause::Declined) => break,
            Err(error) => {
                error_bytes += serde_json::to_vec(error).map_or(0, |json| json.len());
                is_ordered || !is_operation_error(error)
            }
        };
        outcomes.push(outcome);
        steps = steps.saturating_add(stage.budget.used());
        if is_last || steps > MAX_STEPS || stage.saved_bytes > MAX_SAVED_BYTES || error_bytes > MAX_ERROR_BYTES {
            break;
        }
    }
    Ok(Outcome::of(stage.rev, Ok(Answer::Sequence(outcomes))))
}
