//! Copies scheduled backups to the bucket that the setting `backupTo` names.
//!
//! Each node lists the bucket regularly, uploads those of its newest `backupKeep` backups that are missing there, and removes
//! older copies. It deletes uploaded files if it needs their space or is told to. A failure raises an alarm for the node.

use std::collections::BTreeMap;
use std::sync::Arc;
use std::time::{Duration, Instant};

use jettra_client::wire::ClusterEvent;

use super::archive_audit::Audit;
use super::context::TaskContext;
use super::runner::{Due, PeriodicTask};
use super::schedule::{Destination, Logged, keep, latest, logged, own_files, what};
use crate::backup::bucket::Bucket;
use crate::backup::names::cluster_tag;
use crate::backup::recovery::full_backups;
use crate::backup::repository::Repository;
use crate::backup::retention::History;
use crate::cluster::status::alarms::BACKUP_NOT_COPIED;
use crate::cluster::status::events::recent_events;
use crate::raft::{Consensus, ServerState};

const INTERVAL: Duration = Duration::from_secs(1);
/// The interval between listings doubles from [`INTERVAL`] to this after each new backup.
const MAX_LISTING_INTERVAL: Duration = Duration::from_secs(20);

#[derive(Default)]
pub(super) struct Copies {
    destination: Destination,
    audit: Audit,
    /// The newest logged backup at the last run.
    newest: Option<String>,
    next_listing: Option<Instant>,
    listing_interval: Duration,
}

impl PeriodicTask for Copies {
    const NAME: &'static str = "the backup upload task";

    fn due(&self) -> Due {
        Due::After(INTERVAL)
    }

    async fn run(&mut self, cx: &TaskContext, consensus: &Arc<Consensus>) {
        let settings = consensus.state().settings();
        if self.destination.follow(&settings) {
            *self = Copies { destination: std::mem::take(&mut self.destination), ..Copies::default() };
            cx.backups.observed.lock().copies = None;
        }
        let is_on = !settings.backup_to.is_empty() || settings.is_backup_continuous();
        let is_due = self.next_listing.is_none_or(|next| next <= Instant::now());
        if !is_on && !is_due {
            return;
        }
        let events = recent_events(consensus).await;
        let made: Vec<Logged> = events.iter().filter_map(logged).collect();
        let newest = made.last().map(|last| last.backup.file.clone());
        if self.newest != newest {
            (self.newest, self.listing_interval) = (newest, Duration::ZERO);
        } else if !is_due && surplus(cx, consensus, &made).is_empty() {
            return;
        }
        let (result, ended) = match is_on {
            true => {
                (self.synchronize(cx, consensus, &events, &made).await, "backups are being copied to the bucket again")
            }
            false => (Ok(()), "copying backups to a bucket was disabled"),
        };
        self.listing_interval = (self.listing_interval * 2).clamp(INTERVAL, MAX_LISTING_INTERVAL);
        self.next_listing = Some(Instant::now() + self.listing_interval);
        let name = cx.local.name();
        match result {
            Ok(()) => cx.events.end_alarm(&events, BACKUP_NOT_COPIED, Some(&name), ended).await,
            Err(why) => {
                let message = format!("{name} could not copy its backups: {why}");
                cx.events.raise_alarm(&events, BACKUP_NOT_COPIED, Some(&name), &message).await;
            }
        }
    }
}

impl Copies {
    async fn synchronize(
        &mut self,
        cx: &TaskContext,
        consensus: &Consensus,
        events: &[ClusterEvent],
        made: &[Logged],
    ) -> Result<(), String> {
        let repository = self.destination.open(cx)?;
        let mut files = full_backups(&repository, &cluster_tag(consensus.cluster())).await?;
        if let Repository::Bucket(bucket) = &repository {
            let copied = copy(cx, consensus, bucket, made, &mut files).await;
            cx.backups.observed.lock().copies = Some(files.clone());
            for name in surplus(cx, consensus, made) {
                cx.backups.remove(name);
            }
            copied?;
        }
        if consensus.state().settings().is_backup_continuous() && consensus.standing().0 == ServerState::Leader {
            files.retain(|name, size| is_complete(made, name, *size));
            self.audit.run(cx, consensus, &repository, &files, events).await?;
        }
        Ok(())
    }
}

/// Whether a file has the size that the event log states, if it states one.
fn is_complete(made: &[Logged], name: &str, size: u64) -> bool {
    made.iter().rfind(|one| one.backup.file == name).is_none_or(|one| one.has_size(Some(size)))
}

/// Uploads the retained backups that `copies` lacks, then removes the expired ones, and updates `copies`.
async fn copy(
    cx: &TaskContext,
    consensus: &Consensus,
    bucket: &Bucket,
    made: &[Logged],
    copies: &mut BTreeMap<String, u64>,
) -> Result<(), String> {
    let sizes = own_files(cx, &what(consensus)).into_iter().filter_map(|name| Some((cx.backups.size(&name)?, name)));
    let own: Vec<(u64, String)> = sizes.filter(|(size, name)| is_complete(made, name, *size)).collect();
    let (listed, now) = (copies.clone(), latest(cx));
    let history = History::new(made.iter().map(|one| one.backup.file.as_str()), &now);
    let intact = listed.iter().filter(|(name, size)| is_complete(made, name, **size)).map(|(name, _)| name);
    let names: Vec<&str> = intact.chain(own.iter().map(|(_, name)| name)).map(String::as_str).collect();
    let keep = keep(&consensus.state().settings());
    let retained = history.retained(names, keep);
    for (size, name) in own.iter().rev() {
        if retained.contains(name.as_str()) && listed.get(name) != Some(size) {
            bucket.upload(&cx.backups.path(name).map_err(|e| e.to_string())?).await?;
            copies.insert(name.clone(), *size);
        }
    }
    // A follower that lags may not know yet that `backupKeep` was raised.
    if *copies == listed && consensus.standing().0 != ServerState::Leader {
        return Ok(());
    }
    // An incomplete copy of a recent backup is left for its node to replace.
    let recent = &made[made.len().saturating_sub(keep)..];
    for name in listed.keys() {
        if !retained.contains(name.as_str()) && recent.iter().all(|one| one.backup.file != *name) {
            match bucket.remove(name).await {
                Ok(()) => copies.retain(|copy, _| copy != name),
                Err(error) => tracing::warn!(error, name, "failed to remove an expired backup from the bucket"),
            }
        }
    }
    Ok(())
}

/// The uploaded files that this node should delete, oldest first.
///
/// Unless all must go, those stay that take less space than remains free after the reserve and the next backup.
fn surplus<'a>(cx: &TaskContext, consensus: &Consensus, made: &'a [Logged]) -> Vec<&'a str> {
    let (observed, node, space) = (cx.backups.observed.lock().clone(), cx.local.name(), &cx.backups.space);
    let own = made.iter().filter(|one| one.backup.node == node).map(|one| one.backup.file.as_str());
    let mut files: Vec<(&str, u64)> = own.filter_map(|name| Some((name, cx.backups.size(name)?))).collect();
    let needed = space.reserved().saturating_add(files.last().map_or(0, |(_, size)| 2 * size));
    files.retain(|(name, size)| observed.copy_size(name) == Some(*size));
    let removes_all = consensus.state().settings().backup_remove_uploaded == 1;
    let (mut free, mut used) = (space.free(), files.iter().map(|(_, size)| size).sum::<u64>());
    let must_go = |(_, size): &(&str, u64)| {
        let is_tight = free.saturating_sub(needed) < used;
        (free, used) = (free.saturating_add(*size), used - size);
        removes_all || is_tight
    };
    files.into_iter().take_while(must_go).map(|(name, _)| name).collect()
}
