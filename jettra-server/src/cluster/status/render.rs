//! Renders the membership view for clients.

use std::collections::HashMap;
use std::sync::Arc;
use std::time::Duration;

use bytes::Bytes;
use jettra_client::wire::{
    ClusterView, FederatedConfig, FederatedNode, FederatedView, JoinProgress, NodeFault, NodeView, Role,
};
use serde_json::json;
use tokio::time::Instant;

use super::machines::{MachineCache, STATUS_TIMEOUT};
use super::samples::Samples;
use super::view::{MemberState, MembershipView, observe, role};
use crate::cluster::health::Fault;
use crate::cluster::local::node::LocalNode;
use crate::document::{CollectionName, DatabaseName};
use crate::error::{Error, Result};
use crate::raft::{Consensus, Envelope, RaftStatus};
use crate::state::{CLUSTERNODES, MemberDoc};

/// How long the leader's view of the members is cached.
const LEADER_VIEW_LIFETIME: Duration = Duration::from_millis(500);

/// The members as the status routes present them, with the inputs from which they were derived.
struct Rendered {
    raft_status: RaftStatus,
    docs: Vec<MemberDoc>,
    view: MembershipView,
    /// One entry for each of `docs`, in the same order.
    nodes: Vec<NodeView>,
}

impl Rendered {
    fn leader(&self) -> Option<&MemberDoc> {
        self.docs.iter().find(|doc| Some(doc.raft_id) == self.raft_status.live_leader)
    }

    /// This node's role.
    fn role(&self) -> Role {
        role(self.raft_status.state, self.raft_status.live_leader == Some(self.raft_status.id))
    }
}

/// Builds the responses of the status routes.
pub struct Renderer {
    local: Arc<LocalNode>,
    machines: Arc<MachineCache>,
    samples: Samples,
    /// The leader's view of the members, and when it was fetched.
    leader_view: tokio::sync::Mutex<Option<(Instant, Vec<NodeView>)>>,
}

impl Renderer {
    pub fn new(local: &Arc<LocalNode>, machines: &Arc<MachineCache>, samples: Samples) -> Arc<Self> {
        Arc::new(Renderer {
            local: local.clone(),
            machines: machines.clone(),
            samples,
            leader_view: tokio::sync::Mutex::default(),
        })
    }

    /// Builds the response to `GET /api/cluster`.
    ///
    /// # Errors
    /// `internal` if the state cannot be read.
    pub async fn view(&self) -> Result<ClusterView> {
        let mut view = ClusterView { enabled: self.local.options().distributed, ..ClusterView::default() };
        view.version = Some(env!("CARGO_PKG_VERSION").to_owned());
        if !view.enabled {
            view.feature_level = self.local.lifecycle.running().map(|consensus| consensus.state().feature_level());
            return Ok(view);
        }
        let identity = self.local.identity.get();
        view.node_id = Some(identity.name.clone());
        view.uptime_ms = u64::try_from(self.samples.uptime().as_millis()).ok();
        view.cluster_id = identity.membership.map(|m| m.cluster_id);
        // A removed node no longer receives the log, so its view of the cluster would be stale.
        let Some(consensus) = self.local.lifecycle.running().filter(|_| self.local.peers.removed_at().is_none()) else {
            view.state = Some(Role::Learner);
            return Ok(view);
        };
        view.feature_level = Some(consensus.state().feature_level());
        let seen = self.render(&consensus).await;
        view.state = Some(seen.role());
        if let Some(leader) = seen.leader() {
            (view.leader_id, view.leader_url) = (Some(leader.id.clone()), Some(leader.url.clone()));
        }
        view.term = Some(seen.raft_status.term);
        view.applied_index = Some(consensus.applied_index());
        view.commit_index = Some(seen.raft_status.committed.max(consensus.applied_index()));
        let quorum = seen.view.quorum();
        (view.failure_tolerance, view.quorum) = (Some(quorum.failure_tolerance), Some(quorum));
        view.nodes = seen.nodes;
        Ok(view)
    }

    /// The faults that this node knows of, most severe first. A fenced node knows only its own.
    pub fn faults(&self) -> Vec<NodeFault> {
        if let Err(error) = self.local.check_not_fenced() {
            return vec![node_fault("fenced", self.local.name(), error.message().to_owned())];
        }

        let mut faults: Vec<NodeFault> = self.local.health.verdicts().faults.iter().map(Fault::to_wire).collect();
        for waiting in self.local.waiting_moves() {
            let mut fault = node_fault("move", waiting.name.clone(), waiting.to_string());
            fault.for_ms = u64::try_from(waiting.waited.as_millis()).unwrap_or(u64::MAX);
            faults.push(fault);
        }
        faults
    }

    /// Builds the response to `GET /api/federated`.
    ///
    /// # Errors
    /// `unavailable` while the node is not a member.
    pub async fn federated(&self) -> Result<FederatedView> {
        let seen = self.render(&self.local.consensus()?).await;
        let now = self.local.environment.clock.now_ms();
        let leader = seen.leader().map(|leader| (leader.id.clone(), leader.url.clone())).unzip();
        let node = |node: &NodeView| FederatedNode {
            id: node.id.clone(),
            url: node.url.clone(),
            status: node.status,
            // Legacy clients do not know the replica role.
            role: if node.role == Role::Replica { Role::Follower } else { node.role },
            last_seen: node.last_contact_ms.map_or(0, |ms| now.saturating_sub(ms)),
            metrics: node.metrics.clone().unwrap_or_default(),
        };
        let nodes: Vec<FederatedNode> = seen.nodes.iter().map(node).collect();
        let own = self.local.name();
        let peers = || nodes.iter().filter(|node| node.id != own);
        let quorum = seen.view.quorum();
        let is_replica = seen.view.member(seen.raft_status.id).is_some_and(|fact| fact.role == Role::Replica);
        Ok(FederatedView {
            leader_id: leader.0.clone(),
            raft_state: if is_replica { Role::Follower } else { seen.role() },
            raft_term: seen.raft_status.term,
            raft_leader_id: leader.0,
            raft_leader_url: leader.1,
            raft_self_url: self.local.url().to_owned(),
            raft_peers: peers().map(|node| node.url.clone()).collect(),
            raft_peer_ids: peers().map(|node| (node.url.clone(), node.id.clone())).collect(),
            raft_peer_states: peers().map(|node| (node.url.clone(), node.status)).collect(),
            raft_peer_last_seen: peers().map(|node| (node.url.clone(), node.last_seen)).collect(),
            raft_quorum: quorum.majority,
            raft_active_peers: quorum.active,
            is_federated_leader: seen.raft_status.live_leader == Some(seen.raft_status.id),
            raft_self_id: own,
            nodes,
        })
    }

    /// Builds the response to `GET /api/federated/config`.
    ///
    /// # Errors
    /// `unavailable` while the node is not a member.
    pub fn federated_config(&self) -> Result<FederatedConfig> {
        Ok(FederatedConfig { federated_servers: self.local.members()?.into_iter().map(|d| d.url).collect() })
    }

    /// Builds the view of the members. A follower fetches replication progress from the leader, which alone knows it.
    async fn render(&self, consensus: &Arc<Consensus>) -> Rendered {
        let (raft_status, docs, view) = observe(&self.local, consensus);
        let mut nodes: Vec<NodeView> = self.nodes(&raft_status, &docs, &view);
        let leader =
            docs.iter().find(|doc| Some(doc.raft_id) == raft_status.live_leader && doc.raft_id != raft_status.id);
        let told = async {
            match leader {
                Some(leader) => self.fetch_leader_view(consensus, leader).await,
                None => Vec::new(),
            }
        };
        let (machines, told) = tokio::join!(self.machines.all(consensus, &docs, &view), told);
        for known in told {
            if let Some(node) = nodes.iter_mut().find(|node| node.id == known.id) {
                node.matched_index = known.matched_index;
                node.lag_entries = known.lag_entries;
                node.joining = known.joining;
                // For itself and for the leader, this node's own contact times are more accurate.
                if node.role != Role::Leader
                    && docs.iter().any(|doc| doc.id == node.id && doc.raft_id != raft_status.id)
                {
                    node.last_contact_ms = known.last_contact_ms;
                }
            }
        }
        for (node, doc) in nodes.iter_mut().zip(&docs) {
            node.metrics = machines.get(&doc.raft_id).cloned();
        }
        Rendered { raft_status, docs, view, nodes }
    }

    fn nodes(&self, raft_status: &RaftStatus, docs: &[MemberDoc], view: &MembershipView) -> Vec<NodeView> {
        let known = docs.iter().filter_map(|doc| Some((doc, view.member(doc.raft_id)?)));
        known.map(|(doc, fact)| node(raft_status, doc, fact, self.local.peers.hearing.silence(doc.raft_id))).collect()
    }

    /// Explains why this node knows no live leader, or returns `None` if it knows one.
    pub fn why_no_leader(&self, consensus: &Consensus) -> Option<String> {
        let (raft_status, _, view) = observe(&self.local, consensus);
        if raft_status.live_leader.is_some() {
            return None;
        }
        if self.local.own_waiting_move().is_some() {
            return Some("none until the members accept this node at its URL".to_owned());
        }

        let quorum = view.quorum();
        let counted =
            format!("{} of {} voters are reachable and {} are needed", quorum.active, quorum.voters, quorum.majority);
        Some(match view.members.iter().find(|member| member.leads) {
            Some(led) if led.raft_id == raft_status.id => format!("none: no majority follows this node: {counted}"),
            Some(led) => match consensus.contact().silence_of(led.raft_id) {
                Some(silence) => {
                    let (id, url) = (&led.id, &led.url);
                    format!(
                        "none: the last leader, {id} at {url}, has been unreachable for {} s: {counted}",
                        silence.as_secs()
                    )
                }
                None => format!("none since this node started: {counted}"),
            },
            None => format!("none is known: {counted}"),
        })
    }

    /// The member documents whose live role or status differs from the stored one, by id. Empty for any other collection.
    ///
    /// # Errors
    /// `unavailable` while the node is not a member.
    pub fn overlay(&self, db: &DatabaseName, col: &CollectionName) -> Result<HashMap<String, Bytes>> {
        if !db.is_system() || col.as_str() != CLUSTERNODES {
            return Ok(HashMap::new());
        }
        let stored = self.local.members()?;
        let differ = |doc: &MemberDoc| stored.iter().any(|stored| stored.id == doc.id && stored != doc);
        let shown = self.live_members()?.into_iter().filter(differ);
        let text = |doc: MemberDoc| {
            let text = serde_json::to_vec(&doc).map_err(|e| Error::internal(e.to_string()))?;
            Ok((doc.id, text.into()))
        };
        shown.map(text).collect()
    }

    /// The member documents, with the role and status that this node currently observes.
    ///
    /// # Errors
    /// `unavailable` while the node is not a member.
    pub fn live_members(&self) -> Result<Vec<MemberDoc>> {
        let (_, docs, view) = observe(&self.local, self.local.consensus()?.as_ref());
        let shown = |doc: MemberDoc| match view.member(doc.raft_id) {
            // Legacy clients know only three roles.
            Some(fact) => MemberDoc { role: fact.role.of_three(), status: fact.status, ..doc },
            None => doc,
        };
        Ok(docs.into_iter().map(shown).collect())
    }

    /// The leader's view of the members, from a short-lived cache. It is empty if the leader does not respond.
    async fn fetch_leader_view(&self, consensus: &Consensus, leader: &MemberDoc) -> Vec<NodeView> {
        // The lock is held during the call, so that concurrent requests share one response.
        let mut told = self.leader_view.lock().await;
        if let Some((when, nodes)) = &*told
            && when.elapsed() < LEADER_VIEW_LIFETIME
        {
            return nodes.clone();
        }
        let peer = self.local.peers.member(leader.raft_id, &leader.url);
        let (from, to) = (consensus.id(), leader.raft_id);
        let call = Envelope { cluster: consensus.cluster().to_owned(), from, to, body: json!({}) };
        let nodes = peer
            .call_json::<Vec<NodeView>>(
                "/raft/rpc/nodes",
                &call,
                self.local.peers.round_trips.timeout(to, STATUS_TIMEOUT),
            )
            .await
            .unwrap_or_default();
        *told = Some((Instant::now(), nodes.clone()));
        nodes
    }

    /// This node's local view of the members, for a peer that requests it.
    ///
    /// # Errors
    /// `unavailable` while the node is not a member.
    pub fn own_nodes(&self) -> Result<Vec<NodeView>> {
        let (raft_status, docs, view) = observe(&self.local, self.local.consensus()?.as_ref());
        Ok(self.nodes(&raft_status, &docs, &view))
    }

    /// This node's current Raft role, and the leader's name and URL if known.
    pub fn standing(&self) -> (Role, Option<(String, String)>) {
        let Some(consensus) = self.local.lifecycle.running() else { return (Role::Learner, None) };
        let (state, leader) = consensus.standing();
        (role(state, true), leader)
    }
}

fn node_fault(kind: &str, node: String, message: String) -> NodeFault {
    let mut fault = NodeFault::default();
    fault.kind = kind.to_owned();
    fault.node = node;
    fault.message = message;
    fault
}

/// Builds one member's entry of `GET /api/cluster`.
pub fn node_view(local: &LocalNode, doc: &MemberDoc) -> Result<NodeView> {
    let (raft_status, _, view) = observe(local, local.consensus()?.as_ref());
    let fact = view.member(doc.raft_id);
    let fact = fact.ok_or_else(|| Error::conflict(format!("{:?} was removed during the request", doc.id)))?;
    Ok(node(&raft_status, doc, fact, local.peers.hearing.silence(doc.raft_id)))
}

/// Builds one member's entry. `heard` is the time since the last contact outside Raft.
fn node(raft_status: &RaftStatus, doc: &MemberDoc, fact: &MemberState, heard: Option<Duration>) -> NodeView {
    // A leader without a majority has no reliable replication progress to report.
    let leads = raft_status.live_leader == Some(raft_status.id);
    let matched = if doc.raft_id == raft_status.id {
        Some(raft_status.last)
    } else {
        raft_status.matched.get(&doc.raft_id).copied().flatten()
    };
    NodeView {
        doc_id: doc.id.clone(),
        id: doc.id.clone(),
        url: doc.url.clone(),
        status: fact.status,
        role: fact.role,
        voter: doc.voter == Some(true),
        description: doc.description.clone(),
        matched_index: matched.filter(|_| leads),
        lag_entries: fact.lag.filter(|_| leads),
        joining: leads.then(|| joining(raft_status, doc)).flatten(),
        last_contact_ms: fact.silence.or(heard).and_then(|s| u64::try_from(s.as_millis()).ok()),
        metrics: None,
    }
}

/// The replication progress of a member that is still joining; `None` for a voter or an established read replica.
fn joining(raft_status: &RaftStatus, doc: &MemberDoc) -> Option<JoinProgress> {
    if doc.voter == Some(true) || (doc.replica && doc.voter.is_some()) {
        return None;
    }
    let entries = raft_status.matched.get(&doc.raft_id).copied().flatten().unwrap_or(0);
    Some(JoinProgress { entries, of: raft_status.last })
}
