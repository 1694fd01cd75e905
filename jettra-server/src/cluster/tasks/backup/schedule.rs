//! The backup schedule, and the history of scheduled backups in the cluster event log.

use std::time::Duration;

use jettra_client::period;
use jettra_client::wire::{BackupSchedule, ClusterEvent, EventKind, LastBackup};
use serde_json::Value;

use crate::backup::bucket::Bucket;
use crate::backup::names::{SCHEDULED, cluster_tag, tag_in};
use crate::backup::repository::Repository;
use crate::backup::timeline::Timeline;
use crate::cluster::status::events::recent_events;
use crate::cluster::status::extra_backups::{
    changes_recipients, interruptions, interrupts_archive, pause_ms, starts_archive,
};
use crate::cluster::status::schedule_changes::{incomplete_rotation, reductions};
use crate::cluster::status::view::MembershipView;
use crate::cluster::tasks::context::TaskContext;
use crate::error::Result;
use crate::raft::Consensus;
use crate::state::Settings;

/// The revision that a backup contains, in its event.
pub(super) const REVISION: &str = "revision";
/// The field of a backup's event that holds its start time.
pub const BEGUN: &str = "begun";
/// The delay before a failed backup is retried, unless the backup interval is shorter.
pub(super) const RETRY: Duration = Duration::from_secs(600);
/// How long a node may take to catch up with the leader before it creates, uploads or deletes a backup.
pub(super) const CATCH_UP: Duration = Duration::from_secs(10);

/// The name prefix of this cluster's scheduled backups. Other clusters may write to the same directory.
pub fn what(consensus: &Consensus) -> String {
    format!("{SCHEDULED}{}", tag(consensus))
}

/// The timeline that this cluster writes.
pub(super) fn timeline(consensus: &Consensus) -> Timeline {
    Timeline(consensus.state().chain().timeline)
}

/// The tag in the names of this cluster's new files.
pub(super) fn tag(consensus: &Consensus) -> String {
    timeline(consensus).tag(&cluster_tag(consensus.cluster()))
}

/// The repository that the settings name. It stays open, so that its connections and credentials are reused.
#[derive(Default)]
pub(super) struct Destination {
    url: String,
    bucket: Option<Bucket>,
}

impl Destination {
    /// Adopts the current settings, and returns whether the destination has changed.
    pub fn follow(&mut self, settings: &Settings) -> bool {
        let has_changed = self.url != settings.backup_to;
        if has_changed {
            *self = Destination { url: settings.backup_to.clone(), bucket: None };
        }
        has_changed
    }

    pub fn open(&mut self, cx: &TaskContext) -> Result<Repository, String> {
        if self.bucket.is_none() && !self.url.is_empty() {
            let bucket = Bucket::open(&self.url)?;
            let logged = std::mem::replace(&mut cx.backups.observed.lock().bucket_warnings, bucket.warnings().to_vec());
            for warning in bucket.warnings().iter().filter(|warning| !logged.contains(warning)) {
                tracing::warn!(warning, "an S3 variable has no effect");
            }
            self.bucket = Some(bucket);
        }
        let directory = || Repository::Directory(cx.backups.space.backup_dir.clone());
        Ok(self.bucket.clone().map_or_else(directory, Repository::Bucket))
    }
}

/// The revision of the last event after which a continuous backup needs a new full backup, or 0.
pub(super) fn base_requested_at(events: &[ClusterEvent]) -> u64 {
    events.iter().rfind(|event| starts_archive(event) || interrupts_archive(event)).map_or(0, |event| event.rev)
}

/// The time from the last backup to the next. It is shorter than scheduled if the continuous backup needs a new base,
/// or if the keys have changed.
fn interval_ms(settings: &Settings, events: &[ClusterEvent], last: &Logged, now_ms: u64) -> u64 {
    let every = settings.backup_every_ms;
    if events.iter().any(|event| event.rev > last.rev && changes_recipients(event)) {
        return 0;
    }
    if settings.is_backup_continuous() && last.rev < base_requested_at(events) {
        return pause_ms(interruptions(events, every, now_ms), every);
    }
    every
}

/// Whether the schedule or the continuous backup needs a full backup now.
pub(super) fn is_needed(settings: &Settings, events: &[ClusterEvent], now_ms: u64) -> bool {
    next_ms(settings, events, now_ms) == Some(now_ms)
}

/// When the next backup is due, if backups are scheduled; `now_ms` at the earliest.
fn next_ms(settings: &Settings, events: &[ClusterEvent], now_ms: u64) -> Option<u64> {
    if settings.backup_every_ms == 0 {
        return None;
    }
    let Some(last) = events.iter().rev().find_map(logged) else { return Some(now_ms) };

    let interval = interval_ms(settings, events, &last, now_ms);
    Some(if is_due(&last.backup, interval, now_ms) { now_ms } else { last.backup.time + interval })
}

/// Whether `every` milliseconds have passed since the `last` backup. A backup dated in the future was created under a wrong
/// clock, and does not postpone the next one.
fn is_due(last: &LastBackup, every: u64, now_ms: u64) -> bool {
    last.time > now_ms || last.time.saturating_add(every) <= now_ms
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

/// Chooses the member that creates the next backup: preferably a read replica, then a follower, then the leader.
pub(super) fn maker(view: &MembershipView) -> Option<u64> {
    let leader = view.leader()?.raft_id;
    let others = view.members.iter().filter(|one| one.raft_id != leader && one.active() && (one.voter || one.replica));
    let others = others.filter(|one| !one.is_quarantined);
    Some(others.min_by_key(|one| (one.voter, one.raft_id)).map_or(leader, |one| one.raft_id))
}

/// A scheduled backup as the event log records it.
pub struct Logged {
    /// Its file, node and time.
    pub backup: LastBackup,
    /// The revision that it contains; 0 if a release before 0.3 created it.
    pub(super) rev: u64,
    bytes: Option<u64>,
}

impl Logged {
    pub(super) fn timeline(&self) -> Timeline {
        tag_in(&self.backup.file).map_or_else(Timeline::default, |tag| Timeline::split(tag).1)
    }

    /// Whether a file of this size, or `None` for no file, can be this backup.
    pub fn has_size(&self, size: Option<u64>) -> bool {
        size.is_some_and(|size| self.bytes.is_none_or(|bytes| bytes == size))
    }
}

/// The backup that an event records, if it does.
pub(super) fn logged(event: &ClusterEvent) -> Option<Logged> {
    let file = event.details.get("file").and_then(Value::as_str).filter(|_| event.kind == EventKind::Backup)?;
    // Prefer the recorded start time. An event's own time never decreases, so it stays ahead after a clock was too fast.
    let time = event.details.get(BEGUN).and_then(Value::as_u64).unwrap_or(event.time);
    let backup = LastBackup { file: file.to_owned(), node: event.node.clone().unwrap_or_default(), time };
    let rev = event.details.get(REVISION).and_then(Value::as_u64).unwrap_or(0);
    Some(Logged { backup, rev, bytes: event.details.get("bytes").and_then(Value::as_u64) })
}

/// The backup schedule without its `last`, and the candidates for that: the logged backups, newest first.
///
/// # Errors
/// `unavailable` while the node is not a member.
pub async fn backup_schedule(cx: &TaskContext) -> Result<(BackupSchedule, Vec<Logged>)> {
    let consensus = cx.local.consensus()?;
    let settings = consensus.state().settings();
    let events = recent_events(&consensus).await;
    let made: Vec<Logged> = events.iter().rev().filter_map(logged).collect();

    let every = Some(settings.backup_every_ms).filter(|ms| *ms > 0);
    let next = next_ms(&settings, &events, cx.clock.time_ms());
    let to = if settings.backup_to.is_empty() { "dir".to_owned() } else { settings.backup_to.clone() };
    let every = every.map(period::format_ms);
    Ok((BackupSchedule { every, keep: settings.backup_keep, to, last: None, next }, made))
}

/// A sentence for each recent reduction of the schedule that has not been acknowledged.
///
/// # Errors
/// `unavailable` while the node is not a member.
pub async fn backup_warnings(cx: &TaskContext) -> Result<Vec<String>> {
    let consensus = cx.local.consensus()?;
    let events = recent_events(&consensus).await;
    let rotation = incomplete_rotation(&events, &consensus.state().settings()).map(|(_, warning)| warning);
    Ok(reductions(&events, cx.clock.time_ms()).keys().map(ToString::to_string).chain(rotation).collect())
}

#[cfg(test)]
mod tests {
    use super::*;
    use crate::cluster::status::alarms::ARCHIVE_GAP;
    use crate::state::NewEvent;

    #[test]
    fn a_clock_that_was_ahead_puts_nothing_off() {
        let last = |time| LastBackup { file: String::new(), node: String::new(), time };
        assert!(!is_due(&last(95), 10, 100));
        assert!(is_due(&last(90), 10, 100));
        assert!(is_due(&last(9_000), 10, 100));
    }

    #[test]
    fn constant_gaps_cause_full_backups_at_growing_intervals() {
        let settings = Settings { backup_every_ms: 640, backup_continuous: 1, ..Settings::default() };
        let mut events = Vec::new();

        for time in 0..700 {
            let NewEvent { kind, node, by, message, details } = if is_needed(&settings, &events, time) {
                NewEvent::new(EventKind::Backup, "").with("file", "").with(REVISION, time)
            } else {
                NewEvent::new(EventKind::Alarm, "").with("alarm", ARCHIVE_GAP)
            };
            events.push(ClusterEvent { rev: time, time, kind, node, by, message, details });
        }

        let times: Vec<u64> = events.iter().filter_map(logged).map(|one| one.backup.time).collect();
        assert_eq!(times, [0, 2, 12, 32, 72, 152, 312, 472, 632]);
    }
}
