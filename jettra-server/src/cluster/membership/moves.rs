//! Members whose URL has changed: they announce it, prove it, and the leader registers the new URL.

use std::sync::Arc;
use std::time::Duration;

use jettra_client::wire::ErrorCode;
use serde_json::{Value, json};

use super::changes::{CHANGE_TIMEOUT, Changes};
use super::join::ASK_AGAIN;
use crate::cluster::local::lifecycle::Stop;
use crate::cluster::local::node::LocalNode;
use crate::cluster::local::node_url::normalize_url;
use crate::document::NodeName;
use crate::error::{Error, Result};
use crate::peers::{NodeInfo, PeerError, Target};
use crate::raft::{Consensus, Envelope, Member};
use crate::state::{MemberDoc, NodeChange, Op};

/// A member that is not where it is registered tells the others, until they have registered it where it is. It may
/// know others by their documents, or by `peers` where they have moved too.
pub async fn announce_move(local: Arc<LocalNode>, consensus: Arc<Consensus>, peers: Vec<String>) {
    let mut stopped = local.lifecycle.stopped();
    let mut refused = None;
    for round in 0.. {
        let docs = consensus.state().members();
        let registered = |doc: &MemberDoc| doc.raft_id == consensus.id() && doc.url == local.url();
        // Once it is told in any case: it may have been elsewhere for a while and be back.
        if docs.is_empty() || (round > 0 && docs.iter().any(registered)) {
            return;
        }
        let mut urls: Vec<String> = docs.into_iter().map(|doc| doc.url).chain(peers.iter().cloned()).collect();
        urls.sort_unstable();
        urls.dedup();
        for url in urls.iter().filter(|url| url.as_str() != local.url()) {
            match send_move(&local, &consensus, url).await {
                // One that starts itself has nothing against it.
                Err(PeerError::Refused(e) | PeerError::NotLetIn(e))
                    if e.code() != ErrorCode::Unavailable && refused.as_deref() != Some(e.message()) =>
                {
                    tracing::warn!(peer = url, error = e.message(), "a member rejected this node's URL");
                    refused = Some(e.message().to_owned());
                }
                Err(e) => tracing::debug!(peer = url, error = %e, "failed to announce this node's URL; retrying"),
                Ok(_) => {}
            }
        }
        tokio::select! {
            _ = tokio::time::sleep(ASK_AGAIN) => {}
            _ = stopped.wait_for(|s| *s != Stop::Running) => return,
        }
    }
}

/// The URL at which a member answers: one that has moved proves where it is some seconds before it is registered there.
fn current_url(local: &LocalNode, doc: &MemberDoc) -> String {
    local.peers.moved_to(doc.raft_id).unwrap_or_else(|| doc.url.clone())
}

/// Whether another member has found this node at its own URL, or there is none.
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

/// Tells the member at `url` where this node is, which looks whether it is there. Says whether there was one.
async fn send_move(local: &LocalNode, consensus: &Consensus, url: &str) -> std::result::Result<bool, PeerError> {
    let info = local.peers.get(&Target { url: url.to_owned(), raft_id: 0 }).who().await?;
    let ours = info.cluster_id.as_deref() == Some(consensus.cluster());
    let Some(raft_id) = info.raft_id.filter(|id| ours && *id != consensus.id()) else { return Ok(false) };
    // It has just proved who it is, wherever it is registered.
    local.peers.note_moved(raft_id, url);
    let peer = local.peers.get(&Target { url: url.to_owned(), raft_id });
    let (cluster, from) = (consensus.cluster().to_owned(), consensus.id());
    let call = Envelope { cluster, from, to: raft_id, body: json!({"url": local.url()}) };
    peer.call_json::<Value>("/raft/rpc/moved", &call, Duration::from_secs(5)).await.map(|_| true)
}

/// Member `raft_id` says that it is at `url`: it is dialled there, and believed if it proves who it is.
///
/// # Errors
/// `bad_request` for no URL, `conflict` where another node answers there.
pub async fn check_move(local: &LocalNode, raft_id: u64, url: &str) -> Result<()> {
    let url = normalize_url(url)?;
    let member = local.members()?.into_iter().find(|doc| doc.raft_id == raft_id);
    let member = member.ok_or_else(|| Error::conflict(format!("no member has Raft id {raft_id}")))?;
    prove_move(local, &member, &url).await?;
    local.peers.note_moved(raft_id, &url);
    Ok(())
}

/// Makes sure that it is member `doc` that answers at `url`, and no other process as the same member where that is
/// registered: two nodes on copies of one data directory would vote twice.
///
/// # Errors
/// `conflict` where another node answers, or two do as one; as every call to a node where none answers at `url`.
async fn prove_move(local: &LocalNode, doc: &MemberDoc, url: &str) -> Result<()> {
    let at = |url: &str| local.peers.get(&Target { url: url.to_owned(), raft_id: doc.raft_id });
    let is_it = |info: &NodeInfo| info.raft_id == Some(doc.raft_id) && info.incarnation == doc.incarnation;
    let here = at(url).who().await.map_err(|e| match e {
        PeerError::NotLetIn(e) => {
            Error::conflict(format!("the node at {url} is not member {:?}: {}", doc.id, e.message()))
        }
        other => Error::from(other),
    })?;
    if !is_it(&here) {
        return Err(Error::conflict(format!("the node at {url} is not member {:?}", doc.id)));
    }
    if doc.url != url
        && let Ok(there) = at(&doc.url).who().await
        && is_it(&there)
        && there.instance != here.instance
    {
        return Err(Error::conflict(format!(
            "two nodes are running on copies of the data directory of {:?}, at {} and at {url}: stop the one at \
             {url}, and never run a copy while the original is running",
            doc.id, doc.url
        )));
    }
    Ok(())
}

/// Registers members where they answer now: each is dialled there once more, and all go into one command, since one
/// may be where another was.
pub async fn follow_moves(
    changes: &Changes,
    consensus: &Arc<Consensus>,
    moves: Vec<(MemberDoc, String)>,
) -> Result<()> {
    let mut proved = Vec::new();
    for (doc, url) in moves {
        if doc.raft_id == consensus.id() {
            // What it calls itself may lead others elsewhere, such as to their own machines.
            if is_reached_by_others(&changes.local, consensus).await {
                proved.push((doc, url));
            }
            continue;
        }
        match prove_move(&changes.local, &doc, &url).await {
            Ok(()) => proved.push((doc, url)),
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
        nodes.push(NodeChange { url: Some(url.clone()), ..NodeChange::of(NodeName::parse(&doc.id)?) });
    }
    if nodes.is_empty() {
        return Ok(());
    }
    changes.writer.propose(Op::ClusterUpdateNode { nodes }).await?;
    for (doc, url) in moves {
        if consensus.picture().member(doc.raft_id).is_none() {
            continue; // it is still joining, and goes on at its new place
        }
        let member = Member { name: doc.id, url, incarnation: doc.incarnation };
        consensus.set_member(doc.raft_id, member, CHANGE_TIMEOUT).await?;
    }
    Ok(())
}

/// Those of `moves` after which each URL is one member's: a place is free where its member moves away too.
fn without_clashes(members: &[MemberDoc], mut moves: Vec<(MemberDoc, String)>) -> Vec<(MemberDoc, String)> {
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
