//! The queue in which document writes wait on the node that receives them, before they are decoded.
//!
//! The leader's admission orders single commands by their cost. Under overload that comes too late: a request has been
//! decoded by then, and each of its steps waits behind new requests. Here the excess holds only its raw bytes.
//!
//! Only so many bulk writes start that their commands stay quick. Other writes have a wide window, which only limits their
//! memory, so that the leader can still let a cheap one pass expensive ones. `order` decides, as a pure core.

mod order;
#[cfg(test)]
mod tests;

use std::hash::{BuildHasher as _, BuildHasherDefault, DefaultHasher, Hash};
use std::net::SocketAddr;
use std::sync::atomic::{AtomicBool, Ordering::Relaxed};
use std::time::Duration;

use futures_util::FutureExt as _;
use parking_lot::Mutex;
use tokio::sync::oneshot;
use tokio::time::Instant;
use tokio_util::sync::CancellationToken;

use self::order::{Class, MAX_WEIGHT, Order, STANDING, Step, Verdict, Waiter, Write};
use super::permit::Permit;
use super::work::{COMMAND_COPIES, SMALL_WORK_BYTES};
use crate::cluster::{count_rejection, missed_deadline, queue_full};
use crate::error::{Cause, Error, Result};
use crate::limits;
use crate::service::{Context, Service};
use crate::state::RequestKey;
use crate::sys::log_limiter::LogLimiter;
use crate::sys::memory::{self, Charge};

/// The command of a bulk write should take [`STANDING`] and this many commits, so that a slow network stays busy.
const TARGET_COMMITS: u32 = 4;
/// The weight of a request without its operations.
const BASE_WEIGHT: usize = 4;
/// An ordered write weighs at most this much, so that large ones, which wait for memory, leave room for small ones.
const MAX_ORDERED_WEIGHT: usize = SMALL_WORK_BYTES >> 10;
/// The memory of a waiting request without its body. One that has lost its HTTP connection has no other limit.
const WAITER_BYTES: usize = 8 << 10;
/// The memory of an operation beside its text: while it waits, for as long as its request runs, and in its step.
const WAITING_OPERATION_BYTES: usize = 16;
const OPERATION_BYTES: usize = 320;
const STEP_OPERATION_BYTES: usize = 768;

pub(in crate::service) struct WriteQueue {
    order: Mutex<Order<oneshot::Sender<()>>>,
    drops: LogLimiter,
}

/// The sender of a write, which a protocol shares with the queue.
#[derive(Debug, Default)]
pub struct Submitter {
    /// Identifies the connection, if it carries several requests at once.
    connection: Option<SocketAddr>,
    /// Canceled when the client disconnects.
    pub departure: CancellationToken,
    /// Once this is set, the request must run on after a disconnect: the queue decides whether it is dropped.
    pub must_finish: AtomicBool,
    /// The weight of its bulk write, and when that started.
    bulk: Mutex<Option<(usize, Instant)>>,
}

/// A write that has not been decoded.
#[derive(Default)]
pub struct Applicant<'a> {
    pub db: &'a str,
    /// The size of its body, and the unusual amount by which that grows as JSON.
    pub bytes: usize,
    pub growth_bytes: usize,
    pub operations: usize,
    /// Whether it may be passed, and dropped after a disconnect.
    pub is_bulk: bool,
    /// The charge of its body, if it has one.
    pub permit: Option<&'a mut Permit>,
}

/// A write's position in the queue, and then its part of the window and its memory. Dropping it frees them.
pub struct Pass<'a> {
    service: &'a Service,
    write: Write,
    since: Instant,
    /// Its number, and a channel that closes if it is dropped.
    waiting: Option<(u64, oneshot::Receiver<()>)>,
}

impl WriteQueue {
    pub fn new(cores: usize, shared_bytes: usize) -> Self {
        // A unit of weight takes about 1 KiB.
        let order = Order::new((shared_bytes / 8) >> 10, cores.clamp(3, 8));
        WriteQueue { order: Mutex::new(order), drops: LogLimiter::default() }
    }
}

impl Submitter {
    pub fn new(connection: Option<SocketAddr>, must_finish: bool) -> Self {
        Submitter { connection, must_finish: must_finish.into(), ..Submitter::default() }
    }
}

fn hash(value: impl Hash) -> u64 {
    BuildHasherDefault::<DefaultHasher>::new().hash_one(value)
}

impl Service {
    /// Waits until a write may be decoded. It must hold the results until it has ended. Its default timeout begins then.
    ///
    /// # Errors
    /// `timeout` if it cannot start in time or is dropped; `busy`; `no_leader`. Nothing was written then.
    pub async fn admit_write(
        &self,
        context: &mut Context,
        mut applicant: Applicant<'_>,
    ) -> Result<(Option<Pass<'_>>, Charge)> {
        // An open transaction is started work.
        let mut pass = None;
        if context.transaction.is_none() {
            let write = self.classify(context, &applicant);
            pass = Some(if self.write_queue.order.lock().try_start(write) {
                Pass { service: self, write, since: Instant::now(), waiting: None }
            } else {
                self.wait_for_turn(context, &mut applicant, write).boxed().await?
            });

            if let Some(submitter) = &context.submitter {
                submitter.must_finish.fetch_or(write.class != Class::Ordered, Relaxed);
                *submitter.bulk.lock() = (write.class != Class::Ordered).then(|| (write.weight, Instant::now()));
            }
        }

        let Applicant { bytes, growth_bytes, operations, permit, .. } = applicant;
        let step_bytes = operations.min(limits::BULK_DOCUMENTS) * STEP_OPERATION_BYTES;
        let needed = COMMAND_COPIES * bytes + growth_bytes + operations * OPERATION_BYTES + step_bytes;
        let lacking = needed.saturating_sub(permit.map_or(0, |permit| permit.bytes()));
        if lacking <= SMALL_WORK_BYTES {
            return Ok((pass, self.memory().force(memory::Class::SmallWrite, lacking)));
        }

        if let Some(submitter) = &context.submitter {
            submitter.must_finish.store(true, Relaxed);
        }
        let since = Instant::now();
        let max_wait = if context.has_timeout { context.call.left() } else { self.max_queue_wait(context) };
        let charge = self.memory().acquire(memory::Class::Decoded, lacking, max_wait).await;
        let charge = charge.map_err(|busy| if context.has_timeout { missed_deadline() } else { busy })?;
        context.discount_wait(since.elapsed());
        Ok((pass, charge))
    }

    /// Adapts the window to the time that a command has taken, if it belongs to a bulk write.
    pub(in crate::service) fn record_command(&self, context: &Context, proposed: Instant) {
        let Some(submitter) = context.submitter.as_ref().filter(|_| context.transaction.is_none()) else { return };
        let Some((weight, write_started)) = *submitter.bulk.lock() else { return };

        let is_given_up = submitter.departure.is_cancelled() || (context.has_timeout && context.call.left().is_zero());
        let step = Step { weight, write_started, started: proposed, is_given_up };
        let target = self.target_latency();
        self.change_order(|order| order.adapt(step, target, Instant::now()));
    }

    fn classify(&self, context: &Context, applicant: &Applicant<'_>) -> Write {
        let tenant = hash((&context.principal.name, applicant.db));
        let weight = BASE_WEIGHT + applicant.operations + (applicant.bytes >> 10);
        if !applicant.is_bulk && !self.config.reject_writes_early {
            return Write { tenant, class: Class::Ordered, weight: weight.min(MAX_ORDERED_WEIGHT) };
        }
        let class = if weight < MAX_WEIGHT { Class::Bulk } else { Class::LongBulk };
        Write { tenant, class, weight: weight.min(MAX_WEIGHT) }
    }

    async fn wait_for_turn(
        &self,
        context: &mut Context,
        applicant: &mut Applicant<'_>,
        write: Write,
    ) -> Result<Pass<'_>> {
        if self.write_queue.order.lock().waiting() >= self.memory().limits().shared / 2 / WAITER_BYTES {
            return Err(queue_full());
        }
        let submitter = context.submitter.clone().unwrap_or_default();
        let session = match &context.idempotency_key {
            Ok(Some(RequestKey::Session { session, .. })) if context.session.is_none() => Some(hash(session)),
            _ => context.session.map(hash),
        };
        let sources = [submitter.connection.map(hash), session.map(|id| hash((&context.principal.name, id)))];

        let since = Instant::now();
        let (handle, receiver) = oneshot::channel();
        let (number, duration) = self.change_order(|order| order.push(Waiter { write, sources, since, handle }));
        let mut pass = Pass { service: self, write, since, waiting: Some((number, receiver)) };
        let (_, start) = pass.waiting.as_mut().ok_or_else(|| Error::internal("the write is not waiting"))?;
        if start.try_recv().is_ok() {
            pass.waiting = None;
            return Ok(pass);
        }

        submitter.must_finish.store(true, Relaxed);
        let mut raw_bytes = WAITER_BYTES + applicant.bytes + applicant.operations * WAITING_OPERATION_BYTES;
        if let Some(permit) = &mut applicant.permit {
            permit.reduce_to(raw_bytes);
            raw_bytes -= permit.bytes();
        }
        let _raw = self.memory().force(memory::Class::SmallWrite, raw_bytes);

        let departure = async {
            submitter.departure.cancelled().await;
            self.change_order(|order| order.abandon(number, Instant::now()));
            std::future::pending().await
        };
        let is_started = tokio::select! {
            biased;
            started = start => started.is_ok(),
            never = departure, if write.class != Class::Ordered => never,
            error = self.end_of_patience(context, duration) => return Err(error),
        };
        if !is_started {
            return Err(self.report_drop());
        }

        pass.waiting = None;
        pass.since = Instant::now();
        context.discount_wait(since.elapsed());
        Ok(pass)
    }

    /// Completes when a write that takes `duration` should wait no longer.
    async fn end_of_patience(&self, context: &Context, duration: Duration) -> Error {
        let left = context.call.left();
        let max_wait =
            if context.has_timeout { left - (2 * duration).min(left / 2) } else { self.max_queue_wait(context) };
        let early = self.config.reject_writes_early.then(|| self.target_latency()).filter(|wait| *wait < max_wait);

        // Without a leader, no write waits for longer than its default timeout.
        let end = Instant::now() + early.unwrap_or(max_wait);
        while Instant::now() < end {
            tokio::time::sleep_until(end.min(Instant::now() + self.config.request_timeout)).await;
            if !context.has_timeout && early.is_none() && !self.cluster.has_leader() {
                return Error::no_leader_in_time("no leader is known");
            }
        }
        if early.is_none() {
            return missed_deadline();
        }
        count_rejection("early");
        Error::busy("this node has more writes than it can start soon, and RejectWritesEarly is set: try again later")
    }

    /// The longest wait of a write without a deadline of its own. A configured `RequestTimeoutMs` applies to it.
    fn max_queue_wait(&self, context: &Context) -> Duration {
        let timeout = self.config.request_timeout;
        let limit = if timeout == limits::REQUEST_TIMEOUT { limits::TIMEOUT } else { timeout };
        context.work_deadline.map_or(limit, |deadline| limit.min(deadline - Instant::now()))
    }

    fn target_latency(&self) -> Duration {
        let commit_latency = self.cluster.running().map(|consensus| consensus.commit_latency());
        STANDING + TARGET_COMMITS * commit_latency.unwrap_or_default()
    }

    fn report_drop(&self) -> Error {
        count_rejection("abandoned");
        self.write_queue.drops.log(|times| {
            tracing::warn!(times, "dropped writes whose clients had disconnected while this node was overloaded");
        });
        Error::timeout("the write was dropped, because its connection closed while it waited: try again")
            .because(Cause::NotStarted, true)
    }

    /// Changes the order, and ends the waits that are over afterwards.
    fn change_order<T>(&self, change: impl FnOnce(&mut Order<oneshot::Sender<()>>) -> T) -> T {
        let mut order = self.write_queue.order.lock();
        let waiting = order.waiting();
        let result = change(&mut order);
        while let Some(verdict) = order.pop(Instant::now(), || self.memory().is_short()) {
            if let Verdict::Start(handle) = verdict {
                // A pass withdraws its handle before it drops the receiver.
                handle.send(()).ok();
            }
        }
        if order.waiting() != waiting {
            metrics::gauge!("jettra_write_queue_waiting").set(order.waiting() as f64);
        }
        result
    }
}

impl Drop for Pass<'_> {
    fn drop(&mut self) {
        self.service.change_order(|order| {
            // Starts are sent under the lock, so none can arrive after the withdrawal.
            let has_started = self.waiting.take().is_none_or(|(number, mut start)| {
                order.note_loss(number, Instant::now());
                order.withdraw(number);
                start.try_recv().is_ok()
            });
            if has_started {
                order.finish(self.write, self.since.elapsed());
            }
        });
    }
}
