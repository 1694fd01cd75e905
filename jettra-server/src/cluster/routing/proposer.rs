//! The leader's part of a write: waits for admission and for leases, then stamps and proposes the command.

use std::sync::Arc;
use std::time::Duration;

use bytes::Bytes;
use futures_util::FutureExt as _;
use tokio::time::Instant;

use super::admission::{Admission, Demand, Ticket};
use super::call::NODE_PRINCIPAL;
use super::forward::{Attempt, Transport};
use super::leases::{Gate, LeaseId};
use super::messages::Forwarded;
use crate::cluster::local::clock::ClusterClock;
use crate::error::{Error, Result};
use crate::raft::{Committed, Consensus};
use crate::state::{Command, Op, stamp};
use crate::sys::blocking::{MAX_WORKER_BYTES, off_runtime_if};
use crate::sys::task;

/// A command that has passed its checks.
pub struct Proposal<'a> {
    pub op: &'a Op,
    pub unstamped: &'a Bytes,
    pub lease: Option<LeaseId>,
    /// See [`Call::term`](super::call::Call::term).
    pub term: Option<u64>,
    pub transport: Transport,
    pub deadline: Instant,
    /// Whether it is a step of a job that cleans up when it is canceled. The step must not follow that cleanup.
    pub is_step: bool,
}

impl Proposal<'_> {
    fn time_left(&self) -> Duration {
        self.deadline.saturating_duration_since(Instant::now())
    }

    /// Whether it should be sent again alone if it has to wait, because the commands of a batch share one response.
    fn is_deferrable(&self) -> bool {
        self.transport == Transport::Batch
    }
}

/// Puts commands into the log in their turn.
#[derive(Clone)]
pub struct Proposer {
    pub admission: Arc<Admission>,
    pub gate: Arc<Gate>,
    pub clock: Arc<ClusterClock>,
}

impl Proposer {
    /// Proposes a command of `user` if this node leads. The result is `Committed`, or `Deferred` for a command of a batch.
    pub async fn propose(&self, consensus: &Arc<Consensus>, user: &str, proposal: &Proposal<'_>) -> Attempt<Forwarded> {
        check_upgraded(consensus, user, proposal.op)?;

        // Admission comes first, so that no lease has to wait for the commands in its queue.
        let mut ticket = self.request_admission(consensus, user, proposal)?;

        if ticket.as_ref().is_some_and(Ticket::is_waiting) {
            if proposal.is_deferrable() {
                return Ok(Ok(Forwarded::Deferred));
            }
            let queued = QueuedWrite { proposer: self, consensus, proposal, ticket };
            ticket = match queued.wait().boxed().await? {
                Ok(admitted) => admitted,
                Err(not_leader) => return Ok(Err(not_leader)),
            };
        }
        self.propose_admitted(consensus, proposal, ticket).await
    }

    fn request_admission(&self, consensus: &Consensus, user: &str, proposal: &Proposal<'_>) -> Result<Option<Ticket>> {
        let Some(demand) = Demand::of(user, proposal.op, proposal.unstamped.len()) else { return Ok(None) };
        // Other writers may be waiting for the holder of a lease.
        if proposal.lease.is_some() {
            return Ok(Some(self.admission.force(demand)));
        }
        self.admission.request(consensus, demand, proposal.deadline).map(Some)
    }

    async fn propose_admitted(
        &self,
        consensus: &Consensus,
        proposal: &Proposal<'_>,
        mut ticket: Option<Ticket>,
    ) -> Attempt<Forwarded> {
        let mut permit = self.gate.admit(consensus, proposal.op, proposal.lease).await;
        let mut waited = Duration::ZERO;
        if permit.is_blocked() {
            if proposal.is_deferrable() {
                return Ok(Ok(Forwarded::Deferred));
            }
            let leases = permit.wait(consensus, proposal.time_left()).boxed();
            waited = match &mut ticket {
                Some(ticket) => ticket.suspend(leases).await,
                None => leases.await,
            };
        }

        let time_ms = self.clock.time_ms();
        let unstamped = proposal.unstamped;
        let stamped = off_runtime_if(unstamped.len() > MAX_WORKER_BYTES, || stamp(unstamped, time_ms))?;
        let _footprint = consensus.unapplied().prepare(&stamped, proposal.op, time_ms);

        let on_applied = move |apply_time| {
            if let Some(ticket) = ticket {
                ticket.complete(apply_time);
            }
        };
        let done =
            consensus.propose(stamped, proposal.term, proposal.time_left(), || permit.end_lease(), on_applied).await?;

        let is_lease_expired = permit.is_lease_expired;
        Ok(done.map(|committed| Forwarded::Committed(Committed { waited, is_lease_expired, ..committed })))
    }

    /// Completes a queued write whose caller has gone.
    async fn resume(
        &self,
        consensus: &Consensus,
        mut ticket: Ticket,
        unstamped: &Bytes,
        term: Option<u64>,
        deadline: Instant,
    ) -> Attempt<Forwarded> {
        if let Err(not_leader) = ticket.wait(consensus).await? {
            return Ok(Err(not_leader));
        }

        let (command, _) = Command::decode(unstamped).map_err(|e| Error::internal(e.to_string()))?;
        let proposal = Proposal {
            op: &command.op,
            unstamped,
            lease: None,
            term,
            transport: Transport::Alone,
            deadline,
            is_step: false,
        };
        self.propose_admitted(consensus, &proposal, Some(ticket)).await
    }
}

/// Keeps every command but the raise out of an old log, and those of clients from a leader whose data may differ.
fn check_upgraded(consensus: &Consensus, user: &str, op: &Op) -> Result<()> {
    let state = consensus.state();
    let is_allowed = match state.feature_level() < crate::feature::OLDEST_SERVED {
        true => (state.cluster_id().is_none() && user == NODE_PRINCIPAL) || matches!(op, Op::RaiseFeatureLevel { .. }),
        false => user == NODE_PRINCIPAL || !state.is_upgrading(consensus.id()),
    };
    if is_allowed { Ok(()) } else { Err(Error::unavailable("the leader is upgrading its data directory: try again")) }
}

/// A write that waits for admission. A client need not wait for its response, so a task takes over if this is dropped.
struct QueuedWrite<'a> {
    proposer: &'a Proposer,
    consensus: &'a Arc<Consensus>,
    proposal: &'a Proposal<'a>,
    /// `None` once the wait is over.
    ticket: Option<Ticket>,
}

impl QueuedWrite<'_> {
    async fn wait(mut self) -> Attempt<Option<Ticket>> {
        let Some(ticket) = &mut self.ticket else { return Ok(Ok(None)) };
        let admitted = ticket.wait(self.consensus).await;
        let ticket = self.ticket.take();
        Ok(admitted?.map(|()| ticket))
    }
}

impl Drop for QueuedWrite<'_> {
    fn drop(&mut self) {
        let Some(ticket) = self.ticket.take().filter(|_| !self.proposal.is_step) else { return };
        let proposer = self.proposer.clone();
        let consensus = self.consensus.clone();
        let unstamped = self.proposal.unstamped.clone();
        let term = self.proposal.term;
        let deadline = self.proposal.deadline;

        task::spawn(async move {
            let _memory = ticket.charge_abandoned();
            if let Err(error) = proposer.resume(&consensus, ticket, &unstamped, term, deadline).await {
                tracing::debug!(%error, "a write failed after its client had disconnected");
            }
        });
    }
}
