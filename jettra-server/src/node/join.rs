//! Decides at startup whether a node resumes its membership, creates a cluster or waits to be registered.

use std::sync::Arc;

use crate::cluster::identity::Membership;
use crate::cluster::{Cluster, FIRST_RAFT_ID, cluster_id};
use crate::config::Config;
use crate::peers::Secret;

/// Starts Raft on a member, or on the first node of a new cluster. Founding and registration continue in the background.
pub(super) async fn join_or_create(cluster: &Arc<Cluster>, config: &Config) -> Result<(), String> {
    let peers: Vec<String> = config.peers.iter().map(|p| p.as_str().to_owned()).collect();
    let identity = cluster.local.identity.get();
    if identity.membership.is_none() {
        if cluster.membership.survey.is_founder() {
            cluster.keep("the founding of the cluster", cluster.clone().found());
            return Ok(());
        }

        let creates_cluster = !config.distributed || (config.bootstrap && cluster.may_bootstrap().await);
        if !creates_cluster {
            tracing::info!(url = cluster.url(), "waiting to be registered by a member of a cluster");
            if !peers.is_empty() {
                cluster
                    .keep("the registration with the peers", cluster.clone().request_registration(peers, config.voter));
            }
            return Ok(());
        }
        create_cluster(cluster, config).await?;
    }

    let Some(consensus) = cluster.open_or_rejoin(config.voter).await? else { return Ok(()) };
    cluster.keep("the announcement of this node's address", cluster.clone().announce_move(consensus.clone(), peers));
    tracing::info!(
        url = cluster.url(),
        raft_id = consensus.id(),
        cluster = consensus.cluster(),
        distributed = config.distributed,
        "serving"
    );
    Ok(())
}

async fn create_cluster(cluster: &Arc<Cluster>, config: &Config) -> Result<(), String> {
    let environment = cluster.environment();
    let membership = Membership { cluster_id: cluster_id::generate(environment), raft_id: FIRST_RAFT_ID };
    tracing::info!(cluster = membership.cluster_id, "bootstrapping a new cluster");

    let secret = config.cluster_secret.is_none().then(|| Secret::random_in(&environment.random));
    cluster.local.identity.adopt(membership, environment.feature_level, secret).await
}
