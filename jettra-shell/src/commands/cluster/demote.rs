//! `cluster demote <node id or url> [--dry-run]`

use serde_json::json;

use super::plan::review;
use crate::commands::command::{Argument, Command, exactly, flags};
use crate::failure::Failure;
use crate::output::Report;
use crate::shell::Shell;
use crate::text;

/// Makes a voter a read replica.
pub const COMMAND: Command = Command {
    name: "cluster demote",
    aliases: &["federated demote"],
    usage: "cluster demote <node id or url> [--dry-run]",
    help: "demote a voter to a non-voting read replica",
    arguments: &[Argument::Node, Argument::OneOf(&["--dry-run"])],
    run: |shell, arguments| Box::pin(run(shell, arguments)),
};

async fn run(shell: &mut Shell, arguments: &[&str]) -> Result<Report, Failure> {
    let (nodes, [dry_run]) = flags(arguments, ["--dry-run"]);
    let [node] = exactly(&nodes, &COMMAND)?;
    if let Some(plan) = review(shell, dry_run, shell.client.plan_demote(node)).await? {
        return Ok(plan);
    }
    let (answer, effect) = shell.client.with_effect(async |client| client.demote(node).await).await?;
    shell.note_effect(effect);
    Ok(Report::Confirmation(format!("Demoted {}", text::plain(node)), json!(answer)))
}
