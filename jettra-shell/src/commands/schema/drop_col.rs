//! `drop col <name>`

use crate::commands::command::{Argument, Command, exactly};
use crate::failure::Failure;
use crate::output::Report;
use crate::shell::Shell;
use crate::text;

/// Deletes a collection.
pub const COMMAND: Command = Command {
    name: "drop col",
    aliases: &["drop collection"],
    usage: "drop col <name>",
    help: "delete a collection and its documents",
    arguments: &[Argument::Collection],
    run: |shell, arguments| Box::pin(run(shell, arguments)),
};

async fn run(shell: &mut Shell, arguments: &[&str]) -> Result<Report, Failure> {
    let [name] = exactly(arguments, &COMMAND)?;
    let database = shell.database()?;
    shell.confirm(&format!("Delete the collection {} and its documents?", text::plain(name)))?;
    shell.collection(name)?.drop().await?;
    Ok(Report::status(format!("Deleted collection {database}.{name}"), "deleted"))
}
