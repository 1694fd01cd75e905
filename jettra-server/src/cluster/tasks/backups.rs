//! Creates scheduled backups of all databases, as the settings `backupEveryMs` and `backupKeep` specify.
//!
//! One node creates each backup: a read replica, else a follower, else the leader. The event log records it for the node that creates
//! the next. A failure raises an alarm until a backup succeeds, and is retried after [`RETRY`] at the latest.

use std::sync::Arc;
use std::time::{Duration, Instant};

use jettra_client::wire::{ClusterEvent, EventKind, LastBackup};

use super::context::TaskContext;
use super::missing_backups;
use super::runner::{Due, PeriodicTask};
use super::schedule::{BEGUN, RETRY, REVISION, is_needed, keep, latest, logged, maker, own_files, what};
use crate::backup::retention::History;
use crate::cluster::routing::call::Call;
use crate::cluster::routing::consistency::Consistency;
use crate::cluster::status::alarms::BACKUP_FAILED;
use crate::cluster::status::events::recent_events;
use crate::cluster::status::view::observe;
use crate::error::Result;
use crate::raft::Consensus;
use crate::state::NewEvent;
use crate::sys::plural::count_of;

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

impl PeriodicTask for Backups {
    const NAME: &'static str = "the backup task";

    fn due(&self) -> Due {
        Due::Every(INTERVAL)
    }

    async fn run(&mut self, cx: &TaskContext, consensus: &Arc<Consensus>) {
        let settings = consensus.state().settings();
        let every = Duration::from_millis(settings.backup_every_ms);
        let events = recent_events(consensus).await;
        let (_, _, view) = observe(&cx.local, consensus);
        let is_maker = maker(&view) == Some(consensus.id());
        missing_backups::check(cx, consensus, &events).await;
        if every.is_zero() {
            self.failed = None;
            if is_maker {
                cx.events.end_alarm(&events, BACKUP_FAILED, None, "scheduled backups were disabled").await;
            }
            return;
        }
        let made: Vec<LastBackup> = events.iter().filter_map(logged).map(|one| one.backup).collect();
        tidy(cx, &what(consensus), &made, &events, keep(&settings));
        let is_due = is_needed(&settings, &events, cx.clock.time_ms());
        let may_try = self.failed.is_none_or(|failed| failed.elapsed() >= RETRY.min(every));
        if !is_due || !may_try || !is_maker {
            return;
        }
        match make(cx, consensus).await {
            Ok(()) => {
                self.failed = None;
                cx.events.end_alarm(&events, BACKUP_FAILED, None, "scheduled backups are succeeding again").await;
            }
            Err(e) => {
                self.failed = Some(Instant::now());
                let name = cx.local.name();
                let message = format!("{name} failed to create a scheduled backup: {}", e.message());
                tracing::warn!(error = %e, "failed to create a scheduled backup");
                cx.events.raise_alarm(&events, BACKUP_FAILED, None, &message).await;
            }
        }
    }
}

async fn make(cx: &TaskContext, consensus: &Arc<Consensus>) -> Result<()> {
    cx.reads.ready_to_read(&Call::internal(CATCH_UP), Consistency::Linearizable, None).await?;
    // One that was away has seen only now what was made meanwhile.
    let (events, now_ms) = (recent_events(consensus).await, cx.clock.time_ms());
    if !is_needed(&consensus.state().settings(), &events, now_ms) {
        return Ok(());
    }
    let what = what(consensus);
    let made = cx.backups.write(consensus.state(), consensus.cluster().to_owned(), None, &what, now_ms).await?;
    let name = cx.local.name();
    let message = format!("{name} created the backup {} of {}", made.file, count_of(made.documents, "document"));
    let event = NewEvent::new(EventKind::Backup, message).node(name).with("file", made.file).with(BEGUN, now_ms);
    cx.events.record(event.with("bytes", made.bytes).with("documents", made.documents).with(REVISION, made.rev)).await;
    Ok(())
}

/// Removes this node's files that are not among the newest `keep` of the cluster. A backup that is gone does not count.
fn tidy(cx: &TaskContext, what: &str, made: &[LastBackup], events: &[ClusterEvent], keep: usize) {
    let (own, now, missing) = (own_files(cx, what), latest(cx), missing_backups::reported(events, None));
    let made = made.iter().map(|backup| backup.file.as_str());
    let existing = made.clone().filter(|file| !missing.contains(file)).chain(own.iter().map(String::as_str));
    let retained = History::new(made, &now).retained(existing, keep);
    for name in own.iter().filter(|name| !retained.contains(name.as_str())) {
        cx.backups.remove(name);
    }
}
