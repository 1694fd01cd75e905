//! The leader's side: makes requests wait as the table decides, and expires leases.

use std::collections::{BTreeMap, BTreeSet, VecDeque};
use std::sync::Arc;
use std::time::Duration;

use futures_util::FutureExt as _;
use parking_lot::Mutex;
use tokio::sync::oneshot;
use tokio::time::Instant;

use super::claims::Claims;
use super::inserts;
use super::table::{LeaseId, MAX_LEASES, Table, Ticket};
use crate::cluster::local::node::LocalNode;
use crate::cluster::routing::forward::{Attempt, wait_as_leader};
use crate::cluster::routing::messages::LeaseRequest;
use crate::document::budget::steps::StepBudget;
use crate::document::filter::MeteredFilter;
use crate::error::Error;
use crate::probes::probe;
use crate::raft::Consensus;
use crate::state::{Modify, Op, State};
use crate::sys::environment::Blocking;
use crate::sys::task;

/// The duration of a lease, not counting round trips, fsyncs and the holder's own work.
const MIN_TERM: Duration = Duration::from_secs(1);
/// The longest duration of a lease.
pub const MAX_TERM: Duration = Duration::from_secs(3);
/// After this time, or half of its own, a write proceeds in spite of leases.
const MAX_WRITE_WAIT: Duration = Duration::from_secs(4);

/// The leased documents that are tested for one command. It waits for the leases on any further ones.
const MAX_TESTED_LEASES: usize = 64;

/// The leases that this node enforces as the leader.
pub struct Gate {
    local: Arc<LocalNode>,
    queue: Mutex<Queue>,
}

#[derive(Default)]
struct Queue {
    table: Table,
    waiters: BTreeMap<Ticket, oneshot::Sender<()>>,
    /// The latest leases that expired, oldest first.
    expired: VecDeque<LeaseId>,
}

impl Queue {
    fn subscribe(&mut self, ticket: Ticket) -> oneshot::Receiver<()> {
        let (sender, receiver) = oneshot::channel();
        self.waiters.insert(ticket, sender);
        receiver
    }

    fn remove(&mut self, ticket: Ticket) -> bool {
        self.waiters.remove(&ticket);
        self.table.remove(ticket)
    }

    fn expire(&mut self, ticket: Ticket, id: LeaseId) {
        if !self.remove(ticket) {
            return;
        }

        count("expired");
        if self.expired.len() == MAX_LEASES {
            self.expired.pop_front();
        }
        self.expired.push_back(id);
    }
}

impl Gate {
    /// The leases, the writes and the waiters that are recorded.
    pub fn load(&self) -> usize {
        let queue = self.queue.lock();
        queue.table.load() + queue.waiters.len()
    }

    pub(super) fn new(local: &Arc<LocalNode>) -> Arc<Self> {
        Arc::new(Gate { local: local.clone(), queue: Mutex::default() })
    }

    /// Waits up to `limit` for a lease, and returns the log index that the holder's snapshot must include.
    ///
    /// # Errors
    /// `busy` if the queue is full or the time has passed.
    pub async fn grant(
        self: &Arc<Self>,
        consensus: &Consensus,
        request: LeaseRequest,
        limit: Duration,
    ) -> Attempt<u64> {
        if let Err(not_leader) = consensus.check_leading() {
            return Ok(Err(not_leader));
        }

        let LeaseRequest { id, claims, conflicts, attempt_ms } = request;
        let queued = self.change(|queue| {
            let ticket = queue.table.request(id, claims, conflicts)?;
            Some((ticket, queue.subscribe(ticket)))
        });
        let (ticket, ready) = queued.ok_or_else(not_granted)?;
        let entry = LeaseGuard { gate: self.clone(), ticket, id };

        let waited = tokio::time::timeout(limit, wait_as_leader(consensus, ready)).await;
        if let Err(not_leader) = waited.map_err(|_| not_granted())?.and_then(|_| consensus.check_leading()) {
            return Ok(Err(not_leader));
        }
        if self.queue.lock().table.find(id) != Some(ticket) {
            return Err(not_granted());
        }

        probe!(LeaseGranted);
        count("granted");
        task::spawn(entry.expire_after(self.term(consensus, Duration::from_millis(attempt_ms))));
        let state = consensus.state();
        Ok(Ok(state.index_of(state.applied().rev)))
    }

    /// Ends a lease, or withdraws the request for it.
    pub fn release(&self, id: LeaseId) {
        self.change(|queue| queue.table.release(id));
    }

    /// Registers a command that is about to be proposed under `lease`. Keep the result until the command is applied.
    pub async fn admit(&self, consensus: &Consensus, op: &Op, lease: Option<LeaseId>) -> WritePermit<'_> {
        let is_lease_expired = lease.is_some_and(|id| self.queue.lock().expired.contains(&id));
        if self.queue.lock().table.admit_untracked() {
            return WritePermit { gate: self, ticket: None, lease: None, ready: None, is_lease_expired };
        }

        let claims = self.claims_of(consensus, op).boxed().await;
        let passable = || self.queue.lock().table.query_leases(&claims, lease).take(inserts::MAX_TESTED).collect();
        let blocking = &self.local.environment.blocking;
        let unaffected = inserts::unaffected_leases(consensus.state(), op, passable, blocking).boxed().await;

        self.change(|queue| {
            let admission = queue.table.admit_past(claims, lease, &unaffected);
            let ready = admission.is_blocked.then(|| queue.subscribe(admission.ticket));
            WritePermit { gate: self, ticket: Some(admission.ticket), lease: admission.lease, ready, is_lease_expired }
        })
    }

    async fn claims_of(&self, consensus: &Consensus, op: &Op) -> Claims {
        let modify = match op {
            Op::Modify(modify) if modify.access.ids().is_none() => modify,
            _ => return Claims::written_by(op),
        };

        let db = modify.db.as_str();
        let col = modify.col.as_str();
        let leased = self.queue.lock().table.leased_documents(db, col).take(MAX_TESTED_LEASES).cloned().collect();
        let unaffected = unaffected(consensus.state(), modify, leased, &self.local.environment.blocking).await;
        Claims::all_except(db, col, unaffected)
    }

    /// A lease must outlast the way to its holder and back, and a repetition of the holder's last attempt.
    fn term(&self, consensus: &Consensus, attempt: Duration) -> Duration {
        let round_trips = &self.local.peers.round_trips;
        let round_trip = consensus.raft_status().matched.keys().filter_map(|id| round_trips.get(*id)).max();
        let latency = 4 * round_trip.unwrap_or_default() + 2 * consensus.log().fsyncs().p99;
        (MIN_TERM + latency + 2 * attempt.min(MAX_TERM)).min(MAX_TERM)
    }

    /// Changes the table, and wakes the requests that may proceed.
    fn change<T>(&self, change: impl FnOnce(&mut Queue) -> T) -> T {
        let mut queue = self.queue.lock();
        let result = change(&mut queue);

        for ticket in queue.table.take_ready() {
            if let Some(waiter) = queue.waiters.remove(&ticket) {
                // A write may have stopped waiting.
                waiter.send(()).ok();
            }
        }
        result
    }
}

/// Removes a lease from the table when it expires, or when its request is canceled.
struct LeaseGuard {
    gate: Arc<Gate>,
    ticket: Ticket,
    id: LeaseId,
}

impl LeaseGuard {
    async fn expire_after(self, term: Duration) {
        tokio::time::sleep(term).await;
        self.gate.change(|queue| queue.expire(self.ticket, self.id));
    }
}

impl Drop for LeaseGuard {
    fn drop(&mut self) {
        self.gate.change(|queue| queue.remove(self.ticket));
    }
}

/// A write that is waiting or in flight. Later leases on its documents are granted after it is dropped.
pub struct WritePermit<'a> {
    gate: &'a Gate,
    /// `None` if the write is only counted.
    ticket: Option<Ticket>,
    lease: Option<Ticket>,
    ready: Option<oneshot::Receiver<()>>,
    /// Whether the writer's lease expired before the write arrived.
    pub is_lease_expired: bool,
}

impl WritePermit<'_> {
    pub fn is_blocked(&self) -> bool {
        self.ready.is_some()
    }

    /// Waits for other holders, and returns how long that took. `limit` is the time that the request has left.
    pub async fn wait(&mut self, consensus: &Consensus, limit: Duration) -> Duration {
        let Some(ready) = self.ready.take() else { return Duration::ZERO };
        let started = Instant::now();

        // Leases are advisory, so the write proceeds in any case. The proposal detects a lost leadership.
        tokio::time::timeout(MAX_WRITE_WAIT.min(limit / 2), wait_as_leader(consensus, ready)).boxed().await.ok();

        let waited = started.elapsed();
        metrics::histogram!("jettra_lease_wait_seconds", "waiter" => "write").record(waited.as_secs_f64());
        waited
    }

    /// Ends the writer's lease. Once its command is ordered, the waiting writes can share its round of replication.
    pub fn end_lease(&mut self) {
        if let Some(lease) = self.lease.take() {
            self.gate.change(|queue| queue.remove(lease));
        }
    }
}

impl Drop for WritePermit<'_> {
    fn drop(&mut self) {
        self.end_lease();
        self.gate.change(|queue| match self.ticket {
            Some(ticket) => {
                queue.remove(ticket);
            }
            None => queue.table.finish_untracked(),
        });
    }
}

fn not_granted() -> Error {
    count("not_granted");
    Error::busy("the lease was not granted: too many requests wait for the same documents")
}

fn count(event: &'static str) {
    metrics::counter!("jettra_leases_total", "event" => event).increment(1);
}

/// The documents among `leased` that do not match the command's filter now. This is a prediction, since only `apply`
/// determines the target of a `modify`. A wrong one costs a holder a retry.
async fn unaffected(
    state: State,
    modify: &Modify,
    mut leased: BTreeSet<String>,
    blocking: &Blocking,
) -> BTreeSet<String> {
    if leased.is_empty() {
        return leased;
    }

    let modify = modify.clone();
    let test = blocking.spawn(move || {
        let level = state.feature_level();
        let budget = StepBudget::at_level(level);
        let environment = modify.extension.map(|extension| extension.environment).unwrap_or_default();
        let filter = MeteredFilter::parse(&modify.filter, &environment, level, modify.model, &budget).ok()?;
        let collection = state.collection_at(&modify.db, modify.col.as_str(), &state.pin());

        leased.retain(|id| match collection.document_with_rev(id) {
            Ok(Some((_, body))) => filter.matches(&body, &budget).is_ok_and(|matches| !matches),
            Ok(None) => modify.upsert_id.is_none(),
            Err(_) => false,
        });
        Some(leased)
    });
    test.await.ok().flatten().unwrap_or_default()
}
