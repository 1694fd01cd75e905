//! `purge history <db|--all> [col]`

use jettra_client::wire::RemainingCopy;
use serde_json::json;

use crate::commands::command::{Argument, Command};
use crate::failure::Failure;
use crate::output::{Report, table};
use crate::shell::Shell;
use crate::text;

/// Erases history.
pub const COMMAND: Command = Command {
    name: "purge history",
    aliases: &[],
    usage: "purge history <db|--all> [col]",
    help: "erase previous versions, deleted documents and dropped collections, and list the copies that remain",
    arguments: &[Argument::Database, Argument::Collection],
    run: |shell, arguments| Box::pin(run(shell, arguments)),
};

async fn run(shell: &mut Shell, arguments: &[&str]) -> Result<Report, Failure> {
    let confirm = |name: &str| shell.confirm(&format!("Erase the history of {} for good?", text::plain(name)));
    let purged = match arguments {
        ["--all"] => {
            confirm("all databases")?;
            shell.client.purge_all_history().await?
        }
        [database] | [database, _] if !arguments.contains(&"--all") => {
            confirm(&arguments.join("/"))?;
            shell.client.purge_history(database, arguments.get(1).copied()).await?
        }
        _ => return Err(Failure::Usage(COMMAND.usage)),
    };
    let row = |copy: RemainingCopy| vec![copy.kind, copy.node.unwrap_or_default(), copy.location, copy.removal];
    let rows: Vec<_> = purged.copies.iter().cloned().map(row).collect();
    let copies = table(&["Kind", "Node", "Location", "Removal"], &rows);
    Ok(Report::Confirmation(
        format!("Purged at revision {}. Copies may remain in:\n{copies}", purged.rev),
        json!(purged),
    ))
}
