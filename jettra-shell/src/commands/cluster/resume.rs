//! `cluster resume <node id or url> [--dry-run]`

use serde_json::json;

use super::plan::review;
use crate::commands::command::{Argument, Command, exactly, flags};
use crate::failure::Failure;
use crate::output::Report;
use crate::shell::Shell;
use crate::text;

/// Resumes a node.
pub const COMMAND: Command = Command {
    name: "cluster resume",
    aliases: &[],
    usage: "cluster resume <node id or url> [--dry-run]",
    help: "allow a paused node to become the leader again",
    arguments: &[Argument::Node, Argument::OneOf(&["--dry-run"])],
    run: |shell, arguments| Box::pin(run(shell, arguments)),
};

async fn run(shell: &mut Shell, arguments: &[&str]) -> Result<Report, Failure> {
    let (nodes, [dry_run]) = flags(arguments, ["--dry-run"]);
    let [node] = exactly(&nodes, &COMMAND)?;
    if let Some(plan) = review(shell, dry_run, shell.client.plan_resume(node)).await? {
        return Ok(plan);
    }
    let (answer, effect) = shell.client.with_effect(async |client| client.resume(node).await).await?;
    shell.note_effect(effect);
    Ok(Report::Confirmation(format!("Resumed {}", text::plain(node)), json!(answer)))
}
