//! `count <col> [filter] [--collation C]`

use serde_json::json;

use super::arguments::collated;
use crate::commands::command::{Argument, Command};
use crate::commands::relaxed;
use crate::failure::Failure;
use crate::language::mongosh::{self, Role};
use crate::output::Report;
use crate::shell::Shell;
use crate::text::counted;

/// Counts documents.
pub const COMMAND: Command = Command {
    name: "count",
    aliases: &[],
    usage: "count <col> [filter] [--collation C]",
    help: "count the documents in a collection, or those that match a filter",
    arguments: &[Argument::Collection],
    run: |shell, arguments| Box::pin(run(shell, arguments)),
};

async fn run(shell: &mut Shell, arguments: &[&str]) -> Result<Report, Failure> {
    let (collection, filter) = collated(shell, arguments, COMMAND.usage)?;
    let filter = relaxed::checked("the filter", filter.unwrap_or("{}"))?;
    let count = collection.count(&filter).await.map_err(|error| Failure::in_text(error, &filter))?;
    if count == 0 {
        shell.note_missing(&[collection.name()], true).await;
    }
    shell.advise_on_fields(&[collection.name()], || mongosh::fields(&filter, Role::Filter)).await;
    Ok(Report::Message(counted(count, "document"), json!({"count": count})))
}
