//! Detects that another cluster counts this node as a member.
//!
//! A node with an empty data directory and `Bootstrap: true` creates a cluster. So would a first node that has lost its disk, and
//! that second cluster would acknowledge writes that the original never sees. Members of the original call the node's URL at least
//! every half second while they have a leader. They authenticate with the cluster secret or, if none is configured, as processes
//! of the same user on this machine. Therefore:
//!
//! - A node listens for [`LISTENS`] before it creates a cluster, and creates none if it is called as a member.
//! - A single-node cluster that was created here and is called later rejects writes until the node restarts. Clusters with other
//!   members, and recovered clusters, are exempt.

use std::sync::Arc;
use std::time::Duration;

use tokio::sync::watch;

use super::node::LocalNode;
use crate::error::{Error, Result};
use crate::peers::ProveRequest;

/// How long a node listens before it begins a cluster: a leader dials a member that is down each half second.
const LISTENS: Duration = Duration::from_secs(1);
/// Where a recovered cluster's revisions begin, at least: its old members may still be somewhere.
const RECOVERED: u64 = 1 << 40;

/// What a member of another cluster takes this node for.
#[derive(Debug, Clone, PartialEq, Eq)]
pub struct Claim {
    /// The other cluster's id.
    pub cluster: String,
    /// The Raft id that this node has in it.
    pub raft_id: u64,
    /// The URL that was dialled.
    pub url: String,
}

impl Claim {
    /// The commands by which this node, whose data are in `data_dir`, becomes a member of the other cluster again.
    pub fn way_back(&self, data_dir: &str, is_begun: bool) -> String {
        let empty = if is_begun {
            let dir = crate::sys::fatal::shell_word(data_dir);
            let aside = crate::sys::fatal::shell_word(&format!("{data_dir}.second"));
            format!("stop it, set \"Bootstrap\": false, mv {dir} {aside}, start it, and ")
        } else {
            String::new()
        };
        format!("{empty}run {}", register_anew("http://<a member of that cluster>", &self.url))
    }

    /// What to do where this node has begun a cluster of its own.
    pub fn ways_out(&self, data_dir: &str) -> String {
        format!(
            "if this node has lost its data, {}. If the other cluster is no longer needed, stop its nodes, then \
             restart this node",
            self.way_back(data_dir, true)
        )
    }
}

/// The two commands that let the node at `url`, which has lost its data, be a member again.
pub fn register_anew(member: &str, url: &str) -> String {
    let post = |call: &str| format!("curl -X POST {member}/api/cluster/{call} -d '{{\"url\":\"{url}\"}}'");
    format!("{} and then {}", post("deregister"), post("register"))
}

/// Records another cluster's claim on this node.
pub struct SplitBrainGuard {
    local: Arc<LocalNode>,
    claim: watch::Sender<Option<Claim>>,
}

impl SplitBrainGuard {
    pub fn new(local: &Arc<LocalNode>) -> Arc<Self> {
        Arc::new(SplitBrainGuard { local: local.clone(), claim: watch::Sender::new(None) })
    }

    /// Notes that a caller, which has proved that it belongs to it, takes this node for a member of another cluster.
    pub fn note_claim(&self, request: &ProveRequest) {
        let own = self.local.identity.get().membership;
        let is_other = own.as_ref().is_none_or(|own| own.cluster_id != request.cluster);
        if !is_other
            || request.cluster.is_empty()
            || request.to == 0
            || !self.local.options().distributed
            || !self.is_young()
        {
            return;
        }
        let claim = Claim { cluster: request.cluster.clone(), raft_id: request.to, url: request.url.clone() };
        let is_new = self.claim.send_if_modified(|known| {
            let is_new = known.is_none();
            known.get_or_insert(claim);
            is_new
        });
        if is_new {
            tracing::warn!(
                cluster = request.cluster,
                from = request.from,
                raft_id = request.to,
                url = request.url,
                "another cluster counts this node as its member"
            );
        }
    }

    /// Whether this node is the only member of a cluster that was begun here, or of none.
    fn is_young(&self) -> bool {
        let Some(consensus) = self.local.lifecycle.running() else {
            return self.local.identity.get().membership.is_none();
        };
        let state = consensus.state();
        state.members().len() <= 1 && consensus.applied_index() < RECOVERED
    }

    /// The other cluster that counts this node as its member.
    pub fn claim(&self) -> Option<Claim> {
        // Asked before each write, and nearly always there is none.
        let claim = self.claim.borrow().clone()?;
        let own = self.local.identity.get().membership;
        let is_other = own.is_none_or(|own| own.cluster_id != claim.cluster);
        (is_other && self.is_young()).then_some(claim)
    }

    /// Listens whether a member of another cluster calls this node its own, before it begins one.
    pub async fn wait_for_claim(&self) -> Option<Claim> {
        let mut claim = self.claim.subscribe();
        let heard = tokio::time::timeout(LISTENS, claim.wait_for(Option::is_some)).await;
        heard.ok()?.ok()?.clone()
    }

    /// Refuses what would change a cluster that began beside another one at the same URL.
    ///
    /// # Errors
    /// `unavailable`, with the ways out.
    pub fn check_writable(&self) -> Result<()> {
        let Some(claim) = self.claim() else { return Ok(()) };
        let Some(own) = self.local.identity.get().membership else { return Ok(()) };
        let message = format!(
            "this node has created its own cluster {}, but another cluster ({}) counts it as a member, so it \
             rejects writes: {}",
            own.cluster_id,
            claim.cluster,
            claim.ways_out(&self.local.full_data_dir())
        );
        Err(Error::unavailable(message).with("otherCluster", claim.cluster))
    }
}
