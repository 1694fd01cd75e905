//! `cluster status [--watch]`

use std::time::Duration;

use jettra_client::wire::{NodeView, Role};
use serde_json::json;

use crate::commands::command::{Argument, Command};
use crate::failure::Failure;
use crate::output::{self, Report, table};
use crate::shell::Shell;
use crate::text;

/// Shows the cluster.
pub const COMMAND: Command = Command {
    name: "cluster status",
    aliases: &[],
    usage: "cluster status [--watch]",
    help: "show the term, log indexes and members (as the connected node sees them); --watch refreshes every second \
           until Ctrl-C",
    arguments: &[Argument::OneOf(&["--watch"])],
    run: |shell, arguments| Box::pin(run(shell, arguments)),
};

/// The refresh interval of `--watch`.
const REFRESH_INTERVAL: Duration = Duration::from_secs(1);

async fn run(shell: &mut Shell, arguments: &[&str]) -> Result<Report, Failure> {
    match arguments {
        [] => return status(shell).await,
        ["--watch"] => {}
        _ => return Err(Failure::Usage(COMMAND.usage)),
    }
    let mut tick = tokio::time::interval(REFRESH_INTERVAL);
    loop {
        tick.tick().await;
        // Show the error and keep polling: the user may be waiting for the cluster to recover.
        let seen =
            status(shell).await.unwrap_or_else(|failure| Report::status(format!("error: {failure}"), "unreachable"));
        output::print_in_place(&seen, shell.result_format())?;
    }
}

async fn status(shell: &Shell) -> Result<Report, Failure> {
    let health = shell.client.get_cluster_health().await?;
    let view = &health.view;
    let mut version = format!(
        "Version {}, feature level {}",
        text::plain(view.version.as_deref().unwrap_or("?")),
        known(view.feature_level)
    );
    let mut json = json!(health);
    if let Some(window) = shell.client.get_recovery_window().await? {
        let (time, rev) = (text::time::utc(window.oldest_restorable_time), window.oldest_restorable_rev);
        version += &format!("\nOldest restorable time {time} UTC (revision {rev})");
        json["recoveryWindow"] = json!(window);
    }
    for fault in &health.faults {
        version += &format!("\n{}", super::health::describe(fault));
    }
    if !view.enabled {
        return Ok(Report::Message(format!("This node is standalone (not distributed)\n{version}"), json));
    }
    let row = |node: &NodeView| {
        let mark = if node.role == Role::Leader { " *" } else { "" };
        vec![
            node.id.clone(),
            node.url.clone(),
            node.status.to_string(),
            format!("{}{mark}", node.role),
            match node.joining {
                Some(progress) => format!("joining, at entry {} of {}", progress.entries, progress.of),
                None => if node.voter { "yes" } else { "no" }.to_owned(),
            },
            known(node.matched_index),
            known(node.lag_entries),
            known(node.last_contact_ms),
        ]
    };
    // Raft reports a read replica as a learner, so prefer the member's role.
    let own = view.nodes.iter().find(|node| Some(&node.id) == view.node_id.as_ref());
    let state = own.map(|node| node.role).filter(|role| *role == Role::Replica).or(view.state);
    let summary = format!(
        "Asked {} ({}), leader {}, term {}\nApplied {}, committed {}, may lose {} more\n{version}",
        text::plain(view.node_id.as_deref().unwrap_or("?")),
        state.map_or("waiting to be registered", Role::as_str),
        text::plain(view.leader_id.as_deref().unwrap_or("none")),
        known(view.term),
        known(view.applied_index),
        known(view.commit_index),
        known(view.failure_tolerance),
    );
    let header = ["Node ID", "URL", "Status", "Role", "Votes", "Matched", "Lag", "Heard ms"];
    let rows: Vec<Vec<String>> = view.nodes.iter().map(row).collect();
    Ok(Report::Message(format!("{}\n{summary}", table(&header, &rows)), json))
}

fn known(number: Option<u64>) -> String {
    number.map_or_else(|| "-".to_owned(), |number| number.to_string())
}
