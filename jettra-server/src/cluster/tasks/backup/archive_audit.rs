//! Checks that the archive continues the newest full backup without a gap, and removes segments that precede the oldest one.
//!
//! A gap raises an alarm, which makes a full backup due. The alarm ends when that backup is in the repository.
//! After continuous backup is turned off, only the removal continues, until nothing is left of the archive.

use std::collections::BTreeMap;
use std::time::Duration;

use jettra_client::wire::EventKind;
use tokio::time::Instant;

use super::backup_view::BackupView;
use super::schedule::{base_requested_at, logged, tag};
use crate::backup::archive::{Archive, Segment, unbroken_since};
use crate::backup::repository::Repository;
use crate::cluster::local::task_table::Task;
use crate::cluster::status::alarms::{ARCHIVE_GAP, BACKUP_UNREADABLE};
use crate::cluster::status::events::recent_events;
use crate::cluster::status::extra_backups::interrupts_archive;
use crate::cluster::tasks::context::TaskContext;
use crate::raft::Consensus;
use crate::state::NewEvent;

/// The interval between audits grows with the archive, because each one lists all segments.
const INTERVAL_PER_SEGMENT: Duration = Duration::from_millis(20);
/// The interval while continuous backup is off and the full backups do not change.
const IDLE_INTERVAL: Duration = Duration::from_secs(600);
/// How long the newest segments may be absent from listings if the head does not name them.
const MAX_LISTING_LAG: Duration = Duration::from_secs(600);

#[derive(Default)]
pub(super) struct Audit {
    /// Each full backup at the last audit, or why it is unreadable.
    bases: BTreeMap<String, Result<Base, String>>,
    /// The names and sizes of the full backups at the last audit.
    files: BTreeMap<String, u64>,
    was_continuous: bool,
    next: Option<Instant>,
    /// The last revision whose segment may merely be listed late, and since when it has been absent.
    unlisted: Option<(u64, Instant)>,
}

/// The part of a backup's manifest that concerns the archive.
struct Base {
    rev: u64,
    is_continuous: bool,
}

impl Audit {
    /// Audits the archive if that is due, or if `files`, the full backups in the repository, have changed.
    pub async fn run(
        &mut self,
        cx: &TaskContext,
        consensus: &Consensus,
        repository: &Repository,
        files: &BTreeMap<String, u64>,
        view: &BackupView,
    ) -> Result<(), String> {
        let is_continuous = view.settings.is_backup_continuous();
        let head = cx.backups.observed.lock().archived.filter(|_| is_continuous);
        let has_changed = self.files != *files || self.was_continuous != is_continuous;
        let is_due = has_changed || self.next.is_none_or(|next| next <= Instant::now());
        if !is_due || (is_continuous && head.is_none()) {
            return Ok(());
        }

        self.next = None;
        self.was_continuous = is_continuous;
        self.bases.retain(|name, base| base.is_ok() && files.get(name) == self.files.get(name));
        self.files = files.clone();

        let archive = Archive::new(repository, &tag(consensus));
        let Some(head) = head else {
            cx.backups.observed.lock().bucket_segments = 0;
            let retired = self.retire(cx, consensus, repository, &archive, view).await;
            if let Err(error) = cx.local.failures.track(&Task::ARCHIVE_EXPIRY, retired) {
                tracing::warn!(error, "failed to remove the expired part of a former archive");
            }
            self.next = Some(Instant::now() + IDLE_INTERVAL);
            return Ok(());
        };

        let segments = archive.segments().await?;
        if let Repository::Bucket(_) = repository {
            cx.backups.observed.lock().bucket_segments = segments.len() as u64;
        }
        self.read_bases(repository, view).await;
        self.report_unreadable(cx, view).await;
        let since = self.unbroken_since(&archive, &segments, head.rev, view).await?;
        self.check_gap(cx, consensus, repository, since, view).await?;

        let expired = self.expired(&segments, view);
        if expired.is_empty() {
            cx.local.failures.clear(&Task::ARCHIVE_EXPIRY);
        } else if view.confirm(cx, consensus).await.is_some()
            && let Err(error) = cx.local.failures.track(&Task::ARCHIVE_EXPIRY, archive.folder.remove(expired).await)
        {
            tracing::warn!(error, "failed to remove expired segments from the archive");
        }
        self.next = Some(Instant::now() + INTERVAL_PER_SEGMENT * segments.len() as u32);
        Ok(())
    }

    /// The oldest revision from which the archive leads to `end`. A listing alone does not prove a gap at its end.
    async fn unbroken_since(
        &mut self,
        archive: &Archive,
        listed: &[Segment],
        end: u64,
        view: &BackupView,
    ) -> Result<u64, String> {
        let since = unbroken_since(listed, end);
        if view.backups.last().is_none_or(|last| last.rev >= since) {
            return Ok(since);
        }
        let Some(head) = archive.head_file().await? else { return Ok(since) };

        let mut segments = listed.to_vec();
        let maybe_unlisted = archive.add_unlisted(&mut segments, &head).await?;
        let since = unbroken_since(&segments, end);
        if !maybe_unlisted.contains(&since) {
            return Ok(since);
        }

        // Give the listing time, and meanwhile check the part that it covers.
        self.unlisted = self.unlisted.filter(|(rev, _)| *rev == since);
        let (_, absent_since) = self.unlisted.get_or_insert_with(|| (since, Instant::now()));
        if absent_since.elapsed() >= MAX_LISTING_LAG {
            return Ok(since);
        }
        Ok(unbroken_since(listed, maybe_unlisted.start - 1))
    }

    async fn read_bases(&mut self, repository: &Repository, view: &BackupView) {
        for (name, size) in &self.files {
            if !self.bases.contains_key(name) && view.is_complete(name, *size) {
                let manifest = repository.manifest(name, *size).await;
                let base = manifest.map(|manifest| Base { rev: manifest.rev, is_continuous: manifest.continuous });
                self.bases.insert(name.clone(), base);
            }
        }
    }

    async fn report_unreadable(&self, cx: &TaskContext, view: &BackupView) {
        match self.bases.values().rev().find_map(|base| base.as_ref().err()) {
            Some(why) => {
                let message = format!("a full backup is unreadable: {why}");
                cx.events.raise_alarm(&view.events, BACKUP_UNREADABLE, None, &message).await;
            }
            None => cx.events.end_alarm(&view.events, BACKUP_UNREADABLE, None, "all full backups are readable").await,
        }
    }

    /// Raises or ends the alarm for a gap, given that the archive is unbroken from revision `since`.
    async fn check_gap(
        &self,
        cx: &TaskContext,
        consensus: &Consensus,
        repository: &Repository,
        since: u64,
        view: &BackupView,
    ) -> Result<(), String> {
        let newest = self.bases.values().flatten().map(|base| base.rev).max();
        if newest >= Some(since.max(base_requested_at(&view.events))) {
            cx.events.end_alarm(&view.events, ARCHIVE_GAP, None, "the archive continues from a new full backup").await;
        } else if let Some(last) = view.backups.last() {
            if last.rev < since {
                report_gap(cx, consensus, since).await;
            } else if matches!(repository, Repository::Directory(_)) && !self.files.contains_key(&last.backup.file) {
                return Err(format!("{} is not in {repository}: all nodes must share BackupDir", last.backup.file));
            }
        }
        Ok(())
    }

    /// The names of the segments that precede every full backup.
    fn expired(&self, segments: &[Segment], view: &BackupView) -> Vec<String> {
        // An unreadable file may become readable, and a retained one may still be uploaded. Both need their segments.
        let revision = |name: &str| match self.bases.get(name) {
            Some(Ok(base)) => base.rev,
            _ => view.find(name).map_or(0, |logged| logged.rev),
        };
        let retention = view.retention();
        let stored = self.files.keys().map(String::as_str).filter(|name| retention.is_accounted_for(name));
        let oldest = stored.chain(view.retained(&[])).map(revision).min().unwrap_or(0);

        segments.iter().filter(|segment| segment.end.rev < oldest).map(Segment::name).collect()
    }

    /// Removes the expired segments of an archive that is no longer written, and finally its head.
    async fn retire(
        &mut self,
        cx: &TaskContext,
        consensus: &Consensus,
        repository: &Repository,
        archive: &Archive,
        view: &BackupView,
    ) -> Result<(), String> {
        let all = archive.folder.list("").await?;
        if all.is_empty() {
            return Ok(());
        }

        let segments = archive.segments().await?;
        self.read_bases(repository, view).await;
        let mut expired = self.expired(&segments, view);

        // A restore from a backup that expects an archive fails without the head.
        let is_expected = self.bases.values().flatten().any(|base| base.is_continuous);
        if expired.len() == segments.len() && !is_expected {
            expired = all.into_keys().collect();
        }

        if view.confirm(cx, consensus).await.is_some_and(|current| current.settings == view.settings) {
            archive.folder.remove(expired).await?;
        }
        Ok(())
    }
}

/// Raises the alarm for a gap that ends at revision `end`, unless a full backup has been requested that will cover it.
pub(super) async fn report_gap(cx: &TaskContext, consensus: &Consensus, end: u64) {
    let events = recent_events(consensus).await;
    // Gaps may recur for hours before the next backup, and must not fill the event log. If that backup has already
    // started, the audit finds the gap again.
    let is_awaited = events.iter().rev().take_while(|event| logged(event).is_none()).any(interrupts_archive);

    if !is_awaited && base_requested_at(&events) < end {
        let message = format!(
            "the archive has a gap that ends at revision {end}: a segment was deleted, or the backlog was discarded before \
             it could be uploaded"
        );
        tracing::warn!(end, "the archive has a gap; requesting a full backup");
        cx.events.record(NewEvent::new(EventKind::Alarm, message).with("alarm", ARCHIVE_GAP)).await;
    }
}
