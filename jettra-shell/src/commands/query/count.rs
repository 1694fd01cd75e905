//! `count <col> [filter]`

use serde_json::json;

use crate::commands::command::{Argument, Command};
use crate::commands::relaxed;
use crate::failure::Failure;
use crate::output::Report;
use crate::shell::Shell;
use crate::text::counted;

/// Counts documents.
pub const COMMAND: Command = Command {
    name: "count",
    aliases: &[],
    usage: "count <col> [filter]",
    help: "count the documents in a collection, or those that match a filter",
    arguments: &[Argument::Collection],
    run: |shell, arguments| Box::pin(run(shell, arguments)),
};

async fn run(shell: &mut Shell, arguments: &[&str]) -> Result<Report, Failure> {
    let (collection, filter) = match arguments {
        [collection] => (*collection, None),
        [collection, filter] => (*collection, Some(relaxed::checked("the filter", filter)?)),
        _ => return Err(Failure::Usage(COMMAND.usage)),
    };
    let count = shell.client.count_with(shell.database()?, collection, filter.as_deref(), &shell.reading()).await;
    let count = count.map_err(|error| Failure::in_text(error, filter.as_deref().unwrap_or_default()))?;
    if count == 0 {
        shell.note_missing(&[collection], true).await;
    }
    Ok(Report::Message(counted(count, "document"), json!({"count": count})))
}
