//! The state that the checks share, and their common steps: probing a URL, accepting a process and fencing this node.

use std::collections::BTreeMap;
use std::sync::{Arc, OnceLock};

use parking_lot::Mutex;
use tokio::sync::watch;
use tokio::time::Instant;

use super::holders::Holders;
use crate::cluster::local::copies::LastMove;
use crate::cluster::local::node::LocalNode;
use crate::peers::{Rejection, ResponderHello, Sessions, Target};
use crate::raft::Consensus;

/// Whether a process is accepted as a member.
pub type Verdict = Result<(), Rejection>;

/// Decides which process speaks for each member.
pub struct Incumbents {
    pub(super) local: Arc<LocalNode>,
    pub(super) sessions: Arc<Sessions>,
    pub(super) started: Instant,
    /// Since when this node can observe the other members.
    pub(super) running_since: OnceLock<Instant>,
    pub(super) holders: Mutex<Holders>,
    /// The investigations in progress, by the claimant's instance.
    pub(super) investigations: Mutex<BTreeMap<String, watch::Receiver<Option<Verdict>>>>,
    /// When each voter last rejected this node as a copy or as diverged.
    pub(super) objections: Mutex<BTreeMap<u64, Instant>>,
    pub(super) last_move: Mutex<Option<LastMove>>,
    /// A registered URL that has turned out to lead to this process.
    pub(super) alias: Mutex<Option<String>>,
    /// The membership index before this node moved as the only member, until it accepts another one.
    pub(super) membership_before_move: Mutex<Option<u64>>,
    /// False while Raft opens, and while a node at a new URL first looks for its original.
    pub(super) may_call: watch::Sender<bool>,
}

impl Incumbents {
    pub fn new(local: &Arc<LocalNode>, sessions: &Arc<Sessions>) -> Arc<Self> {
        if local.split_brain.copy_fence().is_some() {
            local.peers.cut_off();
        }
        Arc::new(Incumbents {
            local: local.clone(),
            sessions: sessions.clone(),
            started: Instant::now(),
            running_since: OnceLock::new(),
            holders: Mutex::default(),
            investigations: Mutex::default(),
            objections: Mutex::default(),
            last_move: Mutex::default(),
            alias: Mutex::default(),
            membership_before_move: Mutex::default(),
            may_call: watch::Sender::new(true),
        })
    }

    /// Records a call from member `id`. Returns a number that changes when another process takes over that id, or `None` if the
    /// session has ended. A stream must end when the result changes.
    pub fn note_call(&self, id: u64) -> Option<u64> {
        let mut holders = self.holders.lock();

        // A handshake cannot judge a history that is ahead of this node's, so the check is repeated until this node catches up.
        if let Some(tip) = holders.unconfirmed(id)
            && let Some(consensus) = self.local.lifecycle.running()
        {
            let own = consensus.committed_history();
            if own.excludes(tip) {
                self.sessions.close(id);
                return None;
            }
            holders.set_unconfirmed(id, Some(tip).filter(|tip| tip.entry.index > own.last.index));
        }

        self.local.peers.hearing.note(id);
        holders.note_call(id);
        (!self.is_fenced()).then(|| holders.tenure(id))
    }

    pub(super) fn is_fenced(&self) -> bool {
        self.local.split_brain.copy_fence().is_some()
    }

    /// Stops serving clients and members, also after a restart.
    pub(super) fn fence(&self, consensus: &Consensus, reason: String) {
        self.local.split_brain.fence_copy(consensus.cluster(), reason, &self.local.full_data_dir());
        self.local.peers.cut_off();
        self.sessions.close_all();
    }

    /// Accepts `instance` as member `id`, and ends the sessions of its predecessor.
    pub(super) fn accept(&self, id: u64, instance: &str, is_incumbent: bool) {
        *self.membership_before_move.lock() = None;
        self.local.moves.note_accepted(id, instance);
        if !self.holders.lock().accept(id, instance, is_incumbent) {
            return;
        }
        self.sessions.close(id);
        if is_incumbent && let Some(url) = self.local.peers.moved_to(id) {
            self.local.peers.forget_move(id, &url);
        }
    }

    /// The node of this cluster that responds at `url`.
    pub(super) async fn probe(&self, url: &str) -> Option<ResponderHello> {
        let peer = self.local.peers.get(&Target { url: url.to_owned(), raft_id: 0 });
        peer.probe().await.filter(|found| found.info.cluster_id == self.local.identity.cluster_id())
    }

    /// The process that responds as member `id` at its registered `url`. A fenced one has given up that id.
    pub(super) async fn find_incumbent(&self, id: u64, url: &str) -> Option<ResponderHello> {
        self.probe(url).await.filter(|found| found.info.raft_id == Some(id) && !found.is_fenced())
    }
}

/// The committed URL of member `id`.
pub fn registered_url(consensus: &Consensus, id: u64) -> Option<String> {
    consensus.state().members().into_iter().find(|member| member.raft_id == id).map(|member| member.url)
}
