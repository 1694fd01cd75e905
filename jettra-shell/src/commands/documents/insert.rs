//! `insert <col> <json>`

use jettra_client::{Document, Error};
use serde_json::json;

use crate::commands::command::{Argument, Command, exactly};
use crate::commands::relaxed;
use crate::failure::Failure;
use crate::output::{Report, written_at};
use crate::shell::Shell;
use crate::text;

/// Inserts new documents.
pub const COMMAND: Command = Command {
    name: "insert",
    aliases: &[],
    usage: "insert <col> <json>",
    help: "insert a document, or an array of them atomically; a missing _id is generated, and an existing one is an error",
    arguments: &[Argument::Collection],
    run: |shell, arguments| Box::pin(run(shell, arguments)),
};

async fn run(shell: &mut Shell, arguments: &[&str]) -> Result<Report, Failure> {
    let [collection, document] = exactly(arguments, &COMMAND)?;
    let collection = shell.collection(collection)?;
    let json = relaxed::checked("the document", document)?;

    if !json.trim_start().starts_with('[') {
        let document: Document = json.parse()?;
        let saved = collection.insert_one(&document).await.map_err(with_remedy)?;
        let sentence = format!("Saved {} {}", super::id::shown(shell, &saved.id).await, written_at(saved.rev));
        return Ok(Report::Confirmation(sentence, json!(saved)));
    }

    let documents: Vec<Document> = serde_json::from_str(&json).map_err(std::io::Error::other)?;
    // The node rejects an empty list, which a script may well compute.
    let ids = if documents.is_empty() {
        Vec::new()
    } else {
        collection.insert_many(&documents).await.map_err(with_remedy)?.ids
    };
    let count = ids.len() as u64;
    Ok(Report::Confirmation(format!("Saved {}", text::counted(count, "document")), json!({"count": count, "ids": ids})))
}

fn with_remedy(error: Error) -> Failure {
    if error.duplicate_key().is_none_or(|duplicate| duplicate.index.as_deref() != Some("_id")) {
        return error.into();
    }
    let remedy = "note: nothing was inserted; to replace a document, use: update <col> <id> <json>";
    Failure::Located(Box::new(error.into()), remedy.into())
}
