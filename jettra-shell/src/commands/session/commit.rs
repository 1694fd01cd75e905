//! `commit`

use jettra_client::{Error, ErrorCode};
use serde_json::json;

use crate::commands::command::{Command, exactly};
use crate::failure::Failure;
use crate::output::Report;
use crate::shell::Shell;

/// Commits a transaction.
pub const COMMAND: Command = Command {
    name: "commit",
    aliases: &["commit transaction", "commit work"],
    usage: "commit",
    help: "commit the transaction; fails with a conflict if data that it read has changed",
    arguments: &[],
    run: |shell, arguments| Box::pin(run(shell, arguments)),
};

async fn run(shell: &mut Shell, arguments: &[&str]) -> Result<Report, Failure> {
    let [] = exactly(arguments, &COMMAND)?;
    if shell.discard_failed_transaction().await {
        return Err(Failure::Message("the transaction failed and was rolled back; nothing was written".into()));
    }
    let transaction = shell.transaction()?;
    shell.is_commit_unresolved = true;
    let committed = transaction.commit().await;
    shell.is_commit_unresolved = committed.as_ref().is_err_and(Error::outcome_unknown);
    match committed {
        Ok(rev) => {
            shell.leave();
            Ok(Report::SessionChange(
                format!("Committed at revision {rev}"),
                json!({"status": "committed", "rev": rev}),
            ))
        }
        Err(error) => {
            // A definite rejection ends the transaction. After any other error, the user can retry the commit.
            let is_over = |code| {
                matches!(
                    code,
                    ErrorCode::Conflict
                        | ErrorCode::NotFound
                        | ErrorCode::ValidationFailed
                        | ErrorCode::Compacted
                        | ErrorCode::TooLarge
                        | ErrorCode::BadRequest
                        | ErrorCode::Forbidden
                )
            };
            if matches!(&error, Error::Server { code, outcome_unknown: false, .. } if is_over(*code)) {
                shell.leave();
            }
            if matches!(&error, Error::Server { code: ErrorCode::Conflict, .. }) {
                shell.conflicted = Some(transaction);
            }
            Err(error.into())
        }
    }
}
