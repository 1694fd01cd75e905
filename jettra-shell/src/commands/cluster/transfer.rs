//! `cluster transfer <node id or url> [--dry-run]`

use serde_json::json;

use super::plan::review;
use crate::commands::command::{Argument, Command, exactly, flags};
use crate::failure::Failure;
use crate::output::Report;
use crate::shell::Shell;
use crate::text;

/// Transfers leadership.
pub const COMMAND: Command = Command {
    name: "cluster transfer",
    aliases: &[],
    usage: "cluster transfer <node id or url> [--dry-run]",
    help: "transfer leadership to a node",
    arguments: &[Argument::Node, Argument::OneOf(&["--dry-run"])],
    run: |shell, arguments| Box::pin(run(shell, arguments)),
};

async fn run(shell: &mut Shell, arguments: &[&str]) -> Result<Report, Failure> {
    let (nodes, [dry_run]) = flags(arguments, ["--dry-run"]);
    let [node] = exactly(&nodes, &COMMAND)?;
    if let Some(plan) = review(shell, dry_run, shell.client.plan_transfer(node)).await? {
        return Ok(plan);
    }
    let answer = shell.client.transfer(node).await?;
    Ok(Report::Confirmation(format!("{} is now the leader", text::plain(&answer.leader_id)), json!(answer)))
}
