//! `rollback`

use serde_json::json;

use crate::commands::command::{Command, exactly};
use crate::failure::Failure;
use crate::output::Report;
use crate::shell::Shell;

/// Aborts the transaction and discards its writes.
pub const COMMAND: Command = Command {
    name: "rollback",
    aliases: &["rollback transaction", "rollback work"],
    usage: "rollback",
    help: "abort the transaction and discard its writes",
    arguments: &[],
    run: |shell, arguments| Box::pin(run(shell, arguments)),
};

async fn run(shell: &mut Shell, arguments: &[&str]) -> Result<Report, Failure> {
    let [] = exactly(arguments, &COMMAND)?;
    if !shell.discard_failed_transaction().await {
        let transaction = shell.transaction()?;
        shell.leave();
        transaction.rollback().await?;
    }
    Ok(Report::SessionChange("Rolled back".into(), json!({"status": "rolledback"})))
}
