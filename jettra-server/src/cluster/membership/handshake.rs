//! Identifies a node that is to join, checks that it may, and sends it its membership.

use std::time::Duration;

use jettra_client::wire::ErrorCode;
use serde_json::Value;

use super::join::JoinRequest;
use crate::cluster::local::addresses::Addresses;
use crate::cluster::local::node::LocalNode;
use crate::error::{Error, Refusal, Result};
use crate::peers::{IdentityAnswer, NodeInfo, OwnProcess, Peer, PeerError, RPC_VERSION, Secret, Target};
use crate::raft::{Consensus, Envelope};
use crate::state::MemberDoc;

/// The longest time that a registration waits for the leader to store the new member's address.
const MAX_ADDRESS_WRITE: Duration = Duration::from_secs(5);

/// Identifies the node at `url` and checks that it may join. This writes nothing, so a rejected node leaves no trace.
pub async fn identify_joiner(local: &LocalNode, consensus: &Consensus, url: &str) -> Result<NodeInfo> {
    let info = identify(local, consensus, url).await?;
    check_is_distinct(local, consensus, url, &info)?;
    Ok(info)
}

/// Whether the node at the URL of `old` is an empty one of the same name, which may join once `old` is removed.
pub async fn identify_replacement(local: &LocalNode, consensus: &Consensus, old: &MemberDoc) -> Result<bool> {
    let info = identify(local, consensus, &old.url).await?;
    Ok(info.raft_id.is_none() && info.name == old.id && info.incarnation != old.incarnation)
}

async fn identify(local: &LocalNode, consensus: &Consensus, url: &str) -> Result<NodeInfo> {
    let stranger = local.peers.get(&Target { url: url.to_owned(), raft_id: 0 });
    stranger.make_contact().await.map_err(|e| cannot_register(url, e))?;
    let info = stranger.who().await.map_err(|e| cannot_register(url, e))?;
    check_joiner(local, consensus, url, &info)?;
    if info.raft_id.is_none() && !stranger.is_proved() {
        shareable_secret(local, url)?;
    }
    Ok(info)
}

fn check_joiner(local: &LocalNode, consensus: &Consensus, url: &str, info: &NodeInfo) -> Result<()> {
    if info.rpc_version != RPC_VERSION {
        return Err(Error::conflict(format!(
            "{url} runs version {}, whose node-to-node protocol differs from this node's: run the same version \
             on both",
            info.version
        )));
    }
    let level = consensus.state().feature_level();
    if info.feature_level < level {
        return Err(Error::conflict(format!(
            "{url} runs version {}, which supports feature level {}, but the cluster is at {level}: install a \
             newer version on that node",
            info.version, info.feature_level
        )));
    }
    if !info.distributed {
        return Err(Error::conflict(format!(
            "{url} is standalone: set \"distributed\": true in its config.json and restart it"
        )));
    }
    let identity = local.identity.get();
    if info.incarnation == identity.incarnation {
        return Err(itself(url));
    }
    if let Some(cluster) = &info.cluster_id
        && cluster != consensus.cluster()
    {
        return Err(Error::conflict(format!(
            "{url} belongs to another cluster ({cluster}): to move it here, stop it, remove its data directory \
             and start it with \"Bootstrap\": false"
        )));
    }
    let members = consensus.state().members();
    // A Raft id is the revision of its registration. If that is applied and no member has the id, the node was removed.
    if let Some(id) = info.raft_id
        && consensus.applied_index() >= id
        && members.iter().all(|member| member.raft_id != id)
    {
        return Err(cannot_register(url, PeerError::Refused(was_removed())));
    }
    Ok(())
}

/// Checks that no other member has the joiner's name or URL.
fn check_is_distinct(local: &LocalNode, consensus: &Consensus, url: &str, info: &NodeInfo) -> Result<()> {
    for member in consensus.state().members() {
        if member.id == info.name && member.incarnation != info.incarnation {
            return Err(Error::conflict(format!(
                "{url} has the same NodeID {:?} as the member at {}: give it a unique NodeID; if it is that \
                 member with a new disk, remove the old member first: curl -X POST {}/api/cluster/deregister -d \
                 '{{\"node\":\"{}\"}}', then register it again",
                info.name,
                member.url,
                local.url(),
                info.name
            ))
            .with("node", member.id.as_str()));
        }
        if member.url == url && member.id != info.name {
            return Err(Error::conflict(format!(
                "{url} is the URL of the member {:?}: give the new node another URL, or remove that member \
                 first: curl -X POST {}/api/cluster/deregister -d '{{\"node\":\"{}\"}}'",
                member.id,
                local.url(),
                member.id
            ))
            .with("node", member.id.as_str()));
        }
    }
    Ok(())
}

/// Sends a joining node its Raft id. The cluster secret goes only to a local process of the same user that has none.
pub async fn send_membership(
    local: &LocalNode,
    consensus: &Consensus,
    peer: &Peer,
    info: &NodeInfo,
    raft_id: u64,
) -> std::result::Result<(), PeerError> {
    // If this node dies on the next entry, it needs the new member's address to fetch a state. The periodic task that stores
    // the addresses reports a failure, and retries.
    let state = consensus.state();
    let stored = local.addresses.update(&local.data_dir, &state, consensus.id());
    tokio::time::timeout(MAX_ADDRESS_WRITE, stored).await.ok();

    let call = Envelope {
        cluster: consensus.cluster().to_owned(),
        from: consensus.id(),
        to: 0,
        body: JoinRequest {
            raft_id,
            leader: local.member(),
            members: Addresses::of(&state).members,
            feature_level: state.feature_level(),
            secret: None,
        },
    };
    // The node opens its stores before it responds.
    let limit = Duration::from_secs(10);
    match peer.call_json::<Value>("/raft/rpc/join", &call, limit).await {
        Ok(_) => return Ok(()),
        // No session could be opened, probably because the node has no secret yet.
        Err(PeerError::Unproved(_)) => {}
        Err(e) => return Err(e),
    }
    let url = &peer.target().url;
    let secret = shareable_secret(local, url).map_err(PeerError::Refused)?;
    let (mut process, IdentityAnswer { secret: false, .. }) = OwnProcess::open(peer).await? else {
        return Err(PeerError::Unproved(format!(
            "{url} acquired a cluster secret during the registration: register it again"
        )));
    };
    // Identify the node again on the connection that will carry the secret: another process may have taken the port.
    let there = process.who(consensus.cluster(), consensus.id(), 0).await?;
    if (&there.name, &there.incarnation, &there.instance) != (&info.name, &info.incarnation, &info.instance) {
        return Err(PeerError::Unproved(format!(
            "the node at {url} changed during the registration: register it again"
        )));
    }
    let call = Envelope { body: JoinRequest { secret: Some(secret.reveal().to_owned()), ..call.body }, ..call };
    process.tell::<Value>("/raft/rpc/join", &call, limit).await?;
    tracing::info!(url, node = info.name, "sent the cluster secret to a process of the same user");
    Ok(())
}

/// Returns the cluster secret if it was generated. A configured secret is never sent to another node.
fn shareable_secret(local: &LocalNode, url: &str) -> Result<Secret> {
    local.identity.secrets().map(|secrets| secrets.now).filter(|_| local.identity.may_share_secret()).ok_or_else(|| {
        Error::forbidden(format!(
            "{url} has no cluster secret, but this cluster has a configured one: set the same ClusterSecret on \
             that node"
        ))
    })
}

/// The error for a request that a node register itself.
pub fn itself(url: &str) -> Error {
    Error::conflict(format!("{url} is this node itself, which is already a member"))
}

/// The error for the registration of a node that was removed from this cluster.
pub fn was_removed() -> Error {
    Error::conflict(
        "it is a former member that was removed: stop it, remove its data directory, start it with \
         \"Bootstrap\": false and register it again",
    )
}

/// Converts a failed call to the joining node into an error for the client that requested the registration.
pub fn cannot_register(url: &str, e: PeerError) -> Error {
    match e {
        PeerError::Unreachable { why, .. } | PeerError::NoAnswer { why, .. }
            if jettra_client::tls_failure::is_explained(&why) =>
        {
            Error::bad_request(format!("cannot connect to {url}: {why}"))
        }
        PeerError::Unreachable { why, .. } => Error::bad_request(format!(
            "cannot reach {url} ({why}): start the node with \"distributed\": true and register it again"
        )),
        PeerError::NoAnswer { why, .. } => {
            Error::bad_request(format!("{url} does not respond as a JettraDB node ({why}): check the URL"))
        }
        PeerError::Unproved(why) => Error::forbidden(why),
        // The joining node rejected this node's secret. The client's credentials are valid, so the status must not be 401.
        PeerError::NotLetIn(e) if e.code() == ErrorCode::Unauthorized => Error::forbidden(format!(
            "{url} has a different cluster secret: if it is standalone or has created its own cluster, stop it, \
             remove its data directory and start it with \"distributed\": true, \"Bootstrap\": false; otherwise \
             set the same ClusterSecret (config) or JETTRA_CLUSTER_SECRET on every node"
        )),
        PeerError::NotLetIn(e) if e.refusal() == Some(Refusal::OtherCluster) => Error::conflict(format!(
            "{url} belongs to another cluster: to move it here, stop it, remove its data directory and start it \
             with \"Bootstrap\": false"
        )),
        PeerError::Refused(e) | PeerError::NotLetIn(e) => {
            // These codes concern the joining node, and the client would mistake them for errors of this node or of
            // its login.
            let code = match e.code() {
                ErrorCode::Unauthorized | ErrorCode::Internal => ErrorCode::BadRequest,
                code => code,
            };
            Error::new(code, format!("{url} rejected the registration: {}", e.message()))
        }
    }
}
