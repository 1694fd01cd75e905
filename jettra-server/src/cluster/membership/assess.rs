//! Evaluates a planned change against the live membership.

use std::time::Duration;

use tokio::task::JoinSet;
use tokio::time::Instant;

use super::plan::{self, Action, MAX_READY_LAG, Verdict};
use crate::cluster::health::{Condition, FaultKind};
use crate::cluster::local::node::LocalNode;
use crate::cluster::status::report::fetch_report;
use crate::cluster::status::view::{MembershipView, Unready, heard_within, is_behind, lag};
use crate::raft::Consensus;

/// A voter without contact for this long does not count toward the majority that must remain after a change.
const MAX_VOTER_SILENCE: Duration = Duration::from_secs(1);
/// How long a leader waits for contact with unreachable voters before it rejects a change.
const CONTACT_WAIT: Duration = Duration::from_secs(1);
/// How long a voter may take to store the newest entries, on a long link and a slow disk.
const REPLICATION_WAIT: Duration = Duration::from_secs(2);

/// A learner without contact for this long is not promoted, because it would raise the majority without voting.
const MAX_CONTACT_AGE: Duration = Duration::from_secs(1);

/// Assesses the effect of `action` on the current members. A voter without contact for a second does not count even if
/// it is still ACTIVE, so that a stop right after a crash cannot cost the majority. The assessment waits briefly before it
/// rejects, because a voter may be about to respond, especially to a newly elected leader.
///
/// A voter is relied on only if it is not draining, has no fault, and has stored every entry that the log held when the
/// assessment began. This includes the leader, which can commit entries without its own disk.
pub async fn assess(local: &LocalNode, consensus: &Consensus, action: Action) -> Verdict {
    let started = Instant::now();
    let log_end = consensus.raft_status().last;
    let draining = match action {
        Action::Add | Action::AddReplica | Action::Keep | Action::Promote(_) | Action::Resume(_) => Vec::new(),
        _ => draining_voters(local, consensus).await,
    };

    // The links of this node do not matter if it is about to give up leadership.
    let keeps_leading = match action {
        Action::Lead(_) => false,
        Action::Stop(id) | Action::Remove(id) | Action::Demote(id) | Action::Pause(id) => id != consensus.id(),
        _ => true,
    };
    loop {
        let health = local.health.verdicts();
        let mut view = MembershipView::gather(consensus, local.options().inactive_after.min(MAX_VOTER_SILENCE));
        let matched = consensus.raft_status().matched;
        for member in &mut view.members {
            let condition = health.condition(member.raft_id);
            if draining.contains(&member.raft_id) {
                member.unready = Some(Unready::Draining);
            } else if condition == Condition::Stalled {
                member.unready = Some(Unready::Stalled);
            } else if condition == Condition::Disconnected && keeps_leading {
                member.unready = Some(Unready::Disconnected);
            } else if matched.get(&member.raft_id).is_some_and(|index| *index < Some(log_end)) {
                member.unready = Some(Unready::Behind);
            }
        }

        let mut verdict = plan::judge(&view, action, local.url());
        let in_doubt = view.voters().any(|voter| match voter.active() {
            true => voter.unready == Some(Unready::Behind) && started.elapsed() < REPLICATION_WAIT,
            false => !voter.gone && started.elapsed() < CONTACT_WAIT,
        });
        if verdict.allowed || !in_doubt {
            // A voter with a fault may look merely unreachable.
            if !verdict.allowed
                && let Some(fault) = health.faults.iter().find(|fault| fault.kind != FaultKind::FullDisk)
            {
                verdict.reason = format!("{}; {fault}", verdict.reason);
            }
            return match action {
                Action::Stop(_) => verdict.with_zones(&view, &consensus.state().members(), action),
                _ => verdict,
            };
        }
        tokio::time::sleep(Duration::from_millis(20)).await;
    }
}

/// The voters that are about to stop. They still replicate, so only their reports show it.
async fn draining_voters(local: &LocalNode, consensus: &Consensus) -> Vec<u64> {
    let view = MembershipView::gather(consensus, MAX_VOTER_SILENCE);
    let mut calls = JoinSet::new();
    for voter in view.voters().filter(|voter| voter.active() && voter.raft_id != consensus.id()) {
        let (id, report) = (voter.raft_id, fetch_report(local, consensus, voter.raft_id, &voter.url));
        calls.spawn(async move { report.await?.raft?.is_draining.then_some(id) });
    }
    let own = local.lifecycle.is_draining().then(|| consensus.id());
    calls.join_all().await.into_iter().flatten().chain(own).collect()
}

/// Whether a learner can be promoted: it has acknowledged entries, is reachable and has nearly caught up.
pub fn is_ready(consensus: &Consensus, id: u64) -> bool {
    let raft_status = consensus.raft_status();
    heard_within(&raft_status, id, MAX_CONTACT_AGE)
        && lag(&raft_status, id).is_some_and(|lag| lag <= MAX_READY_LAG)
        && !is_behind(consensus, &raft_status, id)
}
