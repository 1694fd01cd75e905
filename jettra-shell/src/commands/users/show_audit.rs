//! `show audit [--limit N] [condition=value …]`

use jettra_client::{AuditQuery, QueryOptions};
use serde::{Deserialize, Serialize};
use serde_json::json;

use super::audit_search;
use crate::commands::command::{Argument, Command};
use crate::failure::Failure;
use crate::output::Report;
use crate::shell::Shell;
use crate::text::time::utc;

/// Shows who changed what.
pub const COMMAND: Command = Command {
    name: "show audit",
    aliases: &["audit"],
    usage: "show audit [--limit N] [kind=all|change|denial|login|export] [user=…] [action=…] [target=…] [outcome=…] \
            [since=…] [until=…] [before=<id>]",
    help: "show the latest 20 administrative changes, oldest first; with any condition, also their details, and \
           denials, logins, exports and backups",
    arguments: &[Argument::OneOf(&[
        "--limit", "kind=all", "user=", "action=", "target=", "outcome=", "since=", "until=", "before=",
    ])],
    run: |shell, arguments| Box::pin(run(shell, arguments)),
};

/// The default number of entries to show.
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
    let mut limit = LIMIT;
    let mut query: Option<AuditQuery> = None;
    let mut arguments = arguments.iter();
    while let Some(&argument) = arguments.next() {
        if argument == "--limit" {
            let number = arguments.next().ok_or(Failure::Usage(COMMAND.usage))?;
            let invalid = |_| Failure::Message(format!("invalid limit {number:?}: expected a non-negative integer"));
            limit = number.parse().map_err(invalid)?;
        } else {
            let narrowed = audit_search::with_condition(query.unwrap_or_default(), argument);
            query = Some(narrowed.ok_or(Failure::Usage(COMMAND.usage))?);
        }
    }

    match query {
        Some(query) => audit_search::run(shell, query, limit).await,
        None => latest_changes(shell, limit).await,
    }
}

/// Scripts depend on these entries and columns.
async fn latest_changes(shell: &mut Shell, limit: u64) -> Result<Report, Failure> {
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
