//! The joining node's side: ask to be registered, and accept the membership.

use std::sync::Arc;
use std::time::Duration;

use futures_util::future::join_all;
use serde::{Deserialize, Serialize};
use serde_json::{Value, json};
use tokio::time::Instant;

use super::changes::Changes;
use crate::cluster::local::addresses::{Address, Addresses};
use crate::cluster::local::identity::Membership;
use crate::cluster::local::lifecycle::Stop;
use crate::cluster::local::node::LocalNode;
use crate::error::{Error, Result};
use crate::feature;
use crate::peers::{Secret, Target};
use crate::raft::{Envelope, Member};

/// The request of `join`, which makes the recipient member `raft_id` of the envelope's cluster.
#[derive(Clone, Serialize, Deserialize)]
pub struct JoinRequest {
    /// The Raft id assigned to the node.
    pub raft_id: u64,
    /// The leader that sends the request.
    pub leader: Member,
    /// The founders, or the members that the leader knows. A leader of 0.7.0 names none.
    #[serde(default)]
    pub members: Vec<Address>,
    /// The cluster's feature level.
    #[serde(default)]
    pub feature_level: u64,
    /// The cluster secret, sent only to a local process of the same user that has none.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    pub secret: Option<String>,
}

impl std::fmt::Debug for JoinRequest {
    fn fmt(&self, f: &mut std::fmt::Formatter<'_>) -> std::fmt::Result {
        f.debug_struct("JoinRequest")
            .field("raft_id", &self.raft_id)
            .field("leader", &self.leader)
            .finish_non_exhaustive()
    }
}

/// The pause between two rounds of registration requests to the configured peers.
pub const ASK_AGAIN: Duration = Duration::from_secs(1);
/// A cluster that calls this node outweighs an alias in `Peers` for this long. It may only have used the same URL before.
const MAX_STALE_TIME: Duration = Duration::from_secs(60);

/// Stores the membership and awaits `open`, which opens Raft, unless Raft is running already.
pub async fn accept_membership(
    changes: &Changes,
    call: Envelope<JoinRequest>,
    open: impl Future<Output = std::result::Result<(), String>>,
) -> Result<Value> {
    let local = &changes.local;
    let request = call.body;
    let offered = Membership { cluster_id: call.cluster, raft_id: request.raft_id };
    let _joining = changes.lock_for_join().await;

    match local.identity.get().membership {
        // A leader repeats the call if it got no response.
        Some(own) if own == offered => {}
        Some(own) => {
            return Err(Error::conflict(format!(
                "this node is member {} of cluster {}: remove its data directory before it joins again",
                own.raft_id, own.cluster_id
            )));
        }
        None => {
            check_offer(local, &offered, request.feature_level)?;
            store_addresses(local, offered.raft_id, request.members).await?;

            // The Raft id must be durable before the node votes or acknowledges an entry under it.
            let secret = request.secret.as_deref().and_then(Secret::new);
            local
                .identity
                .adopt(offered.clone(), request.feature_level.max(1), secret)
                .await
                .map_err(Error::internal)?;
            let Membership { cluster_id, raft_id } = offered;
            tracing::info!(cluster = cluster_id, raft_id, leader = request.leader.url, "joining a cluster");
        }
    }

    if local.lifecycle.running().is_none()
        && let Err(error) = open.await
    {
        local.lifecycle.fail(format!("the node joined, but Raft failed to start: {error}"));
        return Err(Error::internal(error));
    }
    Ok(json!({"status": "joined"}))
}

/// Stores the addresses of `members` and of this node, which may need another member's state before it has applied an entry.
async fn store_addresses(local: &LocalNode, raft_id: u64, mut members: Vec<Address>) -> Result<()> {
    members.retain(|member| member.raft_id != raft_id);
    if members.is_empty() {
        return Ok(());
    }

    let Member { name, url, .. } = local.member();
    members.push(Address { raft_id, name, url });
    members.sort_by_key(|member| member.raft_id);

    let addresses = Addresses { members };
    let stored = local.data_dir.write(move |dir, environment| addresses.store(dir, &*environment.disk));
    stored.await.map_err(|error| Error::internal(format!("failed to store the members' addresses: {error}")))
}

/// Checks that this node, which is not a member, may join a cluster at `feature_level` as `offered`.
fn check_offer(local: &LocalNode, offered: &Membership, feature_level: u64) -> Result<()> {
    // A retired member has forgotten its votes. Ids only grow, so a higher one was never this node's.
    if let Some(retired) = local.identity.retired_membership()
        && (retired.cluster_id != offered.cluster_id || retired.raft_id >= offered.raft_id)
    {
        return Err(Error::conflict(format!(
            "this node has the data of member {} of cluster {}, and rejoins only that cluster, with a new Raft id",
            retired.raft_id, retired.cluster_id
        )));
    }

    if !local.options().distributed {
        return Err(Error::conflict("this node is standalone: set \"distributed\": true in its config.json"));
    }
    feature::check_against(feature_level, "the cluster", local.environment.feature_level).map_err(Error::conflict)
}

/// Asks the configured `peers` in turn to register this node, as a voter or a read replica, until it is a member.
pub async fn request_registration(local: Arc<LocalNode>, peers: Vec<String>, voter: bool) {
    let mut stopped = local.lifecycle.stopped();
    let mut told = None;
    let started = Instant::now();
    loop {
        for url in peers.iter().filter(|url| url.as_str() != local.url()) {
            if local.identity.get().membership.is_some() {
                return;
            }
            if let Err(e) = ask_to_register(&local, url, &peers, voter, started).await
                && told.as_deref() != Some(e.message())
            {
                tracing::info!(peer = url, error = e.message(), "not registered yet; retrying");
                told = Some(e.message().to_owned());
            }
        }
        tokio::select! {
            _ = tokio::time::sleep(ASK_AGAIN) => {}
            _ = stopped.wait_for(|s| *s != Stop::Running) => return,
        }
    }
}

/// Checks that a stale name does not lead from `url` to another cluster with the same secret, because a join is permanent.
///
/// A node that advertises another URL may also be behind an alias. It is avoided only if something names a different cluster.
async fn check_not_misdirected(local: &LocalNode, url: &str, peers: &[String], started: Instant) -> Result<()> {
    if local.identity.secrets().is_none() {
        return Ok(());
    }
    let peer_at = |url: &str| local.peers.get(&Target { url: url.to_owned(), raft_id: 0 });
    let peer = peer_at(url);
    peer.make_contact().await?;
    let found = peer.who().await?;
    let Some(cluster) = found.cluster_id.filter(|_| found.url != url) else { return Ok(()) };

    let mut probes = Vec::new();
    for other in peers.iter().filter(|other| *other != url && *other != local.url()) {
        let peer = peer_at(other);
        probes.push(async move { peer.who().await.ok().filter(|info| info.url == *other)?.cluster_id });
    }
    let mut expected: Vec<String> = join_all(probes).await.into_iter().flatten().collect();
    if expected.is_empty() && started.elapsed() < MAX_STALE_TIME {
        expected.extend(local.split_brain.claim_on_empty_node().map(|claim| claim.cluster));
    }

    if expected.is_empty() || expected.contains(&cluster) {
        return Ok(());
    }
    Err(Error::unavailable(format!("{url} leads to {}, a node of another cluster: check DNS", found.url)))
}

/// Asks the member at `url`, which is one of `peers`, once to register this node. The first such request was at `started`.
pub async fn ask_to_register(
    local: &LocalNode,
    url: &str,
    peers: &[String],
    voter: bool,
    started: Instant,
) -> Result<()> {
    const PATH: &str = "/raft/rpc/register-me";
    check_not_misdirected(local, url, peers, started).await?;

    let peer = local.peers.get(&Target { url: url.to_owned(), raft_id: 0 });
    let call = Envelope { cluster: String::new(), from: 0, to: 0, body: json!({"url": local.url(), "voter": voter}) };
    // Without the secret there is no session. Only a local node of the same user accepts such a request.
    let asked = if local.identity.secrets().is_some() {
        peer.call_json::<Value>(PATH, &call, Duration::from_secs(5)).await
    } else {
        peer.ask::<Value>(PATH, &call).await
    };
    asked.map(drop).map_err(Error::from)
}
