//! `show backup schedule`

use jettra_client::wire::{BackupReport, BackupStatus};
use serde_json::json;

use crate::commands::command::{Command, exactly};
use crate::failure::Failure;
use crate::output::{Report, note};
use crate::shell::Shell;
use crate::text::{counted, time};

/// Shows the schedule of automatic backups.
pub const COMMAND: Command = Command {
    name: "show backup schedule",
    aliases: &[],
    usage: "show backup schedule",
    help: "show the backup schedule and the latest scheduled backup",
    arguments: &[],
    run: |shell, arguments| Box::pin(run(shell, arguments)),
};

async fn run(shell: &mut Shell, arguments: &[&str]) -> Result<Report, Failure> {
    let [] = exactly(arguments, &COMMAND)?;
    Ok(report(&shell.client.backup_report().await?))
}

/// Prints the warnings of a schedule, and returns the rest as the command's result.
pub fn report(schedule: &BackupReport) -> Report {
    warn(schedule);
    Report::Message(said(&schedule.status), json!(schedule.status))
}

/// Prints the warnings of a schedule to standard error.
pub fn warn(schedule: &BackupReport) {
    let (bucket, changes): (Vec<_>, Vec<_>) =
        schedule.warnings.iter().partition(|warning| warning.starts_with(BackupReport::BUCKET_PREFIX));
    if !changes.is_empty() {
        changes.iter().for_each(|warning| note(warning));
        note("if this is intended, run: alter backup schedule acknowledge");
    }
    bucket.iter().for_each(|warning| note(warning));
}

/// Describes a schedule in one sentence.
fn said(status: &BackupStatus) -> String {
    let schedule = &status.schedule;
    let Some(every) = &schedule.every else {
        return "No backups are scheduled; schedule them with: schedule backups 6h".to_owned();
    };
    let last = schedule.last.as_ref();
    let last = last.map_or_else(
        || "the first backup is due now".to_owned(),
        |last| format!("the latest is {} on {}", last.file, last.node),
    );
    let copied = if schedule.to == "dir" { String::new() } else { format!(" and copied to {}", schedule.to) };
    let archived = match status.archived_time {
        _ if !status.continuous => String::new(),
        Some(until) => format!("; changes are archived up to {} UTC", time::utc(until)),
        None => "; continuous backup is starting".to_owned(),
    };
    format!(
        "All databases are backed up every {every}{copied}, retaining {}; {last}{archived}",
        counted(schedule.keep, "backup")
    )
}
