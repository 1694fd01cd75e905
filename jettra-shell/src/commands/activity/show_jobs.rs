//! `show jobs`

use jettra_client::wire::BackgroundJob;
use serde_json::json;

use super::listing;
use crate::commands::command::Command;
use crate::failure::Failure;
use crate::output::Report;
use crate::shell::Shell;

/// Lists background jobs.
pub const COMMAND: Command = Command {
    name: "show jobs",
    aliases: &[],
    usage: "show jobs",
    help: "list the background jobs of all nodes and their progress",
    arguments: &[],
    run: |shell, arguments| Box::pin(run(shell, arguments)),
};

async fn run(shell: &mut Shell, arguments: &[&str]) -> Result<Report, Failure> {
    if !arguments.is_empty() {
        return Err(Failure::Usage(COMMAND.usage));
    }

    let list = shell.client.get_jobs().await?;
    listing::warn_if_incomplete(&list.missing_nodes);

    Ok(Report::Table {
        header: &["Node", "Job", "Subject", "Progress", "Time (ms)", "Worked (ms)"],
        rows: list.jobs.iter().map(row).collect(),
        json: json!(list.jobs),
    })
}

fn row(job: &BackgroundJob) -> Vec<String> {
    let total = job.total.map(|total| format!(" of about {total}")).unwrap_or_default();
    vec![
        job.node.clone(),
        job.kind.clone(),
        job.subject.clone(),
        format!("{}{total} {}", job.done, job.unit),
        job.elapsed_ms.to_string(),
        job.worked_ms.to_string(),
    ]
}
