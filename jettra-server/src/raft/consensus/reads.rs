//! Read indexes: the leader's commit index, and the confirmation that it still leads.

use std::collections::BTreeSet;
use std::sync::Arc;
use std::time::Duration;

use futures_util::FutureExt as _;
use openraft::async_runtime::WatchReceiver as _;
use openraft::errors::{LinearizableReadError, RaftError};
use openraft::{LinearizerOption, ReadPolicy};

use super::{Consensus, NotLeader};
use crate::error::{Error, Result};
use crate::limits;
use crate::probes::probe;
use crate::raft::log::Vote;
use crate::raft::network::LONG_LINK;
use crate::raft::types::StoredMembership;
use crate::sys::fatal::FatalError;

/// A voter that has answered no probe for this long does not count towards the nearest majority.
const MAX_PROBE_AGE: Duration = Duration::from_secs(2);

/// The state of a node that takes itself for the leader. It may have been deposed.
pub struct LeaderView {
    vote: Vote,
    membership: Arc<StoredMembership>,
    /// Its commit index, which covers every write that was acknowledged up to its term.
    pub committed: u64,
}

impl LeaderView {
    /// The term in which the node leads.
    pub fn term(&self) -> u64 {
        self.vote.leader_id().term
    }
}

impl Consensus {
    /// Returns the index that a linearizable read must wait for. A majority confirms that this node still leads, unless
    /// `lease` is set and the leader's lease is valid.
    ///
    /// # Errors
    /// The outer error means that no majority responded. The inner error means that this node is not the leader.
    pub async fn read_index(&self, lease: bool) -> Result<std::result::Result<u64, NotLeader>> {
        // If the lease has expired, this falls back to a round of heartbeats.
        let how = if lease { LinearizerOption::new(Some(self.lease), true) } else { ReadPolicy::ReadIndex.into() };
        let asked = tokio::time::timeout(limits::LEADER_ROUND, self.raft.get_read_linearizer(how));

        // Either result is valid. openraft reports all failures, and its heartbeats renew the lease.
        let asked = if self.check_leading().is_ok() && self.long_read_latency().is_some() {
            tokio::select! {
                biased;
                asked = asked => asked,
                Some(index) = self.confirm_commit_index().boxed() => return Ok(Ok(index)),
            }
        } else {
            asked.await
        };

        match asked.map_err(|_| Error::no_leader("no majority confirmed the leader in time"))? {
            Ok(linearizer) => Ok(Ok(linearizer.read_log_id().index())),
            Err(RaftError::APIError(LinearizableReadError::ForwardToLeader(f))) => Ok(Err(f.into())),
            Err(RaftError::APIError(LinearizableReadError::QuorumNotEnough(e))) => Err(Error::no_leader(format!(
                "no majority confirmed the leader, only {} of {} voters: see GET /api/cluster, and try again",
                e.got.len(),
                self.raft_status().voters().len()
            ))),
            Err(RaftError::Fatal(e)) => Err(halted(&self.fault(&e))),
        }
    }

    /// The commit index, if a majority confirms this leader without waiting for earlier heartbeats.
    async fn confirm_commit_index(&self) -> Option<u64> {
        let view = self.leader_view().await?;
        let is_confirmed = self.confirmations.confirm(view.vote, &view.membership).await;

        probe!(LeaderConfirmed if is_confirmed);
        is_confirmed.then_some(view.committed)
    }

    /// Raft's current state, if this node leads and has committed an entry of its term. Before that, its commit index may
    /// lack writes that its predecessor has acknowledged. Waits for Raft's task, because the metrics may be outdated.
    pub async fn leader_view(&self) -> Option<LeaderView> {
        let id = self.id;
        let view = self.raft.with_raft_state(move |state| {
            let vote = *state.vote_ref();
            let committed = state.local_committed()?;
            let leads = state.server_state.is_leader() && vote.is_committed() && vote.leader_id().voted_for == id;
            if !leads || committed.committed_leader_id().term != vote.leader_id().term {
                return None;
            }
            Some(LeaderView {
                vote,
                membership: state.membership_state.effective().clone(),
                committed: committed.index,
            })
        });
        view.await.ok()?
    }

    /// The network's share of the time that this node needs for a read index, or `None` if the links are short. A follower
    /// assumes that the leader is as far from a majority as it is itself.
    pub fn long_read_latency(&self) -> Option<Duration> {
        let metrics = self.raft.server_metrics();
        let metrics = metrics.borrow_watched();
        let configurations = metrics.membership_config.get_joint_config();

        let to_majority = configurations.iter().map(|voters| self.round_trip_to_majority(voters)).max()?;
        let to_leader = metrics.current_leader.and_then(|id| self.peers.round_trips.get(id)).unwrap_or_default();
        (to_majority.max(to_leader) >= LONG_LINK).then_some(to_majority + to_leader)
    }

    fn round_trip_to_majority(&self, voters: &BTreeSet<u64>) -> Duration {
        let round_trips = &self.peers.round_trips;
        let rank = |id: &u64| {
            let is_unreachable = *id != self.id && !round_trips.has_answered_within(*id, MAX_PROBE_AGE);
            (is_unreachable, round_trips.get(*id).unwrap_or_default())
        };

        let mut ranked: Vec<(bool, Duration)> = voters.iter().map(rank).collect();
        ranked.sort_unstable();
        ranked.get(voters.len() / 2).map_or(Duration::ZERO, |(_, round_trip)| *round_trip)
    }
}

fn halted(why: &FatalError) -> Error {
    Error::unavailable(format!("this node has stopped ({why}): see its log, and use another node"))
}
