//! The settings and events from which a node decides what to upload and what to delete.

use std::collections::BTreeSet;
use std::sync::Arc;

use jettra_client::wire::ClusterEvent;

use super::missing_backups;
use super::schedule::{CATCH_UP, Logged, keep, logged, timeline};
use crate::backup::retention::{Policy, Retention};
use crate::backup::timeline::Timeline;
use crate::cluster::local::timeouts;
use crate::cluster::routing::call::Call;
use crate::cluster::routing::consistency::Consistency;
use crate::cluster::status::events::recent_events;
use crate::cluster::status::schedule_changes::{Reduction, reductions};
use crate::cluster::tasks::context::TaskContext;
use crate::raft::Consensus;
use crate::state::Settings;

pub(super) struct BackupView {
    pub settings: Arc<Settings>,
    pub events: Vec<ClusterEvent>,
    /// The scheduled backups of the current timeline in `events`, oldest first.
    pub backups: Vec<Logged>,
    timeline: Timeline,
    now_ms: u64,
}

impl BackupView {
    /// The view of this node, which may be stale. It can suggest work, but must not justify a deletion.
    pub async fn local(cx: &TaskContext, consensus: &Consensus) -> BackupView {
        let settings = consensus.state().settings();
        let events = recent_events(consensus).await;
        let timeline = timeline(consensus);
        let backups = events.iter().filter_map(logged).filter(|one| one.timeline() == timeline).collect();
        BackupView { settings, events, backups, timeline, now_ms: cx.clock.time_ms() }
    }

    /// A new view, if a majority confirms that it is current, this node is a member, and the destination is unchanged.
    pub async fn confirm(&self, cx: &TaskContext, consensus: &Consensus) -> Option<BackupView> {
        let call = Call::internal(timeouts::catch_up(&cx.local.options().raft).max(CATCH_UP));
        cx.reads.ready_to_read(&call, Consistency::Linearizable, None).await.ok()?;

        let view = BackupView::local(cx, consensus).await;
        let is_member =
            consensus.raft_status().member(consensus.id()).is_some() && cx.local.peers.removed_at().is_none();
        // The event log is empty only if it cannot be read.
        let is_consistent = !view.events.is_empty() && view.settings == consensus.state().settings();
        let is_same_place = view.settings.backup_to == self.settings.backup_to && view.timeline == self.timeline;

        (is_member && is_consistent && is_same_place).then_some(view)
    }

    /// Whether backups are scheduled. Otherwise nothing expires.
    pub fn is_scheduled(&self) -> bool {
        self.settings.backup_every_ms > 0
    }

    pub fn find(&self, name: &str) -> Option<&Logged> {
        self.backups.iter().rfind(|one| one.backup.file == name)
    }

    /// Whether a file has the size that the event log states, if it states one.
    pub fn is_complete(&self, name: &str, size: u64) -> bool {
        self.find(name).is_none_or(|one| one.has_size(Some(size)))
    }

    pub fn retention(&self) -> Retention<'_> {
        let mut policy = Policy { keep: keep(&self.settings), every_ms: self.settings.backup_every_ms };
        for reduction in reductions(&self.events, self.now_ms).into_keys() {
            if let Reduction::KeepReset { former } = reduction {
                policy.keep = policy.keep.max(former as usize);
            }
        }

        let log_start_ms = self.events.first().map_or(0, |event| event.time);
        Retention::new(policy, self.names().collect(), log_start_ms, self.now_ms)
    }

    /// The retained backups of the cluster, given this node's files. A backup that was reported missing does not count.
    pub fn retained<'a>(&'a self, own: &'a [String]) -> BTreeSet<&'a str> {
        let missing = missing_backups::reported(&self.events, None);
        let existing = self.names().filter(|name| !missing.contains(name));
        self.retention().retained(existing.chain(own.iter().map(String::as_str)))
    }

    fn names(&self) -> impl Iterator<Item = &str> {
        self.backups.iter().map(|one| one.backup.file.as_str())
    }
}
