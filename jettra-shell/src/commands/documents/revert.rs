//! `revert <col> <id> <version>`

use crate::commands::command::{Argument, Command, exactly};
use crate::failure::Failure;
use crate::output::Report;
use crate::shell::Shell;

/// Restores a version.
pub const COMMAND: Command = Command {
    name: "revert",
    aliases: &[],
    usage: "revert <col> <id> <version>",
    help: "restore a previous version of a document",
    arguments: &[Argument::Collection, Argument::Id],
    run: |shell, arguments| Box::pin(run(shell, arguments)),
};

async fn run(shell: &mut Shell, arguments: &[&str]) -> Result<Report, Failure> {
    let [collection, id, version] = exactly(arguments, &COMMAND)?;
    let id = &super::id::resolve_in(shell, &COMMAND, collection, id).await?;
    shell.client.restore_version(shell.database()?, collection, id, version).await?;
    Ok(Report::status(format!("Restored {}", super::id::shown(shell, id).await), "restored"))
}
