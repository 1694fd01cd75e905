//! Backups that are made by themselves, of all databases, as the settings `backupEveryMs` and `backupKeep` say.
//!
//! One node makes each: a read replica, else a voter that does not lead, else the leader. When the last one was made stands
//! in the journal, so that whoever makes the next one knows. One that fails is an alarm, which ends with the next that does
//! not; it is tried again after [`RETRY`] at the latest.

use std::sync::Arc;
use std::time::{Duration, Instant};

use jettra_client::wire::{BackupSchedule, ClusterEvent, EventKind, LastBackup};
use serde_json::Value;

use super::{Cluster, Due, Duty, missing_backups};
use crate::backup::retention::History;
use crate::backup::shelf::stamp;
use crate::cluster::facts::Facts;
use crate::cluster::journal::open_alarms;
use crate::cluster::{Call, Consistency};
use crate::error::Result;
use crate::raft::Consensus;
use crate::state::{NewEvent, Settings};

/// The name of the alarm.
pub(in crate::cluster) const ALARM: &str = "backup_failed";
/// What the names of these backups begin with: no database's does.
const WHAT: &str = "_scheduled";
/// When a backup was begun, in the event that tells of it.
const BEGUN: &str = "begun";
/// After a failure the next try comes so much later, or when the next backup would be due.
pub(super) const RETRY: Duration = Duration::from_secs(600);
/// The interval between two checks, which is also how soon a missing backup is noticed.
const INTERVAL: Duration = Duration::from_secs(2);
/// How long the node may take to know what a leader knows.
const CATCH_UP: Duration = Duration::from_secs(10);

/// Makes backups when they are due, and removes those that are not kept.
#[derive(Default)]
pub(super) struct Backups {
    /// When one could not be made here.
    failed: Option<Instant>,
}

impl Duty for Backups {
    const NAME: &'static str = "what makes backups";

    fn due(&self) -> Due {
        Due::Every(INTERVAL)
    }

    async fn look(&mut self, node: &Arc<Cluster>, consensus: &Arc<Consensus>) {
        let settings = consensus.state().settings();
        let every = Duration::from_millis(settings.backup_every_ms);
        let events = node.recent_events(consensus).await;
        let (_, _, facts) = node.facts(consensus);
        let is_maker = maker(&facts) == Some(consensus.id());
        missing_backups::check(node, consensus, &events).await;
        if every.is_zero() {
            self.failed = None;
            if is_maker && is_alarmed(&events) {
                is_over(node, "no backups are made by themselves any more").await;
            }
            return;
        }
        let made: Vec<LastBackup> = events.iter().filter_map(logged).map(|one| one.backup).collect();
        tidy(node, &what(consensus), &made, &events, keep(&settings));
        let is_due = is_due(made.last(), settings.backup_every_ms, node.time_ms());
        let may_try = self.failed.is_none_or(|failed| failed.elapsed() >= RETRY.min(every));
        if !is_due || !may_try || !is_maker {
            return;
        }
        match make(node, consensus).await {
            Ok(()) => {
                self.failed = None;
                if is_alarmed(&events) {
                    is_over(node, "backups are made again").await;
                }
            }
            Err(e) => {
                self.failed = Some(Instant::now());
                let name = node.name();
                let message = format!("{name} could not make the backup that is due: {}", e.message());
                tracing::warn!(error = %e, "the backup that is due cannot be made");
                if !is_alarmed(&events) {
                    node.note_event(NewEvent::new(EventKind::Alarm, message).with("alarm", ALARM)).await;
                }
            }
        }
    }
}

async fn is_over(node: &Arc<Cluster>, why: &str) {
    node.note_event(NewEvent::new(EventKind::AlarmOver, why).with("alarm", ALARM)).await;
}

/// What the names of this cluster's begin with: others may write into the same folder.
pub(super) fn what(consensus: &Consensus) -> String {
    let cluster: String = consensus.cluster().chars().take(8).collect();
    format!("{WHAT}_{cluster}")
}

fn is_alarmed(events: &[ClusterEvent]) -> bool {
    open_alarms(events).keys().any(|(name, ..)| name == ALARM)
}

async fn make(node: &Arc<Cluster>, consensus: &Arc<Consensus>) -> Result<()> {
    node.ready_to_read(&Call::internal(CATCH_UP), Consistency::Linearizable, None).await?;
    // One that was away has seen only now what was made meanwhile.
    let every = consensus.state().settings().backup_every_ms;
    let last = node.recent_events(consensus).await.iter().rev().find_map(logged).map(|last| last.backup);
    let now_ms = node.time_ms();
    if every == 0 || !is_due(last.as_ref(), every, now_ms) {
        return Ok(());
    }
    let what = what(consensus);
    let made = node.backups.write(consensus.state(), consensus.cluster().to_owned(), None, &what, now_ms).await?;
    let name = node.name();
    let message = format!("{name} made the backup {} of {} documents", made.file, made.documents);
    let event = NewEvent::new(EventKind::Backup, message).node(name).with("file", made.file).with(BEGUN, now_ms);
    node.note_event(event.with("bytes", made.bytes).with("documents", made.documents)).await;
    Ok(())
}

/// Whether the next one is, `every` ms after the last. One that lies ahead was made while a clock was wrong.
fn is_due(last: Option<&LastBackup>, every: u64, now_ms: u64) -> bool {
    last.is_none_or(|last| last.time > now_ms || last.time.saturating_add(every) <= now_ms)
}

/// What no name of a backup is later than, whose clock is right: those of the cluster differ by some seconds.
pub(super) fn latest(node: &Cluster) -> String {
    stamp(node.time_ms() + 60_000)
}

/// The scheduled backups of this cluster that this node has.
pub(super) fn own_files(node: &Cluster, what: &str) -> Vec<String> {
    let mut names = node.backups.names();
    names.retain(|name| name.strip_prefix(what).is_some_and(|rest| rest.starts_with('_')));
    names
}

/// The number of scheduled backups to keep.
pub(super) fn keep(settings: &Settings) -> usize {
    usize::try_from(settings.backup_keep.max(1)).unwrap_or(usize::MAX)
}

/// Who makes the next one.
pub(super) fn maker(facts: &Facts) -> Option<u64> {
    let leader = facts.leader()?.raft_id;
    let others = facts.members.iter().filter(|one| one.raft_id != leader && one.active() && (one.voter || one.replica));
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

/// Removes this node's files that are not among the newest `keep` of the cluster. A backup that is gone does not count.
fn tidy(node: &Cluster, what: &str, made: &[LastBackup], events: &[ClusterEvent], keep: usize) {
    let (own, now, missing) = (own_files(node, what), latest(node), missing_backups::reported(events, None));
    let made = made.iter().map(|backup| backup.file.as_str());
    let existing = made.clone().filter(|file| !missing.contains(file)).chain(own.iter().map(String::as_str));
    let retained = History::new(made, &now).retained(existing, keep);
    for name in own.iter().filter(|name| !retained.contains(name.as_str())) {
        if let Ok(path) = node.backups.path(name)
            && let Err(e) = std::fs::remove_file(&path)
        {
            tracing::warn!(path = %path.display(), error = %e, "a backup that is not kept cannot be removed");
        }
    }
}

impl Cluster {
    /// The backup schedule without its `last`, and the candidates for that: the logged backups, newest first.
    ///
    /// # Errors
    /// `unavailable` while the node is no member.
    pub async fn backup_schedule(self: &Arc<Self>) -> Result<(BackupSchedule, Vec<Logged>)> {
        let consensus = self.consensus()?;
        let settings = consensus.state().settings();
        let made: Vec<Logged> = self.recent_events(&consensus).await.iter().rev().filter_map(logged).collect();
        let every = Some(settings.backup_every_ms).filter(|ms| *ms > 0);
        let now_ms = self.time_ms();
        let next = every.map(|every| match made.first().map(|last| &last.backup) {
            Some(last) if !is_due(Some(last), every, now_ms) => last.time + every,
            _ => now_ms,
        });
        let to = if settings.backup_to.is_empty() { "dir".to_owned() } else { settings.backup_to.clone() };
        let every = every.map(|ms| humantime::format_duration(Duration::from_millis(ms)).to_string());
        Ok((BackupSchedule { every, keep: settings.backup_keep, to, last: None, next }, made))
    }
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
