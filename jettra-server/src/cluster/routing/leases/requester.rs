//! Acquires and releases leases, on the leader or through a follower.

use std::sync::Arc;
use std::time::Duration;

use tokio::time::Instant;

use super::claims::Claims;
use super::gate::{Gate, MAX_TERM};
use super::table::LeaseId;
use crate::cluster::local::node::LocalNode;
use crate::cluster::routing::call::Call;
use crate::cluster::routing::forward::{Forwarder, Reached};
use crate::cluster::routing::messages::{Forwarded, LeaseRequest, Work};
use crate::raft::Consensus;

/// A node's access to the leases of the current leader.
pub struct Leases {
    local: Arc<LocalNode>,
    forwarder: Arc<Forwarder>,
    pub gate: Arc<Gate>,
}

/// A lease. It ends with the first command whose [`Call::lease`] names it, when it is dropped, or when it expires.
pub struct Lease {
    id: LeaseId,
    /// `None` once the leader has ended the lease.
    leases: Option<Arc<Leases>>,
}

impl Leases {
    pub fn new(local: &Arc<LocalNode>, forwarder: &Arc<Forwarder>) -> Arc<Self> {
        Arc::new(Leases { local: local.clone(), forwarder: forwarder.clone(), gate: Gate::new(local) })
    }

    /// Waits for a lease, and until this node has applied the writes that precede it. Returns `None` if there is none
    /// by the call's deadline. The caller has failed `conflicts` times, and its last `attempt` took the given time.
    ///
    /// The caller checks the write permission.
    pub async fn acquire(
        self: &Arc<Self>,
        call: &Call,
        claims: Claims,
        conflicts: u32,
        attempt: Duration,
    ) -> Option<Lease> {
        let started = Instant::now();
        let id = LeaseId(self.local.environment.random.u64());
        let request = &LeaseRequest { id, claims: claims.limited(), conflicts, attempt_ms: attempt.as_millis() as u64 };
        let renewed = call.renewed(&self.local.state().ok()?);
        let call = renewed.as_deref().unwrap_or(call);

        // Created first, so that a canceled request leaves the leader's queue.
        let lease = Lease { id, leases: Some(self.clone()) };

        let here =
            |consensus: Arc<Consensus>, limit| async move { self.gate.grant(&consensus, request.clone(), limit).await };
        let granted = self.forwarder.at_leader(call, true, here, || Ok(Work::Lease(request.clone()))).await;
        metrics::histogram!("jettra_lease_wait_seconds", "waiter" => "lease").record(started.elapsed().as_secs_f64());

        match granted.ok()? {
            Reached::Here(_) => Some(lease),
            Reached::There(Forwarded::ReadIndex(index)) => {
                self.local.consensus().ok()?.wait_applied(index, call.left()).await.then_some(lease)
            }
            Reached::There(_) => None,
        }
    }

    async fn release_on_leader(self: Arc<Self>, id: LeaseId) {
        let here = |consensus: Arc<Consensus>, _| std::future::ready(Ok(consensus.check_leading()));
        // If this fails, the lease expires.
        self.forwarder.at_leader(&Call::internal(MAX_TERM), true, here, || Ok(Work::Release(id))).await.ok();
    }
}

impl Lease {
    pub fn id(&self) -> LeaseId {
        self.id
    }

    /// Records that a command has ended the lease, which saves the call that releases it.
    pub fn mark_used(mut self) {
        self.leases = None;
    }
}

impl Drop for Lease {
    fn drop(&mut self) {
        let Some(leases) = self.leases.take() else { return };
        leases.gate.release(self.id);

        if let Ok(runtime) = tokio::runtime::Handle::try_current() {
            runtime.spawn(leases.release_on_leader(self.id));
        }
    }
}
