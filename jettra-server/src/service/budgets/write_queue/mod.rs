//! The queue in which document writes wait on the node that receives them, before they are decoded.
//!
//! The leader's admission orders single commands by their cost. Under overload that comes too late: a request has been
//! decoded by then, and each of its steps waits behind new requests. Here the excess holds only its raw bytes.
//!
//! Only so many bulk writes start that their commands stay quick. Other writes have a wide window, which only limits their
//! memory, so that the leader can still let a cheap one pass expensive ones.
//!
//! - `order`: decides which writes start, as a pure core
//! - `wait`: the wait of one write, and its limits
//! - `step_timer`: measures the commands of bulk writes

mod order;
mod step_timer;
#[cfg(test)]
mod tests;
mod wait;

use std::hash::{BuildHasher as _, BuildHasherDefault, DefaultHasher, Hash};
use std::net::SocketAddr;
use std::sync::atomic::{AtomicBool, Ordering::Relaxed};
use std::time::Duration;

use futures_util::FutureExt as _;
use parking_lot::Mutex;
use tokio::sync::oneshot;
use tokio::time::Instant;
use tokio_util::sync::CancellationToken;

use self::order::{Class, MAX_WEIGHT, Order, STANDING, Verdict, Write};
use super::permit::Permit;
use super::work::{COMMAND_COPIES, SMALL_WORK_BYTES};
use crate::cluster::missed_deadline;
use crate::error::Result;
use crate::limits;
use crate::service::{Context, Service};
use crate::sys::log_limiter::LogLimiter;
use crate::sys::memory::{self, Charge};

/// The command of a bulk write should take [`STANDING`] and this many commits, so that a slow network stays busy.
const TARGET_COMMITS: u32 = 4;
/// The weight of a request without its operations.
const BASE_WEIGHT: usize = 4;
/// An ordered write weighs at most this much, so that large ones, which wait for memory, leave room for small ones.
const MAX_ORDERED_WEIGHT: usize = SMALL_WORK_BYTES >> 10;
/// The memory of an operation beside its text: for as long as its request runs, and in its step.
const OPERATION_BYTES: usize = 320;
const STEP_OPERATION_BYTES: usize = 768;

pub(in crate::service) struct WriteQueue {
    order: Mutex<Order<oneshot::Sender<()>>>,
    /// Held by the one waiter that lets the order see time pass.
    ticker: tokio::sync::Mutex<()>,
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
    /// Its latest write that has left the queue, and when that started.
    started: Mutex<Option<(Write, Instant)>>,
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
    /// Set if it has entered the order.
    number: Option<u64>,
    /// Set while it waits. The channel closes if it is dropped.
    start: Option<oneshot::Receiver<()>>,
}

impl WriteQueue {
    pub fn new(cores: usize, shared_bytes: usize) -> Self {
        // A unit of weight takes about 1 KiB.
        let order = Order::new((shared_bytes / 8) >> 10, cores.clamp(3, 8), Instant::now());
        WriteQueue { order: Mutex::new(order), ticker: tokio::sync::Mutex::new(()), drops: LogLimiter::default() }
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
        let mut pass = None;
        if context.transaction.is_some() {
            // An open transaction is started work.
            self.overtake_waiting_writes(&context.principal.name, applicant.db);
        } else {
            let write = self.classify(context, &applicant);
            let since = Instant::now();
            let started = if self.write_queue.order.lock().try_start(write, since) {
                Pass { service: self, write, since, number: None, start: None }
            } else {
                self.wait_for_turn(context, &mut applicant, write).boxed().await?
            };

            if let Some(submitter) = &context.submitter {
                submitter.must_finish.fetch_or(write.class != Class::Ordered, Relaxed);
                *submitter.started.lock() = Some((write, started.since));
            }
            pass = Some(started);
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
        let patience = if context.has_timeout { context.call.left() } else { self.max_queue_wait(context) };
        let early = self.early_rejection().filter(|wait| pass.is_some() && *wait < patience);

        let charge = self.memory().acquire(memory::Class::Decoded, lacking, early.unwrap_or(patience)).await;
        let charge =
            charge.map_err(|busy| if context.has_timeout && early.is_none() { missed_deadline() } else { busy })?;
        context.discount_wait(since.elapsed());
        Ok((pass, charge))
    }

    /// Announces a write that does not pass the queue, such as an import or a drop, so that no abandoned write follows it.
    pub(in crate::service) fn overtake_waiting_writes(&self, user: &str, db: &str) {
        self.change_order(|order| order.overtake(hash((user, db))));
    }

    fn classify(&self, context: &Context, applicant: &Applicant<'_>) -> Write {
        let tenant = hash((context.principal.name.as_str(), applicant.db));
        let weight = BASE_WEIGHT + applicant.operations + (applicant.bytes >> 10);
        if !applicant.is_bulk && !self.config.reject_writes_early {
            return Write { tenant, class: Class::Ordered, weight: weight.min(MAX_ORDERED_WEIGHT) };
        }
        let class = if weight < MAX_WEIGHT { Class::Bulk } else { Class::LongBulk };
        Write { tenant, class, weight: weight.min(MAX_WEIGHT) }
    }

    fn target_latency(&self) -> Duration {
        let commit_latency = self.cluster.running().map(|consensus| consensus.commit_latency());
        STANDING + TARGET_COMMITS * commit_latency.unwrap_or_default()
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
            if let Some((number, mut start)) = self.number.zip(self.start.take()) {
                order.note_loss(number, Instant::now());
                order.withdraw(number);
                if start.try_recv().is_err() {
                    return;
                }
            }
            order.finish(self.write, self.number, self.since.elapsed());
        });
    }
}
