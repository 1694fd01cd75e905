//! `verify backup <file>`

use serde_json::json;

use crate::commands::command::{Command, exactly};
use crate::failure::Failure;
use crate::output::Report;
use crate::output::progress::with_progress;
use crate::shell::Shell;
use crate::text::{self, counted};

/// Checks a backup.
pub const COMMAND: Command = Command {
    name: "verify backup",
    aliases: &[],
    usage: "verify backup <file>",
    help: "check the integrity of a backup on the node that stores it",
    arguments: &[],
    run: |shell, arguments| Box::pin(run(shell, arguments)),
};

async fn run(shell: &mut Shell, arguments: &[&str]) -> Result<Report, Failure> {
    let [file] = exactly(arguments, &COMMAND)?;
    let checked = with_progress("reading", shell.client.verify_backup(file), async || None).await?;
    let said = format!("{} is intact: {}", text::plain(file), counted(checked.documents, "document"));
    Ok(Report::Message(said, json!(checked)))
}
