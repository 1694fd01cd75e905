//! Raft's status, and whether the known leader is still in contact.

use std::collections::BTreeMap;
use std::sync::Arc;
use std::time::Duration;

use openraft::Instant as _;
use openraft::ServerState;
use openraft::async_runtime::WatchReceiver as _;
use openraft::errors::Fatal;

use super::Consensus;
use crate::raft::log::Member;
use crate::raft::types::{StoredMembership, TypeConfig};
use crate::sys::fatal::FatalError;

/// A busy machine can pause for longer than a short election timeout.
const MIN_LEADER_TIMEOUT: Duration = Duration::from_secs(1);

/// Raft's status at one moment.
#[derive(Debug, Clone)]
pub struct RaftStatus {
    /// This node's Raft id.
    pub id: u64,
    /// Its Raft state.
    pub state: ServerState,
    /// The current term.
    pub term: u64,
    /// The leader's Raft id, if known. Raft remembers a leader even after it has lost contact with it.
    pub leader: Option<u64>,
    /// `leader`, if there was contact within [`Consensus::leader_timeout`].
    pub live_leader: Option<u64>,
    /// On the leader: the time since a majority last acknowledged it.
    pub quorum_silence: Option<Duration>,
    /// The index of the last log entry.
    pub last: u64,
    /// The highest index known to be committed.
    pub committed: u64,
    /// The index of the last applied entry.
    pub applied: u64,
    /// The index of the last checkpoint.
    pub snapshot: u64,
    /// Members and voters.
    pub membership: Arc<StoredMembership>,
    /// On the leader: the last index known to be durable on each peer; `None` before the peer's first response.
    pub matched: BTreeMap<u64, Option<u64>>,
    /// On the leader: the time since each peer last responded.
    pub silence: BTreeMap<u64, Option<Duration>>,
    /// The fatal error that has stopped Raft, if any.
    pub halted: Option<FatalError>,
}

/// How well a member follows this leader.
#[derive(Debug, Clone, Copy, Default)]
pub struct Replication {
    /// The age of the oldest entry that the member lacks.
    pub delay: Duration,
    /// The time since the member was found to have lost entries that it had acknowledged.
    pub reverted: Option<Duration>,
}

impl RaftStatus {
    /// The voters' Raft ids.
    pub fn voters(&self) -> Vec<u64> {
        self.membership.voter_ids().collect()
    }

    /// The Raft ids of the non-voting members.
    pub fn learners(&self) -> Vec<u64> {
        let voters = self.voters();
        self.membership.nodes().map(|(id, _)| *id).filter(|id| !voters.contains(id)).collect()
    }

    /// The voters that a joint configuration is removing.
    pub fn leaving(&self) -> Vec<u64> {
        let last = self.membership.get_joint_config().last();
        self.voters().into_iter().filter(|id| last.is_some_and(|config| !config.contains(id))).collect()
    }

    /// Whether a joint configuration both adds and removes voters.
    pub fn is_swap(&self) -> bool {
        matches!(&self.membership.get_joint_config()[..], [old, new] if !old.is_subset(new) && !new.is_subset(old))
    }

    /// Whether the member documents reflect the membership. Raft uses it as soon as it is in the log.
    pub fn is_membership_applied(&self) -> bool {
        self.membership.log_id().as_ref().is_none_or(|id| id.index <= self.applied)
    }

    /// Whether the membership is a joint configuration.
    pub fn is_joint(&self) -> bool {
        self.membership.get_joint_config().len() > 1
    }

    /// Looks up the record of the member with Raft id `id`.
    pub fn member(&self, id: u64) -> Option<&Member> {
        self.membership.get_node(&id)
    }
}

impl Consensus {
    /// How long a leader is still reported without contact with it, or with its majority: two election timeouts, and at least
    /// a second.
    pub fn leader_timeout(&self) -> Duration {
        MIN_LEADER_TIMEOUT.max(self.election_max * 2)
    }

    /// Whether `leader` is still in contact. Raft itself remembers a leader until another is elected.
    fn is_in_contact(&self, leader: u64, quorum_silence: Option<Duration>) -> bool {
        let silence = if leader == self.id { quorum_silence } else { self.contact.silence_of(leader) };
        silence.is_some_and(|silence| silence < self.leader_timeout())
    }

    /// The fatal error of the log or the state, if any.
    pub fn failure(&self) -> Option<FatalError> {
        self.log.fault().or_else(|| self.store.fault())
    }

    /// Why Raft has stopped. An error of the log or the state is preferred, because openraft's text does not help an
    /// operator.
    pub(super) fn fault(&self, e: &Fatal<TypeConfig>) -> FatalError {
        self.failure().or_else(|| self.log.unread()).unwrap_or_else(|| {
            if matches!(e, Fatal::Stopped) {
                return FatalError::other("the node is shutting down");
            }
            // Thousands of waiting requests may get here.
            self.stop_logged.call_once(|| tracing::error!(error = %e, "Raft has stopped"));
            FatalError::other("Raft has stopped: see the node's log")
        })
    }

    /// Waits until Raft's task has ended, and returns the fault if it panicked. A panic leaves the metrics unchanged, so
    /// [`RaftStatus::halted`] does not show it.
    pub async fn wait_for_panic(&self) -> Option<FatalError> {
        let mut changes = self.role_changes.clone();
        while changes.changed().await.is_ok() {}
        let cause = self.raft.with_raft_state(|_| ()).await.err()?;
        matches!(cause, Fatal::Panicked).then(|| self.fault(&cause))
    }

    /// Raft's current status.
    pub fn raft_status(&self) -> RaftStatus {
        let m = self.raft.metrics().borrow_watched().clone();
        let quorum_silence =
            quorum_silence(self.id, m.state, &m.membership_config, m.last_quorum_acked.map(|at| at.elapsed()));
        let matched = m.replication.unwrap_or_default();
        let heard = m.heartbeat.unwrap_or_default();
        RaftStatus {
            id: self.id,
            state: m.state,
            term: m.current_term,
            leader: m.current_leader,
            live_leader: m.current_leader.filter(|leader| self.is_in_contact(*leader, quorum_silence)),
            quorum_silence,
            last: m.last_log_index.unwrap_or(0),
            committed: m.cluster_committed.map_or(0, |id| id.index),
            applied: m.last_applied.map_or(0, |id| id.index),
            snapshot: m.snapshot.map_or(0, |id| id.index),
            membership: m.membership_config,
            matched: matched.into_iter().map(|(id, at)| (id, at.map(|at| at.index))).collect(),
            silence: heard
                .into_iter()
                .map(|(id, at)| (id, at.map(|at| self.silence(id, at.elapsed(), quorum_silence))))
                .collect(),
            halted: m.running_state.err().map(|e| self.fault(&e)),
        }
    }

    /// The time since the member `id` was last heard. `acknowledged` is openraft's figure, which counts from when a request
    /// was sent.
    fn silence(&self, id: u64, acknowledged: Duration, quorum_silence: Option<Duration>) -> Duration {
        // Heartbeats are paused while the leader has no majority, so other calls are the only evidence then.
        let is_paused = quorum_silence.is_none_or(|silence| silence >= self.election_max);
        let called = self.peers.hearing.silence(id).filter(|_| is_paused);
        [self.followers.get(id).silence(), called].into_iter().flatten().fold(acknowledged, Duration::min)
    }

    /// How well the member `id` follows this node, according to `raft_status`. The default unless this node leads.
    pub fn replication(&self, raft_status: &RaftStatus, id: u64) -> Replication {
        match raft_status.matched.get(&id).filter(|_| id != self.id) {
            Some(matched) => {
                Replication { delay: self.followers.delay(*matched), reverted: self.followers.get(id).reverted() }
            }
            None => Replication::default(),
        }
    }

    /// Whether this node leads a cluster without other members, and has applied that membership and an entry of its own
    /// term. Its state then contains every write that was acknowledged or read, so a linearizable read needs no confirmation.
    /// Even a learner rules this out, because it can apply an entry before the leader does.
    pub fn leads_alone(&self) -> bool {
        let metrics = self.raft.metrics();
        let m = metrics.borrow_watched();
        m.running_state.is_ok()
            && m.state == ServerState::Leader
            && m.membership_config.nodes().all(|(id, _)| *id == self.id)
            && m.last_applied >= *m.membership_config.log_id()
            && m.last_applied.is_some_and(|entry| entry.committed_leader_id().term == m.current_term)
    }

    /// This node's Raft state, and the name and URL of a leader that is in contact. A leader without a majority counts as a
    /// follower. Cheap enough for every request.
    pub fn standing(&self) -> (ServerState, Option<(String, String)>) {
        let m = self.raft.server_metrics().borrow_watched().clone();
        let acked = match m.state {
            ServerState::Leader => self.raft.data_metrics().borrow_watched().last_quorum_acked.map(|at| at.elapsed()),
            _ => None,
        };
        let quorum_silence = quorum_silence(self.id, m.state, &m.membership_config, acked);
        let leader = m.current_leader.filter(|leader| self.is_in_contact(*leader, quorum_silence));
        let state = if m.state == ServerState::Leader && leader.is_none() { ServerState::Follower } else { m.state };
        let leader = leader.and_then(|id| m.membership_config.get_node(&id));
        (state, leader.map(|l| (l.name.clone(), l.url.clone())))
    }

    /// Waits up to `limit` for a change of the vote, role, leader or membership.
    pub async fn changed(&self, limit: Duration) {
        let mut changes = self.role_changes.clone();
        changes.mark_unchanged();

        // Nothing changes after Raft has stopped. Returning early then would make the callers' retry loops spin.
        tokio::select! {
            biased;
            Ok(()) = changes.changed() => {}
            () = tokio::time::sleep(limit) => {}
        }
    }
}

/// On the leader, the time since a majority last acknowledged it. A single voter is its own majority.
fn quorum_silence(
    id: u64,
    state: ServerState,
    membership: &StoredMembership,
    acked: Option<Duration>,
) -> Option<Duration> {
    if state != ServerState::Leader {
        return None;
    }
    // `voter_ids` would build a set, and this runs for every response.
    let mut voters = membership.membership().get_joint_config().iter().flatten();
    if voters.all(|voter| *voter == id) { Some(Duration::ZERO) } else { acked }
}
