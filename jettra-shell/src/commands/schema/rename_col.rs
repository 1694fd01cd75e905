//! `rename col <old> <new>`

use crate::commands::command::{Argument, Command, exactly};
use crate::failure::Failure;
use crate::output::Report;
use crate::shell::Shell;

/// Renames a collection.
pub const COMMAND: Command = Command {
    name: "rename col",
    aliases: &["rename collection"],
    usage: "rename col <old> <new>",
    help: "rename a collection in the current database",
    arguments: &[Argument::Collection, Argument::Any],
    run: |shell, arguments| Box::pin(run(shell, arguments)),
};

async fn run(shell: &mut Shell, arguments: &[&str]) -> Result<Report, Failure> {
    let [old, new] = exactly(arguments, &COMMAND)?;
    shell.client.rename_collection(shell.database()?, old, new).await?;
    Ok(Report::status(format!("Renamed to {new}"), "renamed"))
}
