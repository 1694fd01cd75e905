//! `delete <col> <id>`

use crate::commands::command::{Argument, Command, exactly};
use crate::failure::Failure;
use crate::output::Report;
use crate::shell::Shell;

/// Deletes a document.
pub const COMMAND: Command = Command {
    name: "delete",
    aliases: &[],
    usage: "delete <col> <id>",
    help: "delete a document (its previous versions remain in its history)",
    arguments: &[Argument::Collection, Argument::Id],
    run: |shell, arguments| Box::pin(run(shell, arguments)),
};

async fn run(shell: &mut Shell, arguments: &[&str]) -> Result<Report, Failure> {
    let [collection, id] = exactly(arguments, &COMMAND)?;
    let id = &super::id::resolve_in(shell, collection, id).await?;
    shell.client.delete_document(shell.database()?, collection, id).await?;
    Ok(Report::status(format!("Deleted {}", super::id::shown(shell, id).await), "deleted"))
}
