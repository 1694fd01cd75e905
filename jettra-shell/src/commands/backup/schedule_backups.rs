//! `schedule backups <time>|never [keep] [s3://bucket/folder] [continuous] [remove-uploaded]`

use jettra_client::wire::BackupPolicy;

use super::show_backup_schedule::report;
use crate::commands::command::{Argument, Command};
use crate::failure::Failure;
use crate::output::Report;
use crate::shell::Shell;

/// Schedules automatic backups.
pub const COMMAND: Command = Command {
    name: "schedule backups",
    aliases: &[],
    usage: "schedule backups <time>|never [keep] [s3://bucket/folder] [continuous] [remove-uploaded]",
    help: "back up all databases at an interval such as 6h and retain the newest backups (default: 28); optionally \
           copy each one to an S3 bucket; continuous also archives the changes between backups; remove-uploaded \
           deletes each backup from its node once it is in the bucket; this replaces the whole schedule",
    arguments: &[Argument::Any],
    run: |shell, arguments| Box::pin(run(shell, arguments)),
};

async fn run(shell: &mut Shell, arguments: &[&str]) -> Result<Report, Failure> {
    let [every, more @ ..] = arguments else { return Err(Failure::Usage(COMMAND.usage)) };
    let (flags, more): (Vec<&str>, Vec<&str>) =
        more.iter().partition(|word| ["continuous", "remove-uploaded"].contains(word));
    let (keep, to) = match &more[..] {
        [] => (None, None),
        [to] if to.contains("://") => (None, Some(*to)),
        [keep] => (Some(*keep), None),
        [keep, to] => (Some(*keep), Some(*to)),
        _ => return Err(Failure::Usage(COMMAND.usage)),
    };
    let mut policy = BackupPolicy::default();
    policy.keep = keep.map(|keep| keep.parse().map_err(|_| Failure::Usage(COMMAND.usage))).transpose()?;
    policy.every = (*every != "never").then(|| (*every).to_owned());
    policy.to = to.map(str::to_owned);
    policy.continuous = flags.contains(&"continuous");
    policy.remove_uploaded = flags.contains(&"remove-uploaded");
    Ok(report(&shell.client.replace_backup_schedule(&policy).await?))
}
