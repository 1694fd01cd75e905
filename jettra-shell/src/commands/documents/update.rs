//! `update <col> <id> <json>`

use serde_json::json;

use crate::commands::command::{Argument, Command, exactly};
use crate::commands::relaxed;
use crate::failure::Failure;
use crate::output::{Report, written_at};
use crate::shell::Shell;

/// Replaces a document.
pub const COMMAND: Command = Command {
    name: "update",
    aliases: &[],
    usage: "update <col> <id> <json>",
    help: "replace a whole document, or create it with this id; for operators or a filter, use db.<col>.updateOne",
    arguments: &[Argument::Collection, Argument::Id],
    run: |shell, arguments| Box::pin(run(shell, arguments)),
};

async fn run(shell: &mut Shell, arguments: &[&str]) -> Result<Report, Failure> {
    let [collection, id, document] = exactly(arguments, &COMMAND)?;
    let id = &super::id::resolve_in(shell, &COMMAND, collection, id).await?;
    let rev = shell.client.update(shell.database()?, collection, id, &*relaxed::json(document)).await?;
    let json = json!({"status": "ok", "rev": rev});
    Ok(Report::Confirmation(format!("Saved {} {}", super::id::shown(shell, id).await, written_at(rev)), json))
}
