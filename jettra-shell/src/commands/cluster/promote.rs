//! `cluster promote <node id or url> [--dry-run]`

use serde_json::json;

use super::plan::review;
use crate::commands::command::{Argument, Command, exactly, flags};
use crate::failure::Failure;
use crate::output::Report;
use crate::shell::Shell;
use crate::text;

/// Makes a read replica a voter.
pub const COMMAND: Command = Command {
    name: "cluster promote",
    aliases: &["federated promote"],
    usage: "cluster promote <node id or url> [--dry-run]",
    help: "promote a read replica to a voter",
    arguments: &[Argument::Node, Argument::OneOf(&["--dry-run"])],
    run: |shell, arguments| Box::pin(run(shell, arguments)),
};

async fn run(shell: &mut Shell, arguments: &[&str]) -> Result<Report, Failure> {
    let (nodes, [dry_run]) = flags(arguments, ["--dry-run"]);
    let [node] = exactly(&nodes, &COMMAND)?;
    if let Some(plan) = review(shell, dry_run, shell.client.plan_promote(node)).await? {
        return Ok(plan);
    }
    let (answer, effect) = shell.client.with_effect(async |client| client.promote(node).await).await?;
    shell.note_effect(effect);
    let said = match answer.status.as_str() {
        "joining" => format!(
            "{} will become a voter when it has caught up; check its progress with: cluster status",
            text::plain(node)
        ),
        _ => format!("Promoted {}", text::plain(node)),
    };
    Ok(Report::Confirmation(said, json!(answer)))
}
