//! `cluster upgrade [level] [--dry-run]`

use jettra_client::wire::UpgradePlan;
use serde_json::json;

use crate::commands::command::{Argument, Command, flags};
use crate::failure::Failure;
use crate::output::Report;
use crate::shell::Shell;
use crate::text;

/// Raises the feature level.
pub const COMMAND: Command = Command {
    name: "cluster upgrade",
    aliases: &[],
    usage: "cluster upgrade [level] [--dry-run]",
    help: "raise the feature level once all nodes support it; this cannot be undone",
    arguments: &[Argument::OneOf(&["--dry-run"])],
    run: |shell, arguments| Box::pin(run(shell, arguments)),
};

async fn run(shell: &mut Shell, arguments: &[&str]) -> Result<Report, Failure> {
    let (words, [dry_run]) = flags(arguments, ["--dry-run"]);
    let level = match &words[..] {
        [] => None,
        [level] => Some(level.parse().map_err(|_| Failure::Usage(COMMAND.usage))?),
        _ => return Err(Failure::Usage(COMMAND.usage)),
    };
    if dry_run {
        return Ok(planned(&shell.client.plan_upgrade(level).await?));
    }

    shell.confirm("Older server versions will no longer be able to run in this cluster. Continue?")?;
    let answer = shell.client.upgrade(level).await?;
    Ok(Report::Message(format!("The cluster is at feature level {}", answer.feature_level), json!(answer)))
}

fn planned(plan: &UpgradePlan) -> Report {
    let verdict = if plan.allowed { "Allowed" } else { "Rejected" };
    let lines = [
        format!("{verdict} (dry run): nothing was changed"),
        format!("before: feature level {}", plan.before.feature_level),
        format!("after:  feature level {}", plan.after.feature_level),
        format!("reason: {}", text::plain(&plan.reason)),
    ];
    Report::Message(lines.join("\n"), json!(plan))
}
