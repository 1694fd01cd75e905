//! `cluster stop <node id or url> [--force] [--dry-run]`

use jettra_client::MembershipOptions;
use serde_json::json;

use super::plan::review;
use crate::commands::command::{Argument, Command, exactly, flags};
use crate::failure::Failure;
use crate::output::Report;
use crate::shell::Shell;
use crate::text;

/// Stops a node.
pub const COMMAND: Command = Command {
    name: "cluster stop",
    aliases: &["federated stop"],
    usage: "cluster stop <node id or url> [--force] [--dry-run]",
    help: "shut down a node; it remains a member",
    arguments: &[Argument::Node, Argument::OneOf(&["--dry-run", "--force"])],
    run: |shell, arguments| Box::pin(run(shell, arguments)),
};

async fn run(shell: &mut Shell, arguments: &[&str]) -> Result<Report, Failure> {
    let (nodes, [force, dry_run]) = flags(arguments, ["--force", "--dry-run"]);
    let [node] = exactly(&nodes, &COMMAND)?;
    if let Some(plan) = review(shell, dry_run, shell.client.plan_stop(node)).await? {
        return Ok(plan);
    }
    let options = if force { MembershipOptions::new().force() } else { MembershipOptions::new() };
    let answer = shell.client.stop_with(node, &options).await?;
    let said = match answer.status.as_str() {
        "stopped_already" => format!("{} is already stopped", text::plain(node)),
        _ => format!("{} is shutting down", text::plain(node)),
    };
    Ok(Report::Confirmation(said, json!(answer)))
}
