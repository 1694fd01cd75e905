//! `batch <json>`

use jettra_client::BatchWritten;
use serde::Deserialize;
use serde_json::json;

use crate::commands::command::{Command, exactly};
use crate::commands::relaxed;
use crate::failure::Failure;
use crate::output::Report;
use crate::shell::Shell;
use crate::text::counted;

/// Writes documents together.
pub const COMMAND: Command = Command {
    name: "batch",
    aliases: &[],
    usage: "batch <json>",
    help: "apply several operations atomically: [{op: 'save', db: 'shop', col: 'orders', doc: {…}}, …]; op is save, \
           replace, patch, delete or check",
    arguments: &[],
    run: |shell, arguments| Box::pin(run(shell, arguments)),
};

async fn run(shell: &mut Shell, arguments: &[&str]) -> Result<Report, Failure> {
    let [operations] = exactly(arguments, &COMMAND)?;
    let operations = relaxed::checked("the list of operations", operations)?;
    let is_list = operations.trim_start().starts_with('[');
    let body = if is_list { format!(r#"{{"operations":{operations}}}"#) } else { operations.into_owned() };
    let done = shell.client.write_batch_json(body.as_str()).await?;
    shell.notes.extend(note_about_deletes(&body, &done));

    let said = format!("Applied {} at revision {}", counted(done.results.len() as u64, "operation"), done.rev);
    Ok(Report::Confirmation(said, json!(done)))
}

/// Says how many deletes have found no document. Such an operation does not get the revision of the batch.
fn note_about_deletes(body: &str, done: &BatchWritten) -> Option<String> {
    #[derive(Deserialize)]
    struct Batch {
        operations: Vec<Operation>,
    }
    #[derive(Deserialize)]
    struct Operation {
        op: String,
    }

    let batch: Batch = serde_json::from_str(body).ok()?;
    let results = batch.operations.iter().zip(&done.results);
    let missing: Vec<_> =
        results.filter(|(operation, result)| operation.op == "delete" && result.rev != done.rev).collect();

    let (_, first) = missing.first()?;
    Some(format!("{} found no document, starting with that of {}", counted(missing.len() as u64, "delete"), first.id))
}
