//! Records an entry as failed without executing it. Only an offline recovery does this, and its result is the first state of
//! a new cluster, so no replica has to decide alike.

use bytes::Bytes;
use jettra_client::wire::EventKind;

use super::membership::halted;
use super::{clock, decode, journal, run_once};
use crate::error::Error;
use crate::state::command::{Command, Head, Op};
use crate::state::model::{Halt, NewEvent, Outcome};
use crate::state::stage::Stage;

/// Skips the entry at `index`. If its `command` is given and can be decoded, retries of its requests get an error.
pub(super) fn entry(stage: &mut Stage<'_>, index: u64, command: Option<&Bytes>) -> Result<Outcome, Halt> {
    if let Some((command, head)) = command.and_then(|bytes| decode(bytes).ok()) {
        stage.is_skipped = true;
        let stored = store_failures(stage, &head, &command);
        stage.is_skipped = false;
        stored?;
    }

    let message = format!("an offline recovery skipped log entry {index}, which could not be applied");
    let event = NewEvent::new(EventKind::Asked, message).with("call", "skip-entry").with("index", index);
    journal::write(stage, event).map_err(halted)?;
    Ok(Outcome::of(stage.rev, Err(error())))
}

/// Stores [`error`] under each request key of `command` that has no outcome yet.
fn store_failures(stage: &mut Stage<'_>, head: &Head, command: &Command) -> Result<(), Halt> {
    stage.meta.time_ms = stage.meta.time_ms.max(head.time_ms.unwrap_or(0));
    stage.clock_ms = head.time_ms;

    let commands = match command {
        Command { request: None, op: Op::Sequence { commands, .. } } => &commands[..],
        command => std::slice::from_ref(command),
    };
    for command in commands {
        stage.budget.restart(stage.core.feature_level, u64::MAX);
        run_once(stage, head, command)?;
        stage.next_command();
    }
    clock::record(stage)
}

/// The outcome of a skipped request. Its code is one that no client retries.
pub(super) fn error() -> Error {
    Error::bad_request(
        "this write was not applied: it stopped the nodes, and a recovery has skipped it; do not send it again until \
         the cause is fixed",
    )
}
