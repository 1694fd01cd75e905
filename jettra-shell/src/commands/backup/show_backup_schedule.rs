//! `show backup schedule`

use jettra_client::wire::BackupSchedule;
use serde_json::json;

use crate::commands::command::{Command, exactly};
use crate::failure::Failure;
use crate::output::Report;
use crate::shell::Shell;

/// Tells when backups are made by themselves.
pub const COMMAND: Command = Command {
    name: "show backup schedule",
    aliases: &[],
    usage: "show backup schedule",
    help: "tell when backups are made by themselves, and the last one",
    arguments: &[],
    run: |shell, arguments| Box::pin(run(shell, arguments)),
};

async fn run(shell: &mut Shell, arguments: &[&str]) -> Result<Report, Failure> {
    let [] = exactly(arguments, &COMMAND)?;
    let schedule = shell.client.backup_schedule().await?;
    Ok(Report::Message(said(&schedule), json!(schedule)))
}

/// A schedule as a sentence.
pub fn said(schedule: &BackupSchedule) -> String {
    let Some(every) = &schedule.every else {
        return "No backups are made by themselves; have them made with: schedule backups 6h".to_owned();
    };
    let last = schedule.last.as_ref();
    let last = last.map_or_else(
        || "the first is due now".to_owned(),
        |last| format!("the last is {} on {}", last.file, last.node),
    );
    let copied = if schedule.to == "dir" { String::new() } else { format!(", copied to {}", schedule.to) };
    format!("A backup of all is made every {every}{copied}, and the newest {} are kept; {last}", schedule.keep)
}
