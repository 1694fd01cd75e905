//! `erase documents <db> <col> <id> [id ...]`

use std::collections::BTreeSet;

use serde_json::json;

use crate::commands::command::{Argument, Command};
use crate::commands::documents::id;
use crate::failure::Failure;
use crate::output::Report;
use crate::shell::Shell;
use crate::text;

/// Erases documents.
pub const COMMAND: Command = Command {
    name: "erase documents",
    aliases: &[],
    usage: "erase documents <db> <col> <id> [id ...]",
    help: "erase documents with all their versions and changes, so that no undo brings them back",
    arguments: &[Argument::Database, Argument::Collection],
    run: |shell, arguments| Box::pin(run(shell, arguments)),
};

async fn run(shell: &mut Shell, arguments: &[&str]) -> Result<Report, Failure> {
    let [database, collection, _, ..] = *arguments else { return Err(Failure::Usage(COMMAND.usage)) };
    let mut ids = BTreeSet::new();
    for typed in &arguments[2..] {
        ids.insert(id::resolve_for(shell, database, typed).await?);
    }

    let name = text::plain(&format!("{database}/{collection}"));
    let given = text::counted(ids.len() as u64, "document");
    shell.confirm(&format!("Erase {given} of {name} for good, with all versions?"))?;
    let erased = shell.client.erase_documents(database, collection, &Vec::from_iter(ids)).await?;
    if erased.documents == 0 {
        shell.found_nothing(&format!("{name} has no trace of the {given}"))?;
    }

    let message = format!(
        "Erased {} of {given} at revision {}. `show cleanup {}` reports when the members' files are clean.",
        erased.documents, erased.rev, erased.rev
    );
    Ok(Report::Confirmation(message, json!(erased)))
}
