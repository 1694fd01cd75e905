//! Transfers leadership away from this node.

use std::collections::BTreeSet;
use std::sync::Arc;
use std::time::Duration;

use tokio::time::Instant;

use super::plan::why_not_lead;
use crate::cluster::health::{Condition, Reason};
use crate::cluster::local::clock::{ClusterClock, MAX_SKEW_MS};
use crate::cluster::local::node::LocalNode;
use crate::cluster::local::timeouts;
use crate::cluster::status::view::MembershipView;
use crate::error::{Error, Result};
use crate::raft::{Consensus, NotLeader, RaftStatus, ServerState};
use crate::state::MemberDoc;

/// The time limit for a leadership transfer caused by clock skew.
const SKEW_TRANSFER_TIMEOUT: Duration = Duration::from_secs(2);
const ELIGIBILITY_WAIT: Duration = Duration::from_secs(1);

/// Transfers leadership to the most suitable voter. Returns whether this node no longer leads.
pub async fn transfer_leadership(local: &LocalNode, consensus: &Arc<Consensus>, limit: Duration) -> bool {
    transfer_leadership_among(local, consensus, limit, |_| true).await
}

/// Transfers leadership to the best voter that `may` accepts. Returns whether this node no longer leads.
async fn transfer_leadership_among(
    local: &LocalNode,
    consensus: &Arc<Consensus>,
    limit: Duration,
    may: impl Fn(u64) -> bool,
) -> bool {
    let deadline = Instant::now() + limit;
    let per_attempt = timeouts::transfer_attempt(&local.options().raft);
    let mut failed = BTreeSet::new();

    loop {
        let status = consensus.raft_status();
        let left = deadline.saturating_duration_since(Instant::now());
        match status.state {
            // Writes stop during an attempt, so none starts that cannot be awaited.
            ServerState::Leader if left.is_zero() || status.voters() == [consensus.id()] => return false,
            ServerState::Leader => {
                // A voter that has failed to take over may be unable to call the others, so they get their turn first.
                let view = MembershipView::gather(consensus, local.options().inactive_after);
                let eligible = view.members.iter().filter(|m| !m.leads && why_not_lead(m).is_none() && may(m.raft_id));
                let health = local.health.verdicts();
                let best = eligible
                    .filter(|m| health.condition(m.raft_id) != Condition::Stalled)
                    .min_by_key(|m| (failed.contains(&m.raft_id), health.is_impaired(m.raft_id), m.lag, m.raft_id));
                if let Some(best) = best {
                    if consensus.transfer(best.raft_id, left.min(per_attempt)).await {
                        return true;
                    }
                    failed.insert(best.raft_id);
                }
            }
            // After an expired transfer this node campaigns, and usually leads again.
            ServerState::Candidate if !failed.is_empty() => {
                if left.is_zero() {
                    return false;
                }
            }
            _ => return true,
        }
        tokio::time::sleep(Duration::from_millis(20).min(left)).await;
    }
}

/// Makes one automatic attempt to transfer leadership to `target`, unless the back-off forbids it. Returns whether this
/// node knows of another leader afterwards.
///
/// A transfer needs neither this node's disk nor `apply`, nor a call to this node. It does need Raft's task, but if that is
/// blocked, the heartbeats have stopped too and the others hold an election.
pub async fn hand_over(local: &LocalNode, consensus: &Consensus, target: u64, reason: Reason) -> bool {
    if !local.health.may_hand_over(reason) {
        return false;
    }
    if !reason.is_urgent() && !becomes_eligible(local, consensus, target).await {
        return false;
    }

    metrics::counter!("jettra_handovers_total", "reason" => reason.as_str()).increment(1);
    let limit = timeouts::transfer_attempt(&local.options().raft);
    let has_moved = tokio::time::timeout(limit, consensus.transfer(target, limit)).await.unwrap_or(false);
    local.health.note_handover(reason);
    has_moved
}

/// Waits briefly for a moment in which `target` can take over. Under load, its lag changes with every batch.
async fn becomes_eligible(local: &LocalNode, consensus: &Consensus, target: u64) -> bool {
    let deadline = Instant::now() + ELIGIBILITY_WAIT;
    while Instant::now() < deadline {
        let view = MembershipView::gather(consensus, local.options().inactive_after);
        if view.member(target).is_some_and(|member| why_not_lead(member).is_none()) {
            return true;
        }
        tokio::time::sleep(Duration::from_millis(20)).await;
    }
    false
}

/// Transfers leadership if a change targets this node, the leader. The caller then forwards the change to the returned
/// successor. Returns `None` if the change targets another member.
pub async fn transfer_if_target(
    local: &LocalNode,
    consensus: &Arc<Consensus>,
    doc: &MemberDoc,
    limit: Duration,
) -> Result<Option<NotLeader>> {
    if doc.raft_id != consensus.id() {
        return Ok(None);
    }
    if !transfer_leadership(local, consensus, limit.min(Duration::from_secs(5))).await {
        return Err(Error::conflict(
            "this node is the leader and no other voter could take over: try again when one has caught up",
        ));
    }
    Ok(Some(not_leading(consensus).unwrap_or(NotLeader { leader: None })))
}

/// Transfers leadership if this leader's clock is far from the median of the voters' clocks, and returns whether it did.
pub async fn transfer_if_skewed(
    clock: &ClusterClock,
    local: &LocalNode,
    consensus: &Arc<Consensus>,
    raft_status: &RaftStatus,
) -> bool {
    let Some(median) = clock.refresh(raft_status) else { return false };
    let skew_ms = local.environment.clock.now_ms().abs_diff(median);
    let others = clock.other_clocks(raft_status);

    // Two clocks that disagree do not show which one is wrong.
    if others.len() < 2 || skew_ms <= MAX_SKEW_MS {
        return false;
    }
    tracing::warn!(apart_ms = skew_ms, "this node's clock differs from the majority; transferring leadership");

    // A successor whose clock is also wrong would only pass leadership on.
    let agrees = |id: u64| others.iter().any(|(other, clock)| *other == id && clock.abs_diff(median) <= MAX_SKEW_MS);
    transfer_leadership_among(local, consensus, SKEW_TRANSFER_TIMEOUT, agrees).await
}

/// Returns `None` on the leader. On other nodes, returns the redirection to the leader, which may be unknown.
pub fn not_leading(consensus: &Consensus) -> Option<NotLeader> {
    let raft_status = consensus.raft_status();
    if raft_status.state == ServerState::Leader {
        return None;
    }
    let leader = raft_status.leader.filter(|id| *id != consensus.id());
    Some(NotLeader { leader: leader.and_then(|id| Some((id, raft_status.member(id)?.clone()))) })
}
