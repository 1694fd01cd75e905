//! `begin`

use serde_json::json;

use crate::commands::command::{Command, exactly};
use crate::failure::Failure;
use crate::output::Report;
use crate::shell::Shell;

/// Begins a transaction.
pub const COMMAND: Command = Command {
    name: "begin",
    aliases: &["begin transaction", "begin work", "start transaction"],
    usage: "begin",
    help: "begin a transaction; other clients cannot see its writes until commit",
    arguments: &[],
    run: |shell, arguments| Box::pin(run(shell, arguments)),
};

async fn run(shell: &mut Shell, arguments: &[&str]) -> Result<Report, Failure> {
    let [] = exactly(arguments, &COMMAND)?;
    if shell.transaction.is_some() {
        return Err(Failure::Message("a transaction is already in progress; commit or roll it back first".into()));
    }

    let transaction = match shell.conflicted.take() {
        Some(failed) => shell.client.begin_retry(&failed).await?,
        None => shell.client.begin().await?,
    };
    let rev = transaction.rev();
    shell.enter(transaction);
    Ok(Report::SessionChange(format!("Transaction begun at revision {rev}"), json!({"status": "begun", "rev": rev})))
}
