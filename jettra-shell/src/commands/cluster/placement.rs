//! `cluster placement <node id or url> [zone=NAME] [priority=N] [spare=true|false] [--dry-run]`

use jettra_client::wire::PlacementChange;

use super::autopilot_status::{confirm_steps, report};
use crate::commands::command::{Argument, Command, flags};
use crate::failure::Failure;
use crate::output::Report;
use crate::shell::Shell;

/// Changes the placement of a member.
pub const COMMAND: Command = Command {
    name: "cluster placement",
    aliases: &[],
    usage: "cluster placement <node id or url> [zone=NAME] [priority=N] [spare=true|false] [--dry-run]",
    help: "set a member's zone, leader priority or spare mark; zone= removes the zone, the highest priority leads, \
           and only a read replica can be a spare",
    arguments: &[Argument::Node, Argument::OneOf(&["zone=", "priority=", "spare=true", "spare=false", "--dry-run"])],
    run: |shell, arguments| Box::pin(run(shell, arguments)),
};

async fn run(shell: &mut Shell, arguments: &[&str]) -> Result<Report, Failure> {
    let (words, [dry_run]) = flags(arguments, ["--dry-run"]);
    let change = match words.as_slice() {
        [] | [_] => return Err(Failure::Usage(COMMAND.usage)),
        [node, settings @ ..] => parse(node, settings)?,
    };

    let plan = shell.client.plan_placement(&change);
    if dry_run {
        return Ok(report(&plan.await?));
    }
    confirm_steps(shell, plan).await?;
    Ok(report(&shell.client.change_placement(&change).await?))
}

fn parse(node: &str, settings: &[&str]) -> Result<PlacementChange, Failure> {
    let mut change = PlacementChange::new(node);
    for setting in settings {
        let invalid = |expected| Failure::Message(format!("invalid setting {setting:?}: expected {expected}"));
        match setting.split_once('=') {
            Some(("zone", value)) => change.zone = Some(value.to_owned()),
            Some(("priority", value)) => change.priority = Some(value.parse().map_err(|_| invalid("0 to 1000"))?),
            Some(("spare", value)) => change.spare = Some(value.parse().map_err(|_| invalid("true or false"))?),
            _ => return Err(Failure::Usage(COMMAND.usage)),
        }
    }
    Ok(change)
}
