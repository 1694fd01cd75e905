//! Copies scheduled backups to the bucket that the setting `backupTo` names.
//!
//! Each node lists the bucket regularly, uploads its retained backups that are missing there, and deletes expired
//! copies. It deletes uploaded files if it needs their space or is told to. Every change needs a confirmed
//! [`BackupView`]. A failure raises an alarm for the node.

use std::collections::{BTreeMap, BTreeSet};
use std::sync::Arc;
use std::time::Duration;

use tokio::time::Instant;

use super::archive_audit::Audit;
use super::backup_view::BackupView;
use super::forks;
use super::idle::IdlePolling;
use super::schedule::{Destination, own_files, tag, what};
use super::transfer::transfer;
use crate::backup::bucket::Bucket;
use crate::backup::names::tag_in;
use crate::backup::recovery::full_backups;
use crate::backup::repository::Repository;
use crate::cluster::local::task_table::Task;
use crate::cluster::status::alarms::BACKUP_NOT_COPIED;
use crate::cluster::tasks::context::TaskContext;
use crate::cluster::tasks::runner::{Due, PeriodicTask};
use crate::raft::{Consensus, ServerState};
use crate::state::Settings;
use crate::sys::supervise::contain;

const INTERVAL: Duration = Duration::from_secs(1);
/// The interval between listings doubles from [`INTERVAL`] to this after each new backup.
const MAX_LISTING_INTERVAL: Duration = Duration::from_secs(20);
/// The longest pause between listings while the cluster is idle and the newest backup is copied.
const MAX_IDLE_PAUSE: Duration = Duration::from_secs(120);

#[derive(Default)]
pub(in crate::cluster::tasks) struct Copies {
    destination: Destination,
    audit: Audit,
    /// The newest logged backup at the last run.
    newest: Option<String>,
    /// The settings at the last run.
    settings: Arc<Settings>,
    next_listing: Option<Instant>,
    listing_interval: Duration,
    polling: IdlePolling,
    /// Whether this process has reported a failure for the current destination.
    has_failed: bool,
}

impl PeriodicTask for Copies {
    const NAME: &'static str = "the backup upload task";

    fn due(&self) -> Due {
        Due::After(INTERVAL)
    }

    async fn run(&mut self, cx: &TaskContext, consensus: &Arc<Consensus>) {
        let settings = consensus.state().settings();
        let is_moved = self.destination.follow(&settings);
        if is_moved {
            *self = Copies { destination: std::mem::take(&mut self.destination), ..Copies::default() };
            cx.backups.observed.lock().copies = None;
            cx.local.failures.clear(&Task::BACKUP_UPLOAD);
            cx.local.failures.clear(&Task::BUCKET_EXPIRY);
        }
        // Only the leader audits the archive, and only while there is a schedule.
        if is_moved || settings.backup_every_ms == 0 || consensus.standing().0 != ServerState::Leader {
            cx.local.failures.clear(&Task::ARCHIVE_EXPIRY);
            cx.backups.observed.lock().bucket_segments = 0;
        }

        let is_on = !settings.backup_to.is_empty() || settings.backup_every_ms > 0;
        let is_due = self.next_listing.is_none_or(|next| next <= Instant::now())
            && self.polling.is_due(consensus.state().applied().rev, MAX_IDLE_PAUSE);
        if !is_due && settings.backup_to.is_empty() && !settings.is_backup_continuous() {
            return;
        }

        let local = BackupView::local(cx, consensus).await;
        if local.settings != settings {
            return;
        }
        let newest = local.backups.last().map(|last| last.backup.file.clone());
        if self.newest != newest || self.settings != settings {
            self.newest = newest;
            self.settings = settings;
            self.listing_interval = Duration::ZERO;
        } else if !is_due && surplus(cx, &local).is_empty() {
            return;
        }

        // No content of a bucket may stop the node.
        let result = if is_on { contain(self.synchronize(cx, consensus, &local)).await.flatten() } else { Ok(true) };
        self.listing_interval = (self.listing_interval * 2).clamp(INTERVAL, MAX_LISTING_INTERVAL);
        self.next_listing = Some(Instant::now() + self.listing_interval);
        let is_copied = self.newest.as_ref().is_some_and(|name| cx.backups.observed.lock().copy_size(name).is_some());
        if result != Ok(true) || !is_copied {
            self.polling.wake();
        }

        let name = cx.local.name();
        let ended = match local.settings.backup_to.is_empty() {
            true => "no backup remains to be copied",
            false => "backups are being copied to the bucket again",
        };
        match cx.local.failures.track(&Task::BACKUP_UPLOAD, result) {
            Ok(true) => cx.events.end_alarm(&local.events, BACKUP_NOT_COPIED, Some(&name), ended).await,
            Ok(false) => {}
            Err(why) => {
                let message = format!("{name} could not copy its backups: {why}");
                let mut events = &local.events[..];
                // An open alarm may name a variable or a bucket that has been corrected since.
                if !std::mem::replace(&mut self.has_failed, true) {
                    cx.events.end_alarm(events, BACKUP_NOT_COPIED, Some(&name), "a new alarm replaces this one").await;
                    events = &[];
                }
                cx.events.raise_alarm(events, BACKUP_NOT_COPIED, Some(&name), &message).await;
            }
        }
    }
}

impl Copies {
    /// Returns whether all of this node's backups are in the repository.
    async fn synchronize(
        &mut self,
        cx: &TaskContext,
        consensus: &Consensus,
        local: &BackupView,
    ) -> Result<bool, String> {
        let repository = self.destination.open(cx)?;
        let mut files = match full_backups(&repository, &tag(consensus)).await {
            // Nothing is copied, and the backup task reports an unusable directory.
            Err(_) if local.settings.backup_to.is_empty() && !local.settings.is_backup_continuous() => return Ok(true),
            files => files?,
        };
        if forks::needs_base(consensus, &local.events) || !forks::may_write(cx, consensus, &repository).await? {
            return Ok(false);
        }

        let mut uploaded = Ok(true);
        if let Repository::Bucket(bucket) = &repository {
            add_unlisted(cx, consensus, &repository, &mut files).await?;

            // Expiry comes first, because the listing is outdated after a long upload.
            expire(cx, consensus, bucket, local, &mut files).await;
            uploaded = upload(cx, consensus, bucket, local, &mut files).await;
            cx.backups.observed.lock().copies = Some(files.clone());

            if surplus(cx, local).is_empty() {
                cx.local.failures.clear(&Task::UPLOAD_CLEANUP);
            } else if let Some(view) = local.confirm(cx, consensus).await {
                for name in surplus(cx, &view) {
                    if let Err(error) = cx.backups.remove(name).await {
                        cx.local.failures.fail(&Task::UPLOAD_CLEANUP, &error);
                    }
                }
            }
        }

        let mut audited = Ok(());
        if local.is_scheduled() && consensus.standing().0 == ServerState::Leader {
            audited = self.audit.run(cx, consensus, &repository, &files, local).await;
        }
        uploaded.and_then(|is_complete| audited.map(|()| is_complete))
    }
}

/// Adds the known copies that still exist to the listed `copies`, because some stores list a new file late.
async fn add_unlisted(
    cx: &TaskContext,
    consensus: &Consensus,
    repository: &Repository,
    copies: &mut BTreeMap<String, u64>,
) -> Result<(), String> {
    let known = cx.backups.observed.lock().copies.clone().unwrap_or_default();
    let tag = tag(consensus);
    for name in known.into_keys() {
        if !copies.contains_key(&name)
            && tag_in(&name) == Some(tag.as_str())
            && let Some(size) = repository.unlisted_size(&name).await?
        {
            copies.insert(name, size);
        }
    }
    Ok(())
}

/// Uploads the retained backups that `copies` lacks, and adds them to it. Returns false without a confirmed view.
async fn upload(
    cx: &TaskContext,
    consensus: &Consensus,
    bucket: &Bucket,
    local: &BackupView,
    copies: &mut BTreeMap<String, u64>,
) -> Result<bool, String> {
    for (name, size) in not_uploaded(cx, consensus, local, copies).into_iter().rev() {
        let Some(view) = local.confirm(cx, consensus).await else { return Ok(false) };
        if not_uploaded(cx, consensus, &view, copies).contains_key(&name) && may_upload(cx, &view, &name, size).await? {
            transfer(cx, consensus, bucket, &cx.backups.path(&name).map_err(|e| e.to_string())?).await?;
            copies.insert(name, size);
        }
    }
    Ok(true)
}

/// While encryption is on, the unencrypted backups from earlier stay on their node.
async fn may_upload(cx: &TaskContext, view: &BackupView, name: &str, size: u64) -> Result<bool, String> {
    if view.settings.backup_recipients.is_empty() {
        return Ok(true);
    }
    let directory = Repository::Directory(cx.backups.space.backup_dir.clone());
    Ok(directory.manifest(name, size).await?.is_encrypted())
}

/// The names and sizes of this node's backups that the bucket lacks and would retain.
fn not_uploaded(
    cx: &TaskContext,
    consensus: &Consensus,
    view: &BackupView,
    copies: &BTreeMap<String, u64>,
) -> BTreeMap<String, u64> {
    let names = own_files(cx, &what(consensus));
    let unexpired = view.retained(&names).into_iter();
    let own: BTreeMap<String, u64> =
        unexpired.filter_map(|name| Some((name.to_owned(), cx.backups.size(name)?))).collect();

    let retained = retained_copies(view, copies.iter().chain(&own));
    let mut missing = own.clone();
    missing.retain(|name, size| {
        // If the event log no longer states the size, the smaller file is the truncated one.
        let is_copied = copies.get(name).is_some_and(|copy| *copy >= *size && view.is_complete(name, *copy));
        retained.contains(name.as_str()) && view.is_complete(name, *size) && !is_copied
    });
    missing
}

/// Deletes the expired backups from the bucket and from `copies`.
async fn expire(
    cx: &TaskContext,
    consensus: &Consensus,
    bucket: &Bucket,
    local: &BackupView,
    copies: &mut BTreeMap<String, u64>,
) {
    let started = Instant::now();
    let mut outcome = Ok(());
    for name in expired(local, copies) {
        let Some(view) = local.confirm(cx, consensus).await else { return };
        if !expired(&view, copies).contains(&name) {
            continue;
        }

        tracing::info!(name, bucket = bucket.url(), "deleting an expired backup");
        match bucket.remove(&name).await {
            Ok(()) => copies.retain(|copy, _| *copy != name),
            Err(error) => {
                tracing::warn!(error, name, "failed to remove an expired backup from the bucket");
                outcome = Err(error);
            }
        }
        // Uploads must not wait for long. The next run continues with a new listing.
        if started.elapsed() > MAX_LISTING_INTERVAL {
            break;
        }
    }
    cx.local.failures.track(&Task::BUCKET_EXPIRY, outcome).ok();
}

/// The copies that the other copies make unnecessary, oldest first.
fn expired(view: &BackupView, copies: &BTreeMap<String, u64>) -> Vec<String> {
    if !view.is_scheduled() {
        return Vec::new();
    }

    // An incomplete copy of a retained backup is left for its node to replace.
    let retained = &retained_copies(view, copies.iter()) | &view.retained(&[]);
    let retention = view.retention();
    copies
        .keys()
        .filter(|name| retention.is_accounted_for(name) && !retained.contains(name.as_str()))
        .cloned()
        .collect()
}

/// The files that a bucket with these names and sizes retains. Only complete backups of this cluster count.
fn retained_copies<'a>(view: &BackupView, files: impl Iterator<Item = (&'a String, &'a u64)>) -> BTreeSet<&'a str> {
    let retention = view.retention();
    let usable = files.filter(|(name, size)| retention.is_accounted_for(name) && view.is_complete(name, **size));
    retention.retained(usable.map(|(name, _)| name.as_str()))
}

/// The uploaded files that this node should delete, oldest first.
///
/// Unless all must go, those stay that take less space than remains free after the reserve and the next backup.
fn surplus<'a>(cx: &TaskContext, view: &'a BackupView) -> Vec<&'a str> {
    let (observed, node, space) = (cx.backups.observed.lock().clone(), cx.local.name(), &cx.backups.space);
    let own = view.backups.iter().filter(|one| one.backup.node == node).map(|one| one.backup.file.as_str());
    let mut files: Vec<(&str, u64)> = own.filter_map(|name| Some((name, cx.backups.size(name)?))).collect();
    let needed = space.reserved().saturating_add(files.last().map_or(0, |(_, size)| 2 * size));
    files.retain(|(name, size)| observed.copy_size(name) == Some(*size));
    let removes_all = view.settings.backup_remove_uploaded == 1;
    let (mut free, mut used) = (space.free(), files.iter().map(|(_, size)| size).sum::<u64>());
    let must_go = |(_, size): &(&str, u64)| {
        let is_tight = free.saturating_sub(needed) < used;
        (free, used) = (free.saturating_add(*size), used - size);
        removes_all || is_tight
    };
    files.into_iter().take_while(must_go).map(|(name, _)| name).collect()
}
