//! Describes this node's committed history, and detects a leader that contradicts it.
//!
//! Raft never lets committed histories differ. They do after a data directory was copied or rolled back.

use openraft::async_runtime::WatchReceiver as _;
use openraft::raft::AppendEntriesRequest;

use super::consensus::Consensus;
use super::log::LogId;
use super::types::{StoredMembership, TypeConfig};
use crate::peers::{EntryId, Lineage};

/// Keeps an introduction within the size limit of a handshake.
const MAX_VOTERS: usize = 16;

impl Consensus {
    /// This node's history. It comes from memory, so a hung disk does not delay a handshake.
    pub(crate) fn lineage(&self) -> Lineage {
        let metrics = self.raft().metrics().borrow_watched().clone();
        let index_of = |membership: &StoredMembership| membership.log_id().as_ref().map_or(0, |id| id.index);

        let committed = &metrics.committed_membership_config;
        let voters = committed.voter_ids().take(MAX_VOTERS).filter_map(|id| {
            let url = &committed.get_node(&id)?.url;
            Some((id, self.peers.moved_from(id, url).unwrap_or_else(|| url.clone())))
        });

        Lineage {
            applied: metrics.last_applied.map(entry_id).unwrap_or_default(),
            last_index: metrics.last_log_index.unwrap_or(0),
            membership: index_of(committed),
            latest_membership: index_of(&metrics.membership_config),
            voters: voters.collect(),
            has_leader: self.standing().1.is_some(),
        }
    }

    /// Whether `request` shows that its sender lacks an entry that this node has committed. openraft would try to truncate
    /// that entry, or continue after it with another history.
    pub(super) fn is_contradicted_by(&self, request: &AppendEntriesRequest<TypeConfig>) -> bool {
        let Some(committed) = self.log().committed().map(entry_id) else { return false };
        let mut ids = request.entries.iter().map(|entry| entry.log_id).chain(request.prev_log_id);
        if !ids.any(|id| entry_id(id).contradicts(committed)) {
            return false;
        }

        // Only the leaders from the commit on must have the entry. openraft rejects an earlier one by its term.
        let own_term = self.raft().metrics().borrow_watched().current_term;
        let stored_term = self.log().vote().map_or(0, |vote| vote.leader_id().term);
        request.vote.leader_id().term >= own_term.max(stored_term).max(committed.term)
    }
}

fn entry_id(id: LogId) -> EntryId {
    EntryId { term: id.committed_leader_id().term, index: id.index }
}
