//! Both sides of the `formation` call. Its caller belongs to no cluster, so no feature level applies; earlier releases
//! reject the call.

use std::sync::Arc;
use std::time::Duration;

use futures_util::future::join_all;
use parking_lot::Mutex;
use serde::{Deserialize, Serialize};

use crate::cluster::local::founding::FoundingPlan;
use crate::cluster::local::node::LocalNode;
use crate::peers::{OwnProcess, PeerError, Target};
use crate::raft::Member;

/// The pause between two surveys.
pub(super) const INTERVAL: Duration = Duration::from_millis(200);
const PATH: &str = "/raft/rpc/formation";
const TIMEOUT: Duration = Duration::from_secs(3);

/// A node's progress towards a cluster.
#[derive(Debug, Clone, Copy, PartialEq, Eq, Serialize, Deserialize)]
#[serde(rename_all = "camelCase")]
pub enum Phase {
    /// Empty, and not configured to create a cluster.
    Waiting,
    /// Empty, with this value of `BootstrapExpect`.
    Founder(usize),
    /// Empty, with `Bootstrap` and `Peers`.
    Candidate,
    /// About to rejoin its cluster, or to create one without asking any peer.
    #[serde(alias = "creating")]
    Joining,
    /// A member of a cluster, or a standalone node.
    Member,
}

/// The request of `formation`, which describes the caller.
#[derive(Serialize, Deserialize)]
pub struct FormationRequest {
    node: Member,
    phase: Phase,
}

/// The response to `formation`.
#[derive(Serialize, Deserialize)]
#[serde(rename_all = "camelCase")]
pub struct FormationStatus {
    pub(super) node: Member,
    pub(super) phase: Phase,
    pub(super) feature_level: u64,
    /// An empty node's promise, or the plan by which a member's cluster was founded.
    pub(super) plan: Option<FoundingPlan>,
    /// Always empty. A founder of 0.7 cannot read a response without it.
    #[serde(skip_deserializing)]
    contacts: [String; 0],
    /// For a founder of this node's cluster: the generated cluster secret.
    pub(super) secret: Option<String>,
}

/// This node's phase.
pub struct Survey {
    pub local: Arc<LocalNode>,
    phase: Mutex<Phase>,
}

impl Survey {
    pub fn new(local: &Arc<LocalNode>) -> Self {
        let options = local.options();
        let phase = match options.bootstrap_expect {
            _ if !options.distributed => Phase::Member,
            0 if options.bootstrap && options.peers.is_empty() => Phase::Joining,
            0 if options.bootstrap => Phase::Candidate,
            0 => Phase::Waiting,
            expected => Phase::Founder(expected),
        };
        Survey { local: local.clone(), phase: Mutex::new(phase) }
    }

    pub(super) fn phase(&self) -> Phase {
        *self.phase.lock()
    }

    /// Whether this node, if it is empty, founds a cluster in agreement with its `Peers`.
    pub fn is_founder(&self) -> bool {
        matches!(self.phase(), Phase::Founder(_) | Phase::Candidate)
    }

    /// Shows other empty nodes that a cluster exists, so that they create none with or beside this node.
    pub fn set_joining(&self) {
        *self.phase.lock() = Phase::Joining;
    }

    /// Responds to a caller that has proved the secret or, if none is configured, is a process of the same user.
    pub fn respond(&self, request: &FormationRequest) -> FormationStatus {
        let local = &self.local;
        let membership = local.identity.get().membership;

        let (phase, plan) = match &membership {
            Some(membership) => (Phase::Member, local.promise.of_cluster(&membership.cluster_id)),
            None => (self.phase(), local.promise.get()),
        };

        // No leader sends a founder its membership, so it learns a generated secret here.
        let is_founder = plan.as_ref().is_some_and(|plan| plan.raft_id_of(&request.node).is_some());
        let shares = membership.is_some() && is_founder && local.identity.may_share_secret();
        let secret = local.identity.secrets().filter(|_| shares).map(|secrets| secrets.now.reveal().to_owned());

        FormationStatus {
            node: local.member(),
            phase,
            feature_level: local.environment.feature_level,
            plan,
            contacts: [],
            secret,
        }
    }

    /// Calls all `urls` concurrently, and returns their responses in the same order.
    pub(super) async fn ask_all(&self, urls: &[String]) -> Vec<Result<FormationStatus, PeerError>> {
        join_all(urls.iter().map(|url| self.ask(url))).await
    }

    pub(super) async fn ask(&self, url: &str) -> Result<FormationStatus, PeerError> {
        let local = &self.local;
        let peer = local.peers.get(&Target { url: url.to_owned(), raft_id: 0 });
        let request = FormationRequest { node: local.member(), phase: self.phase() };
        if local.identity.secrets().is_some() {
            // The call alone would never get through if each new connection is slow.
            peer.make_contact().await?;
            match peer.call_json(PATH, &request, TIMEOUT).await {
                // A crash can leave a generated secret without a membership.
                Err(PeerError::Unproved(_) | PeerError::NotLetIn(_)) if local.identity.may_share_secret() => {}
                response => return response,
            }
        }
        let (mut process, _) = OwnProcess::open(&peer).await?;
        process.tell(PATH, &request, TIMEOUT).await
    }
}
