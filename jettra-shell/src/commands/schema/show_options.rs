//! `show options`

use jettra_client::wire::CollectionInfo;
use serde_json::json;

use crate::commands::command::{Command, exactly};
use crate::failure::Failure;
use crate::output::{Report, table};
use crate::shell::Shell;

/// Lists the options of collections.
pub const COMMAND: Command = Command {
    name: "show options",
    aliases: &[],
    usage: "show options",
    help: "list the collections and views of the current database with their options",
    arguments: &[],
    run: |shell, arguments| Box::pin(run(shell, arguments)),
};

async fn run(shell: &mut Shell, arguments: &[&str]) -> Result<Report, Failure> {
    let [] = exactly(arguments, &COMMAND)?;
    let all = shell.client.list_collection_infos(shell.database()?).await?;
    let row = |info: &CollectionInfo| vec![info.name.clone(), info.kind.clone(), info.options.get().to_owned()];
    Ok(Report::Message(table(&["Name", "Type", "Options"], &all.iter().map(row).collect::<Vec<_>>()), json!(all)))
}
