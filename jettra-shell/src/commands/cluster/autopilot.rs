//! `cluster autopilot [voters=N] [replace-after=TIME] [remove-after=TIME] [stable=TIME] [--dry-run]`

use jettra_client::period;
use jettra_client::wire::AutopilotChange;

use super::autopilot_status::{confirm_steps, report};
use crate::commands::command::{Argument, Command, flags};
use crate::failure::Failure;
use crate::output::Report;
use crate::shell::Shell;

/// Shows the autopilot, or changes its policy.
pub const COMMAND: Command = Command {
    name: "cluster autopilot",
    aliases: &[],
    usage: "cluster autopilot [voters=N] [replace-after=TIME] [remove-after=TIME] [stable=TIME] [--dry-run]",
    help: "show the autopilot's state, or change its policy; voters=N replaces dead voters with spares, and voters=0 \
           turns that off",
    arguments: &[Argument::OneOf(&["voters=", "replace-after=", "remove-after=", "stable=", "--dry-run"])],
    run: |shell, arguments| Box::pin(run(shell, arguments)),
};

async fn run(shell: &mut Shell, arguments: &[&str]) -> Result<Report, Failure> {
    let (settings, [dry_run]) = flags(arguments, ["--dry-run"]);
    if settings.is_empty() {
        return Ok(report(&shell.client.get_autopilot().await?));
    }

    let change = parse(&settings)?;
    let plan = shell.client.plan_autopilot(&change);
    if dry_run {
        return Ok(report(&plan.await?));
    }
    confirm_steps(shell, plan).await?;
    Ok(report(&shell.client.change_autopilot(&change).await?))
}

fn parse(settings: &[&str]) -> Result<AutopilotChange, Failure> {
    let mut change = AutopilotChange::default();
    for setting in settings {
        let invalid = |expected| Failure::Message(format!("invalid setting {setting:?}: expected {expected}"));
        let period = |value| period::parse_ms(value).ok_or_else(|| invalid("a time such as 90s, 10m or 2h"));
        match setting.split_once('=') {
            Some(("voters", value)) => {
                change.voters = Some(value.parse().map_err(|_| invalid("a number, or 0 for off"))?)
            }
            Some(("replace-after", value)) => change.replace_after_ms = Some(period(value)?),
            Some(("remove-after", value)) => change.remove_after_ms = Some(period(value)?),
            Some(("stable", value)) => change.stable_ms = Some(period(value)?),
            _ => return Err(Failure::Usage(COMMAND.usage)),
        }
    }
    Ok(change)
}
