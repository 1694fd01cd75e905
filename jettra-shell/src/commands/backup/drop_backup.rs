//! `drop backup <file>`

use crate::commands::command::{Command, exactly};
use crate::failure::Failure;
use crate::output::Report;
use crate::shell::Shell;
use crate::text;

/// Removes a backup.
pub const COMMAND: Command = Command {
    name: "drop backup",
    aliases: &[],
    usage: "drop backup <file>",
    help: "delete a backup from the node that stores it",
    arguments: &[],
    run: |shell, arguments| Box::pin(run(shell, arguments)),
};

async fn run(shell: &mut Shell, arguments: &[&str]) -> Result<Report, Failure> {
    let [file] = exactly(arguments, &COMMAND)?;
    shell.confirm(&format!("Delete the backup {}?", text::plain(file)))?;
    shell.client.delete_backup(file).await?;
    Ok(Report::status(format!("Deleted backup {}", text::plain(file)), "deleted"))
}
