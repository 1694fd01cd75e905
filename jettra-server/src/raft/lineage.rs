//! Describes this node's committed history, and keeps the entries of another history out of its log.
//!
//! Raft never lets committed histories differ. They do after a data directory was copied or rolled back.

use openraft::async_runtime::WatchReceiver as _;
use openraft::raft::AppendEntriesRequest;

use super::consensus::Consensus;
use super::history::History;
use super::leaderships::entry_id;
use super::log::{LogId, Vote};
use super::types::{StoredMembership, TypeConfig};
use crate::peers::{Lineage, Tip};
use crate::probes::probe;
use crate::state::Leadership;

/// Keeps an introduction within the size limit of a handshake.
const MAX_VOTERS: usize = 16;

/// Whether this node may accept entries or a snapshot from a leader.
pub(super) enum Admission {
    /// The two logs differ only in ways that openraft can see.
    Admitted,
    /// openraft will reject the leader by its term.
    Deposed,
    /// The leader lacks an entry that this node has committed.
    Diverged,
    /// This node has followed another leader of the same term. The response carries this vote, which causes an election.
    NeedsNewTerm(Vote),
}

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

        let applied = metrics.last_applied.map(entry_id).unwrap_or_default();
        let history = self.leaderships.history();
        Lineage {
            applied,
            leadership: history.id_of(applied.term),
            last_index: metrics.last_log_index.unwrap_or(0),
            last_entry: Some(history.last),
            membership: index_of(committed),
            latest_membership: index_of(&metrics.membership_config),
            voters: voters.collect(),
            has_leader: self.standing().1.is_some(),
        }
    }

    /// The history up to the last entry that this node knows to be committed.
    pub(crate) fn committed_history(&self) -> History {
        self.leaderships.committed()
    }

    /// Whether a log with this `history` cannot contain an entry that this node has committed. Such a candidate must not win.
    pub(super) fn is_excluded_by(&self, history: Option<&History>) -> bool {
        history.is_some_and(|history| history.excludes(self.committed_tip()))
    }

    fn committed_tip(&self) -> Tip {
        self.committed_history().tip()
    }

    /// Compares this node's log with the `history` of the leader with `vote`, and removes the uncommitted entries that have
    /// the leader's log ids but not its content. A leader whose log has no leadership ids sends no history.
    pub(super) async fn admit_leader(&self, vote: Vote, history: Option<&History>) -> Admission {
        // Otherwise one stream could truncate entries that another has appended since the comparison.
        let _comparing = self.comparison.lock().await;
        let leader = *vote.leader_id();
        if self.is_deposed(leader.term) {
            return Admission::Deposed;
        }
        if self.is_excluded_by(history) {
            return Admission::Diverged;
        }

        // Within one term, openraft accepts no second leader, and takes each log id as stored once it has been.
        let foreign = history.and_then(|history| self.leaderships.history().first_foreign(history));
        let followed = self.log().vote().filter(|own| own.is_committed()).map(|own| *own.leader_id());
        let has_rival = followed.is_some_and(|own| own.term == leader.term && own.voted_for != leader.voted_for);
        if has_rival || foreign.is_some_and(|foreign| foreign.term == leader.term) {
            probe!(RivalLeader);
            tracing::warn!(term = leader.term, "this term has had two leaders, after a rollback; forcing an election");
            return Admission::NeedsNewTerm(Vote::new(leader.term + 1, self.id()));
        }

        match foreign {
            Some(foreign) => self.truncate_from(foreign, vote).await,
            None => Admission::Admitted,
        }
    }

    /// openraft truncates its log only at a conflict, so this shows it one at the first entry of `foreign`.
    async fn truncate_from(&self, foreign: Leadership, vote: Vote) -> Admission {
        probe!(ForeignEntriesTruncated);
        tracing::warn!(term = foreign.term, index = foreign.index, "removing uncommitted entries of another history");
        let prev_log_id = Some(LogId::new_term_index(foreign.previous_term, foreign.index));
        let conflict = AppendEntriesRequest { vote, prev_log_id, leader_commit: None, entries: Vec::new() };

        match self.raft().append_entries(conflict).await {
            Ok(Err(openraft::raft::AppendError::Conflict { .. })) => Admission::Admitted,
            // openraft takes every entry up to its commit index as matching.
            Ok(Ok(_)) => Admission::Diverged,
            Ok(Err(openraft::raft::AppendError::HigherVote(_))) | Err(_) => Admission::Deposed,
        }
    }

    /// Whether `request` shows by its terms that its sender lacks an entry that this node has committed. That is the only
    /// evidence about terms without an id.
    pub(super) fn is_contradicted_by(&self, request: &AppendEntriesRequest<TypeConfig>) -> bool {
        let Some(committed) = self.log().committed().map(entry_id) else { return false };
        let mut ids = request.entries.iter().map(|entry| entry.log_id).chain(request.prev_log_id);
        let contradicts = ids.any(|id| entry_id(id).contradicts(committed));
        let term = request.vote.leader_id().term;
        probe!(DeposedLeaderContradicts if contradicts && self.is_deposed(term));
        contradicts && !self.is_deposed(term)
    }

    /// Only the leaders from an entry's commit on must have that entry.
    pub(super) fn is_deposed(&self, term: u64) -> bool {
        let own_term = self.raft().metrics().borrow_watched().current_term;
        let stored_term = self.log().vote().map_or(0, |vote| vote.leader_id().term);
        let committed_term = self.log().committed().map_or(0, |id| entry_id(id).term);
        term < own_term.max(stored_term).max(committed_term)
    }

    /// Reports a `leader` whose log contradicts this node's committed entries.
    pub(super) fn note_diverged(&self, leader: u64, has_ids: bool) {
        tracing::error!(leader, "rejected a leader whose log contradicts this node's committed entries");

        // The leader may be the one that has diverged. With ids, new handshakes show which history the majority has.
        if has_ids {
            self.peers.expire_sessions();
        } else if let Some(gatekeeper) = self.peers.gatekeeper() {
            gatekeeper.note_diverged_leader(leader);
        }
    }
}
