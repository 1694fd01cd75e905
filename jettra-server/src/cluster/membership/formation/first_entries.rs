//! The first log entries of a cluster: its voters, then its identity. Each start finishes what a crash has interrupted.

use std::sync::Arc;
use std::time::Duration;

use crate::cluster::local::node::LocalNode;
use crate::cluster::local::split_brain::FIRST_RAFT_ID;
use crate::cluster::membership::changes::Changes;
use crate::raft::{Consensus, ServerState};
use crate::state::{Op, Settings};

const RETRY: Duration = Duration::from_millis(50);

/// Gives an empty log its first membership if this node is a founder, and returns whether it is one. All founders write the
/// same entry. This must precede any call from a peer, because a node that has voted cannot be initialized.
pub async fn initialize(local: &LocalNode, consensus: &Consensus) -> Result<bool, String> {
    let founders = match local.promise.of_cluster(consensus.cluster()) {
        // A founder that has rejoined with a new Raft id still has the plan.
        Some(plan) if consensus.id() <= plan.founders.len() as u64 => plan.founders,
        None if consensus.id() == FIRST_RAFT_ID => vec![local.member()],
        _ => return Ok(false),
    };
    consensus.initialize((FIRST_RAFT_ID..).zip(founders).collect()).await?;

    // The note that the log has entries must not reach the disk before they do.
    let log = consensus.log().clone();
    let synced = local.environment.blocking.spawn_write(move || log.wait_durable()).await.map_err(|e| e.to_string())?;
    synced.map_err(|e| e.to_string())?;
    local.identity.record_promised().await?;
    Ok(true)
}

/// Gives the cluster its id, token key, settings and feature level, unless another founder leads and does so.
pub async fn assign_identity(changes: Arc<Changes>) {
    while let Some(consensus) = changes.local.lifecycle.running()
        && consensus.state().cluster_id().is_none()
    {
        if consensus.raft_status().state != ServerState::Leader {
            consensus.changed(RETRY).await;
            continue;
        }

        let op = Op::ClusterInit {
            cluster_id: consensus.cluster().to_owned(),
            token_key: changes.local.environment.random.bytes::<32>().to_vec(),
            settings: Box::<Settings>::default(),
            feature_level: changes.local.identity.get().feature_level,
        };
        if let Err(error) = changes.writer.propose(op).await {
            tracing::debug!(%error, "the cluster has no identity yet, trying again");
            tokio::time::sleep(RETRY).await;
        }
    }
}

/// Advances a very short log past the founders' Raft ids, because a registration takes its revision as its id.
pub async fn skip_founder_ids(changes: &Changes, consensus: &Consensus) -> crate::error::Result<()> {
    let founders = changes.local.promise.get().map_or(0, |plan| plan.founders.len() as u64);
    for _ in consensus.applied_index()..founders {
        changes.writer.propose(Op::ClusterUpdateNode { nodes: Vec::new() }).await?;
    }
    Ok(())
}
