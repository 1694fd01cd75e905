//! Members whose URL has changed: they announce it, prove it, and the leader registers the new URL. `incumbents::new_urls`
//! decides whether such a node may speak for its member before that.

use std::collections::{BTreeMap, BTreeSet};
use std::sync::Arc;
use std::time::Duration;

use jettra_client::wire::ErrorCode;
use serde_json::{Value, json};

use super::changes::{CHANGE_TIMEOUT, Changes};
use super::join::ASK_AGAIN;
use crate::cluster::local::node::LocalNode;
use crate::cluster::local::node_url::normalize_url;
use crate::cluster::routing::consistency::ReadBarrier;
use crate::document::NodeName;
use crate::error::{Error, Result};
use crate::peers::{NodeInfo, PeerError, Target};
use crate::raft::{Consensus, Envelope, Member};
use crate::state::{MemberDoc, NodeChange, Op};

/// Announces this node's URL whenever another member may not know it, until the node stops or is removed. The configured
/// `peers` lead to members that have moved too.
pub async fn announce_move(
    local: Arc<LocalNode>,
    reads: Arc<ReadBarrier>,
    consensus: Arc<Consensus>,
    peers: Vec<String>,
) {
    // A member may remember a URL that this node used briefly and never registered, so each one is informed once.
    let mut uninformed: BTreeSet<u64> = consensus.state().members().iter().map(|doc| doc.raft_id).collect();
    let mut has_caught_up = false;
    let mut rejections = BTreeMap::new();

    while local.peers.removed_at().is_none() {
        // Until this node has caught up, its state may lack its registration or a later change of its URL.
        has_caught_up |= reads.is_current();
        let members = consensus.state().members();
        let is_registered =
            has_caught_up && members.iter().any(|doc| doc.raft_id == consensus.id() && doc.url == local.url());
        local.moves.set_registered(is_registered);

        let recipients = members.iter().filter(|doc| !is_registered || uninformed.contains(&doc.raft_id));
        let mut urls: BTreeSet<&str> = recipients.map(|doc| doc.url.as_str()).collect();
        if !is_registered {
            urls.extend(peers.iter().map(String::as_str));
        }
        urls.remove(local.url());
        rejections.retain(|url: &String, _| urls.contains(url.as_str()));

        for url in urls {
            if announce_to(&local, &consensus, url, &mut rejections).await
                && let Some(member) = members.iter().find(|doc| doc.url == url)
            {
                uninformed.remove(&member.raft_id);
            }
        }

        if local.lifecycle.unless_stopped(tokio::time::sleep(ASK_AGAIN)).await.is_none() {
            return;
        }
    }
}

/// Announces this node's URL at `url`, and returns whether the response is final. `rejections` holds the last logged
/// rejection of each URL.
async fn announce_to(
    local: &LocalNode,
    consensus: &Consensus,
    url: &str,
    rejections: &mut BTreeMap<String, String>,
) -> bool {
    match send_move(local, consensus, url).await {
        Ok(_) => true,
        // `unavailable` comes from a member that is still starting.
        Err(PeerError::Refused(error) | PeerError::NotLetIn(error)) if error.code() != ErrorCode::Unavailable => {
            let previous = rejections.insert(url.to_owned(), error.message().to_owned());
            if previous.as_deref() != Some(error.message()) {
                tracing::warn!(peer = url, error = error.message(), "a member rejected this node's URL");
            }
            true
        }
        Err(error) => {
            tracing::debug!(peer = url, %error, "failed to announce this node's URL; retrying");
            false
        }
    }
}

/// A member's current URL. A member that has moved authenticates at its new URL a few seconds before it is registered there.
fn current_url(local: &LocalNode, doc: &MemberDoc) -> String {
    local.peers.moved_to(doc.raft_id).unwrap_or_else(|| doc.url.clone())
}

/// Whether another voter has verified this node at its advertised URL. This is also true if there is no other voter.
async fn is_reached_by_others(local: &LocalNode, consensus: &Consensus) -> bool {
    let is_other = |doc: &MemberDoc| doc.raft_id != consensus.id() && doc.voter == Some(true);
    let others: Vec<_> = consensus.state().members().into_iter().filter(is_other).collect();
    for other in &others {
        if matches!(send_move(local, consensus, &current_url(local, other)).await, Ok(true)) {
            return true;
        }
    }
    others.is_empty()
}

/// Sends this node's URL to the member at `url`, which verifies it. Returns false if that node is not another member.
async fn send_move(local: &LocalNode, consensus: &Consensus, url: &str) -> std::result::Result<bool, PeerError> {
    let info = local.peers.get(&Target { url: url.to_owned(), raft_id: 0 }).who().await?;
    let is_same_cluster = info.cluster_id.as_deref() == Some(consensus.cluster());
    let Some(raft_id) = info.raft_id.filter(|id| is_same_cluster && *id != consensus.id()) else { return Ok(false) };

    let peer = local.peers.get(&Target { url: url.to_owned(), raft_id });
    let cluster = consensus.cluster().to_owned();
    let call = Envelope { cluster, from: consensus.id(), to: raft_id, body: json!({"url": local.url()}) };
    peer.call_json::<Value>("/raft/rpc/moved", &call, Duration::from_secs(5)).await?;

    // A node that is still starting passes a handshake unchecked, but fails this call. So only now is it accepted at this
    // URL. That is a move, unless `Peers` only has another name for it.
    let is_alias = info.url != url && local.peers.moved_from(raft_id, &info.url).is_none();
    if !is_alias {
        local.peers.note_moved(raft_id, url);
    }
    Ok(true)
}

/// Handles the announcement that member `raft_id` is at `url`. The move is recorded only if the member authenticates there.
///
/// # Errors
/// `bad_request` if `url` is invalid; `conflict` if a different node responds there.
pub async fn check_move(local: &LocalNode, raft_id: u64, url: &str) -> Result<()> {
    let url = normalize_url(url)?;
    let member = local.members()?.into_iter().find(|doc| doc.raft_id == raft_id);
    let member = member.ok_or_else(|| Error::conflict(format!("no member has Raft id {raft_id}")))?;
    prove_move(local, &member, &url).await?;
    local.peers.note_moved(raft_id, &url);
    Ok(())
}

/// Verifies that member `doc` responds at `url`, and that no second process responds as that member at its registered URL.
/// Two nodes on copies of one data directory could vote twice in a term. Returns whether the registered URL leads to the same
/// process.
///
/// # Errors
/// `conflict` if a different node or a copy responds; the error of the call if `url` is unreachable.
async fn prove_move(local: &LocalNode, doc: &MemberDoc, url: &str) -> Result<bool> {
    let at = |url: &str| local.peers.get(&Target { url: url.to_owned(), raft_id: doc.raft_id });
    let is_it = |info: &NodeInfo| info.raft_id == Some(doc.raft_id) && info.incarnation == doc.incarnation;
    let here = at(url).who().await.map_err(|e| match e {
        PeerError::NotLetIn(e) if e.code() == ErrorCode::Unavailable => Error::unavailable(e.message().to_owned()),
        PeerError::NotLetIn(e) => {
            Error::conflict(format!("the node at {url} is not member {:?}: {}", doc.id, e.message()))
        }
        other => Error::from(other),
    })?;
    if !is_it(&here) {
        return Err(Error::conflict(format!("the node at {url} is not member {:?}", doc.id)));
    }

    if doc.url == url {
        return Ok(false);
    }
    let Some(there) = at(&doc.url).who().await.ok().filter(is_it) else { return Ok(false) };

    // The handshake has already rejected a copy, unless it runs a version before 0.5.
    if there.instance != here.instance {
        return Err(Error::conflict(format!(
            "two nodes are running on copies of the data directory of {:?}, at {} and at {url}: stop the one at \
             {url}, and never run a copy while the original is running",
            doc.id, doc.url
        )));
    }
    Ok(true)
}

/// Whether a majority can register member `doc` at `url`, where a process waits without a session and so without a vote.
async fn is_move_due(local: &LocalNode, consensus: &Consensus, doc: &MemberDoc, url: &str) -> bool {
    let responds_at = async |url: &str| {
        let found = local.peers.get(&Target { url: url.to_owned(), raft_id: 0 }).probe().await;
        found.is_some_and(|found| !found.is_fenced() && found.info.incarnation == doc.incarnation)
    };
    let (is_here, is_there) = tokio::join!(responds_at(url), responds_at(&doc.url));

    // An entry that waited for a majority could be completed by the original's return.
    is_here && !is_there && matches!(consensus.read_index(false).await, Ok(Ok(_)))
}

/// Whether `url` leads to this process.
async fn is_own_alias(local: &LocalNode, url: &str) -> bool {
    let found = local.peers.get(&Target { url: url.to_owned(), raft_id: 0 }).probe().await;
    found.is_some_and(|found| found.info.instance == local.info().instance)
}

/// Registers the new URLs of members, after verifying each again. One command carries all moves, because a member may have
/// taken over another's URL.
pub async fn follow_moves(
    changes: &Changes,
    consensus: &Arc<Consensus>,
    moves: Vec<(MemberDoc, String)>,
) -> Result<()> {
    let mut proved = Vec::new();
    let mut keeps_alias = BTreeMap::new();
    for (doc, url) in moves {
        if doc.raft_id == consensus.id() {
            // This node cannot verify its own URL: a name such as localhost leads other members to their own machines.
            if is_reached_by_others(&changes.local, consensus).await {
                keeps_alias.insert(doc.raft_id, is_own_alias(&changes.local, &doc.url).await);
                proved.push((doc, url));
            }
            continue;
        }
        if changes.local.moves.due_url(doc.raft_id).as_ref() == Some(&url) {
            if is_move_due(&changes.local, consensus, &doc, &url).await {
                keeps_alias.insert(doc.raft_id, false);
                proved.push((doc, url));
            }
            continue;
        }
        match prove_move(&changes.local, &doc, &url).await {
            Ok(is_alias) => {
                keeps_alias.insert(doc.raft_id, is_alias);
                proved.push((doc, url));
            }
            Err(e) => {
                tracing::warn!(node = doc.id, url, error = %e, "failed to verify a member's new URL");
                changes.local.peers.forget_move(doc.raft_id, &url);
            }
        }
    }
    let moves = without_clashes(&consensus.state().members(), proved);
    let mut nodes = Vec::new();
    for (doc, url) in &moves {
        tracing::info!(node = doc.id, from = doc.url, to = url, "a member has moved");
        nodes.push(NodeChange {
            url: Some(url.clone()),
            keeps_alias: keeps_alias[&doc.raft_id],
            ..NodeChange::of(NodeName::parse(&doc.id)?)
        });
    }
    if nodes.is_empty() {
        return Ok(());
    }
    changes.writer.propose(Op::ClusterUpdateNode { nodes }).await?;
    for (doc, url) in moves {
        if consensus.raft_status().member(doc.raft_id).is_none() {
            continue; // it is still joining, and goes on at its new place
        }
        let member = Member { name: doc.id, url, incarnation: doc.incarnation };
        consensus.set_member(doc.raft_id, member, CHANGE_TIMEOUT).await?;
    }
    Ok(())
}

/// Drops the moves that would give two members the same URL. A URL is available if its member moves away too.
fn without_clashes(members: &[MemberDoc], mut moves: Vec<(MemberDoc, String)>) -> Vec<(MemberDoc, String)> {
    // A dropped move leaves its member at the old URL, which can block another move, so repeat until nothing clashes.
    loop {
        let stays = |member: &&MemberDoc| moves.iter().all(|(doc, _)| doc.raft_id != member.raft_id);
        let taken: Vec<&str> = members.iter().filter(stays).map(|member| member.url.as_str()).collect();
        let wanted = |url: &str| moves.iter().filter(|(_, to)| to == url).count();
        let clash = moves.iter().position(|(_, url)| taken.contains(&url.as_str()) || wanted(url) > 1);
        match clash {
            Some(clash) => drop(moves.remove(clash)),
            None => return moves,
        }
    }
}

#[cfg(test)]
mod tests {
    use jettra_client::wire::{Role, Status};

    use super::*;

    fn member(raft_id: u64, url: &str) -> MemberDoc {
        MemberDoc {
            id: format!("node{raft_id}"),
            url: url.into(),
            role: Role::Follower,
            status: Status::Active,
            description: None,
            voter: Some(true),
            replica: false,
            paused: false,
            raft_id,
            incarnation: "i".into(),
            placement: crate::state::Placement::default(),
            quarantine: std::collections::BTreeSet::new(),
            upgrading: false,
            entry_capacity: None,
            alias: None,
        }
    }

    #[test]
    fn members_may_change_places_but_not_share_one() {
        let members = [member(1, "a"), member(2, "b"), member(3, "c")];
        let went = |moves: &[(u64, &str)]| {
            let moves = moves.iter().map(|(id, to)| (members[*id as usize - 1].clone(), (*to).to_owned())).collect();
            let moves = without_clashes(&members, moves);
            moves.into_iter().map(|(doc, to)| (doc.raft_id, to)).collect::<Vec<_>>()
        };
        assert_eq!(went(&[(1, "b"), (2, "a")]), [(1, "b".into()), (2, "a".into())]);
        assert_eq!(went(&[(1, "b"), (2, "c"), (3, "a")]).len(), 3);
        assert_eq!(went(&[(1, "b")]), [], "node2 is there");
        assert_eq!(
            went(&[(1, "b"), (2, "c")]),
            [],
            "node3 is where node2 would go, so node2 stays where node1 would go"
        );
        assert_eq!(went(&[(1, "d"), (2, "d")]), [(2, "d".into())], "two say that they are there: one is believed");
    }
}
