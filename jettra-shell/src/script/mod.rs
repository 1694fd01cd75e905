//! Runs statements that no person types: those of arguments, files and pipes.
//!
//! - `input`: the statements of one script, with their lines
//! - `step`: runs one statement until it ends or a signal arrives, and prints its result
//! - `atomic`: runs all statements in one transaction

mod atomic;
mod input;
mod step;

use std::time::Duration;

use jettra_client::{Error, ErrorCode};

pub use atomic::{Fence, run_atomically};
use input::Input;
pub use input::Script;
pub use step::step;

use crate::failure::Failure;
use crate::output;
use crate::shell::{Interruption, Shell};

/// After a signal, the shell waits this long for a rollback. Otherwise the transaction expires.
const ROLLBACK_AFTER_SIGNAL: Duration = Duration::from_secs(1);

/// Runs the scripts in order, and each statement as soon as it is complete. Returns the exit code of the first statement
/// that failed, or 0. The statements after that one run only if `keep_going`.
///
/// # Errors
/// If a script cannot be read or ends inside a statement, or the output cannot be written.
pub async fn run(shell: &mut Shell, scripts: &[Script], keep_going: bool) -> Result<u8, Failure> {
    let mut code = 0;
    for script in scripts {
        let mut input = Input::new(script.clone());
        while shell.interruption.is_none() {
            if shell.finished || (code != 0 && !keep_going) {
                return Ok(code);
            }

            let statement = tokio::select! {
                biased;
                _ = shell.signals.wait() => {
                    shell.interruption = Some(Interruption::Cancellation);
                    return Ok(code);
                }
                statement = input.next() => statement?,
            };
            let Some(statement) = statement else { break };

            let location = script.location(&statement);
            code = first(code, step(shell, &statement, location, keep_going).await?);
        }

        if shell.interruption == Some(Interruption::EndOfWatch) && input.has_more().await {
            output::note("interrupted; the remaining commands were not run");
            shell.interruption = Some(Interruption::Cancellation);
        }
    }
    Ok(code)
}

/// Rolls back a transaction that is still open, which is a failure in a script. Returns the exit code.
pub async fn end(shell: &Shell) -> u8 {
    let Ok(transaction) = shell.transaction() else { return shell.is_transaction_failed.into() };

    // If its node cannot be reached, the transaction expires.
    let rollback = tokio::select! {
        rollback = transaction.rollback() => Some(rollback),
        () = async {
            shell.signals.wait().await;
            tokio::time::sleep(ROLLBACK_AFTER_SIGNAL).await;
        } => None,
    };

    let message = match rollback {
        Some(Err(Error::Server { code: ErrorCode::Conflict, details, .. })) if details.contains_key("rev") => {
            output::note("the last commit was applied after all");
            return 1;
        }
        Some(Err(_)) | None if shell.is_commit_unresolved => return 1,
        _ if shell.is_interactive || shell.signals.received().is_some() => {
            output::note("the open transaction was rolled back");
            return 0;
        }
        _ => "the script ended in an open transaction, which was rolled back; end it with: commit",
    };
    shell.report(&Failure::Message(message.into()))
}

/// The first code that is not 0.
pub fn first(code: u8, next: u8) -> u8 {
    if code == 0 { next } else { code }
}
