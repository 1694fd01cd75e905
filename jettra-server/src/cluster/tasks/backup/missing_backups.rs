//! The alarm for scheduled backups that should exist and do not.
//!
//! Each node checks that its files are on its disk or in the bucket.
//! The alarm ends when the files are back or a newer backup of all databases exists.

use std::collections::BTreeSet;
use std::sync::Arc;

use jettra_client::wire::{ClusterEvent, EventKind};
use serde_json::Value;

use super::schedule::{Logged, keep, logged, maker, timeline};
use crate::cluster::local::timeouts;
use crate::cluster::routing::call::Call;
use crate::cluster::routing::consistency::Consistency;
use crate::cluster::status::alarms::{BACKUP_MISSING, open_alarms};
use crate::cluster::status::events::recent_events;
use crate::cluster::status::view::observe;
use crate::cluster::tasks::context::TaskContext;
use crate::raft::Consensus;
use crate::state::{BACKUP_KEEP, NewEvent};

/// The detail of the alarm that lists the files.
const FILES: &str = "files";
/// The detail of the closing event that says that no file is missing any more.
const FOUND: &str = "found";
/// The maximum number of files in one event, which has a size limit.
const MAX_FILES: usize = 100;

fn is_ours(event: &ClusterEvent) -> bool {
    event.details.get("alarm").is_some_and(|name| name == BACKUP_MISSING)
}

/// The files that were reported as missing, by `node` or by any node.
pub(super) fn reported<'a>(events: &'a [ClusterEvent], node: Option<&str>) -> BTreeSet<&'a str> {
    let mut files = BTreeSet::new();
    for event in events.iter().filter(|event| is_ours(event) && (node.is_none() || event.node.as_deref() == node)) {
        if event.details.contains_key(FOUND) {
            files.retain(|(reporter, _)| *reporter != &event.node);
        }
        let listed = event.details.get(FILES).and_then(Value::as_array).into_iter().flatten();
        files.extend(listed.filter_map(Value::as_str).map(|file| (&event.node, file)));
    }
    files.into_iter().map(|(_, file)| file).collect()
}

/// The backups that must exist, newest first. Those from before a change of `keep` may have been removed rightly.
fn expected(events: &[ClusterEvent], keep: usize) -> Vec<Logged> {
    let changes_keep = |event: &ClusterEvent| {
        event.kind == EventKind::Settings
            && event.details.get("changed").is_some_and(|changed| changed.get(BACKUP_KEEP).is_some())
    };
    let since = events.iter().rposition(changes_keep).unwrap_or(0);
    let recent = events[since..].iter().filter_map(logged).count();
    events.iter().rev().filter_map(logged).take(recent.clamp(1, keep)).collect()
}

/// The expected files that this node is responsible for and does not have.
fn missing(cx: &TaskContext, consensus: &Arc<Consensus>, events: &[ClusterEvent]) -> Vec<String> {
    let (state, name) = (consensus.state(), cx.local.name());
    let (settings, members) = (state.settings(), state.members());
    if settings.backup_every_ms == 0 {
        return Vec::new();
    }
    let is_maker = maker(&observe(&cx.local, consensus).2) == Some(consensus.id());
    // The backups of a node that has left survive only in a shared directory.
    let is_own = |made_by: &str| made_by == name || (is_maker && members.iter().all(|member| member.id != made_by));
    let mut files = expected(events, keep(&settings));
    files.retain(|one| one.timeline() == timeline(consensus));
    files.retain(|one| is_own(&one.backup.node) && !one.has_size(cx.backups.size(&one.backup.file)));
    if !settings.backup_to.is_empty() {
        // A bucket that cannot be listed has its own alarm.
        let observed = cx.backups.observed.lock();
        files.retain(|one| observed.copies.is_some() && !one.has_size(observed.copy_size(&one.backup.file)));
    }
    files.into_iter().map(|one| one.backup.file).collect()
}

/// Raises or ends this node's alarm.
pub(super) async fn check(cx: &TaskContext, consensus: &Arc<Consensus>, events: &[ClusterEvent]) {
    let name = cx.local.name();
    let unreported = |events: &[ClusterEvent], mut files: Vec<String>| {
        let reported = reported(events, Some(&name));
        files.retain(|file| !reported.contains(file.as_str()));
        files.truncate(MAX_FILES);
        files
    };
    let files = missing(cx, consensus, events);
    let is_found = files.is_empty();
    if !unreported(events, files).is_empty() {
        // A node that shares the directory may have removed the file after a backup that this node has not applied yet.
        let call = Call::internal(timeouts::catch_up(&cx.local.options().raft));
        if cx.reads.ready_to_read(&call, Consistency::Linearizable, None).await.is_err() {
            return;
        }
        let events = recent_events(consensus).await;
        return raise(cx, unreported(&events, missing(cx, consensus, &events))).await;
    }
    let Some(last) = events.iter().rposition(|event| is_ours(event) && event.node.as_ref() == Some(&name)) else {
        return;
    };
    if events[last].kind != EventKind::Alarm {
        return;
    }
    if is_found {
        cx.events.record(over(&name, "no scheduled backup is missing any more").with(FOUND, true)).await;
    } else if events[last..].iter().any(|event| event.kind == EventKind::Backup) {
        cx.events.record(over(&name, "a newer backup replaces the missing one")).await;
    }
}

async fn raise(cx: &TaskContext, files: Vec<String>) {
    let Some(newest) = files.first() else { return };
    let name = cx.local.name();
    let others = if files.len() > 1 { format!(", and so are {} older ones", files.len() - 1) } else { String::new() };
    let message = format!("the scheduled backup {newest} is missing or incomplete on {name}{others}");
    tracing::warn!(file = newest, "a scheduled backup is missing or incomplete");
    cx.events
        .record(NewEvent::new(EventKind::Alarm, message).node(name).with("alarm", BACKUP_MISSING).with(FILES, files))
        .await;
}

fn over(node: &str, why: &str) -> NewEvent {
    NewEvent::new(EventKind::AlarmOver, why).node(node).with("alarm", BACKUP_MISSING)
}

/// Checks for missing scheduled backups now, after one may have been deleted on this node.
pub async fn check_backups(cx: &TaskContext) {
    if let Ok(consensus) = cx.local.consensus() {
        check(cx, &consensus, &recent_events(&consensus).await).await;
    }
}

/// Ends the alarms for missing backups, after `file`, a backup of all databases, was made on request.
pub async fn replace_missing_backups(cx: &TaskContext, file: &str) {
    let Ok(consensus) = cx.local.consensus() else { return };
    for (alarm, node, _) in open_alarms(&recent_events(&consensus).await).into_keys() {
        if let Some(node) = node.filter(|_| alarm == BACKUP_MISSING) {
            cx.events.record(over(&node, &format!("the backup {file} replaces the missing one"))).await;
        }
    }
}
