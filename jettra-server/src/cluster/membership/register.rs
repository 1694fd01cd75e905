//! The leader's side of a join: identify the node, register it, send it its membership and add it as a learner.
//!
//! Every step can be repeated, by this leader or the next: see `tasks::promotion`.

use std::sync::Arc;
use std::time::Duration;

use jettra_client::wire::{ErrorCode, Status};
use serde_json::{Value, json};
use tracing::Instrument as _;

use super::assess::{assess, is_ready};
use super::changes::{CHANGE_TIMEOUT, Changes};
use super::formation::first_entries::skip_founder_ids;
use super::handshake::{cannot_register, identify_joiner, itself, send_membership, was_removed};
use super::leadership::not_leading;
use super::plan::{Action, Verdict};
use super::replacement::remove_predecessor;
use super::reply;
use crate::cluster::local::node::LocalNode;
use crate::cluster::local::node_url::normalize_url;
use crate::cluster::routing::call::NODE_PRINCIPAL;
use crate::cluster::status::render::node_view;
use crate::document::NodeName;
use crate::error::{Error, Result};
use crate::limits;
use crate::peers::{NodeInfo, PeerError, Target};
use crate::raft::{Consensus, Member};
use crate::state::{CommandResult, MemberDoc, NodeChange, Op, Placement, PlacementUpdate};
use crate::sys::task;

/// The progress of a registration.
pub enum Joined {
    /// The node is in the Raft membership and receives the log. It may still be a learner.
    Member {
        /// Its `NodeID`.
        name: String,
        /// Its Raft id.
        raft_id: u64,
    },
    /// The node is registered, but has not confirmed its Raft id. The leader sends the id again when the node responds.
    Waiting {
        /// Its `NodeID`.
        name: String,
        /// Why the `join` call failed.
        why: String,
    },
}

/// A request to make a node a member.
pub struct Registration {
    /// The node's URL.
    pub url: String,
    /// A free-text description for the member document.
    pub description: Option<String>,
    /// The URL of the node that received the client's request.
    pub asked: Option<String>,
    /// Whether the node should vote, if specified.
    pub voter: Option<bool>,
}

/// Normalizes the URL of a joining node, which must use TLS if this node does.
fn joiners_url(local: &LocalNode, url: &str) -> Result<String> {
    let url = normalize_url(url)?;
    if local.tls.server().is_some() && url.starts_with("http:") {
        return Err(Error::bad_request(format!(
            "url: {url} does not use TLS, but this cluster does: start that node with TlsCert (jettra-server \
             certs creates a certificate) and register its https URL"
        )));
    }
    Ok(url)
}

/// Computes the verdict for a dry run of the registration of `url`.
pub async fn plan_register(
    local: &LocalNode,
    consensus: &Consensus,
    url: &str,
    asked: Option<String>,
    voter: Option<bool>,
) -> Result<Verdict> {
    let url = joiners_url(local, url)?;
    let known = local.find_member(&url)?;
    let action = match &known {
        Some(doc) if doc.voter == Some(true) || doc.replica => Action::Keep,
        None if voter == Some(false) => Action::AddReplica,
        _ => Action::Add,
    };
    let verdict = assess(local, consensus, action).await;
    if let Some(e) = known.as_ref().and_then(|doc| role_conflict(local, doc, voter)) {
        return Ok(verdict.refused(&e));
    }
    if asked.as_ref() == Some(&url) {
        return Ok(verdict.refused(&itself(&url)));
    }
    if url == local.url() {
        return Ok(verdict);
    }
    // The registration itself would approve the move, without which the node gets no session.
    if local.moves.waiting().iter().any(|waiting| waiting.url == url) {
        return Ok(assess(local, consensus, Action::Keep).await);
    }
    match identify_joiner(local, consensus, &url).await {
        Err(e) => Ok(verdict.refused(&e)),
        Ok(info) if info.raft_id.is_some() => match moved_role_conflict(local, &info, voter)? {
            Some(e) => Ok(verdict.refused(&e)),
            None => Ok(assess(local, consensus, Action::Keep).await),
        },
        Ok(_) => Ok(verdict),
    }
}

/// Registers a node, and waits until it votes or, as a read replica, has caught up.
pub async fn register(
    changes: &Arc<Changes>,
    consensus: Arc<Consensus>,
    wanted: Registration,
    principal: &str,
) -> Result<Value> {
    let Registration { url, mut description, asked, mut voter } = wanted;
    let url = joiners_url(&changes.local, &url)?;
    if asked.as_ref() == Some(&url) {
        return Err(itself(&url));
    }
    if url == changes.local.url() {
        // After a leader failure, the retry may arrive at the registered node itself, which has joined and become
        // the leader.
        return Ok(json!({"status": "registered", "node": member_view(&changes.local, &changes.local.name())?}));
    }
    if principal != NODE_PRINCIPAL {
        changes.local.moves.approve(&url);
    }

    // The registration of an inactive member may end its wait after a move.
    let note = match changes.local.find_member(&url)?.filter(|doc| doc.status != Status::Inactive) {
        _ if principal == NODE_PRINCIPAL => None,
        Some(doc) if doc.replica => Some(format!("{} was already a read replica", doc.id)),
        Some(doc) if doc.voter == Some(true) => Some(format!("{} was already a voter", doc.id)),
        _ => None,
    };

    let (node, at, principal) = (changes.clone(), url.clone(), principal.to_owned());
    let joining = async move {
        // The lock is released before the node catches up, so a slow node does not block other changes.
        let joined = {
            let _queue = node.lock(limits::JOIN).await?;
            let mut placement = Placement::default();
            // Only a node's own request replaces a member: an administrator who registers it gets the conflict to resolve.
            if asked.is_none()
                && principal == NODE_PRINCIPAL
                && let Some(old) = remove_predecessor(&node, &consensus, &at).await?
            {
                (description, voter) = (old.description, Some(!old.replica));
                placement = old.placement;
            }
            let known = node.local.find_member(&at)?;
            if let Some(e) = known.as_ref().and_then(|doc| role_conflict(&node.local, doc, voter)) {
                return Err(e);
            }
            if known.is_none() {
                let info = identify_joiner(&node.local, &consensus, &at).await?;
                // A node asks with the URL that it advertises, so a stale name has led to another one.
                if principal == NODE_PRINCIPAL && normalize_url(&info.url).is_ok_and(|advertised| advertised != at) {
                    return Err(Error::unavailable(format!("{at} leads to the node at {}: check DNS", info.url)));
                }
                if let Some(e) = moved_role_conflict(&node.local, &info, voter)? {
                    return Err(e);
                }
                node.events.record_intent(&principal, "register", &at).await?;
            }
            let joined = join_node(&node, &consensus, &at, description, voter == Some(false)).await?;
            inherit_placement(&node, &joined, placement).await?;
            joined
        };
        if let Joined::Member { name, raft_id } = &joined {
            wait_until_joined(&node.local, &consensus, name, *raft_id).await?;
        }
        Ok::<_, Error>(joined)
    };
    let joining = task::spawn(joining.in_current_span());
    let name = match tokio::time::timeout(limits::JOIN, joining).await {
        Ok(done) => match done.map_err(|e| Error::internal(e.to_string()))?? {
            Joined::Member { name, .. } => {
                let registered = json!({"status": "registered", "node": member_view(&changes.local, &name)?});
                return Ok(reply::with_note(registered, note));
            }
            Joined::Waiting { name, why } => {
                let message = format!(
                    "the node was registered but then became unreachable ({why}): the join continues when it \
                     responds; to cancel it: curl -X POST {}/api/cluster/deregister -d '{{\"node\":\"{name}\"}}'",
                    changes.local.url()
                );
                return Ok(
                    json!({"status": "joining", "node": member_view(&changes.local, &name)?, "message": message}),
                );
            }
        },
        Err(_) => changes.local.find_member(&url)?.map(|doc| doc.id),
    };
    let message = "the node will assume its role when it has caught up: watch lagEntries in GET /api/cluster";
    let mut answer = json!({"status": "joining", "message": message});
    if let Some(name) = name {
        answer["node"] = serde_json::to_value(member_view(&changes.local, &name)?).unwrap_or_default();
    }
    Ok(answer)
}

/// Gives an emptied member the placement of its predecessor. Like any replaced voter that returns, it becomes a spare.
async fn inherit_placement(changes: &Changes, joined: &Joined, old: Placement) -> Result<()> {
    if old.is_empty() {
        return Ok(());
    }
    let (Joined::Member { name, .. } | Joined::Waiting { name, .. }) = joined;
    let update =
        PlacementUpdate { zone: old.zone, priority: Some(old.priority), spare: Some(old.spare || old.replaced) };
    let change = NodeChange { placement: Some(update), ..NodeChange::of(NodeName::parse(name)?) };
    changes.writer.propose(Op::ClusterUpdateNode { nodes: vec![change] }).await.map(drop)
}

/// Registers the node at `url`, sends it its Raft id and adds it as a learner. Every step is idempotent, so another call
/// finishes an interrupted registration.
pub async fn join_node(
    changes: &Changes,
    consensus: &Arc<Consensus>,
    url: &str,
    description: Option<String>,
    replica: bool,
) -> Result<Joined> {
    let info = identify_joiner(&changes.local, consensus, url).await?;
    let stranger = changes.local.peers.get(&Target { url: url.to_owned(), raft_id: 0 });
    let id = NodeName::parse(&info.name)?;
    let incarnation = info.incarnation.clone();
    skip_founder_ids(changes, consensus).await?;
    // The document is committed first. It fixes the Raft id, and lets the next leader finish if this one fails.
    let op = Op::ClusterRegister { id, url: url.to_owned(), incarnation, description, replica };
    let (raft_id, existed) = match changes.writer.propose(op).await? {
        CommandResult::Member { raft_id, existed } => (raft_id, existed),
        _ => {
            let what = "unexpected result of a registration: this is a bug";
            return Err(Error::internal(what));
        }
    };
    // The node stores its Raft id before Raft replicates to it. A node that already has this id needs no second call.
    if info.raft_id != Some(raft_id) {
        let told = match info.raft_id {
            Some(_) => Err(PeerError::Refused(was_removed())),
            None => send_membership(&changes.local, consensus, &stranger, &info, raft_id).await,
        };
        match told {
            Ok(()) => {}
            Err(PeerError::Unreachable { why, .. } | PeerError::NoAnswer { why, .. }) => {
                return Ok(Joined::Waiting { name: info.name, why });
            }
            // The node may have stored its membership before it failed, so the registration must stay.
            Err(PeerError::Refused(e)) if e.code() == ErrorCode::Internal => {
                return Ok(Joined::Waiting { name: info.name, why: e.message().to_owned() });
            }
            Err(e) => {
                // The node rejected the call. Undo the registration only if this attempt created it.
                if !existed {
                    changes.delete_member(&info.name, raft_id).await?;
                }
                return Err(cannot_register(url, e));
            }
        }
    }
    // A learner does not count toward the majority, so adding it cannot stall writes. `tasks::promotion` makes it a voter.
    let member = Member { name: info.name.clone(), url: url.to_owned(), incarnation: info.incarnation };
    match consensus.raft_status().member(raft_id) {
        None => consensus.add_learner(raft_id, member, CHANGE_TIMEOUT).await?,
        Some(known) if known.url != url => consensus.set_member(raft_id, member, CHANGE_TIMEOUT).await?,
        Some(_) => {}
    }
    Ok(Joined::Member { name: info.name, raft_id })
}

/// Waits until the leader has made the learner a voter, see `tasks::promotion`; a read replica until it has caught
/// up.
pub async fn wait_until_joined(local: &LocalNode, consensus: &Consensus, member: &str, raft_id: u64) -> Result<()> {
    loop {
        let raft_status = consensus.raft_status();
        let doc = local.find_member(member)?.filter(|doc| doc.raft_id == raft_id);

        // Raft uses a membership as soon as it is in the log. Only the document shows that it is committed.
        if let Some(doc) = &doc {
            let votes = doc.voter == Some(true) && raft_status.voters().contains(&raft_id) && !raft_status.is_joint();
            if votes || (doc.replica && is_ready(consensus, raft_id)) {
                return Ok(());
            }
        }

        if let Some(not) = not_leading(consensus) {
            return Err(Error::no_leader(format!(
                "leadership moved to {} while the node was joining: the new leader continues the join; see GET \
                 /api/cluster",
                not.leader.map_or_else(|| "an unknown node".to_owned(), |(_, m)| m.name)
            )));
        }
        if doc.is_none() {
            return Err(Error::conflict(format!("{member:?} was removed while it was joining")));
        }
        consensus.changed(Duration::from_millis(200)).await;
    }
}

/// Like [`role_conflict`], for a member that is being registered under a new URL.
fn moved_role_conflict(local: &LocalNode, info: &NodeInfo, voter: Option<bool>) -> Result<Option<Error>> {
    let known = local.find_member(&info.name)?.filter(|doc| info.raft_id == Some(doc.raft_id));
    Ok(known.and_then(|doc| role_conflict(local, &doc, voter)))
}

/// The error if the requested role, `voter`, differs from the role of the existing member.
fn role_conflict(local: &LocalNode, doc: &MemberDoc, voter: Option<bool>) -> Option<Error> {
    let (is, call) = match voter {
        Some(true) if doc.replica => ("a read replica", "promote"),
        Some(false) if !doc.replica => ("a voter", "demote"),
        _ => return None,
    };
    Some(Error::conflict(format!(
        "{:?} is already {is}; to change that: curl -X POST {}/api/cluster/{call} -d '{{\"node\":\"{}\"}}'",
        doc.id,
        local.url(),
        doc.id
    )))
}

fn member_view(local: &LocalNode, id: &str) -> Result<jettra_client::wire::NodeView> {
    let member = local.find_member(id)?;
    node_view(local, &member.ok_or_else(|| Error::conflict(format!("{id:?} was removed while it was joining")))?)
}
