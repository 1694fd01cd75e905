//! Routes a membership call to the leader, and dispatches it there to the operation or its dry run.

use std::sync::Arc;
use std::time::Duration;

use futures_util::future::BoxFuture;
use jettra_client::wire::ErrorCode;
use serde_json::Value;
use tracing::Instrument as _;

use super::assess::assess;
use super::changes::Changes;
use super::leadership::not_leading;
use super::operations::{deregister, pause_node, resume_node, stop_node, transfer_to};
use super::plan::{Action, Verdict};
use super::register::{Registration, plan_register, register};
use super::replicas::{demote, promote};
use super::upgrade::upgrade;
use crate::cluster::local::node::LocalNode;
use crate::cluster::local::node_url::normalize_url;
use crate::cluster::routing::call::{Call, NODE_PRINCIPAL, Requester};
use crate::cluster::routing::cluster_call::{ClusterCall, ClusterRequest};
use crate::cluster::routing::forward::{Attempt, Forwarder, Reached};
use crate::cluster::routing::messages::{Forwarded, Work, wrong_answer};
use crate::cluster::routing::permission::check_forwarded_permission;
use crate::cluster::status::audit::AuditLog;
use crate::error::{Error, Result};
use crate::raft::Consensus;
use crate::sys::task;

/// How long a leader waits for its log to be applied before it handles a membership call.
const APPLY_WAIT: Duration = Duration::from_secs(2);
/// How long the confirmation of a move waits for an election. Other members may need the same confirmation first.
const ELECTION_WAIT: Duration = Duration::from_secs(5);

/// The entry point for membership calls.
pub struct Dispatcher {
    local: Arc<LocalNode>,
    forwarder: Arc<Forwarder>,
    audit: Arc<AuditLog>,
    changes: Arc<Changes>,
}

impl Dispatcher {
    pub fn new(
        local: &Arc<LocalNode>,
        forwarder: &Arc<Forwarder>,
        audit: &Arc<AuditLog>,
        changes: &Arc<Changes>,
    ) -> Arc<Self> {
        Arc::new(Dispatcher {
            local: local.clone(),
            forwarder: forwarder.clone(),
            audit: audit.clone(),
            changes: changes.clone(),
        })
    }

    /// Runs a cluster call on the leader, and forwards it there if necessary.
    ///
    /// # Errors
    /// `busy`, `no_leader`, `not_leader`, `timeout`, and the errors of the call itself.
    pub async fn call(self: &Arc<Self>, call: &Call, request: ClusterRequest) -> Result<serde_json::Value> {
        if request.dry_run || !call.is_audited() {
            return self.route(call, request).await;
        }
        // The call runs in its own task, so that it is audited even if the client disconnects.
        let (node, call, audited) = (self.clone(), call.clone(), (request.call.name(), request.call.target()));
        let doing = async move {
            let done = node.route(&call, request).await;
            node.audit.record(&call, audited, &done);
            done
        };
        task::spawn(doing.in_current_span()).await.unwrap_or_else(|e| Err(Error::internal(e.to_string())))
    }

    async fn route(self: &Arc<Self>, call: &Call, request: ClusterRequest) -> Result<serde_json::Value> {
        self.local.check_not_fenced()?;

        // There may be no leader until this node has accepted the member at its new URL.
        if let ClusterCall::Register { url, .. } = &request.call
            && !request.dry_run
            && call.principal != NODE_PRINCIPAL
            && let Ok(url) = normalize_url(url)
        {
            let is_waiting = self.local.moves.waiting().iter().any(|waiting| waiting.url == url);
            self.local.moves.approve(&url);
            if is_waiting && !self.finds_leader(call.left().min(ELECTION_WAIT)).await? {
                let message = "this node accepts the member at that URL, but there is no leader yet: repeat the \
                               command with each running member, and for each member that has moved";
                return Ok(serde_json::json!({"status": "joining", "message": message}));
            }
        }

        let (node, who) = (self.clone(), call.requester());
        let local = request.clone();
        let here = move |consensus, limit| {
            let (node, who, request) = (node.clone(), who.clone(), local.clone());
            async move { node.run_on_leader(consensus, request, &who, limit).await }
        };
        let work = || Ok(Work::Cluster(request.clone()));
        let leaving = self.removal_target(&request)?;
        match self.forwarder.at_leader(call, true, here, work).await {
            Ok(Reached::Here(answer)) => Ok(answer),
            Ok(Reached::There(Forwarded::Answer(answer))) => Ok(answer),
            Ok(Reached::There(_)) => Err(wrong_answer()),
            Err(e) => match leaving {
                Some(raft_id) if self.has_left(raft_id, &e) => Ok(serde_json::json!({"status": "deregistered"})),
                _ => Err(e),
            },
        }
    }

    /// Whether this node is in contact with a leader within `limit`.
    async fn finds_leader(&self, limit: Duration) -> Result<bool> {
        let consensus = self.local.consensus()?;
        let has_leader = async {
            while consensus.raft_status().live_leader.is_none() {
                consensus.changed(Duration::from_millis(100)).await;
            }
        };
        Ok(tokio::time::timeout(limit, has_leader).await.is_ok())
    }

    /// The Raft id of the member that `request` removes, if it is a deregistration and not a dry run.
    fn removal_target(&self, request: &ClusterRequest) -> Result<Option<u64>> {
        let ClusterCall::Deregister { node, .. } = &request.call else { return Ok(None) };
        Ok(self.local.resolve_member(node)?.filter(|_| !request.dry_run).map(|member| member.raft_id))
    }

    /// Whether a removal succeeded although it failed with `e`. An attempt that loses its leader is retried, and the retry
    /// may find the member already gone.
    fn has_left(&self, raft_id: u64, e: &Error) -> bool {
        let is_gone =
            || self.local.lifecycle.running().is_some_and(|c| c.state().members().iter().all(|m| m.raft_id != raft_id));
        e.code() == ErrorCode::NotFound || is_gone()
    }

    /// Executes `request` on this node, or returns the known leader if this node is not the leader.
    pub fn run_on_leader<'a>(
        &'a self,
        consensus: Arc<Consensus>,
        request: ClusterRequest,
        who: &'a Requester,
        limit: Duration,
    ) -> BoxFuture<'a, Attempt<Value>> {
        Box::pin(async move {
            if !self.local.options().distributed && !matches!(request.call, ClusterCall::Upgrade { .. }) {
                return Err(Error::conflict(
                    "this node is standalone: set \"distributed\": true in its config.json and restart it",
                ));
            }
            if let Some(not) = not_leading(&consensus) {
                return Ok(Err(not));
            }
            let mut unconfirmed = None;
            if !request.dry_run {
                // A deposed leader could report success from stale state without a write, so a majority must confirm it.
                if request.call.may_succeed_without_write() {
                    match consensus.read_index(false).await {
                        Ok(Ok(_)) => {}
                        Ok(Err(not)) => return Ok(Err(not)),
                        Err(e) => unconfirmed = Some(e),
                    }
                }
                // The member documents must reflect the entries of earlier leaders. A timeout is ignored: a leader
                // that cannot commit cannot change the membership either.
                consensus.wait_applied(consensus.raft_status().last, limit.min(APPLY_WAIT)).await;
            }
            check_forwarded_permission(&self.local, &consensus, who.by.as_ref(), limit).await?;
            // Without a confirmation, an allowed change fails here. A disallowed one continues, to report its own reason.
            if let Some(e) = unconfirmed
                && self.plan(&consensus, request.call.clone()).await?.allowed
            {
                return Err(e);
            }
            let principal = who.principal.as_str();
            tracing::info!(call = request.call.name(), dry_run = request.dry_run, principal, "cluster call");
            if let (ClusterCall::Upgrade { level }, true) = (&request.call, request.dry_run) {
                return upgrade(&self.changes, &consensus, *level, true).await.map(Ok);
            }
            if request.dry_run {
                let changes_members = matches!(
                    request.call,
                    ClusterCall::Deregister { .. } | ClusterCall::Promote { .. } | ClusterCall::Demote { .. }
                );
                let verdict = self.plan(&consensus, request.call).await?;
                let verdict = if changes_members { verdict.require_current_majority() } else { verdict };
                return serde_json::to_value(verdict).map(Ok).map_err(|e| Error::internal(e.to_string()));
            }
            match request.call {
                ClusterCall::Register { url, description, asked, voter } => {
                    let wanted = Registration { url, description, asked, voter };
                    register(&self.changes, consensus, wanted, principal).await.map(Ok)
                }
                ClusterCall::Promote { node } => {
                    promote(&self.changes, consensus, &node, principal, limit).await.map(Ok)
                }
                ClusterCall::Demote { node } => demote(&self.changes, consensus, &node, principal, limit).await,
                ClusterCall::Deregister { node, force } => {
                    deregister(&self.changes, consensus, &node, force, principal, limit).await
                }
                ClusterCall::Stop { node, force } => {
                    stop_node(&self.changes, consensus, &node, force, principal, limit).await.map(Ok)
                }
                ClusterCall::Pause { node } => pause_node(&self.changes, consensus, &node, principal, limit).await,
                ClusterCall::Resume { node } => {
                    resume_node(&self.changes, &consensus, &node, principal, limit).await.map(Ok)
                }
                ClusterCall::Transfer { node } => {
                    transfer_to(&self.changes, &consensus, &node, principal, limit).await.map(Ok)
                }
                ClusterCall::Upgrade { level } => {
                    // The lock keeps a node that lacks support for the new level from joining during the upgrade.
                    let _queue = self.changes.lock(limit).await?;
                    self.changes.events.record_intent(principal, "upgrade", "the cluster").await?;
                    upgrade(&self.changes, &consensus, level, false).await.map(Ok)
                }
            }
        })
    }

    /// Computes the verdict for a dry run of `call`, with the same assessment that the real call uses.
    async fn plan(&self, consensus: &Arc<Consensus>, call: ClusterCall) -> Result<Verdict> {
        let (node, action): (String, fn(u64) -> Action) = match call {
            ClusterCall::Deregister { node, .. } => (node, Action::Remove),
            ClusterCall::Stop { node, .. } => match self.local.waiting_at(&node)? {
                Some(waiting) => {
                    let reason = format!("the node at {} waits to be accepted, so no member stops", waiting.url);
                    let unchanged = assess(&self.local, consensus, Action::Keep).await;
                    return Ok(unchanged.with_reason(reason));
                }
                None => (node, Action::Stop),
            },
            ClusterCall::Pause { node } => (node, Action::Pause),
            ClusterCall::Resume { node } => (node, Action::Resume),
            ClusterCall::Transfer { node } => (node, Action::Lead),
            ClusterCall::Register { url, asked, voter, .. } => {
                return plan_register(&self.local, consensus, &url, asked, voter).await;
            }
            ClusterCall::Promote { node } => (node, Action::Promote),
            ClusterCall::Demote { node } => (node, Action::Demote),
            ClusterCall::Upgrade { .. } => {
                return Err(Error::internal("an upgrade cannot be planned as a membership change"));
            }
        };
        Ok(assess(&self.local, consensus, action(self.local.known_member(&node)?.raft_id)).await)
    }
}
