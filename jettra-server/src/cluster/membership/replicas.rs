//! Promotes read replicas and demotes voters. The member document records the intended role, and the Raft membership follows.

use std::sync::Arc;
use std::time::Duration;

use serde_json::{Value, json};

use super::assess::assess;
use super::changes::Changes;
use super::leadership::transfer_if_target;
use super::plan::Action;
use super::register::wait_until_joined;
use super::reply;
use crate::cluster::routing::forward::Attempt;
use crate::document::NodeName;
use crate::error::Result;
use crate::limits;
use crate::raft::Consensus;
use crate::state::{MemberDoc, NodeChange, Op};

/// Promotes a non-voting member. Its document changes immediately, and it votes once it has caught up. Does nothing to a
/// voter.
pub async fn promote(
    changes: &Changes,
    consensus: Arc<Consensus>,
    node: &str,
    principal: &str,
    limit: Duration,
) -> Result<Value> {
    let doc = {
        let _queue = changes.lock_settled(&consensus, limit).await?;
        let doc = changes.local.known_member(node)?;
        assess(&changes.local, &consensus, Action::Promote(doc.raft_id)).await.permit(false)?;
        if doc.replica {
            set_replica(changes, &doc, false, "promote", principal).await?;
        }
        doc
    };
    let was_voter = !doc.replica && doc.voter == Some(true);
    let note = was_voter.then(|| format!("{} was already a voter", doc.id));

    // The lock must be free during the wait, because `tasks::promotion` takes it to change the Raft membership.
    let waiting = wait_until_joined(&changes.local, &consensus, &doc.id, doc.raft_id);
    match tokio::time::timeout(limits::JOIN.min(limit), waiting).await {
        Ok(done) => done.map(|()| reply::with_status("promoted", note)),
        Err(_) => {
            let message = "the node will vote when it has caught up: watch lagEntries in GET /api/cluster";
            Ok(json!({"status": "joining", "message": message}))
        }
    }
}

/// Demotes a voter to read replica. If the voter is the leader, it transfers leadership and its successor demotes it. Does
/// nothing to a read replica.
pub async fn demote(
    changes: &Changes,
    consensus: Arc<Consensus>,
    node: &str,
    principal: &str,
    limit: Duration,
) -> Attempt<Value> {
    let _queue = changes.lock_settled(&consensus, limit).await?;
    let doc = changes.local.known_member(node)?;
    assess(&changes.local, &consensus, Action::Demote(doc.raft_id)).await.permit(false)?;
    if let Some(moved) = transfer_if_target(&changes.local, &consensus, &doc, limit).await? {
        return Ok(Err(moved));
    }
    // The document changes first, or `tasks::promotion` would promote the learner again. That task also finishes the
    // demotion if this leader fails in between.
    if !doc.replica {
        set_replica(changes, &doc, true, "demote", principal).await?;
    }
    if consensus.raft_status().voters().contains(&doc.raft_id) {
        consensus.demote(doc.raft_id, limit).await?;
    }
    Ok(Ok(reply::with_status("demoted", doc.replica.then(|| format!("{} was already a read replica", doc.id)))))
}

async fn set_replica(changes: &Changes, doc: &MemberDoc, replica: bool, call: &str, principal: &str) -> Result<()> {
    changes.events.record_intent(principal, call, &doc.id).await?;
    let change = NodeChange { replica: Some(replica), ..NodeChange::of(NodeName::parse(&doc.id)?) };
    changes.writer.propose(Op::ClusterUpdateNode { nodes: vec![change] }).await.map(drop)
}
