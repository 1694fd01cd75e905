//! The state that all membership changes share: their queue, and the nodes that were asked to stop.

use std::collections::BTreeMap;
use std::sync::Arc;
use std::time::Duration;

use parking_lot::Mutex;
use tokio::time::Instant;

use crate::cluster::local::node::LocalNode;
use crate::cluster::routing::call::Call;
use crate::cluster::routing::write::Writer;
use crate::cluster::status::events::EventLog;
use crate::document::NodeName;
use crate::error::{Error, Result};
use crate::limits;
use crate::raft::{Consensus, RaftStatus, ServerState};
use crate::state::{Command, Op};

/// The time limit for one change of the Raft membership.
pub const CHANGE_TIMEOUT: Duration = Duration::from_secs(10);

/// How long a node that was already down counts as stopping. This is short, because any contact means that it has restarted.
const ALREADY_DOWN_GRACE: Duration = Duration::from_secs(1);

/// A node that was asked to stop has stopped once it misses two heartbeats and this margin.
const GONE_MARGIN: Duration = Duration::from_millis(200);

/// The nodes that were recently asked to stop, each with the time until which contact with it does not mean a restart.
pub type Stopping = BTreeMap<u64, Instant>;

/// Serializes membership changes, and gives them the components that they act through.
pub struct Changes {
    pub(super) local: Arc<LocalNode>,
    pub(super) writer: Arc<Writer>,
    pub(super) events: Arc<EventLog>,
    /// Held for the duration of one change.
    queue: tokio::sync::Mutex<()>,
    stopping: Mutex<Stopping>,
}

impl Changes {
    pub fn new(local: &Arc<LocalNode>, writer: &Arc<Writer>, events: &Arc<EventLog>) -> Arc<Self> {
        Arc::new(Changes {
            local: local.clone(),
            writer: writer.clone(),
            events: events.clone(),
            queue: tokio::sync::Mutex::default(),
            stopping: Mutex::default(),
        })
    }

    /// Deletes the document of the member `name`, unless that name now belongs to another Raft id.
    ///
    /// # Errors
    /// `not_leader` or `no_leader` if this node has been deposed. The next leader finds the document and can finish.
    pub(super) async fn delete_member(&self, name: &str, raft_id: u64) -> Result<()> {
        let members = self.local.state()?.members();
        if members.iter().any(|member| member.id == name && member.raft_id != raft_id) {
            return Ok(());
        }

        // The command has only the name. Forwarded, it could delete a successor that the next leader has registered.
        let call = Call { forward: false, ..Call::internal(CHANGE_TIMEOUT) };
        let command = Command::new(Op::ClusterDeregister { id: NodeName::parse(name)? });
        self.writer.commit_or_recall(&call, &command).await?.outcome.into_result().map(drop)
    }

    /// Takes the lock that serializes membership changes, or fails with `busy` after `limit`.
    pub async fn lock(&self, limit: Duration) -> Result<tokio::sync::MutexGuard<'_, ()>> {
        let place = tokio::time::timeout(limit, self.queue.lock()).await;
        place.map_err(|_| Error::busy("another membership change is in progress: try again in a moment"))
    }

    /// Takes the queue of changes unless a change is in progress.
    pub fn try_lock(&self) -> Option<tokio::sync::MutexGuard<'_, ()>> {
        self.queue.try_lock().ok()
    }

    /// Takes the queue of changes for this node's own join, which can only wait for another attempt at the same join.
    pub async fn lock_for_join(&self) -> tokio::sync::MutexGuard<'_, ()> {
        self.queue.lock().await
    }

    /// Like [`Self::lock`], and first finishes a joint configuration that an earlier leader left behind. Otherwise openraft
    /// would finish it with the next change's choice of whether outgoing voters stay as learners.
    pub async fn lock_settled(
        &self,
        consensus: &Consensus,
        limit: Duration,
    ) -> Result<tokio::sync::MutexGuard<'_, ()>> {
        let queue = self.lock(limit).await?;
        finish_joint_change(consensus, limit).await?;
        Ok(queue)
    }

    /// The silence after which a node that was asked to stop counts as stopped.
    pub fn gone_after(&self) -> Duration {
        2 * self.local.options().raft.heartbeat + GONE_MARGIN
    }

    /// Records that a node was asked to stop. It may keep responding while it drains and shuts down.
    pub fn note_stopping(&self, raft_id: u64) {
        self.stopping.lock().insert(raft_id, Instant::now() + self.local.options().drain + limits::STOP);
    }

    /// Records that a node was already down when it was asked to stop.
    pub fn note_down(&self, raft_id: u64) {
        self.stopping.lock().insert(raft_id, Instant::now() + ALREADY_DOWN_GRACE);
    }

    /// Notes that a stop was abandoned before it was sent.
    pub fn cancel_stop(&self, raft_id: u64) {
        self.stopping.lock().remove(&raft_id);
    }

    /// Whether a node was recently asked to stop, and may still respond.
    pub fn is_stopping(&self, raft_id: u64) -> bool {
        self.stopping.lock().get(&raft_id).is_some_and(|until| Instant::now() < *until)
    }

    /// The nodes that were asked to stop and still respond. `known_for` gives the time since this leader has known a node.
    pub fn stopping_now(&self, raft_status: &RaftStatus, known_for: impl Fn(u64) -> Duration) -> Stopping {
        // A node that has not responded to this leader yet may still be running, so the time since it is known
        // counts instead.
        let silent =
            |id| raft_status.silence.get(&id).copied().flatten().unwrap_or_else(|| known_for(id)) >= self.gone_after();
        let mut stopping = self.stopping.lock();
        stopping.retain(|id, until| Instant::now() < *until && !silent(*id));
        stopping.clone()
    }
}

/// Finishes a change that is between its two steps. A demotion or a swap leaves a replica behind, a removal nothing.
pub async fn finish_joint_change(consensus: &Consensus, limit: Duration) -> Result<()> {
    let raft_status = consensus.raft_status();
    if !raft_status.is_joint() || raft_status.state != ServerState::Leader {
        return Ok(());
    }
    let members = consensus.state().members();
    let is_replica = |id: &u64| members.iter().any(|doc| doc.raft_id == *id && doc.replica);
    consensus.finish_change(raft_status.is_swap() || raft_status.leaving().iter().all(is_replica), limit).await
}
