//! `schedule backups <time> [keep] [s3://bucket/folder]`

use serde_json::json;

use super::show_backup_schedule::said;
use crate::commands::command::{Argument, Command};
use crate::failure::Failure;
use crate::output::Report;
use crate::shell::Shell;

/// Has backups made by themselves.
pub const COMMAND: Command = Command {
    name: "schedule backups",
    aliases: &[],
    usage: "schedule backups <time>|never [keep] [s3://bucket/folder]",
    help: "back up all databases at an interval such as 6h and retain the newest backups (default: 28); optionally \
           copy each one to an S3 bucket",
    arguments: &[Argument::Any],
    run: |shell, arguments| Box::pin(run(shell, arguments)),
};

async fn run(shell: &mut Shell, arguments: &[&str]) -> Result<Report, Failure> {
    let [every, more @ ..] = arguments else { return Err(Failure::Usage(COMMAND.usage)) };
    let (keep, to) = match more {
        [] => (None, None),
        [to] if to.contains("://") => (None, Some(*to)),
        [keep] => (Some(*keep), None),
        [keep, to] => (Some(*keep), Some(*to)),
        _ => return Err(Failure::Usage(COMMAND.usage)),
    };
    let keep = keep.map(|keep| keep.parse().map_err(|_| Failure::Usage(COMMAND.usage))).transpose()?;
    let every = Some(*every).filter(|every| *every != "never");
    let schedule = shell.client.set_backup_schedule(every, keep, to).await?;
    Ok(Report::Message(said(&schedule), json!(schedule)))
}
