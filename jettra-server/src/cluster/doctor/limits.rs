//! Notices about limits: those that are nearly reached, a shortened recovery window, and the memory of this node.

use jettra_client::wire::Finding;

use super::finding::Found;
use super::input::HealthInput;
use crate::cluster::local::node::LocalNode;
use crate::cluster::status::limit_usage::{self, ArchiveUsage, LimitUsage};
use crate::state::State;

pub(super) fn nearly_reached(state: &State, input: &HealthInput) -> Vec<Found> {
    let reports = || input.members.iter().filter_map(|member| member.report.as_ref());
    let archive = ArchiveUsage {
        backlog_bytes: reports().filter_map(|report| report.backlog_bytes).max().unwrap_or(0),
        bucket_segments: reports().filter_map(|report| report.bucket_segments).max().unwrap_or(0),
    };

    let all = limit_usage::measure(state, archive);
    all.iter().filter(|usage| usage.is_nearly_full()).map(notice).collect()
}

fn notice(usage: &LimitUsage) -> Found {
    let amount = |value: u64| match usage.is_size() {
        true if usage.fill.max >= 16 << 20 => format!("{} MiB", value >> 20),
        true => format!("{value} bytes"),
        false => value.to_string(),
    };
    let used = amount(usage.fill.used);
    let max = amount(usage.fill.max);

    Found {
        key: format!("limit {}", usage.name),
        since: None,
        what: format!("{} is at {} % of its limit: {used} of {max}", usage.subject, usage.percent()),
        works: "everything that stays within the limit".to_owned(),
        at_risk: format!("at the limit, {}", usage.at_risk),
        next: usage.next.to_owned(),
    }
}

pub(super) fn shortened_window(state: &State) -> Option<Finding> {
    let window = state.shortened_window()?;
    let minutes = state.time_ms().saturating_sub(window.start_ms) / 60_000;

    let collection = window.collection.map(|(db, col)| format!("{db}/{col}"));
    let (subject, works) = match &collection {
        Some(path) => (
            format!("the recovery window of {path}, whose large documents change often,"),
            "everything; collections without such documents keep their whole window",
        ),
        None => ("the recovery window".to_owned(), "everything"),
    };
    Some(Finding {
        since: window.start_ms,
        what: format!("{subject} covers only {minutes} min, because the history has reached recoveryWindowBytes"),
        works: works.to_owned(),
        at_risk: "an undo or a restore by time cannot go back further, except from a backup".to_owned(),
        next: "raise recoveryWindowBytes, or lower maxVersions for collections that need no undo".to_owned(),
        collection,
    })
}

pub(super) fn memory(local: &LocalNode, now_ms: u64) -> Option<Finding> {
    let total = local.memory.limits().total;
    let available = local.environment.host.memory_limit().filter(|available| *available < total)?;

    Some(Finding {
        since: now_ms,
        what: format!(
            "the node at {} plans with {} MiB of memory, but its container or machine has {} MiB",
            local.url(),
            total >> 20,
            available >> 20
        ),
        works: "everything".to_owned(),
        at_risk: "the system may end the node under a heavy load".to_owned(),
        next: "give the node that much memory, or lower MemoryBytes and the other memory settings".to_owned(),
        collection: None,
    })
}
