//! `show audit` with conditions: entries of all kinds, with their details.

use jettra_client::AuditQuery;
use jettra_client::wire::{AuditChange, AuditEntry};
use serde_json::json;

use crate::failure::Failure;
use crate::output::{self, Report};
use crate::shell::Shell;
use crate::text::plain;
use crate::text::time::utc;

/// The largest page that a server returns.
const PAGE: u64 = 1_000;

/// Adds an argument such as `user=eva`; `None` if it is not a condition.
pub(super) fn with_condition(query: AuditQuery, argument: &str) -> Option<AuditQuery> {
    let (name, value) = argument.split_once('=').filter(|(_, value)| !value.is_empty())?;
    Some(match name {
        "kind" if value == "all" => query,
        "kind" => query.kind(value),
        "user" => query.user(value),
        "action" => query.action(value),
        "target" => query.target(value),
        "outcome" => query.outcome(value),
        "since" => query.since(value),
        "until" => query.until(value),
        // Pages go back in time.
        "before" => query.after(value),
        _ => return None,
    })
}

/// The latest matching entries, oldest first. A `limit` of 0 means all.
pub(super) async fn run(shell: &mut Shell, query: AuditQuery, limit: u64) -> Result<Report, Failure> {
    let mut query = query.read(shell.reading());
    let mut remaining = if limit == 0 { u64::MAX } else { limit };
    let mut entries = Vec::new();
    loop {
        query = query.limit(remaining.min(PAGE));
        let page = shell.client.get_audit_log(&query).await?;
        remaining = remaining.saturating_sub(page.entries.len() as u64);
        entries.extend(page.entries);

        let Some(next) = page.next else { break };
        if remaining == 0 {
            output::note(&format!("there are older entries: add before={}", plain(&next)));
            break;
        }
        query = query.after(next);
    }

    entries.reverse();
    Ok(Report::Table {
        header: &["Time (UTC)", "User", "Address", "Node", "Action", "Target", "Outcome", "Count", "Details"],
        rows: entries.iter().map(row).collect(),
        json: json!(entries),
    })
}

fn row(entry: &AuditEntry) -> Vec<String> {
    let details: Vec<String> = entry.changes.iter().map(describe).chain(entry.reason.clone()).collect();
    vec![
        utc(entry.time),
        plain(&entry.user),
        entry.address.clone().unwrap_or_else(|| "-".to_owned()),
        entry.node.clone(),
        entry.action.clone(),
        plain(&entry.target),
        entry.outcome.clone(),
        entry.count.to_string(),
        plain(&details.join("; ")),
    ]
}

fn describe(change: &AuditChange) -> String {
    let from = change.from.as_deref().unwrap_or("(none)");
    let to = change.to.as_deref().unwrap_or("(none)");
    format!("{}: {from} -> {to}", change.field)
}
