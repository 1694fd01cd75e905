//! Copies of the backups that are made by themselves, in the bucket that the setting `backupTo` names.
//!
//! Each node sends those of its own that are among the newest `backupKeep` and not there yet, and removes older ones. Where that
//! fails it is an alarm of the node, and tried again after [`RETRY`].

use std::collections::BTreeSet;
use std::sync::Arc;
use std::time::{Duration, Instant};

use jettra_client::wire::EventKind;

use super::backups::{RETRY, keep, latest, logged, own_files, what};
use super::{Cluster, Due, Duty};
use crate::backup::bucket::Bucket;
use crate::backup::retention::History;
use crate::cluster::journal::open_alarms;
use crate::raft::Consensus;
use crate::state::NewEvent;

/// The name of the alarm.
pub(in crate::cluster) const ALARM: &str = "backup_not_copied";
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

impl Duty for Copies {
    const NAME: &'static str = "what copies backups";

    fn due(&self) -> Due {
        Due::After(self.pause)
    }

    async fn look(&mut self, node: &Arc<Cluster>, consensus: &Arc<Consensus>) {
        let settings = consensus.state().settings();
        let every = Duration::from_millis(settings.backup_every_ms);
        self.pause = if every.is_zero() { LOOK } else { SOON.max(every / 10).min(LOOK) };
        if self.to != settings.backup_to {
            *self = Copies { to: settings.backup_to.clone(), pause: self.pause, ..Copies::default() };
        }
        if self.to.is_empty() {
            self.pause = LOOK;
            return end_alarm(node, consensus, "backups are copied nowhere").await;
        }
        let what = what(consensus);
        let own = own_files(node, &what);
        let has_all = own.iter().all(|name| self.known.contains(name));
        let again = if every.is_zero() { RETRY } else { RETRY.min(every) };
        if has_all || self.failed.is_some_and(|failed| failed.elapsed() < again) {
            return;
        }
        match copy(node, consensus, &self.to, own, keep(&settings)).await {
            Ok(known) => {
                (self.known, self.failed) = (known, None);
                end_alarm(node, consensus, "backups are copied again").await;
            }
            Err(why) => {
                self.failed = Some(Instant::now());
                let name = node.name();
                tracing::warn!(error = why, "backups cannot be copied");
                if !is_alarmed(node, consensus).await {
                    let event = NewEvent::new(EventKind::Alarm, format!("{name} could not copy its backups: {why}"));
                    node.note_event(event.node(name).with("alarm", ALARM)).await;
                }
            }
        }
    }
}

async fn is_alarmed(node: &Arc<Cluster>, consensus: &Arc<Consensus>) -> bool {
    let (name, events) = (node.name(), node.recent_events(consensus).await);
    open_alarms(&events).keys().any(|(alarm, node, _)| alarm == ALARM && node.as_deref() == Some(&name))
}

async fn end_alarm(node: &Arc<Cluster>, consensus: &Arc<Consensus>, why: &str) {
    if is_alarmed(node, consensus).await {
        node.note_event(NewEvent::new(EventKind::AlarmOver, why).node(node.name()).with("alarm", ALARM)).await;
    }
}

/// Sends those of `own` that belong to the newest `keep` and are not there, and removes what does not belong to them. Gives all
/// names that need no second look.
async fn copy(
    node: &Cluster,
    consensus: &Consensus,
    to: &str,
    own: Vec<String>,
    keep: usize,
) -> Result<BTreeSet<String>, String> {
    let bucket = Bucket::open(to)?;
    let there: BTreeSet<String> = bucket.names(&format!("{}_", what(consensus))).await?.into_iter().collect();
    let (made, now): (Vec<_>, _) =
        (node.recent_events(consensus).await.iter().filter_map(logged).collect(), latest(node));
    let history = History::new(made.iter().map(|one| one.backup.file.as_str()), &now);
    let retained = history.retained(there.iter().chain(&own).map(String::as_str), keep);
    for name in retained.iter().filter(|name| !there.contains(**name)) {
        bucket.keep(&node.backups.path(name).map_err(|e| e.to_string())?).await?;
    }
    for name in there.iter().filter(|name| !retained.contains(name.as_str())) {
        if let Err(why) = bucket.remove(name).await {
            // All that is to be there is there.
            tracing::warn!(error = why, name, "an old copy of a backup cannot be removed");
        }
    }
    // A pending file displaces an older copy only once it is logged.
    Ok(own.iter().filter(|name| !history.is_pending(name)).cloned().collect())
}
