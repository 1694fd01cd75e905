//! `purge history <db|--all> [col] [--clean]`

use jettra_client::wire::RemainingCopy;
use serde_json::json;

use crate::commands::command::{Argument, Command, flags};
use crate::failure::Failure;
use crate::output::{Report, table};
use crate::shell::Shell;
use crate::text;

/// Erases history.
pub const COMMAND: Command = Command {
    name: "purge history",
    aliases: &[],
    usage: "purge history <db|--all> [col] [--clean]",
    help: "erase previous versions, deleted documents and dropped collections, and list the copies that remain; --clean also removes them from every member's files",
    arguments: &[Argument::Database, Argument::Collection],
    run: |shell, arguments| Box::pin(run(shell, arguments)),
};

async fn run(shell: &mut Shell, arguments: &[&str]) -> Result<Report, Failure> {
    let (names, [cleans]) = flags(arguments, ["--clean"]);
    let (database, collection) = match names[..] {
        ["--all"] => (None, None),
        [database] | [database, _] if !names.contains(&"--all") => (Some(database), names.get(1).copied()),
        _ => return Err(Failure::Usage(COMMAND.usage)),
    };
    let scope = if database.is_some() { names.join("/") } else { "all databases".to_owned() };
    shell.confirm(&format!("Erase the history of {} for good?", text::plain(&scope)))?;

    let purged = match database {
        _ if cleans => shell.client.purge_history_and_clean(database, collection).await?,
        Some(database) => shell.client.purge_history(database, collection).await?,
        None => shell.client.purge_all_history().await?,
    };
    let row = |copy: RemainingCopy| vec![copy.kind, copy.node.unwrap_or_default(), copy.location, copy.removal];
    let rows: Vec<_> = purged.copies.iter().cloned().map(row).collect();
    let copies = table(&["Kind", "Node", "Location", "Removal"], &rows);
    Ok(Report::Confirmation(
        format!("Purged at revision {}. Copies may remain in:\n{copies}", purged.rev),
        json!(purged),
    ))
}
