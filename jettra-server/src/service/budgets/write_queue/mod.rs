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
use std::sync::Arc;
use std::sync::atomic::{AtomicBool, Ordering::Relaxed};
use std::time::Duration;

use futures_util::FutureExt as _;
use parking_lot::Mutex;
use tokio::sync::{Semaphore, oneshot};
use tokio::time::Instant;
use tokio_util::sync::CancellationToken;

use self::order::{Class, MAX_WEIGHT, MemoryState, Order, STANDING, Verdict, Write};
pub use self::wait::LastApplied;
use super::permit::Permit;
use super::work::{COMMAND_COPIES, SMALL_WORK_BYTES};
use crate::cluster::{Call, missed_deadline};
use crate::error::Result;
use crate::limits;
use crate::service::{Context, Service};
use crate::sys::log_limiter::LogLimiter;
use crate::sys::memory::{self, Charge, Memory};

/// The command of a bulk write should take [`STANDING`] and this many commits, so that a slow network stays busy.
const TARGET_COMMITS: u32 = 4;
/// The weight of a request without its operations.
const BASE_WEIGHT: usize = 4;
/// An ordered write weighs at most this much, so that large ones, which wait for memory, leave room for small ones.
const MAX_ORDERED_WEIGHT: usize = SMALL_WORK_BYTES >> 10;
/// The memory of an operation beside its text: for as long as its request runs, and in its step.
const OPERATION_BYTES: usize = 320;
const STEP_OPERATION_BYTES: usize = 768;
const HEAD_START_POLL: Duration = Duration::from_millis(5);
/// The early rejections in one round of the runtime's tasks.
const REJECTIONS_PER_ROUND: usize = 12;

pub(in crate::service) struct WriteQueue {
    order: Mutex<Order<oneshot::Sender<Charge>>>,
    /// Held by the one waiter that lets the order see time pass.
    ticker: tokio::sync::Mutex<()>,
    /// The turns of the writes that are to be rejected early.
    rejections: Semaphore,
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

/// A write's position in the queue, and then its part of the window. Dropping it frees that.
pub struct Pass<'a> {
    service: &'a Service,
    write: Write,
    since: Instant,
    /// Set if it has entered the order.
    entry: Option<Entry>,
    /// Set while it waits. The channel closes if it is dropped.
    start: Option<oneshot::Receiver<Charge>>,
}

struct Entry {
    number: u64,
    arrival: Instant,
    submitter: Arc<Submitter>,
}

impl WriteQueue {
    /// See [`Order::load`].
    pub fn load(&self) -> usize {
        self.order.lock().load()
    }

    pub fn new(cores: usize, shared_bytes: usize) -> Self {
        // A unit of weight takes about 1 KiB.
        let order = Order::new((shared_bytes / 8) >> 10, cores.clamp(3, 8), Instant::now());
        WriteQueue {
            order: Mutex::new(order),
            ticker: tokio::sync::Mutex::new(()),
            rejections: Semaphore::new(REJECTIONS_PER_ROUND),
            drops: LogLimiter::default(),
        }
    }

    /// Waits until the node has time for an early rejection.
    ///
    /// A rejection and its retry cost as much as a small write, and the runtime runs its tasks in their order. Thousands of
    /// them would delay every step of the started writes, which would cause further rejections long after the overload.
    async fn turn_to_reject(&self) {
        let _turn = self.rejections.acquire().await;
        tokio::task::yield_now().await;
    }
}

impl Submitter {
    pub fn new(connection: Option<SocketAddr>, must_finish: bool) -> Self {
        Submitter { connection, must_finish: must_finish.into(), ..Submitter::default() }
    }
}

/// A write with this much time `left` spends only a part of it waiting for another client's abandoned write.
fn max_hold(left: Duration) -> Duration {
    left / 4
}

fn hash(value: impl Hash) -> u64 {
    BuildHasherDefault::<DefaultHasher>::new().hash_one(value)
}

impl Applicant<'_> {
    /// The memory that it needs beyond the charge of its body.
    fn lacking_bytes(&self) -> usize {
        let step_bytes = self.operations.min(limits::BULK_DOCUMENTS) * STEP_OPERATION_BYTES;
        let needed = COMMAND_COPIES * self.bytes + self.growth_bytes + self.operations * OPERATION_BYTES + step_bytes;
        needed.saturating_sub(self.permit.as_ref().map_or(0, |permit| permit.bytes()))
    }
}

impl MemoryState for Memory {
    fn is_short(&self) -> bool {
        Memory::is_short(self)
    }

    fn has_room(&self, bytes: usize, waited: Duration) -> bool {
        bytes <= SMALL_WORK_BYTES || self.would_grant(memory::Class::Decoded, bytes, waited)
    }
}

impl Service {
    /// Waits until a write may be decoded. Its default timeout begins then. It must hold the results until it has ended, and
    /// drop them in their order, so that the next write finds the memory free.
    ///
    /// # Errors
    /// `timeout` if it cannot start in time or is dropped; `busy`; `no_leader`. Nothing was written then.
    pub async fn admit_write(
        &self,
        context: &mut Context,
        mut applicant: Applicant<'_>,
    ) -> Result<(Charge, Option<Pass<'_>>)> {
        if context.transaction.is_some() {
            return Ok((self.admit_in_transaction(context, &applicant).boxed().await?, None));
        }

        let write = self.classify(context, &applicant);
        let (charge, pass) = match self.try_start(write) {
            Some(started) => started,
            None => self.wait_for_turn(context, &mut applicant, write).boxed().await?,
        };

        if let Some(submitter) = &context.submitter {
            submitter.must_finish.fetch_or(write.class != Class::Ordered || write.bytes > SMALL_WORK_BYTES, Relaxed);
            *submitter.started.lock() = Some((write, pass.since));
        }
        Ok((charge, Some(pass)))
    }

    fn try_start(&self, write: Write) -> Option<(Charge, Pass<'_>)> {
        let since = Instant::now();
        let mut order = self.write_queue.order.lock();
        let is_started = self.memory().has_room(write.bytes, Duration::ZERO) && order.try_start(write, since);
        is_started.then(|| (self.charge(write.bytes), Pass { service: self, write, since, entry: None, start: None }))
    }

    /// Charges the memory of a write that starts.
    fn charge(&self, bytes: usize) -> Charge {
        let class = if bytes <= SMALL_WORK_BYTES { memory::Class::SmallWrite } else { memory::Class::Decoded };
        self.memory().force(class, bytes.min(self.memory().limits().max_charge()))
    }

    /// An open transaction is started work. It waits only for memory, which it gets before the queue does.
    async fn admit_in_transaction(&self, context: &mut Context, applicant: &Applicant<'_>) -> Result<Charge> {
        self.overtake_waiting_writes(&context.call, applicant.db).await;
        let bytes = applicant.lacking_bytes();
        if bytes <= SMALL_WORK_BYTES {
            return Ok(self.charge(bytes));
        }

        let since = Instant::now();
        let patience = if context.has_timeout { context.call.left() } else { self.max_queue_wait(context) };
        let charge = self.memory().acquire(memory::Class::Decoded, bytes, patience).await;
        let charge = charge.map_err(|busy| if context.has_timeout { missed_deadline() } else { busy })?;
        context.discount_wait(since.elapsed());
        Ok(charge)
    }

    /// Announces a write that does not wait in its tenant's queue, such as a drop, so that no abandoned write follows it. One that
    /// is too recent to be dropped goes first.
    pub async fn overtake_waiting_writes(&self, call: &Call, db: &str) {
        let tenant = self.announce_write(&call.principal, db);
        let end = Instant::now() + max_hold(call.left());
        while Instant::now() < end && self.write_queue.order.lock().has_head_start(tenant, Instant::now()) {
            tokio::time::sleep(HEAD_START_POLL).await;
        }
    }

    /// Whether the request has passed the queue as a write to `db`.
    pub fn has_queued_for(&self, context: &Context, db: &str) -> bool {
        let started = context.submitter.as_ref().and_then(|submitter| *submitter.started.lock());
        started.is_some_and(|(write, _)| write.tenant == hash((context.principal.name.as_str(), db)))
    }

    /// Like [`Self::overtake_waiting_writes`], for a job that has long work ahead of its first write. Returns the tenant.
    pub(in crate::service) fn announce_write(&self, user: &str, db: &str) -> u64 {
        let tenant = hash((user, db));
        self.change_order(|order| order.overtake(tenant));
        tenant
    }

    fn classify(&self, context: &Context, applicant: &Applicant<'_>) -> Write {
        let tenant = hash((context.principal.name.as_str(), applicant.db));
        let weight = BASE_WEIGHT + applicant.operations + (applicant.bytes >> 10);
        let bytes = applicant.lacking_bytes();
        if !applicant.is_bulk && !self.config.reject_writes_early {
            return Write { tenant, class: Class::Ordered, weight: weight.min(MAX_ORDERED_WEIGHT), bytes };
        }

        // A write waits for the end of others of its flow, so those are of similar size.
        let class = match weight / MAX_WEIGHT {
            0 => Class::Bulk,
            1..10 => Class::LongBulk,
            _ => Class::VeryLongBulk,
        };
        Write { tenant, class, weight: weight.min(MAX_WEIGHT), bytes }
    }

    fn target_latency(&self) -> Duration {
        let commit_latency = self.cluster.running().map(|consensus| consensus.commit_latency());
        STANDING + TARGET_COMMITS * commit_latency.unwrap_or_default()
    }

    /// Changes the order, and ends the waits that are over afterwards.
    fn change_order<T>(&self, change: impl FnOnce(&mut Order<oneshot::Sender<Charge>>) -> T) -> T {
        let mut order = self.write_queue.order.lock();
        let waiting = order.waiting();
        let result = change(&mut order);
        while let Some(verdict) = order.pop(Instant::now(), &**self.memory()) {
            if let Verdict::Start(handle, write) = verdict {
                // A pass withdraws its handle before it drops the receiver.
                handle.send(self.charge(write.bytes)).ok();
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
        let number = self.entry.as_ref().map(|entry| entry.number);
        self.service.change_order(|order| {
            // Starts are sent under the lock, so none can arrive after the withdrawal.
            if let Some((number, mut start)) = number.zip(self.start.take()) {
                order.note_loss(number, Instant::now());
                order.withdraw(number);
                if start.try_recv().is_err() {
                    return;
                }
            }

            // If the wait leaves clients too little time, they give up only after the start, and every write is wasted.
            if let Some(entry) = self.entry.as_ref().filter(|entry| entry.submitter.departure.is_cancelled()) {
                order.note_impatience(self.write, entry.arrival.elapsed(), Instant::now());
            }
            order.finish(self.write, number, self.since.elapsed());
        });
    }
}
