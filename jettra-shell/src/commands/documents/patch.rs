//! `patch <col> <id> <json>`

use serde_json::json;

use crate::commands::command::{Argument, Command, exactly};
use crate::commands::relaxed;
use crate::failure::Failure;
use crate::output::{Report, written_at};
use crate::shell::Shell;

/// Applies a JSON merge patch to a document.
pub const COMMAND: Command = Command {
    name: "patch",
    aliases: &[],
    usage: "patch <col> <id> <json>",
    help: "update fields of a document (JSON merge patch; null removes a field)",
    arguments: &[Argument::Collection, Argument::Id],
    run: |shell, arguments| Box::pin(run(shell, arguments)),
};

async fn run(shell: &mut Shell, arguments: &[&str]) -> Result<Report, Failure> {
    let [collection, id, document] = exactly(arguments, &COMMAND)?;
    let id = &super::id::resolve_in(shell, &COMMAND, collection, id).await?;
    let rev = shell.collection(collection)?.patch(id, relaxed::json(document)).await?;
    let json = json!({"status": "ok", "rev": rev});
    Ok(Report::Confirmation(format!("Saved {} {}", super::id::shown(shell, id).await, written_at(rev)), json))
}
