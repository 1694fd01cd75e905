//! `create col <name> [options]`

use jettra_client::JettraClient;

use crate::commands::command::{Argument, Command};
use crate::commands::relaxed;
use crate::failure::Failure;
use crate::output::Report;
use crate::shell::Shell;

/// Creates a collection.
pub const COMMAND: Command = Command {
    name: "create col",
    aliases: &["create collection"],
    usage: "create col <name> [options]",
    help: "create a collection in the current database if it does not exist, with options such as {capped: true, size: 4096} or {viewOn: 'users'}; the manual's Query language page lists them",
    arguments: &[Argument::Any],
    run: |shell, arguments| Box::pin(run(shell, arguments)),
};

async fn run(shell: &mut Shell, arguments: &[&str]) -> Result<Report, Failure> {
    let (name, options) = match arguments {
        [name] => (*name, None),
        [name, options] if options.starts_with('{') => (*name, Some(relaxed::checked("the options", options)?)),
        _ => return Err(Failure::Usage(COMMAND.usage)),
    };
    let database = &shell.database()?.to_owned();
    let create = async |client: JettraClient| match options {
        Some(options) => client.create_collection_with(database, name, options).await,
        None => client.create_collection(database, name).await,
    };
    let ((), effect) = shell.client.with_effect(create).await?;
    shell.note_effect(effect);
    Ok(Report::status(format!("Created collection {database}.{name}"), "created"))
}
