//! The leader's side of deregister, stop, pause, resume and transfer.

use std::sync::Arc;
use std::time::Duration;

use jettra_client::wire::{ErrorCode, Quorum, Status};
use serde_json::{Value, json};
use tokio::time::Instant;

use super::assess::assess;
use super::changes::Changes;
use super::leadership::{transfer_if_target, transfer_leadership};
use super::plan::Action;
use super::reply;
use crate::cluster::local::moves::WaitingMove;
use crate::cluster::local::node::{LocalNode, urls_meant_by};
use crate::cluster::routing::forward::Attempt;
use crate::cluster::status::view::heard_within;
use crate::document::NodeName;
use crate::error::{Cause, Error, Result};
use crate::peers::{Peer, PeerError, Target};
use crate::raft::{Consensus, Envelope, NotLeader, ServerState};
use crate::state::{MemberDoc, NodeChange, Op};

/// How long a stop request to an ACTIVE member is retried before the member counts as down.
const STOP_RETRY_PERIOD: Duration = Duration::from_secs(2);
/// A voter counts toward the majority that outlasts a stop if it has responded within this time, or does so soon.
const RECENT_CONTACT: Duration = Duration::from_secs(1);

pub async fn deregister(
    changes: &Changes,
    consensus: Arc<Consensus>,
    node: &str,
    force: bool,
    principal: &str,
    limit: Duration,
) -> Attempt<Value> {
    // The lock is held from the assessment to the removal, so no other change on this leader can invalidate the verdict.
    let _queue = changes.lock_settled(&consensus, limit).await?;
    let doc = changes.local.known_member(node)?;
    assess(&changes.local, &consensus, Action::Remove(doc.raft_id)).await.permit(force)?;
    if let Some(moved) = transfer_if_target(&changes.local, &consensus, &doc, limit).await? {
        return Ok(Err(moved));
    }
    changes.events.record_intent(principal, "deregister", &doc.id).await?;
    // Raft changes first. If this leader fails in between, the document remains, so a retry still finds the member.
    consensus.remove(doc.raft_id, limit).await?;
    match changes.delete_member(&doc.id, doc.raft_id).await {
        // The request goes to the next leader, which repeats these steps.
        Err(error) if matches!(error.code(), ErrorCode::NotLeader | ErrorCode::NoLeader) => {
            return Ok(Err(NotLeader { leader: None }));
        }
        deleted => deleted?,
    }

    // Replication to the removed node has ended, so notify it. If it is down, the members inform it when it next calls them.
    let (peer, call) = call_to(&changes.local, &consensus, &doc, json!({"index": consensus.applied_index()}));
    let told = peer.call_json::<Value>("/raft/rpc/removed", &call, Duration::from_secs(1)).await;
    tracing::info!(node = doc.id, told = told.is_ok(), "removed a member from the cluster");
    Ok(Ok(json!({"status": "deregistered"})))
}

pub async fn stop_node(
    changes: &Changes,
    consensus: Arc<Consensus>,
    node: &str,
    force: bool,
    principal: &str,
    limit: Duration,
) -> Result<Value> {
    if let Some(waiting) = changes.local.waiting_at(node)? {
        return stop_waiting(changes, &consensus, waiting, principal).await;
    }

    let queue = changes.lock(limit).await?;
    let doc = changes.local.known_member(node)?;
    assess(&changes.local, &consensus, Action::Stop(doc.raft_id)).await.permit(force)?;
    changes.events.record_intent(principal, "stop", &doc.id).await?;
    changes.note_stopping(doc.raft_id);
    changes.writer.propose(Op::ClusterStop { id: NodeName::parse(&doc.id)? }).await?;
    if !force && let Err(error) = confirm_majority_without(changes, &consensus, &doc).await {
        changes.cancel_stop(doc.raft_id);
        return Err(error);
    }
    if doc.raft_id == consensus.id() {
        changes.local.lifecycle.request_drain();
        return Ok(json!({"status": "stop_sent"}));
    }
    // Other changes may proceed during the retries. The URL is read each time, because the member may have just moved.
    drop(queue);
    if stop_claimant(&changes.local, &consensus, &doc, node).await? {
        return Ok(json!({"status": "stop_sent"}));
    }
    let until = Instant::now() + STOP_RETRY_PERIOD.min(limit);
    loop {
        let now_at =
            changes.local.find_member(&doc.id)?.filter(|now| now.raft_id == doc.raft_id).unwrap_or(doc.clone());
        let (peer, call) = call_to(&changes.local, &consensus, &now_at, json!({}));
        match peer.call_json::<Value>("/raft/rpc/stop", &call, Duration::from_secs(2)).await {
            Ok(_) => return Ok(json!({"status": "stop_sent"})),
            Err(PeerError::Refused(e)) if e.code() != ErrorCode::Unavailable => return Err(e),
            Err(e @ (PeerError::NotLetIn(_) | PeerError::Unproved(_))) => return Err(e.into()),
            Err(_) if doc.status == Status::Active && Instant::now() < until => {
                tokio::time::sleep(Duration::from_millis(50)).await;
            }
            Err(PeerError::NoAnswer { url, why }) => {
                // This is a `conflict`, which is not retried, because a retry would have the same result.
                return Err(Error::conflict(format!(
                    "{url} accepts connections but does not respond ({why}): it may still be running; stop its \
                     process on its machine"
                )));
            }
            Err(_) => {
                changes.note_down(doc.raft_id);
                return Ok(json!({"status": "stopped_already"}));
            }
        }
    }
}

/// Stops a process that waits at another URL than its member's. It may be a copy, so this records nothing about the member,
/// which may have crashed and need a replacement.
async fn stop_waiting(
    changes: &Changes,
    consensus: &Consensus,
    waiting: WaitingMove,
    principal: &str,
) -> Result<Value> {
    let local = &changes.local;
    let doc = local.known_member(&waiting.name)?;
    changes.events.record_intent(principal, "stop", &waiting.url).await?;

    let (_, call) = call_to(local, consensus, &doc, json!({}));
    let peer = local.peers.get(&Target { url: waiting.url, raft_id: doc.raft_id });
    match peer.call_claimant("/raft/rpc/stop", &call, STOP_RETRY_PERIOD).await {
        Ok(()) => Ok(json!({"status": "stop_sent"})),
        Err(PeerError::Unreachable { .. }) => Ok(json!({"status": "stopped_already"})),
        Err(error) => Err(error.into()),
    }
}

/// Stops the process that claims to be member `doc` at another URL, without accepting it there. Returns false if there is none,
/// or if the operator's argument `node` means the process at the registered URL.
async fn stop_claimant(local: &LocalNode, consensus: &Consensus, doc: &MemberDoc, node: &str) -> Result<bool> {
    let named = urls_meant_by(node);
    let mut urls = local.moves.urls_of(doc.raft_id);
    urls.retain(|url| node == doc.id || named.contains(url));

    let (_, call) = call_to(local, consensus, doc, json!({}));
    let mut has_stopped = false;
    for url in urls {
        let peer = local.peers.get(&Target { url, raft_id: doc.raft_id });
        match peer.call_claimant("/raft/rpc/stop", &call, STOP_RETRY_PERIOD).await {
            Ok(()) => has_stopped = true,
            // The call to the registered URL decides.
            Err(error) if node == doc.id || matches!(error, PeerError::Unreachable { .. }) => {}
            Err(error) => return Err(error.into()),
        }
    }
    Ok(has_stopped)
}

/// Checks, just before a stop is sent, that the other voters are a majority.
///
/// The first verdict may be seconds old. An inactive voter may always be stopped, but recording the stop waits for a
/// majority, which may exist only because that voter has returned. Member documents lag behind, so last contact decides.
async fn confirm_majority_without(changes: &Changes, consensus: &Consensus, target: &MemberDoc) -> Result<()> {
    let deadline = Instant::now() + RECENT_CONTACT;
    loop {
        let raft_status = consensus.raft_status();
        let voters = raft_status.voters();
        if !voters.contains(&target.raft_id) {
            return Ok(());
        }
        if raft_status.state != ServerState::Leader {
            return Err(Error::no_leader("leadership was lost before the stop was sent: try again"));
        }

        let stays = |id: u64| {
            id != target.raft_id && !changes.is_stopping(id) && heard_within(&raft_status, id, RECENT_CONTACT)
        };
        let after = Quorum::new(voters.len() as u64, voters.iter().filter(|id| stays(**id)).count() as u64);
        if after.holds() {
            return Ok(());
        }
        if Instant::now() >= deadline {
            let message = format!(
                "rejected: the majority now depends on {} (after: {after}); next: start the inactive voters; or retry \
                 with \"force\":true",
                target.id
            );
            let before = Quorum::new(after.voters, after.active + 1);
            return Err(Error::new(ErrorCode::QuorumAtRisk, message)
                .with("before", json!(before))
                .with("after", json!(after)));
        }
        tokio::time::sleep(Duration::from_millis(20)).await;
    }
}

/// Stops a standalone node. There is no majority to protect, so the stop needs no `force`.
///
/// # Errors
/// `not_found` if `node` is not this node's id, URL or `host:port`.
pub async fn stop_standalone(changes: &Changes, node: &str, principal: &str, dry_run: bool) -> Result<Value> {
    let doc = changes.local.known_member(node)?;
    let (before, after) = (Quorum::new(1, 1), Quorum::new(1, 0));
    if dry_run {
        let reason = format!("{} is standalone: the database is unavailable until the node is restarted", doc.id);
        return Ok(json!({"allowed": true, "before": before, "after": after, "reason": reason}));
    }
    changes.events.record_intent(principal, "stop", &doc.id).await?;
    changes.local.lifecycle.request_drain();
    Ok(json!({"status": "stop_sent"}))
}

fn call_to(local: &LocalNode, consensus: &Consensus, doc: &MemberDoc, body: Value) -> (Arc<Peer>, Envelope<Value>) {
    let (from, to) = (consensus.id(), doc.raft_id);
    let peer = local.peers.member(to, &doc.url);
    (peer, Envelope { cluster: consensus.cluster().to_owned(), from, to, body })
}

pub async fn pause_node(
    changes: &Changes,
    consensus: Arc<Consensus>,
    node: &str,
    principal: &str,
    limit: Duration,
) -> Attempt<Value> {
    let _queue = changes.lock(limit).await?;
    let doc = changes.local.known_member(node)?;
    assess(&changes.local, &consensus, Action::Pause(doc.raft_id)).await.permit(false)?;
    changes.events.record_intent(principal, "pause", &doc.id).await?;
    set_paused(changes, &doc, true).await?;
    let paused = reply::with_status("paused", doc.paused.then(|| format!("{} was already paused", doc.id)));
    if doc.raft_id != consensus.id() {
        return Ok(Ok(paused));
    }
    // A paused node must not lead. The pause is committed first, so the next leader knows of it; a failed transfer
    // undoes it.
    if !transfer_leadership(&changes.local, &consensus, limit.min(Duration::from_secs(5))).await {
        set_paused(changes, &doc, false).await?;
        return Err(Error::conflict(
            "this node is the leader and no other voter could take over: try again when one has caught up (see \
             GET /api/cluster)",
        ));
    }
    Ok(Ok(paused))
}

pub async fn resume_node(
    changes: &Changes,
    consensus: &Consensus,
    node: &str,
    principal: &str,
    limit: Duration,
) -> Result<Value> {
    let _queue = changes.lock(limit).await?;
    let doc = changes.local.known_member(node)?;
    assess(&changes.local, consensus, Action::Resume(doc.raft_id)).await.permit(false)?;
    changes.events.record_intent(principal, "resume", &doc.id).await?;
    set_paused(changes, &doc, false).await?;
    Ok(reply::with_status("resumed", (!doc.paused).then(|| format!("{} was not paused", doc.id))))
}

async fn set_paused(changes: &Changes, doc: &MemberDoc, paused: bool) -> Result<()> {
    let change = NodeChange { paused: Some(paused), ..NodeChange::of(NodeName::parse(&doc.id)?) };
    changes.writer.propose(Op::ClusterUpdateNode { nodes: vec![change] }).await.map(drop)
}

pub async fn transfer_to(
    changes: &Changes,
    consensus: &Arc<Consensus>,
    node: &str,
    principal: &str,
    limit: Duration,
) -> Result<Value> {
    let _queue = changes.lock(limit).await?;
    let doc = changes.local.known_member(node)?;
    let done = || json!({"status": "transferred", "leaderId": doc.id});
    if doc.raft_id == consensus.id() {
        return Ok(done());
    }
    assess(&changes.local, consensus, Action::Lead(doc.raft_id)).await.permit(false)?;
    changes.events.record_intent(principal, "transfer", &doc.id).await?;

    let term = consensus.raft_status().term;
    consensus.transfer(doc.raft_id, Duration::from_secs(5)).await;

    let status = consensus.raft_status();
    let failure = format!("{:?} did not take over in time: see GET /api/cluster for the current leader", doc.id);
    match status.leader {
        Some(leader) if leader == doc.raft_id => Ok(done()),
        // The cause prevents a retry: the outcome is known, and each attempt stops writes for an election timeout.
        Some(_) if status.term > term => Err(Error::timeout(failure).because(Cause::TransferFailed, true)),
        _ => Err(Error::timeout(failure)),
    }
}
