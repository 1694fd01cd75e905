//! Detects that a copy of this cluster, or the cluster itself before a rollback, has continued the archive differently.
//!
//! Neither side can know which is the original. The one that finds a foreign head moves to a new timeline and leaves
//! the existing files alone. Both report the fork.

use std::sync::Arc;
use std::time::Duration;

use jettra_client::wire::{ClusterEvent, EventKind};

use super::idle::IdlePolling;
use super::schedule::{Destination, logged, tag, timeline};
use crate::backup::archive::{Archive, Head};
use crate::backup::file::moment;
use crate::backup::names::cluster_tag;
use crate::backup::repository::Repository;
use crate::backup::timeline::{Fork, ForkLog, Timeline};
use crate::cluster::local::task_table::Task;
use crate::cluster::local::timeouts;
use crate::cluster::routing::call::Call;
use crate::cluster::routing::consistency::Consistency;
use crate::cluster::status::alarms::{ARCHIVE_FORK, open_alarms};
use crate::cluster::status::events::{EVENT_TIMEOUT, recent_events};
use crate::cluster::tasks::context::TaskContext;
use crate::cluster::tasks::runner::{Due, PeriodicTask};
use crate::raft::Consensus;
use crate::state::{NEW_TIMELINE, NewEvent};

const INTERVAL: Duration = Duration::from_secs(10);
/// The longest pause between two listings of the forks while the cluster is idle.
const MAX_IDLE_PAUSE: Duration = Duration::from_secs(120);
/// How long the doctor reports a fork.
const REPORT_MS: u64 = 24 * 3_600_000;
/// The detail of the alarm that names this cluster's timeline.
const TIMELINE: &str = "timeline";

/// The history that the head of an archive belongs to.
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub(super) enum Origin {
    Own,
    Foreign,
    /// The head is beyond this node's revision, and the node may be lagging.
    Unknown,
}

/// Compares `head`, which has been read already, with this cluster's history.
pub(super) async fn origin(cx: &TaskContext, consensus: &Consensus, head: Head) -> Result<Origin, String> {
    // Only committed revisions are archived, so a node that has caught up has reached every head of its own.
    if consensus.state().applied().rev < head.rev && !catch_up(cx).await {
        return Ok(Origin::Unknown);
    }

    let state = consensus.state();
    let own = cx.blocking().spawn(move || state.fingerprint(head.rev)).await.map_err(|e| e.to_string())?;
    match own.map_err(|e| e.to_string())? {
        Some(own) if !own.contradicts(head.fingerprint) => Ok(Origin::Own),
        _ => Ok(Origin::Foreign),
    }
}

async fn catch_up(cx: &TaskContext) -> bool {
    let call = Call::internal(timeouts::catch_up(&cx.local.options().raft));
    cx.reads.ready_to_read(&call, Consistency::Linearizable, None).await.is_ok()
}

/// Whether this node may add and delete files of its timeline, which a copy of the cluster may have taken over.
pub(super) async fn may_write(
    cx: &TaskContext,
    consensus: &Consensus,
    repository: &Repository,
) -> Result<bool, String> {
    if !consensus.state().settings().is_backup_continuous() {
        return Ok(true);
    }
    let Some(head) = Archive::new(repository, &tag(consensus)).head().await? else { return Ok(true) };
    Ok(origin(cx, consensus, head).await? == Origin::Own)
}

/// Whether the cluster has moved to a timeline for which it has not created a full backup yet.
pub(super) fn needs_base(consensus: &Consensus, events: &[ClusterEvent]) -> bool {
    let current = timeline(consensus);
    current != Timeline::default()
        && consensus.state().settings().backup_every_ms > 0
        && events.iter().rev().find_map(logged).is_none_or(|last| last.timeline() != current)
}

/// Records `fork` in the repository, and then moves the cluster to its new timeline. It may be repeated.
pub(super) async fn branch(
    cx: &TaskContext,
    consensus: &Consensus,
    repository: &Repository,
    fork: Fork,
) -> Result<(), String> {
    // The previous leader may have done this already.
    catch_up(cx).await;
    if timeline(consensus) != fork.from {
        return Ok(());
    }

    // From here on, a restore asks for the timeline, even if this node does not get any further.
    let description =
        format!("{} at {} with the data in {}", cx.local.name(), cx.local.url(), cx.local.full_data_dir());
    ForkLog::new(repository, &cluster_tag(consensus.cluster())).record(fork, description).await?;

    tracing::warn!(from = %fork.from, to = %fork.to, "the archive has forked; continuing in a new timeline");
    cx.events.end_alarm(&recent_events(consensus).await, ARCHIVE_FORK, None, "the archive has forked again").await;
    let event = alarm(repository, fork, fork.to).with(NEW_TIMELINE, fork.to.0);
    let key = format!("fork-{}", fork.from.tag(consensus.cluster()));
    let written = cx.events.write(&Call::internal(EVENT_TIMEOUT), key, &event).await;
    written.map_err(|e| format!("{}; cannot start a new timeline: {}", describe(repository), e.message()))
}

/// The problem, for a message.
pub(super) fn describe(repository: &Repository) -> String {
    format!(
        "the archive in {repository} has forked, because a data directory of this cluster was copied or rolled back"
    )
}

fn alarm(repository: &Repository, fork: Fork, own: Timeline) -> NewEvent {
    let message = format!(
        "{}: timeline {} left timeline {} at {}; this cluster writes timeline {own}",
        describe(repository),
        fork.to,
        fork.from,
        moment(fork.time)
    );
    NewEvent::new(EventKind::Alarm, message).with("alarm", ARCHIVE_FORK).with(TIMELINE, own.to_string())
}

/// Keeps the alarm open while the repository records a recent fork, whichever side has detected it.
#[derive(Default)]
pub(in crate::cluster::tasks) struct ForkMonitor {
    destination: Destination,
    /// Whether continuous backup was off and no alarm was open at the last run.
    is_idle: bool,
    polling: IdlePolling,
}

impl PeriodicTask for ForkMonitor {
    const NAME: &'static str = "the fork monitor";
    const LEADER_ONLY: bool = true;

    fn due(&self) -> Due {
        Due::After(INTERVAL)
    }

    fn reset(&mut self) {
        self.is_idle = false;
    }

    async fn run(&mut self, cx: &TaskContext, consensus: &Arc<Consensus>) {
        let settings = consensus.state().settings();
        let is_on = settings.is_backup_continuous();
        if self.is_idle && !is_on && timeline(consensus) == Timeline::default() {
            return;
        }
        if is_on && !self.polling.is_due(consensus.state().applied().rev, MAX_IDLE_PAUSE) {
            return;
        }

        let events = recent_events(consensus).await;
        self.is_idle = !is_on && open_alarm(&events).is_none();
        self.destination.follow(&settings);
        if !is_on {
            cx.events.end_alarm(&events, ARCHIVE_FORK, None, "continuous backup was turned off").await;
        } else if let Err(error) =
            cx.local.failures.track(&Task::FORK_CHECK, self.update_alarm(cx, consensus, &events).await)
        {
            // An unreachable repository has its own alarm.
            tracing::debug!(error, "failed to list the forks of the archive");
            self.polling.wake();
        }
    }
}

impl ForkMonitor {
    async fn update_alarm(
        &mut self,
        cx: &TaskContext,
        consensus: &Consensus,
        events: &[ClusterEvent],
    ) -> Result<(), String> {
        let repository = self.destination.open(cx)?;
        let newest = ForkLog::new(&repository, &cluster_tag(consensus.cluster())).list().await?.pop();
        let Some(fork) = newest.filter(|fork| fork.time.abs_diff(cx.clock.time_ms()) < REPORT_MS) else {
            cx.events.end_alarm(events, ARCHIVE_FORK, None, "the fork is a day old, or a timeline was removed").await;
            return Ok(());
        };

        let current = alarm(&repository, fork, timeline(consensus));
        if open_alarm(events).is_none_or(|open| open.details.get(TIMELINE) != current.details.get(TIMELINE)) {
            cx.events.end_alarm(events, ARCHIVE_FORK, None, "the cluster has changed its timeline").await;
            cx.events.record(current).await;
        }
        Ok(())
    }
}

fn open_alarm(events: &[ClusterEvent]) -> Option<ClusterEvent> {
    open_alarms(events).remove(&(ARCHIVE_FORK.to_owned(), None, None))
}
