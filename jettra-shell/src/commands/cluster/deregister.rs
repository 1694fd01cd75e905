//! `cluster deregister <node id or url> [--force] [--dry-run]`

use jettra_client::MembershipOptions;
use serde_json::json;

use super::plan::review;
use crate::commands::command::{Argument, Command, exactly, flags};
use crate::failure::Failure;
use crate::output::Report;
use crate::shell::Shell;
use crate::text;

/// Removes a node.
pub const COMMAND: Command = Command {
    name: "cluster deregister",
    aliases: &["cluster remove", "federated remove"],
    usage: "cluster deregister <node id or url> [--force] [--dry-run]",
    help: "remove a node from the cluster",
    arguments: &[Argument::Node, Argument::OneOf(&["--dry-run", "--force"])],
    run: |shell, arguments| Box::pin(run(shell, arguments)),
};

async fn run(shell: &mut Shell, arguments: &[&str]) -> Result<Report, Failure> {
    let (nodes, [force, dry_run]) = flags(arguments, ["--force", "--dry-run"]);
    let [node] = exactly(&nodes, &COMMAND)?;
    if let Some(plan) = review(shell, dry_run, shell.client.plan_deregister(node)).await? {
        return Ok(plan);
    }
    let options = if force { MembershipOptions::new().force() } else { MembershipOptions::new() };
    let answer = shell.client.deregister_with(node, &options).await?;
    let said = format!("Deregistered {}", text::plain(node));
    Ok(Report::Confirmation(said, json!(answer)))
}
