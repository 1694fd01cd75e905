//! `drop index <col> <name>`

use jettra_client::{Document, JettraClient};

use crate::commands::command::{Argument, Command, exactly};
use crate::failure::Failure;
use crate::output::Report;
use crate::shell::Shell;
use crate::text;

/// Deletes an index.
pub const COMMAND: Command = Command {
    name: "drop index",
    aliases: &[],
    usage: "drop index <col> <name>",
    help: "delete an index; the documents are not affected",
    arguments: &[Argument::Collection],
    run: |shell, arguments| Box::pin(run(shell, arguments)),
};

async fn run(shell: &mut Shell, arguments: &[&str]) -> Result<Report, Failure> {
    let [collection, name] = exactly(arguments, &COMMAND)?;
    let database = shell.database()?;
    let write = async |client: JettraClient| client.collection::<Document>(database, collection).drop_index(name).await;
    let ((), effect) = shell.client.with_effect(write).await?;
    shell.require_effect(effect, async |_| None).await?;
    Ok(Report::status(format!("Deleted the index {}", text::plain(name)), "deleted"))
}
