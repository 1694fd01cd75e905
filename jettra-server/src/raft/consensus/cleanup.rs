//! Purges the log beyond its retention, to remove the entries that contain erased data.

use std::io;

use super::upkeep::MAX_SILENCE;
use super::{Consensus, RaftStatus};
use crate::raft::log::ClosedChunk;

impl Consensus {
    /// Takes the next step towards removing `chunk` and all earlier chunks. Returns whether they are gone.
    ///
    /// This is an ordinary purge. It follows a checkpoint, so no restart needs the entries, and a member that lacks them
    /// gets a snapshot.
    ///
    /// # Errors
    /// The log's directory cannot be read.
    pub async fn remove_chunk(&self, chunk: &mut ClosedChunk) -> io::Result<bool> {
        if self.log.has_removed(*chunk).await? {
            return Ok(true);
        }

        // If the chunk's last entries were truncated, it goes once an entry of a later term is purged.
        let raft_status = self.raft_status();
        if self.log.first_on_disk() > chunk.last || raft_status.last < chunk.last {
            chunk.last = raft_status.applied;
        }

        if raft_status.snapshot < chunk.last {
            if raft_status.applied >= chunk.last && self.state().can_write() {
                self.durable_point().await;
            }
        } else if !self.is_catching_up_to(&raft_status, chunk.last) {
            self.purge_log(chunk.last).await;
        }
        Ok(false)
    }

    /// Whether a responsive member has yet to get the entry at `index` from this node. Waiting spares it a snapshot, and
    /// delays nothing: its own cleanup cannot end before it has caught up.
    fn is_catching_up_to(&self, raft_status: &RaftStatus, index: u64) -> bool {
        let is_responsive =
            |id: &u64| raft_status.silence.get(id).copied().flatten().is_some_and(|silence| silence < MAX_SILENCE);
        self.transfers.retained_for().is_some()
            || raft_status.matched.iter().any(|(id, matched)| is_responsive(id) && *matched < Some(index))
    }
}
