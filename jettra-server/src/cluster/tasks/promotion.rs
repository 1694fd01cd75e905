//! Promotes learners to voters once they have caught up. Read replicas remain learners.
//!
//! This leader task also finishes the changes that an earlier leader left incomplete: joint configurations, demotions,
//! registrations and moves to another URL.

use std::collections::BTreeMap;
use std::sync::Arc;
use std::time::Duration;

use tokio::time::Instant;

use super::context::TaskContext;
use super::runner::{Due, PeriodicTask};
use crate::cluster::local::task_table::Task;
use crate::cluster::membership::assess::{assess, is_ready};
use crate::cluster::membership::changes::finish_joint_change;
use crate::cluster::membership::leadership::transfer_leadership;
use crate::cluster::membership::moves::follow_moves;
use crate::cluster::membership::plan::Action;
use crate::cluster::membership::register::join_node;
use crate::error::{Error, Result};
use crate::peers::Target;
use crate::probes::probe;
use crate::raft::{Consensus, Member, RaftStatus};
use crate::sys::log_limiter::LogLimiter;

/// The interval between runs while a learner or a membership change is pending.
const BUSY_INTERVAL: Duration = Duration::from_millis(50);
/// The interval between runs while idle or after a failure. While idle, a change of membership or leader ends it early.
const IDLE_INTERVAL: Duration = Duration::from_millis(500);
/// The number of consecutive runs in which a learner must be ready before it is promoted.
const MIN_READY_RUNS: u32 = 2;
/// The interval between scans for incomplete changes.
const POLL_INTERVAL: Duration = Duration::from_secs(2);
/// The time limit for one membership change.
const CHANGE_TIMEOUT: Duration = Duration::from_secs(10);

/// Promotes learners and finishes incomplete membership changes.
pub(super) struct Promotion {
    /// The number of consecutive runs in which each learner was ready.
    ready: BTreeMap<u64, u32>,
    /// The time of the last scan for incomplete changes.
    looked: Instant,
    /// Whether a learner or a joint configuration was pending after the last run.
    busy: bool,
    /// Whether the last run failed, for example without a majority. The next run then waits longer.
    failed: bool,
    /// Limits the log lines about changes that are retried until there is a majority.
    failure_log: LogLimiter,
}

impl Default for Promotion {
    fn default() -> Self {
        Promotion {
            ready: BTreeMap::new(),
            looked: Instant::now(),
            busy: false,
            failed: false,
            failure_log: LogLimiter::default(),
        }
    }
}

impl PeriodicTask for Promotion {
    const NAME: &'static str = "the promotion task";
    const LEADER_ONLY: bool = true;

    fn due(&self) -> Due {
        match self.busy {
            true if self.failed => Due::After(IDLE_INTERVAL),
            true => Due::After(BUSY_INTERVAL),
            false => Due::Change(IDLE_INTERVAL),
        }
    }

    fn reset(&mut self) {
        self.ready.clear();
        (self.busy, self.failed) = (false, false);
    }

    async fn run(&mut self, cx: &TaskContext, consensus: &Arc<Consensus>) {
        self.advance(cx, consensus).await;
        let raft_status = consensus.raft_status();
        self.busy = raft_status.is_joint() || !joining(&raft_status, &replicas(consensus)).is_empty();
    }
}

impl Promotion {
    /// Takes the next step towards the membership that the member documents describe.
    async fn advance(&mut self, cx: &TaskContext, consensus: &Arc<Consensus>) {
        self.failed = false;

        // Raft allows one change at a time, so a joint configuration must end first. If the queue is taken, its holder
        // does that.
        let raft_status = consensus.raft_status();
        if raft_status.is_joint() {
            let Some(_queue) = cx.changes.try_lock() else { return };
            probe!(JointChangeFinished);
            if let Err(error) = finish_joint_change(consensus, CHANGE_TIMEOUT).await {
                self.fail(cx, "failed to finish a membership change; retrying", error);
            }
            return;
        }

        // A change updates the member document first, and its leader may have failed before it updated Raft.
        let replicas = replicas(consensus);
        if self.looked.elapsed() >= POLL_INTERVAL {
            finish_registrations(cx, consensus).await;
            for id in raft_status.voters().into_iter().filter(|id| replicas.contains(id)) {
                finish_demotion(cx, consensus, id).await;
            }
            self.looked = Instant::now();
        }

        self.promote_one(cx, consensus, &joining(&raft_status, &replicas)).await;
    }

    /// Promotes the oldest of the `learners` that keeps up. A voter that lags would delay commits.
    async fn promote_one(&mut self, cx: &TaskContext, consensus: &Consensus, learners: &[u64]) {
        self.ready.retain(|id, _| learners.contains(id));
        for &id in learners {
            let streak = self.ready.entry(id).or_insert(0);
            *streak = if is_ready(consensus, id) { *streak + 1 } else { 0 };
        }

        let Some((&id, _)) = self.ready.iter().find(|(_, streak)| **streak >= MIN_READY_RUNS) else { return };
        let Some(_queue) = cx.changes.try_lock() else { return };

        // Check again under the lock: another change may have removed the learner or made it a read replica.
        if is_ready(consensus, id) && is_settled(consensus) && !replicas(consensus).contains(&id) {
            match consensus.promote(id, CHANGE_TIMEOUT).await {
                Ok(()) => tracing::info!(raft_id = id, "promoted a learner to voter"),
                Err(error) => self.fail(cx, "failed to promote a learner; retrying", error),
            }
        }
        self.ready.remove(&id);
    }

    fn fail(&mut self, cx: &TaskContext, what: &'static str, error: Error) {
        cx.local.failures.fail(&Task::MEMBERSHIP, &error);
        self.failed = true;
        self.failure_log.log(move |times| tracing::info!(times, %error, "{what}"));
    }
}

/// Finishes incomplete registrations and moves. It yields to a membership change that is in progress.
async fn finish_registrations(cx: &TaskContext, consensus: &Arc<Consensus>) {
    let moves = consensus.state().members().into_iter().filter_map(|doc| {
        let me = doc.raft_id == consensus.id();
        let now = if me { Some(cx.local.url().to_owned()) } else { cx.local.peers.moved_to(doc.raft_id) };
        let now = now.or_else(|| cx.local.moves.due_url(doc.raft_id)).filter(|url| *url != doc.url)?;
        Some((doc, now))
    });
    let moves: Vec<_> = moves.collect();
    if !moves.is_empty() {
        let Some(_queue) = cx.changes.try_lock() else { return };
        if let Err(e) = follow_moves(&cx.changes, consensus, moves).await {
            tracing::debug!(error = %e, "failed to register the new URLs of members; retrying");
            cx.local.failures.fail(&Task::MEMBERSHIP, &e);
        }
    }
    for doc in consensus.state().members() {
        let listed = consensus.raft_status().member(doc.raft_id).map(|member| member.url.clone());
        // Probe the node before taking the lock, so that an unreachable one does not block other changes.
        let me = doc.raft_id == consensus.id();
        let unfinished = !me && listed.as_ref() != Some(&doc.url) && (listed.is_some() || doc.voter.is_none());
        let at = Target { url: doc.url.clone(), raft_id: 0 };
        if unfinished && cx.local.peers.get(&at).who().await.is_err() {
            continue;
        }
        let Some(_queue) = cx.changes.try_lock() else { return };
        let done: Result<()> = match listed {
            Some(url) if url == doc.url => continue,
            // This node's own URL has changed. It cannot call itself, so it updates its Raft record directly.
            Some(_) if doc.raft_id == consensus.id() => {
                let member = Member { url: doc.url.clone(), ..cx.local.member() };
                consensus.set_member(doc.raft_id, member, CHANGE_TIMEOUT).await
            }
            // The member was removed from Raft, and the deletion of its document is pending. It must not be added again.
            None if doc.voter.is_some() => continue,
            _ => join_node(&cx.changes, consensus, &doc.url, None, doc.replica).await.map(drop),
        };
        if let Err(e) = done {
            tracing::debug!(node = doc.id, error = %e, "failed to finish a registration; retrying");
            cx.local.failures.fail(&Task::MEMBERSHIP, &e);
        }
    }
}

/// Whether the member documents can be compared with the membership. A swap changes them only when it is applied, so until
/// then they seem to ask for its reversal.
fn is_settled(consensus: &Consensus) -> bool {
    let raft_status = consensus.raft_status();
    !raft_status.is_joint() && raft_status.is_membership_applied()
}

/// The learners that should become voters.
fn joining(raft_status: &RaftStatus, replicas: &[u64]) -> Vec<u64> {
    raft_status.learners().into_iter().filter(|id| !replicas.contains(id)).collect()
}

/// The Raft ids of the members that are designated as read replicas.
fn replicas(consensus: &Consensus) -> Vec<u64> {
    consensus.state().members().into_iter().filter(|doc| doc.replica).map(|doc| doc.raft_id).collect()
}

/// Demotes a voter whose document already designates it as a read replica. It yields to a change that is in progress. If the
/// voter is this node, it transfers leadership and its successor demotes it.
async fn finish_demotion(cx: &TaskContext, consensus: &Arc<Consensus>, id: u64) {
    let Some(_queue) = cx.changes.try_lock() else { return };
    // The caller's view may predate a swap that has made this member a voter.
    if !is_settled(consensus) || !replicas(consensus).contains(&id) {
        return;
    }
    if !assess(&cx.local, consensus, Action::Demote(id)).await.allowed {
        return;
    }
    if id == consensus.id() {
        transfer_leadership(&cx.local, consensus, CHANGE_TIMEOUT).await;
        return;
    }
    if let Err(e) = consensus.demote(id, CHANGE_TIMEOUT).await {
        tracing::info!(raft_id = id, error = %e, "failed to demote a voter to read replica; retrying");
    }
}
