//! Checks that the archive continues the newest full backup without a gap, and removes segments that precede the oldest one.
//!
//! A gap raises an alarm, which makes a full backup due. The alarm ends when that backup is in the repository.

use std::collections::BTreeMap;
use std::time::{Duration, Instant};

use jettra_client::wire::{ClusterEvent, EventKind};

use super::context::TaskContext;
use super::schedule::{base_requested_at, logged};
use crate::backup::archive::{Archive, Segment, unbroken_since};
use crate::backup::names::cluster_tag;
use crate::backup::repository::Repository;
use crate::cluster::status::alarms::ARCHIVE_GAP;
use crate::cluster::status::events::recent_events;
use crate::raft::Consensus;
use crate::state::NewEvent;

/// The interval between audits grows with the archive, because each one lists all segments.
const INTERVAL_PER_SEGMENT: Duration = Duration::from_millis(20);

#[derive(Default)]
pub(super) struct Audit {
    /// The revision of each full backup at the last audit.
    bases: BTreeMap<String, u64>,
    next: Option<Instant>,
}

impl Audit {
    /// Audits the archive if that is due, or if `files`, the full backups in the repository, have changed.
    pub async fn run(
        &mut self,
        cx: &TaskContext,
        consensus: &Consensus,
        repository: &Repository,
        files: &BTreeMap<String, u64>,
        events: &[ClusterEvent],
    ) -> Result<(), String> {
        let head = cx.backups.observed.lock().archived;
        let is_due = self.next.is_none_or(|next| next <= Instant::now()) || !self.bases.keys().eq(files.keys());
        let Some(head) = head.filter(|_| is_due) else { return Ok(()) };
        self.next = None;
        self.bases.retain(|name, _| files.contains_key(name));
        for (name, size) in files {
            if !self.bases.contains_key(name) {
                self.bases.insert(name.clone(), repository.manifest(name, *size).await?.rev);
            }
        }
        let archive = Archive::new(repository, &cluster_tag(consensus.cluster()));
        let segments = archive.segments().await?;
        let since = unbroken_since(&segments, head.rev);
        let newest = self.bases.values().copied().max();
        if newest >= Some(since.max(base_requested_at(events))) {
            cx.events.end_alarm(events, ARCHIVE_GAP, None, "the archive continues from a new full backup").await;
        } else if let Some(last) = events.iter().rev().find_map(logged) {
            if last.rev < since {
                report_gap(cx, consensus, since).await;
            } else if matches!(repository, Repository::Directory(_)) && !files.contains_key(&last.backup.file) {
                return Err(format!("{} is not in {repository}: all nodes must share BackupDir", last.backup.file));
            }
        }
        let oldest = self.bases.values().copied().min().unwrap_or(0);
        let expired = segments.iter().filter(|segment| segment.end.rev < oldest).map(Segment::name).collect();
        if let Err(error) = archive.folder.remove(expired).await {
            tracing::warn!(error, "failed to remove expired segments from the archive");
        }
        self.next = Some(Instant::now() + INTERVAL_PER_SEGMENT * segments.len() as u32);
        Ok(())
    }
}

/// Raises the alarm for a gap that ends at revision `end`, unless a full backup has been requested since.
pub(super) async fn report_gap(cx: &TaskContext, consensus: &Consensus, end: u64) {
    if base_requested_at(&recent_events(consensus).await) < end {
        let message = format!(
            "the archive has a gap that ends at revision {end}: a segment was deleted, or the backlog was discarded before \
             it could be uploaded"
        );
        tracing::warn!(end, "the archive has a gap; taking a full backup");
        cx.events.record(NewEvent::new(EventKind::Alarm, message).with("alarm", ARCHIVE_GAP)).await;
    }
}
