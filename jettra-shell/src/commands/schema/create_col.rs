//! `create col <name>`

use crate::commands::command::{Argument, Command, exactly};
use crate::failure::Failure;
use crate::output::Report;
use crate::shell::Shell;

/// Creates a collection.
pub const COMMAND: Command = Command {
    name: "create col",
    aliases: &["create collection"],
    usage: "create col <name>",
    help: "create a collection in the current database if it does not exist",
    arguments: &[Argument::Any],
    run: |shell, arguments| Box::pin(run(shell, arguments)),
};

async fn run(shell: &mut Shell, arguments: &[&str]) -> Result<Report, Failure> {
    let [name] = exactly(arguments, &COMMAND)?;
    let database = shell.database()?;
    shell.client.create_collection(database, name).await?;
    Ok(Report::status(format!("Created collection {database}.{name}"), "created"))
}
