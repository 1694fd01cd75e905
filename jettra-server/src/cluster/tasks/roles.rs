//! Applies the member documents on each node. The leader also updates their roles and statuses when these change.

use std::collections::BTreeMap;
use std::sync::Arc;
use std::time::Duration;

use jettra_client::wire::{Role, Status};
use tokio::time::Instant;

use super::context::TaskContext;
use super::runner::{Due, PeriodicTask};
use crate::cluster::local::task_table::Task;
use crate::cluster::membership::changes::Stopping;
use crate::cluster::membership::leadership::transfer_leadership;
use crate::cluster::status::report::fetch_report;
use crate::cluster::status::view::heard_within;
use crate::document::NodeName;
use crate::limits;
use crate::raft::{Cause, Consensus, RaftStatus, ServerState};
use crate::state::{MemberDoc, NodeChange, Op};

/// The interval between runs of the task.
const INTERVAL: Duration = Duration::from_millis(500);

/// Keeps the roles and statuses in the member documents in line with Raft.
#[derive(Default)]
pub(super) struct Roles {
    /// The time of the task's first run.
    begun: Option<Instant>,
    /// The term in which this node was last found to be the leader.
    leads_in: Option<u64>,
    /// The term of the live leader at the last run, if there was one.
    live_term: Option<u64>,
    since: Since,
}

impl PeriodicTask for Roles {
    const NAME: &'static str = "the task that updates the members' roles";
    const RUNS_DURING_UPGRADE: bool = true;

    fn due(&self) -> Due {
        Due::Every(INTERVAL)
    }

    async fn run(&mut self, cx: &TaskContext, consensus: &Arc<Consensus>) {
        self.begun.get_or_insert_with(Instant::now);
        let raft_status = consensus.raft_status();
        let live_term = raft_status.live_leader.map(|_| raft_status.term);
        if live_term.is_some() && live_term != self.live_term {
            cx.local.failures.clear_for_new_leader();
        }
        self.live_term = live_term;

        let state = consensus.state();
        let docs = state.members();
        cx.local.peers.note_registered(docs.iter().map(|doc| (doc.raft_id, doc.url.clone())));
        let paused = docs.iter().any(|doc| doc.raft_id == consensus.id() && doc.paused);
        consensus.set_paused(paused);
        consensus.stand_if_only_choice().await;
        cx.local.record_feature_level(state.feature_level()).await;
        if raft_status.state != ServerState::Leader {
            self.leads_in = None;
            return;
        }
        if self.leads_in != Some(raft_status.term) {
            tracing::info!(term = raft_status.term, "this node is the leader");
            self.leads_in = Some(raft_status.term);
            self.since.clear();
            // A node that the previous leader asked to stop may still respond, and must stay INACTIVE. If this node has only
            // just started, that is assumed only of a leader that transferred leadership to it.
            if self.begun.is_some_and(|begun| begun.elapsed() > limits::STOP) {
                let others = docs.iter().filter(|doc| doc.raft_id != consensus.id());
                others
                    .filter(|doc| doc.status == Status::Inactive)
                    .for_each(|doc| cx.changes.note_stopping(doc.raft_id));
            } else if let Cause::HandedOver(previous) = consensus.contact().cause()
                && docs.iter().any(|doc| doc.raft_id == previous && doc.status == Status::Inactive)
            {
                cx.changes.note_stopping(previous);
            }
        }
        // A voter can be elected before it learns that its demotion is committed.
        let is_demoted = docs.iter().any(|doc| doc.raft_id == consensus.id() && doc.voter == Some(false))
            && !raft_status.voters().contains(&consensus.id());
        if (paused || is_demoted) && transfer_leadership(&cx.local, consensus, INTERVAL).await {
            return;
        }
        note_phases(&mut self.since, &docs);
        let known_for = |id: u64| self.since.get(&id).map_or(Duration::ZERO, |(_, since)| since.elapsed());
        let stopping = cx.changes.stopping_now(&raft_status, known_for);
        let mut nodes = updates(
            &raft_status,
            &docs,
            &self.since,
            &stopping,
            cx.local.options().inactive_after,
            cx.changes.gone_after(),
        );
        keep_draining_inactive(cx, consensus, &docs, &mut nodes).await;
        if nodes.is_empty() {
            cx.local.failures.clear(&Task::MEMBER_ROLES);
        } else if let Err(e) = cx.writer.propose(Op::ClusterUpdateNode { nodes }).await {
            cx.local.failures.fail(&Task::MEMBER_ROLES, &e);
            tracing::debug!(error = %e, "failed to update the members' roles; retrying");
        }
    }
}

/// Drops the changes that would reactivate a stopped member while its old process still drains. That would end its
/// exemption from the autopilot. `Stopping` is not enough, because another leader may have sent the stop.
async fn keep_draining_inactive(
    cx: &TaskContext,
    consensus: &Consensus,
    docs: &[MemberDoc],
    changes: &mut Vec<NodeChange>,
) {
    for doc in docs.iter().filter(|doc| doc.placement.stopped) {
        let reactivates = |change: &NodeChange| change.id.as_str() == doc.id && change.status.is_some();
        if changes.iter().any(reactivates) && !keeps_running(cx, consensus, doc).await {
            changes.retain(|change| !reactivates(change));
        }
    }
}

async fn keeps_running(cx: &TaskContext, consensus: &Consensus, doc: &MemberDoc) -> bool {
    if doc.raft_id == consensus.id() {
        return !cx.local.lifecycle.is_draining();
    }
    if let Some(report) = fetch_report(&cx.local, consensus, doc.raft_id, &doc.url).await {
        return report.raft.is_some_and(|raft| !raft.is_draining);
    }

    // Either the process has just exited, or only its report is slow.
    let silence = cx.changes.gone_after();
    tokio::time::sleep(2 * silence).await;
    heard_within(&consensus.raft_status(), doc.raft_id, silence)
}

/// For each Raft id: whether the node is in the Raft membership, and since when this leader has known it in that phase.
type Since = BTreeMap<u64, (bool, Instant)>;

fn note_phases(since: &mut Since, docs: &[MemberDoc]) {
    since.retain(|id, _| docs.iter().any(|doc| doc.raft_id == *id));
    for doc in docs {
        let phase = doc.voter.is_some();
        let known = since.entry(doc.raft_id).or_insert((phase, Instant::now()));
        if known.0 != phase {
            *known = (phase, Instant::now());
        }
    }
}

/// The changes that bring the member documents in line with the leader's observations.
fn updates(
    raft_status: &RaftStatus,
    docs: &[MemberDoc],
    since: &Since,
    stopping: &Stopping,
    silent: Duration,
    gone_after: Duration,
) -> Vec<NodeChange> {
    let mut changed = Vec::new();
    for doc in docs {
        let role = if doc.raft_id == raft_status.id { Role::Leader } else { Role::Follower };
        let heard = match doc.raft_id == raft_status.id {
            true => Some(Duration::ZERO),
            false => raft_status.silence.get(&doc.raft_id).copied().flatten(),
        };
        let known_for = || since.get(&doc.raft_id).map_or(Duration::ZERO, |(_, since)| since.elapsed());
        let silence = heard.unwrap_or_else(known_for);
        let status = match doc.status {
            Status::Inactive if stopping.contains_key(&doc.raft_id) => Status::Inactive,
            Status::Inactive if heard.is_none_or(|silence| silence >= gone_after) => Status::Inactive,
            _ if silence >= silent => Status::Inactive,
            _ if doc.paused => Status::Paused,
            _ => Status::Active,
        };
        if role != doc.role || status != doc.status {
            let Ok(id) = NodeName::parse(&doc.id) else { continue };
            if status != doc.status {
                tracing::info!(node = doc.id, %status, silence = ?silence, "a member's status changed");
            }
            changed.push(NodeChange {
                role: (role != doc.role).then_some(role),
                status: (status != doc.status).then_some(status),
                ..NodeChange::of(id)
            });
        }
    }
    changed
}
