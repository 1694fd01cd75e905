//! Backups that are made by themselves, of all databases, as the settings `backupEveryMs` and `backupKeep` say.
//!
//! One node makes each: a read replica, else a voter that does not lead, else the leader. When the last one was made stands
//! in the journal, so that whoever makes the next one knows. One that fails is an alarm, which ends with the next that does
//! not; it is tried again after [`RETRY`] at the latest.

use std::sync::Arc;
use std::time::{Duration, Instant};

use jettra_client::wire::{BackupSchedule, ClusterEvent, EventKind, LastBackup};
use serde_json::Value;

use super::{Cluster, Due, Duty};
use crate::backup::shelf::{Shelf, by_age, stamp};
use crate::cluster::facts::Facts;
use crate::cluster::journal::open_alarms;
use crate::cluster::{Call, Consistency};
use crate::error::Result;
use crate::raft::Consensus;
use crate::state::NewEvent;

/// The name of the alarm.
pub(in crate::cluster) const ALARM: &str = "backup_failed";
/// What the names of these backups begin with: no database's does.
const WHAT: &str = "_scheduled";
/// When a backup was begun, in the event that tells of it.
const BEGUN: &str = "begun";
/// After a failure the next try comes so much later, or when the next backup would be due.
pub(super) const RETRY: Duration = Duration::from_secs(600);
/// Between two looks, at most.
pub(super) const LOOK: Duration = Duration::from_secs(30);
/// How long the node may take to know what a leader knows.
const CATCH_UP: Duration = Duration::from_secs(10);

/// Makes backups when they are due, and removes those that are not kept.
#[derive(Default)]
pub(super) struct Backups {
    /// Until the next look.
    pause: Duration,
    /// When one could not be made here.
    failed: Option<Instant>,
}

impl Duty for Backups {
    const NAME: &'static str = "what makes backups";

    fn due(&self) -> Due {
        Due::After(self.pause)
    }

    async fn look(&mut self, node: &Arc<Cluster>, consensus: &Arc<Consensus>) {
        let settings = consensus.state().settings();
        let every = Duration::from_millis(settings.backup_every_ms);
        self.pause = Duration::from_secs(2).max(every / 10).min(LOOK);
        let events = node.recent_events(consensus).await;
        let (_, _, facts) = node.facts(consensus);
        let is_maker = maker(&facts) == Some(consensus.id());
        if every.is_zero() {
            self.failed = None;
            if is_maker && is_alarmed(&events) {
                is_over(node, "no backups are made by themselves any more").await;
            }
            return;
        }
        let made: Vec<LastBackup> = events.iter().filter_map(made).collect();
        tidy(
            &node.backups,
            &what(consensus),
            &made,
            usize::try_from(settings.backup_keep.max(1)).unwrap_or(usize::MAX),
            &latest(node),
        );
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
    let last = node.recent_events(consensus).await.iter().rev().find_map(made);
    let now_ms = node.time_ms();
    if every == 0 || !is_due(last.as_ref(), every, now_ms) {
        return Ok(());
    }
    let what = what(consensus);
    let made = node.backups.write(consensus.state(), consensus.cluster().to_owned(), None, &what).await?;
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

/// Those of these names that are backups of this cluster, made by themselves, oldest first.
pub(super) fn of_cluster(mut names: Vec<String>, what: &str, now: &str) -> Vec<String> {
    names.retain(|name| name.strip_prefix(what).is_some_and(|rest| rest.starts_with('_')));
    names.sort_by_cached_key(|name| by_age(name, now));
    names
}

/// Who makes the next one.
fn maker(facts: &Facts) -> Option<u64> {
    let leader = facts.leader()?.raft_id;
    let others = facts.members.iter().filter(|one| one.raft_id != leader && one.active() && (one.voter || one.replica));
    Some(others.min_by_key(|one| (one.voter, one.raft_id)).map_or(leader, |one| one.raft_id))
}

/// What the journal tells of a backup.
fn made(event: &ClusterEvent) -> Option<LastBackup> {
    let file = event.details.get("file").and_then(Value::as_str).filter(|_| event.kind == EventKind::Backup)?;
    // The time of the log never goes back, and stays ahead where a clock once was.
    let time = event.details.get(BEGUN).and_then(Value::as_u64).unwrap_or(event.time);
    Some(LastBackup { file: file.to_owned(), node: event.node.clone().unwrap_or_default(), time })
}

/// Removes what this node has and is not among the newest `keep` of the cluster.
fn tidy(shelf: &Shelf, what: &str, made: &[LastBackup], keep: usize, now: &str) {
    let names = of_cluster(shelf.names(), what, now);
    let age = |name: &str| by_age(name, now).0;
    // Where the journal does not reach so far back, this node's own are counted.
    let oldest = made.len().checked_sub(keep).map(|first| age(&made[first].file));
    for (place, name) in names.iter().rev().enumerate() {
        if (place >= keep || oldest.as_ref().is_some_and(|oldest| age(name) < *oldest))
            && let Ok(path) = shelf.path(name)
            && let Err(e) = std::fs::remove_file(&path)
        {
            tracing::warn!(path = %path.display(), error = %e, "a backup that is not kept cannot be removed");
        }
    }
}

impl Cluster {
    /// When backups are made by themselves.
    ///
    /// # Errors
    /// `unavailable` while the node is no member.
    pub async fn backup_schedule(self: &Arc<Self>) -> Result<BackupSchedule> {
        let consensus = self.consensus()?;
        let settings = consensus.state().settings();
        let last = self.recent_events(&consensus).await.iter().rev().find_map(made);
        let every = Some(settings.backup_every_ms).filter(|ms| *ms > 0);
        let now_ms = self.time_ms();
        let next = every.map(|every| match &last {
            Some(last) if !is_due(Some(last), every, now_ms) => last.time + every,
            _ => now_ms,
        });
        let to = if settings.backup_to.is_empty() { "dir".to_owned() } else { settings.backup_to.clone() };
        let every = every.map(|ms| humantime::format_duration(Duration::from_millis(ms)).to_string());
        Ok(BackupSchedule { every, keep: settings.backup_keep, to, last, next })
    }
}

#[cfg(test)]
#[allow(clippy::unwrap_used)]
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

    #[test]
    fn the_newest_of_the_cluster_are_kept_and_what_others_made_by_hand() {
        let dir = tempfile::tempdir().unwrap();
        let name = |day: u32| format!("_scheduled_0a1b2c3d_202612{day:02}000000.zip");
        let event = |day: u32| LastBackup { file: name(day), node: "n".to_owned(), time: 0 };
        let fill = || {
            for file in [name(1), name(2), name(4), "scheduled_20261101000000.zip".to_owned()] {
                std::fs::write(dir.path().join(file), "").unwrap();
            }
        };
        let shelf = Shelf::new(dir.path().to_owned(), "n");
        fill();
        tidy(&shelf, "_scheduled_0a1b2c3d", &[1, 2, 3, 4].map(event), 3, "2027");
        assert_eq!(shelf.names(), ["scheduled_20261101000000.zip".to_owned(), name(2), name(4)]);
        fill();
        tidy(&shelf, "_scheduled_0a1b2c3d", &[event(4)], 2, "2027");
        assert_eq!(shelf.names(), ["scheduled_20261101000000.zip".to_owned(), name(2), name(4)]);
        // The last but one is of a time that is still to come.
        fill();
        tidy(&shelf, "_scheduled_0a1b2c3d", &[4, 2].map(event), 1, "20261203");
        assert_eq!(shelf.names(), ["scheduled_20261101000000.zip".to_owned(), name(2)]);
    }
}
