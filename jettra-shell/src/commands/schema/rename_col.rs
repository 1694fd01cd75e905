//! `rename col <old> <new> [--drop-target]`

use crate::commands::command::{Argument, Command, exactly, flags};
use crate::failure::Failure;
use crate::output::Report;
use crate::shell::Shell;

/// Renames a collection.
pub const COMMAND: Command = Command {
    name: "rename col",
    aliases: &["rename collection"],
    usage: "rename col <old> <new> [--drop-target]",
    help: "rename a collection in the current database; --drop-target replaces one that has the new name",
    arguments: &[Argument::Collection, Argument::Any],
    run: |shell, arguments| Box::pin(run(shell, arguments)),
};

async fn run(shell: &mut Shell, arguments: &[&str]) -> Result<Report, Failure> {
    let (arguments, [drops_target]) = flags(arguments, ["--drop-target"]);
    let [old, new] = exactly(&arguments, &COMMAND)?;
    if drops_target {
        shell.client.rename_collection_replacing(shell.database()?, old, new).await?;
    } else {
        shell.client.rename_collection(shell.database()?, old, new).await?;
    }
    Ok(Report::status(format!("Renamed to {new}"), "renamed"))
}
