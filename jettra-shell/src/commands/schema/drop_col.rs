//! `drop col <name>`

use jettra_client::{Document, JettraClient};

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
    let database = &shell.database()?.to_owned();
    shell.confirm(&format!("Delete the collection {} and its documents?", text::plain(name)))?;
    let write = async |client: JettraClient| client.collection::<Document>(database, name).drop().await;
    let ((), effect) = shell.client.with_effect(write).await?;
    shell.require_effect(effect, async |shell| shell.suggest_collection(name).await).await?;
    Ok(Report::status(format!("Deleted collection {database}.{name}"), "deleted"))
}
