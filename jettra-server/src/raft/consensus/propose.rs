//! Proposals.

use std::time::Duration;

use bytes::Bytes;
use futures_util::FutureExt as _;
use openraft::async_runtime::WatchReceiver as _;
use openraft::errors::{ChangeMembershipError, ClientWriteError, ForwardToLeader, RaftError};
use openraft::impls::ProgressResponder;
use openraft::raft::ClientWriteResult;
use serde::{Deserialize, Serialize};
use tokio::time::Instant;

use super::batcher::Submission;
use super::{Consensus, KIB};
use crate::error::{Error, Result};
use crate::limits;
use crate::probes::probe;
use crate::raft::log::{Member, Proposal};
use crate::raft::types::TypeConfig;
use crate::state::Outcome;
use crate::sys::task;

const MAX_SMALL_BYTES: usize = 64 << 10;

/// The result of a command that was committed and applied.
#[derive(Debug, Clone, Serialize, Deserialize)]
pub struct Committed {
    /// Its log index.
    pub index: u64,
    /// The result of applying it.
    pub outcome: Outcome,
    /// The second of cluster time of the outcome's revision, for a node that has not applied it yet.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    pub second: Option<u64>,
    /// How long the command waited for leases before it was proposed.
    #[serde(default, skip_serializing_if = "Duration::is_zero")]
    pub waited: Duration,
    /// Whether the lease of the command's request had expired when the command reached the leader.
    #[serde(default, skip_serializing_if = "std::ops::Not::not")]
    pub is_lease_expired: bool,
}

/// The error for leader-only work on a node that is not the leader.
#[derive(Debug, Clone)]
pub struct NotLeader {
    /// The leader, if known.
    pub leader: Option<(u64, Member)>,
}

impl From<ForwardToLeader<TypeConfig>> for NotLeader {
    fn from(f: ForwardToLeader<TypeConfig>) -> Self {
        NotLeader { leader: f.leader_id.zip(f.leader_node) }
    }
}

impl Consensus {
    /// Proposes a stamped command here, on the leader. Calls `on_ordered` once no later proposal can precede it, and
    /// `on_applied` with the time that `apply` took, even if the caller has stopped waiting. With a `term`, this node
    /// counts as the leader only in that term.
    ///
    /// # Errors
    /// The outer error is `busy`, `too_large`, or `timeout` if the outcome is unknown. The inner error means that this node
    /// is not the leader and has proposed nothing.
    pub async fn propose(
        &self,
        command: Bytes,
        term: Option<u64>,
        limit: Duration,
        on_ordered: impl FnOnce(),
        on_applied: impl FnOnce(Duration) + Send + Unpin + 'static,
    ) -> Result<std::result::Result<Committed, NotLeader>> {
        if command.len() > limits::COMMAND {
            return Err(Error::too_large("the request is too large for one log entry: split it into smaller requests"));
        }
        let size = u32::try_from(command.len().min(self.max_charged).div_ceil(KIB)).unwrap_or(u32::MAX);
        // Large commands leave some of the limit to small ones.
        let is_crowding = command.len() > MAX_SMALL_BYTES
            && self.in_flight.available_permits() < size as usize + self.max_charged / KIB / 16;
        let permit = if is_crowding { None } else { self.in_flight.clone().try_acquire_many_owned(size).ok() };
        let Some(permit) = permit else {
            return Err(Error::busy("too many bytes of writes are in flight: try again in a moment"));
        };
        let (responder, answer) = ProgressResponder::<TypeConfig, ClientWriteResult<TypeConfig>>::complete_only();
        let mut pending = PendingWrite(Some(answer.map(move |decided| {
            drop(permit);
            let decided = decided.ok();
            // A recognized retry says nothing about the cost of its command.
            if let Some(Ok(done)) = &decided
                && done.data.outcome.as_ref().is_some_and(|outcome| !outcome.replayed)
            {
                on_applied(done.data.apply_time);
            }
            decided
        })));

        let began = Instant::now();
        if let Err(e) = self.submit(Submission { proposal: Proposal(command), responder, term }).await {
            return self.not_leader(RaftError::Fatal(e)).map(Err);
        }
        on_ordered();

        let Ok(written) = tokio::time::timeout(limit, pending.decided()).await else {
            return Err(Error::in_doubt("no majority confirmed it in time"));
        };
        match written.ok_or_else(|| Error::in_doubt("the leader has stopped: see its log"))? {
            Ok(done) => {
                self.commits.record(began.elapsed());
                let outcome =
                    done.data.outcome.ok_or_else(|| Error::internal("a command was applied without an outcome"))?;
                Ok(Ok(Committed {
                    index: done.log_id.index,
                    second: self.state().recent_second(outcome.rev),
                    outcome,
                    waited: Duration::ZERO,
                    is_lease_expired: false,
                }))
            }
            Err(e) => self.not_leader(RaftError::APIError(e)).map(Err),
        }
    }

    /// The round trip to the nearest majority, plus the time of an fsync. Unlike the time that writes take, it does
    /// not grow with the load.
    pub fn commit_latency(&self) -> Duration {
        let voters = self.raft_status().voters();
        let mut round_trips: Vec<Duration> = voters.iter().filter_map(|id| self.peers.round_trips.get(*id)).collect();
        round_trips.sort_unstable();
        round_trips.truncate(voters.len() / 2);
        round_trips.pop().unwrap_or_default() + self.log.unloaded_fsync_time()
    }

    /// Checks that this node considers itself the leader, without confirming it with a majority.
    pub fn check_leading(&self) -> std::result::Result<(), NotLeader> {
        let metrics = self.raft.server_metrics();
        let metrics = metrics.borrow_watched();
        if metrics.state.is_leader() {
            return Ok(());
        }

        let member = |id| Some((id, metrics.membership_config.get_node(&id)?.clone()));
        Err(NotLeader { leader: metrics.current_leader.and_then(member) })
    }

    /// The leader that is sending a snapshot. Until it is installed, this node's membership may lack that leader or have an
    /// old URL.
    pub fn sending_leader(&self) -> Option<(u64, Member)> {
        let sender = self.contact.senders().into_iter().rfind(|(vote, _, _)| Some(*vote) >= self.log.vote());
        sender.map(|(_, id, member)| (id, member))
    }

    /// Returns `Ok` only if the write was certainly not proposed and can go to the leader.
    pub(super) fn not_leader(&self, e: RaftError<TypeConfig, ClientWriteError<TypeConfig>>) -> Result<NotLeader> {
        match e {
            RaftError::APIError(ClientWriteError::ForwardToLeader(f)) => Ok(f.into()),
            RaftError::APIError(ClientWriteError::ChangeMembershipError(e)) => {
                tracing::info!(error = %e, "Raft rejected a membership change");
                let why = match e {
                    ChangeMembershipError::InProgress(_) => "another membership change is in progress",
                    ChangeMembershipError::EmptyMembership(_) => "no voter would remain",
                    ChangeMembershipError::LearnerNotFound(_) => "the node is not a member",
                    _ => "the leader was only just elected, or a concurrent change conflicts",
                };
                Err(Error::conflict(format!(
                    "the membership cannot change now: {why}: see GET /api/cluster, and try again"
                )))
            }
            RaftError::APIError(ClientWriteError::LogEntryDiscarded(_)) => {
                probe!(ProposalDiscarded);
                Err(Error::in_doubt("another node was elected before a majority had confirmed it"))
            }
            RaftError::APIError(ClientWriteError::PreconditionFailed(e)) => {
                tracing::error!(error = %e, "Raft rejected a write because of an unexpected precondition");
                Err(Error::internal("the write was rejected because of an unexpected precondition"))
            }
            RaftError::Fatal(e) => Err(Error::in_doubt(&format!("the leader has stopped: {}", self.fault(&e)))),
        }
    }
}

/// A proposal in flight. It holds its memory and its write capacity until Raft decides it, even if the caller has gone.
struct PendingWrite<R: Future + Send + Unpin + 'static>(Option<R>);

impl<T: Send, R: Future<Output = Option<T>> + Send + Unpin> PendingWrite<R> {
    /// The result, or `None` if Raft stopped first.
    async fn decided(&mut self) -> Option<T> {
        let decided = self.0.as_mut()?.await;
        self.0 = None;
        decided
    }
}

impl<R: Future + Send + Unpin + 'static> Drop for PendingWrite<R> {
    fn drop(&mut self) {
        if let Some(answer) = self.0.take() {
            task::spawn(async move {
                answer.await;
            });
        }
    }
}
