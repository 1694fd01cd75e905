//! Exports the ages of backups, and raises the alarm for an unreachable archive. It never waits for a bucket or a backup.

use std::sync::Arc;
use std::time::Duration;

use tokio::time::Instant;

use super::schedule::logged;
use crate::cluster::status::alarms::{ARCHIVE_FAILED, ARCHIVE_GAP, BACKUP_UNREADABLE};
use crate::cluster::status::events::recent_events;
use crate::cluster::status::schedule_changes::reductions;
use crate::cluster::tasks::context::TaskContext;
use crate::cluster::tasks::runner::{Due, PeriodicTask};
use crate::raft::{Consensus, ServerState};

const INTERVAL: Duration = Duration::from_secs(1);
/// The interval while no backups are scheduled.
const IDLE_INTERVAL: Duration = Duration::from_secs(30);

#[derive(Default)]
pub(in crate::cluster::tasks) struct BackupHealth {
    /// The last run, if no backups were scheduled then.
    idle_run: Option<Instant>,
    backup: Age,
    copy: Age,
    archive: Age,
}

/// The time from which an age counts until the first backup exists.
#[derive(Default)]
struct Age(Option<u64>);

impl Age {
    fn seconds(&mut self, is_configured: bool, last_ms: Option<u64>, now_ms: u64) -> f64 {
        self.0 = is_configured.then(|| self.0.unwrap_or(now_ms));
        self.0.map_or(0.0, |configured| now_ms.saturating_sub(last_ms.unwrap_or(configured)) as f64 / 1e3)
    }
}

impl PeriodicTask for BackupHealth {
    const NAME: &'static str = "the backup monitor";

    fn due(&self) -> Due {
        Due::Every(INTERVAL)
    }

    async fn run(&mut self, cx: &TaskContext, consensus: &Arc<Consensus>) {
        let settings = consensus.state().settings();
        let (is_scheduled, is_continuous) = (settings.backup_every_ms > 0, settings.is_backup_continuous());
        if !is_scheduled && self.idle_run.is_some_and(|run| run.elapsed() < IDLE_INTERVAL) {
            return;
        }
        let events = recent_events(consensus).await;
        let (observed, now_ms) = (cx.backups.observed.lock().clone(), cx.clock.time_ms());
        let made: Vec<_> = events.iter().rev().filter_map(logged).collect();
        let copied = made.iter().find(|one| one.has_size(observed.copy_size(&one.backup.file)));
        let [last, copied] = [made.first(), copied].map(|one| one.map(|one| one.backup.time));
        let is_copied = is_scheduled && !settings.backup_to.is_empty();
        let archived = observed.archived.map(|head| head.time);
        metrics::gauge!("jettra_backup_interval_seconds").set(settings.backup_every_ms as f64 / 1e3);
        metrics::gauge!("jettra_backup_age_seconds").set(self.backup.seconds(is_scheduled, last, now_ms));
        metrics::gauge!("jettra_backup_copy_age_seconds").set(self.copy.seconds(is_copied, copied, now_ms));
        metrics::gauge!("jettra_backup_archive_age_seconds").set(self.archive.seconds(is_continuous, archived, now_ms));
        metrics::gauge!("jettra_backup_backlog_bytes").set(observed.backlog_bytes as f64);

        let reductions = reductions(&events, now_ms);
        metrics::gauge!("jettra_backup_turned_off").set(reductions.len() as f64);
        self.idle_run = (!is_scheduled && reductions.is_empty()).then(Instant::now);

        let name = cx.local.name();
        let ended = if is_continuous { "the archive is reachable again" } else { "continuous backup was turned off" };
        match observed.archive_problem(Instant::now()).filter(|_| is_continuous) {
            Some(why) => {
                let message = format!("{name} cannot use the archive of the continuous backup: {why}");
                cx.events.raise_alarm(&events, ARCHIVE_FAILED, Some(&name), &message).await;
            }
            None if (archived.is_some() && observed.archive_failure.is_none()) || !is_continuous => {
                cx.events.end_alarm(&events, ARCHIVE_FAILED, Some(&name), ended).await;
            }
            _ => {}
        }
        if !is_continuous && consensus.standing().0 == ServerState::Leader {
            cx.events.end_alarm(&events, ARCHIVE_GAP, None, ended).await;
            cx.events.end_alarm(&events, BACKUP_UNREADABLE, None, ended).await;
        }
    }
}
