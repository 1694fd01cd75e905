//! `cluster register <url> [description] [--replica] [--dry-run]`

use std::time::Duration;

use jettra_client::JettraClient;
use jettra_client::wire::JoinProgress;
use serde_json::json;

use super::plan::review;
use crate::commands::command::{Argument, Command, flags};
use crate::failure::Failure;
use crate::output::Report;
use crate::output::progress::{Progress, with_progress};
use crate::shell::{Shell, full_url};
use crate::text;

/// Adds a node.
pub const COMMAND: Command = Command {
    name: "cluster register",
    aliases: &["cluster add", "federated register", "federated add"],
    usage: "cluster register <url> [description] [--replica] [--dry-run]",
    help: "add a node to the cluster; --replica adds it as a non-voting read replica",
    arguments: &[Argument::Any, Argument::OneOf(&["--replica", "--dry-run"])],
    run: |shell, arguments| Box::pin(run(shell, arguments)),
};

/// The interval between checks of a joining node's progress.
const POLL_INTERVAL: Duration = Duration::from_millis(500);

/// The progress of a joining node, or `None` once it has joined.
async fn progress_of(client: &JettraClient, node: &str) -> jettra_client::Result<Option<JoinProgress>> {
    let cluster = client.get_cluster().await?;
    Ok(cluster.nodes.into_iter().find(|member| member.id == node).and_then(|member| member.joining))
}

async fn run(shell: &mut Shell, arguments: &[&str]) -> Result<Report, Failure> {
    let (words, [replica, dry_run]) = flags(arguments, ["--replica", "--dry-run"]);
    let (url, description) = match words[..] {
        [url] => (url, None),
        [url, description] => (url, Some(description)),
        _ => return Err(Failure::Usage(COMMAND.usage)),
    };
    let at = full_url(url);
    let client = &shell.client.clone();
    let plan =
        async { if replica { client.plan_register_replica(&at).await } else { client.plan_register(&at).await } };
    if let Some(plan) = review(shell, dry_run, plan).await? {
        return Ok(plan);
    }
    let register = async |client: JettraClient| {
        if replica {
            client.register_replica(&at, description).await
        } else {
            client.register_as(&at, description).await
        }
    };
    let (answer, effect) = client.with_effect(register).await?;
    shell.note_effect(effect);

    let node = answer.node.as_ref().map_or(url, |node| node.id.as_str());
    // Show an interactive user the progress. Ctrl-C stops only the display; the node continues to join.
    if answer.status == "joining" && shell.is_interactive {
        let caught_up = async {
            while progress_of(client, node).await?.is_some() {
                tokio::time::sleep(POLL_INTERVAL).await;
            }
            Ok(())
        };
        let what = format!("{} is joining", text::plain(node));
        let look = async || progress_of(client, node).await.ok()?.map(|seen| Progress::Fraction(seen.entries, seen.of));
        with_progress(what, caught_up, look).await?;
        return Ok(Report::Confirmation(format!("Registered {}", text::plain(node)), json!(answer)));
    }
    let said = match answer.status.as_str() {
        "registered" => format!("Registered {}", text::plain(node)),
        "joining" => format!("{} is joining; check its progress with: cluster status", text::plain(node)),
        other => format!("{}: {}", text::plain(node), text::plain(other)),
    };
    Ok(Report::Confirmation(said, json!(answer)))
}
