//! Admits whole bulk writes on the node that receives them, before they are parsed.
//!
//! The leader's queue orders single commands. Under overload that comes too late: a request has been parsed by then, and
//! each of its steps waits behind new requests. This gate keeps the excess unparsed, so the leader's queue stays short, and
//! a request that has started finishes.
//!
//! - `lane`: the order of one tenant's writes, as a pure core
//! - `footprint`: the documents that a write may touch

mod footprint;
mod lane;
#[cfg(test)]
mod tests;

use std::collections::BTreeMap;
use std::time::Duration;

use futures_util::FutureExt as _;
use parking_lot::Mutex;
use tokio::sync::oneshot;
use tokio::time::Instant;
use tokio_util::sync::{CancellationToken, DropGuard};

pub use self::footprint::Footprint;
use self::lane::{Lane, Waiter};
use crate::cluster::{missed_deadline, queue_full};
use crate::document::DatabaseName;
use crate::error::Result;
use crate::service::{Context, Service};

/// The time that an admitted write should take under overload, without the commit latency.
const TARGET_LATENCY: Duration = Duration::from_millis(50);
/// The commits that fit into the target in addition, so that a slow network stays busy.
const TARGET_COMMITS: u32 = 4;
const MIN_RUNNING: usize = 4;
/// A congested lane rejects a write that has waited this long. By then, a client that closed its connection right after
/// sending has been noticed, so no write is rejected that expects no reply.
const CONGESTED_WAIT: Duration = Duration::from_millis(100);
/// Idle lanes keep their estimates until there are this many lanes.
const MAX_IDLE_LANES: usize = 256;

/// A user and a database.
type Tenant = (String, String);

struct Handle {
    /// Receives the number of running writes when this one starts.
    start: oneshot::Sender<usize>,
    ended: CancellationToken,
}

pub(in crate::service) struct Gate {
    state: Mutex<State>,
    min_running: usize,
    /// A congested lane holds about this much, so that new requests are read before their clients leave.
    max_lane_bytes: usize,
}

#[derive(Default)]
struct State {
    lanes: BTreeMap<Tenant, Lane<Handle>>,
    next_number: u64,
}

/// A bulk write that has not been parsed.
pub struct Applicant<'a> {
    pub db: &'a DatabaseName,
    pub bytes: usize,
    /// Parses the ids of its documents. It is called only while writes of departed clients are waiting.
    pub footprint: &'a (dyn Fn() -> Footprint + Sync),
}

/// A write's position in its lane, and then its place among the running ones. Dropping it frees either.
pub struct Pass<'a> {
    service: &'a Service,
    context: &'a Context,
    tenant: Tenant,
    number: u64,
    bytes: usize,
    /// When it started, and how many writes were running then.
    started: Option<(Instant, usize)>,
    start: Option<oneshot::Receiver<usize>>,
    _ended: Option<DropGuard>,
}

impl Gate {
    pub fn new(cores: usize, request_bytes: usize) -> Self {
        Gate { state: Mutex::default(), min_running: MIN_RUNNING.max(2 * cores), max_lane_bytes: request_bytes / 2 }
    }

    /// Changes a lane, and starts the writes whose turn it is afterwards.
    fn change<T>(&self, tenant: &Tenant, change: impl FnOnce(&mut Lane<Handle>, u64) -> T) -> T {
        let state = &mut *self.state.lock();
        state.next_number += 1;
        if !state.lanes.contains_key(tenant) && state.lanes.len() >= MAX_IDLE_LANES {
            state.lanes.retain(|_, lane| !lane.is_idle());
        }

        let lane = state.lanes.entry(tenant.clone()).or_insert_with(|| Lane::new(self.min_running));
        let result = change(lane, state.next_number);
        while let Some(handle) = lane.pop(Instant::now()) {
            // A pass withdraws its handle before it drops the receiver.
            handle.start.send(lane.running()).ok();
        }
        result
    }
}

impl Service {
    /// Waits until a bulk write may start. The write must hold the result until it has ended.
    ///
    /// # Errors
    /// `timeout` if it cannot start in time; `busy` if abandoned writes fill the lane. Nothing was written then.
    pub async fn admit_bulk<'a>(&'a self, context: &'a Context, applicant: Applicant<'_>) -> Result<Option<Pass<'a>>> {
        // An open transaction is started work. A client that expects no reply may already rely on its write's order.
        let (None, Some(departure)) = (&context.transaction, &context.departure) else { return Ok(None) };

        let now = Instant::now();
        let tenant = (context.principal.name.clone(), applicant.db.to_string());
        let mut pass = Pass {
            service: self,
            context,
            tenant: tenant.clone(),
            number: 0,
            bytes: applicant.bytes,
            started: None,
            start: None,
            _ended: None,
        };
        let latency = self.overload.change(&tenant, |lane, number| {
            pass.number = number;
            lane.hold(number, pass.bytes, departure.clone());
            if lane.try_start(context.has_timeout.then(|| context.call.left()), now) {
                pass.started = Some((now, lane.running()));
                return None;
            }

            let (start, receiver) = oneshot::channel();
            let ended = CancellationToken::new();
            pass.start = Some(receiver);
            pass._ended = Some(ended.clone().drop_guard());
            lane.push(
                number,
                Waiter { since: now, has_deadline: context.has_timeout, handle: Handle { start, ended } },
            );
            Some(lane.latency())
        });

        if let Some(latency) = latency {
            pass.wait(&applicant, latency).boxed().await?;
        }
        Ok(Some(pass))
    }
}

impl Pass<'_> {
    /// `latency` is the time that the write is expected to take.
    async fn wait(&mut self, applicant: &Applicant<'_>, latency: Duration) -> Result<()> {
        let gate = &self.service.overload;
        let call = &self.context.call;
        let margin = if self.context.has_timeout { (2 * latency).min(call.left() / 2) } else { Duration::ZERO };
        let (Some(start), Some(departure)) = (&mut self.start, &self.context.departure) else { return Ok(()) };

        let congestion = async {
            tokio::time::sleep(CONGESTED_WAIT).await;
            if !gate.change(&self.tenant, |lane, _| lane.is_congested(gate.max_lane_bytes)) {
                std::future::pending::<()>().await;
            }
        };
        let turn = async {
            tokio::select! {
                biased;
                running = &mut *start => return running.map_err(|_| missed_deadline()),
                () = departure.cancelled() => {}
                () = congestion => return Err(queue_full()),
            }
            let footprint = (applicant.footprint)();
            gate.change(&self.tenant, |lane, _| lane.depart(self.number, footprint, Instant::now()));
            start.await.map_err(|_| missed_deadline())
        };

        let outcome = tokio::time::timeout_at(call.deadline - margin, turn).await;
        let running = outcome.unwrap_or_else(|_| Err(missed_deadline())).inspect_err(|_| {
            gate.change(&self.tenant, |lane, _| lane.note_overload(Instant::now()));
        })?;
        self.started = Some((Instant::now(), running));

        self.follow_predecessors(applicant).await
    }

    /// A client that has left may have sent this write next, over another connection, so it must not pass that client's.
    async fn follow_predecessors(&self, applicant: &Applicant<'_>) -> Result<()> {
        let gate = &self.service.overload;
        if !gate.change(&self.tenant, |lane, _| lane.has_departed()) {
            return Ok(());
        }

        let footprint = (applicant.footprint)();
        let predecessors = gate.change(&self.tenant, |lane, _| {
            let mut ends = Vec::new();
            for Handle { start, ended } in lane.start_predecessors(self.number, &footprint) {
                start.send(lane.running()).ok();
                ends.push(ended.cancelled_owned());
            }
            ends
        });
        let ended = tokio::time::timeout_at(self.context.call.deadline, futures_util::future::join_all(predecessors));
        ended.await.map(drop).map_err(|_| missed_deadline())
    }
}

impl Drop for Pass<'_> {
    fn drop(&mut self) {
        let now = Instant::now();
        let commit_latency = self.service.cluster.running().map(|consensus| consensus.commit_latency());
        let target = TARGET_LATENCY + TARGET_COMMITS * commit_latency.unwrap_or_default();
        let has_departed = self.context.departure.as_ref().is_some_and(|departure| departure.is_cancelled());
        let is_late = self.context.has_timeout && self.context.call.left().is_zero();

        self.service.overload.change(&self.tenant, |lane, _| {
            // Starts are sent under the lock, so none can arrive after the withdrawal.
            lane.withdraw(self.number);
            lane.release(self.number, self.bytes);
            match self.started {
                Some((since, running)) => lane.finish(now - since, running, target),
                None if self.start.as_mut().is_some_and(|start| start.try_recv().is_ok()) => lane.abandon(),
                None => {}
            }
            if has_departed || is_late {
                lane.note_overload(now);
            }
        });
    }
}
