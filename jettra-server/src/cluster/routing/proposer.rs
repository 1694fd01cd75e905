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
use crate::state::{Op, stamp};
use crate::sys::blocking::{MAX_WORKER_BYTES, off_runtime_if};

/// A command that has passed its checks.
pub struct Proposal<'a> {
    pub op: &'a Op,
    pub unstamped: &'a Bytes,
    pub lease: Option<LeaseId>,
    /// See [`Call::term`](super::call::Call::term).
    pub term: Option<u64>,
    pub transport: Transport,
    pub deadline: Instant,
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
        let mut ticket = self.request_admission(consensus, user, proposal);

        if let Some(ticket) = ticket.as_mut().filter(|ticket| ticket.is_waiting()) {
            if proposal.is_deferrable() {
                return Ok(Ok(Forwarded::Deferred));
            }
            if let Err(not_leader) = ticket.wait(consensus).boxed().await? {
                return Ok(Err(not_leader));
            }
        }
        self.propose_admitted(consensus, proposal, ticket).await
    }

    fn request_admission(&self, consensus: &Consensus, user: &str, proposal: &Proposal<'_>) -> Option<Ticket> {
        let demand = Demand::of(user, proposal.op, proposal.unstamped.len())?;
        // Other writers may be waiting for the holder of a lease.
        if proposal.lease.is_some() {
            return Some(self.admission.force(demand));
        }
        Some(self.admission.request(consensus, demand, proposal.deadline))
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
