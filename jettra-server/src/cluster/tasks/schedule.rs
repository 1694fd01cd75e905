//! The backup schedule, and the history of scheduled backups in the cluster event log.

use std::time::Duration;

use jettra_client::wire::{BackupSchedule, ClusterEvent, EventKind, LastBackup};
use serde_json::Value;

use super::context::TaskContext;
use crate::backup::shelf::stamp;
use crate::cluster::status::events::recent_events;
use crate::cluster::status::view::MembershipView;
use crate::error::Result;
use crate::raft::Consensus;
use crate::state::Settings;

/// What the names of these backups begin with: no database's does.
const WHAT: &str = "_scheduled";
/// When a backup was begun, in the event that tells of it.
pub const BEGUN: &str = "begun";
/// After a failure the next try comes so much later, or when the next backup would be due.
pub(super) const RETRY: Duration = Duration::from_secs(600);

/// What the names of this cluster's begin with: others may write into the same folder.
pub(super) fn what(consensus: &Consensus) -> String {
    let cluster: String = consensus.cluster().chars().take(8).collect();
    format!("{WHAT}_{cluster}")
}

/// Whether the next one is, `every` ms after the last. One that lies ahead was made while a clock was wrong.
pub fn is_due(last: Option<&LastBackup>, every: u64, now_ms: u64) -> bool {
    last.is_none_or(|last| last.time > now_ms || last.time.saturating_add(every) <= now_ms)
}

/// What no name of a backup is later than, whose clock is right: those of the cluster differ by some seconds.
pub(super) fn latest(cx: &TaskContext) -> String {
    stamp(cx.clock.time_ms() + 60_000)
}

/// The scheduled backups of this cluster that this node has.
pub(super) fn own_files(cx: &TaskContext, what: &str) -> Vec<String> {
    let mut names = cx.backups.names();
    names.retain(|name| name.strip_prefix(what).is_some_and(|rest| rest.starts_with('_')));
    names
}

/// The number of scheduled backups to keep.
pub(super) fn keep(settings: &Settings) -> usize {
    usize::try_from(settings.backup_keep.max(1)).unwrap_or(usize::MAX)
}

/// Who makes the next one.
pub(super) fn maker(view: &MembershipView) -> Option<u64> {
    let leader = view.leader()?.raft_id;
    let others = view.members.iter().filter(|one| one.raft_id != leader && one.active() && (one.voter || one.replica));
    Some(others.min_by_key(|one| (one.voter, one.raft_id)).map_or(leader, |one| one.raft_id))
}

/// A scheduled backup as the event log records it.
pub struct Logged {
    /// Its file, node and time.
    pub backup: LastBackup,
    bytes: Option<u64>,
}

impl Logged {
    /// Whether a file of this size, or `None` for no file, can be this backup.
    pub fn has_size(&self, size: Option<u64>) -> bool {
        size.is_some_and(|size| self.bytes.is_none_or(|bytes| bytes == size))
    }
}

/// The backup that an event records, if it does.
pub(super) fn logged(event: &ClusterEvent) -> Option<Logged> {
    let file = event.details.get("file").and_then(Value::as_str).filter(|_| event.kind == EventKind::Backup)?;
    // The time of the log never goes back, and stays ahead where a clock once was.
    let time = event.details.get(BEGUN).and_then(Value::as_u64).unwrap_or(event.time);
    let backup = LastBackup { file: file.to_owned(), node: event.node.clone().unwrap_or_default(), time };
    Some(Logged { backup, bytes: event.details.get("bytes").and_then(Value::as_u64) })
}

/// The backup schedule without its `last`, and the candidates for that: the logged backups, newest first.
///
/// # Errors
/// `unavailable` while the node is no member.
pub async fn backup_schedule(cx: &TaskContext) -> Result<(BackupSchedule, Vec<Logged>)> {
    let consensus = cx.local.consensus()?;
    let settings = consensus.state().settings();
    let made: Vec<Logged> = recent_events(&consensus).await.iter().rev().filter_map(logged).collect();
    let every = Some(settings.backup_every_ms).filter(|ms| *ms > 0);
    let now_ms = cx.clock.time_ms();
    let next = every.map(|every| match made.first().map(|last| &last.backup) {
        Some(last) if !is_due(Some(last), every, now_ms) => last.time + every,
        _ => now_ms,
    });
    let to = if settings.backup_to.is_empty() { "dir".to_owned() } else { settings.backup_to.clone() };
    let every = every.map(|ms| humantime::format_duration(Duration::from_millis(ms)).to_string());
    Ok((BackupSchedule { every, keep: settings.backup_keep, to, last: None, next }, made))
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn a_clock_that_was_ahead_puts_nothing_off() {
        let last = |time| LastBackup { file: String::new(), node: String::new(), time };
        assert!(is_due(None, 10, 100));
        assert!(!is_due(Some(&last(95)), 10, 100));
        assert!(is_due(Some(&last(90)), 10, 100));
        assert!(is_due(Some(&last(9_000)), 10, 100));
    }
}
