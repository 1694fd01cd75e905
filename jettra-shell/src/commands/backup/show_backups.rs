//! `show backups`

use std::time::Duration;

use serde_json::json;

use crate::commands::command::{Command, exactly};
use crate::failure::Failure;
use crate::output::Report;
use crate::shell::Shell;

/// Reading the schedule needs a leader, but the backups on the nodes must be listed without one.
const SCHEDULE_TIMEOUT: Duration = Duration::from_secs(3);

/// Lists the backups.
pub const COMMAND: Command = Command {
    name: "show backups",
    aliases: &["backups"],
    usage: "show backups",
    help: "list the backups on all nodes, newest last; a table starts with those that are only in the bucket",
    arguments: &[],
    run: |shell, arguments| Box::pin(run(shell, arguments)),
};

async fn run(shell: &mut Shell, arguments: &[&str]) -> Result<Report, Failure> {
    let [] = exactly(arguments, &COMMAND)?;
    let backups = shell.client.backups().await?;
    let size = |bytes: Option<u64>| bytes.map_or_else(|| "being written".to_owned(), |bytes| bytes.to_string());
    let mut rows = Vec::new();
    if let Ok(Ok(report)) = tokio::time::timeout(SCHEDULE_TIMEOUT, shell.client.backup_report()).await {
        let status = report.status;
        let only_in_bucket = status.copies.iter().filter(|file| backups.iter().all(|one| one.file != **file));
        rows.extend(only_in_bucket.map(|file| vec![file.clone(), status.schedule.to.clone(), String::new()]));
    }
    rows.extend(backups.iter().map(|one| vec![one.file.clone(), one.node.clone(), size(one.bytes)]));
    Ok(Report::Table { header: &["File", "Node", "Bytes"], rows, json: json!(backups) })
}
