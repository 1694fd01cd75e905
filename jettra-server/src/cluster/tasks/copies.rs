//! Copies scheduled backups to the bucket that the setting `backupTo` names.
//!
//! Each node uploads its own backups that are among the newest `backupKeep`, and removes older copies. A failure raises an alarm for
//! the node and is retried after [`RETRY`].

use std::collections::BTreeSet;
use std::sync::Arc;
use std::time::{Duration, Instant};

use jettra_client::wire::EventKind;

use super::context::TaskContext;
use super::runner::{Due, PeriodicTask};
use super::schedule::{RETRY, keep, latest, logged, own_files, what};
use crate::backup::bucket::Bucket;
use crate::backup::retention::History;
use crate::cluster::status::alarms::{BACKUP_NOT_COPIED, open_alarms};
use crate::cluster::status::events::recent_events;
use crate::raft::Consensus;
use crate::state::NewEvent;

/// Between two looks where backups are made often.
const SOON: Duration = Duration::from_secs(2);
/// Between two looks, at most.
const LOOK: Duration = Duration::from_secs(30);

/// Sends backups to a bucket.
#[derive(Default)]
pub(super) struct Copies {
    /// The bucket.
    to: String,
    /// What is there, or was and is not kept any more.
    known: BTreeSet<String>,
    failed: Option<Instant>,
    pause: Duration,
}

impl PeriodicTask for Copies {
    const NAME: &'static str = "the backup upload task";

    fn due(&self) -> Due {
        Due::After(self.pause)
    }

    async fn run(&mut self, cx: &TaskContext, consensus: &Arc<Consensus>) {
        let settings = consensus.state().settings();
        let every = Duration::from_millis(settings.backup_every_ms);
        self.pause = if every.is_zero() { LOOK } else { SOON.max(every / 10).min(LOOK) };
        if self.to != settings.backup_to {
            *self = Copies { to: settings.backup_to.clone(), pause: self.pause, ..Copies::default() };
        }
        if self.to.is_empty() {
            self.pause = LOOK;
            return end_alarm(cx, consensus, "copying backups to a bucket was disabled").await;
        }
        let what = what(consensus);
        let own = own_files(cx, &what);
        let has_all = own.iter().all(|name| self.known.contains(name));
        let again = if every.is_zero() { RETRY } else { RETRY.min(every) };
        if has_all || self.failed.is_some_and(|failed| failed.elapsed() < again) {
            return;
        }
        match copy(cx, consensus, &self.to, own, keep(&settings)).await {
            Ok(known) => {
                (self.known, self.failed) = (known, None);
                end_alarm(cx, consensus, "backups are being copied to the bucket again").await;
            }
            Err(why) => {
                self.failed = Some(Instant::now());
                let name = cx.local.name();
                tracing::warn!(error = why, "failed to copy backups to the bucket");
                if !is_alarmed(cx, consensus).await {
                    let event = NewEvent::new(EventKind::Alarm, format!("{name} could not copy its backups: {why}"));
                    cx.events.record(event.node(name).with("alarm", BACKUP_NOT_COPIED)).await;
                }
            }
        }
    }
}

async fn is_alarmed(cx: &TaskContext, consensus: &Arc<Consensus>) -> bool {
    let (name, events) = (cx.local.name(), recent_events(consensus).await);
    open_alarms(&events).keys().any(|(alarm, node, _)| alarm == BACKUP_NOT_COPIED && node.as_deref() == Some(&name))
}

async fn end_alarm(cx: &TaskContext, consensus: &Arc<Consensus>, why: &str) {
    if is_alarmed(cx, consensus).await {
        cx.events
            .record(NewEvent::new(EventKind::AlarmOver, why).node(cx.local.name()).with("alarm", BACKUP_NOT_COPIED))
            .await;
    }
}

/// Sends those of `own` that belong to the newest `keep` and are not there, and removes what does not belong to them. Gives all
/// names that need no second look.
async fn copy(
    cx: &TaskContext,
    consensus: &Consensus,
    to: &str,
    own: Vec<String>,
    keep: usize,
) -> Result<BTreeSet<String>, String> {
    let bucket = Bucket::open(to)?;
    let there: BTreeSet<String> = bucket.names(&format!("{}_", what(consensus))).await?.into_iter().collect();
    let (made, now): (Vec<_>, _) = (recent_events(consensus).await.iter().filter_map(logged).collect(), latest(cx));
    let history = History::new(made.iter().map(|one| one.backup.file.as_str()), &now);
    let retained = history.retained(there.iter().chain(&own).map(String::as_str), keep);
    for name in retained.iter().filter(|name| !there.contains(**name)) {
        bucket.keep(&cx.backups.path(name).map_err(|e| e.to_string())?).await?;
    }
    for name in there.iter().filter(|name| !retained.contains(name.as_str())) {
        if let Err(why) = bucket.remove(name).await {
            // All that is to be there is there.
            tracing::warn!(error = why, name, "failed to remove an expired backup from the bucket");
        }
    }
    // A pending file displaces an older copy only once it is logged.
    Ok(own.iter().filter(|name| !history.is_pending(name)).cloned().collect())
}
