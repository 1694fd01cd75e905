//! `backup [db]`

use serde_json::json;

use crate::commands::command::{Argument, Command};
use crate::failure::Failure;
use crate::output::Report;
use crate::output::progress::{Progress, with_progress};
use crate::shell::Shell;
use crate::text::counted;

/// Makes a backup.
pub const COMMAND: Command = Command {
    name: "backup",
    aliases: &[],
    usage: "backup [db]",
    help: "back up one database (default: all)",
    arguments: &[Argument::Database],
    run: |shell, arguments| Box::pin(run(shell, arguments)),
};

async fn run(shell: &mut Shell, arguments: &[&str]) -> Result<Report, Failure> {
    let database = match arguments {
        [] => None,
        [database] => Some(*database),
        _ => return Err(Failure::Usage(COMMAND.usage)),
    };
    let client = &shell.client;
    let records = async || client.backups().await.ok()?.into_iter().find_map(|one| one.records).map(Progress::Count);
    let made = with_progress("records", client.backup(database), records).await?;
    let said = format!(
        "{}: {} at revision {}, {} bytes; download it with: fetch backup {} <path>",
        made.file,
        counted(made.documents, "document"),
        made.rev,
        made.bytes,
        made.file
    );
    Ok(Report::Confirmation(said, json!(made)))
}
