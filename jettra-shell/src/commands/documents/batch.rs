//! `batch <json>`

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
    let done = shell.client.batch(body).await?;
    let said = format!("Applied {} at revision {}", counted(done.results.len() as u64, "operation"), done.rev);
    Ok(Report::Confirmation(said, json!(done)))
}
