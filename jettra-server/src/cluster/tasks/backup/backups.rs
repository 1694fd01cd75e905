//! Creates scheduled backups of all databases, as the settings `backupEveryMs` and `backupKeep` specify.
//!
//! One node creates each backup: a read replica, else a follower, else the leader. The event log records it for the node that creates
//! the next. A failure raises an alarm until a backup succeeds, and is retried after [`RETRY`] at the latest.

use std::sync::Arc;
use std::time::Duration;

use jettra_client::wire::EventKind;
use tokio::time::Instant;

use super::backup_view::BackupView;
use super::forks;
use super::missing_backups;
use super::schedule::{BEGUN, CATCH_UP, RETRY, REVISION, is_needed, maker, own_files, what};
use crate::backup::repository::Repository;
use crate::cluster::local::task_table::Task;
use crate::cluster::routing::call::Call;
use crate::cluster::routing::consistency::Consistency;
use crate::cluster::status::alarms::BACKUP_FAILED;
use crate::cluster::status::events::recent_events;
use crate::cluster::status::view::observe;
use crate::cluster::tasks::context::TaskContext;
use crate::cluster::tasks::runner::{Due, PeriodicTask};
use crate::error::Result;
use crate::raft::Consensus;
use crate::state::NewEvent;
use crate::sys::plural::count_of;

/// The interval between two checks, which is also how soon a missing backup is noticed.
const INTERVAL: Duration = Duration::from_secs(2);

/// Creates scheduled backups when they are due, and deletes those beyond the retention limit.
#[derive(Default)]
pub(in crate::cluster::tasks) struct Backups {
    /// When a backup last failed on this node.
    failed: Option<Instant>,
}

impl PeriodicTask for Backups {
    const NAME: &'static str = "the backup task";

    fn due(&self) -> Due {
        Due::Every(INTERVAL)
    }

    async fn run(&mut self, cx: &TaskContext, consensus: &Arc<Consensus>) {
        let local = BackupView::local(cx, consensus).await;
        tidy(cx, consensus, &local).await;

        let BackupView { settings, events, .. } = local;
        let every = Duration::from_millis(settings.backup_every_ms);
        let (_, _, view) = observe(&cx.local, consensus);
        let is_maker = maker(&view) == Some(consensus.id());
        missing_backups::check(cx, consensus, &events).await;
        if every.is_zero() || !is_maker {
            cx.local.failures.clear(&Task::BACKUP);
        }
        if every.is_zero() {
            self.failed = None;
            if is_maker {
                cx.events.end_alarm(&events, BACKUP_FAILED, None, "scheduled backups were disabled").await;
            }
            return;
        }

        let is_due = is_needed(&settings, &events, cx.clock.time_ms()) || forks::needs_base(consensus, &events);
        let may_try = self.failed.is_none_or(|failed| failed.elapsed() >= RETRY.min(every));
        if !is_due || !may_try || !is_maker || !may_write(cx, consensus).await {
            return;
        }
        match cx.local.failures.track(&Task::BACKUP, make(cx, consensus).await) {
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
    // Check again after catching up: another node may have created the backup while this one was behind.
    let (events, now_ms) = (recent_events(consensus).await, cx.clock.time_ms());
    if !is_needed(&consensus.state().settings(), &events, now_ms) && !forks::needs_base(consensus, &events) {
        return Ok(());
    }
    consensus.state().check_source(consensus.id())?;
    let what = what(consensus);
    let made = cx.backups.write(consensus.state(), consensus.cluster().to_owned(), None, &what, now_ms).await?;
    let name = cx.local.name();
    let message = format!("{name} created the backup {} of {}", made.file, count_of(made.documents, "document"));
    let event = NewEvent::new(EventKind::Backup, message).node(name).with("file", made.file).with(BEGUN, now_ms);
    cx.events.record(event.with("bytes", made.bytes).with("documents", made.documents).with(REVISION, made.rev)).await;
    Ok(())
}

/// [`forks::may_write`] for `BackupDir`, if that is the destination. An unreadable archive must not prevent backups.
async fn may_write(cx: &TaskContext, consensus: &Consensus) -> bool {
    if !consensus.state().settings().backup_to.is_empty() {
        return true;
    }
    let directory = Repository::Directory(cx.backups.space.backup_dir.clone());
    forks::may_write(cx, consensus, &directory).await.unwrap_or(true)
}

/// Deletes this node's expired files.
async fn tidy(cx: &TaskContext, consensus: &Consensus, local: &BackupView) {
    if expired(cx, consensus, local).is_empty() {
        cx.local.failures.clear(&Task::BACKUP_EXPIRY);
    } else if may_write(cx, consensus).await
        && let Some(view) = local.confirm(cx, consensus).await
    {
        for name in expired(cx, consensus, &view) {
            tracing::info!(name, "deleting an expired backup");
            if let Err(error) = cx.backups.remove(&name).await {
                cx.local.failures.fail(&Task::BACKUP_EXPIRY, &error);
            }
        }
    }
}

fn expired(cx: &TaskContext, consensus: &Consensus, view: &BackupView) -> Vec<String> {
    if !view.is_scheduled() {
        return Vec::new();
    }

    // A truncated file does not displace an intact one, but stays for as long as it would if it were intact.
    let own = own_files(cx, &what(consensus));
    let mut complete = own.clone();
    complete.retain(|name| cx.backups.size(name).is_some_and(|size| view.is_complete(name, size)));

    let retained = &view.retained(&own) | &view.retained(&complete);
    own.iter().filter(|name| !retained.contains(name.as_str())).cloned().collect()
}
