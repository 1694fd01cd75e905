//! `alter backup schedule <field>=<value> ...`

use jettra_client::wire::BackupScheduleChange;

use super::show_backup_schedule::report;
use crate::commands::command::{Argument, Command};
use crate::failure::Failure;
use crate::output::Report;
use crate::shell::Shell;

/// Changes single fields of the backup schedule.
pub const COMMAND: Command = Command {
    name: "alter backup schedule",
    aliases: &[],
    usage: "alter backup schedule [every=<time>|never] [keep=<n>] [to=<url>|dir] [continuous=true|false] \
            [remove-uploaded=true|false] [acknowledge]",
    help: "change the named fields of the backup schedule and keep the others; acknowledge ends the warnings about \
           parts that were turned off",
    arguments: &[Argument::Any],
    run: |shell, arguments| Box::pin(run(shell, arguments)),
};

async fn run(shell: &mut Shell, arguments: &[&str]) -> Result<Report, Failure> {
    let change = parse(arguments).ok_or(Failure::Usage(COMMAND.usage))?;
    Ok(report(&shell.client.alter_backup_schedule(&change).await?))
}

fn parse(arguments: &[&str]) -> Option<BackupScheduleChange> {
    let mut change = BackupScheduleChange::default();
    for argument in arguments {
        match argument.split_once('=') {
            Some(("every", value)) => change.every = Some(value.to_owned()),
            Some(("keep", value)) => change.keep = Some(value.parse().ok()?),
            Some(("to", value)) => change.to = Some(value.to_owned()),
            Some(("continuous", value)) => change.continuous = Some(value.parse().ok()?),
            Some(("remove-uploaded", value)) => change.remove_uploaded = Some(value.parse().ok()?),
            None if *argument == "acknowledge" => change.acknowledge = true,
            _ => return None,
        }
    }
    (!arguments.is_empty()).then_some(change)
}
