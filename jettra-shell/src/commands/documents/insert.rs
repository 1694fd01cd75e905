//! `insert <col> <json>`

use std::collections::HashSet;

use serde_json::json;

use crate::commands::command::{Argument, Command, exactly};
use crate::commands::relaxed;
use crate::failure::Failure;
use crate::output::{Report, written_at};
use crate::shell::Shell;
use crate::text;

/// Saves a document.
pub const COMMAND: Command = Command {
    name: "insert",
    aliases: &[],
    usage: "insert <col> <json>",
    help: "save a document under its _id, which is generated if it is missing; an array is saved atomically",
    arguments: &[Argument::Collection],
    run: |shell, arguments| Box::pin(run(shell, arguments)),
};

async fn run(shell: &mut Shell, arguments: &[&str]) -> Result<Report, Failure> {
    let [collection, document] = exactly(arguments, &COMMAND)?;
    let document = relaxed::json(document);
    if document.starts_with('[') {
        let saved = shell.collection(collection)?.save_many_json(&*document).await?;
        let distinct = saved.ids.iter().collect::<HashSet<_>>().len();
        if distinct < saved.ids.len() {
            let stored = text::counted(distinct as u64, "document");
            shell
                .notes
                .push(format!("the array repeats an _id, and only its last document is stored: {stored} in all"));
        }
        return Ok(Report::Confirmation(format!("Saved {}", text::counted(saved.count, "document")), json!(saved)));
    }
    let saved = shell.client.save_document(shell.database()?, collection, &*document).await?;
    Ok(Report::Confirmation(
        format!("Saved {} {}", super::id::shown(shell, &saved.id).await, written_at(saved.rev)),
        json!(saved),
    ))
}
