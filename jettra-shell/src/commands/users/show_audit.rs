//! `show audit [--limit N]`

use jettra_client::QueryOptions;
use serde::{Deserialize, Serialize};
use serde_json::json;

use crate::commands::command::{Argument, Command};
use crate::failure::Failure;
use crate::output::Report;
use crate::shell::Shell;
use crate::text::time::utc;

/// Shows who changed what.
pub const COMMAND: Command = Command {
    name: "show audit",
    aliases: &["audit"],
    usage: "show audit [--limit N]",
    help: "show the audit log of changes to users, databases, indexes, rules, settings and the cluster: the latest 20 \
           entries by default, oldest first",
    arguments: &[Argument::OneOf(&["--limit"])],
    run: |shell, arguments| Box::pin(run(shell, arguments)),
};

/// Entries that are shown unless a limit is given.
const LIMIT: u64 = 20;

#[derive(Deserialize, Serialize)]
struct Entry {
    time: u64,
    user: String,
    address: Option<String>,
    node: String,
    action: String,
    target: String,
    outcome: String,
}

async fn run(shell: &mut Shell, arguments: &[&str]) -> Result<Report, Failure> {
    let limit = match arguments {
        [] => LIMIT,
        ["--limit", number] => number
            .parse()
            .map_err(|_| Failure::Message(format!("invalid limit {number:?}: expected a non-negative integer")))?,
        _ => return Err(Failure::Usage(COMMAND.usage)),
    };
    let newest = shell.reading();
    let newest = QueryOptions::new().sort("_id:desc").limit(limit).read(newest);
    let found = shell.client.query_documents("_system", "_audit", &newest).await?;
    let entries: Result<Vec<Entry>, _> =
        found.iter().rev().map(|document| serde_json::from_str(document.as_str())).collect();
    let entries = entries.map_err(|error| {
        Failure::Message(format!("cannot parse an audit entry, which another server version may have written: {error}"))
    })?;
    Ok(Report::Table {
        header: shell.header(
            &["Time (UTC)", "User", "Address", "Node", "Action", "Target", "Outcome"],
            &["Time (UTC)", "User", "From", "Node", "What", "Of what", "Outcome"],
        ),
        rows: entries.iter().map(row).collect(),
        json: json!(entries),
    })
}

fn row(entry: &Entry) -> Vec<String> {
    vec![
        utc(entry.time),
        entry.user.clone(),
        entry.address.clone().unwrap_or_else(|| "-".to_owned()),
        entry.node.clone(),
        entry.action.clone(),
        entry.target.clone(),
        entry.outcome.clone(),
    ]
}
