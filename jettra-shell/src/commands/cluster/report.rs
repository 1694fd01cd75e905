//! `cluster report [file]`

use std::time::SystemTime;

use jettra_client::wire::NodeReport;
use serde_json::{Value, json};

use crate::commands::command::{Argument, Command};
use crate::commands::files::{expand_home, save_bytes};
use crate::failure::Failure;
use crate::output::Report;
use crate::shell::Shell;
use crate::text::{self, time::utc};

/// Writes the diagnostics of all nodes to a file.
pub const COMMAND: Command = Command {
    name: "cluster report",
    aliases: &[],
    usage: "cluster report [file]",
    help: "write one JSON file for a bug report: every node's status, findings, events, metrics and configuration, \
           without secrets or documents",
    arguments: &[Argument::File],
    run: |shell, arguments| Box::pin(run(shell, arguments)),
};

const CONTENTS: &str = "It has no secrets or documents, but it names hosts, users and collections.";

async fn run(shell: &mut Shell, arguments: &[&str]) -> Result<Report, Failure> {
    let now = utc(SystemTime::UNIX_EPOCH.elapsed().unwrap_or_default().as_millis() as u64);
    let path = match arguments {
        [] => default_name(&now),
        [path] if !path.starts_with('-') => expand_home(path).into_owned(),
        _ => return Err(Failure::Usage(COMMAND.usage)),
    };

    let nodes = shell.client.get_node_reports().await?;
    let file = json!({
        "created": format!("{}Z", now.replace(' ', "T")),
        "shellVersion": env!("CARGO_PKG_VERSION"),
        "nodes": nodes,
    });
    save_bytes(format!("{file:#}\n").as_bytes(), &path, &shell.signals).await?;

    let mut lines: Vec<String> = nodes.iter().map(|node| text::plain(&outcome(node))).collect();
    lines.push(format!("Wrote {}\n{CONTENTS}", text::plain(&path)));
    let outcomes: Vec<Value> = nodes.iter().map(|node| json!({"node": node.node, "errors": node.errors})).collect();
    Ok(Report::Confirmation(lines.join("\n"), json!({"file": path, "nodes": outcomes})))
}

fn default_name(time: &str) -> String {
    let digits: String = time.chars().take_while(|c| *c != '.').filter(char::is_ascii_digit).collect();
    format!("jettra-report-{digits}.json")
}

/// How much of a node's report was collected.
fn outcome(report: &NodeReport) -> String {
    let node = &report.node;
    if report.sections.is_empty() {
        return format!("{node}: no response at {}", report.url);
    }

    let route = report.relayed_by.as_ref().map(|relay| format!(" (through {relay})")).unwrap_or_default();
    let missing: Vec<&str> = report.errors.keys().map(String::as_str).collect();
    if missing.is_empty() {
        return format!("{node}: complete{route}");
    }
    format!("{node}: without {}{route}", missing.join(", "))
}
