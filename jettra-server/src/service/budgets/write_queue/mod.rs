//! The queue in which document writes wait on the node that receives them, before they are decoded.
//!
//! The leader's admission orders single commands by their cost. Under overload that comes too late: a request has been
//! decoded by then, and each of its steps waits behind new requests. Here the excess holds only its raw bytes.
//!
//! Only so many writes start that their commands stay quick. A started write runs to its end, also after a disconnect.
//!
//! - `order`: decides which writes start or are dropped, as a pure core; `window`: how many may run
//! - `wait`: the wait of one write, and its limits; `submitter`: its client and its turn
//! - `step_timer`: measures the commands of started writes

mod order;
mod step_timer;
mod submitter;
#[cfg(test)]
mod tests;
mod wait;
mod window;

use std::hash::{BuildHasher as _, BuildHasherDefault, DefaultHasher, Hash};
use std::sync::Arc;
use std::time::Duration;

use futures_util::FutureExt as _;
use parking_lot::Mutex;
use tokio::sync::{Semaphore, oneshot};
use tokio::time::Instant;

pub use self::order::STANDING;
use self::order::{MemoryState, Order, Verdict, Write};
pub use self::submitter::{Submitter, Turn};
use self::window::{Step, Window};
use super::permit::Permit;
use super::work::{COMMAND_COPIES, SMALL_WORK_BYTES};
use crate::cluster::missed_deadline;
use crate::error::Result;
use crate::limits;
use crate::service::{Context, Service};
use crate::sys::log_limiter::LogLimiter;
use crate::sys::memory::{self, Charge, Memory};

/// A command should take [`STANDING`] and this many commits, so that a slow network stays busy.
const TARGET_COMMITS: u32 = 4;
/// The interval at which that target is computed.
const TARGET_INTERVAL: Duration = Duration::from_millis(500);
/// The size of a request without its operations.
const BASE_SIZE: usize = 4;
/// The memory of an operation beside its text: for as long as its request runs, and in its step.
const OPERATION_BYTES: usize = 320;
const STEP_OPERATION_BYTES: usize = 768;
/// The early rejections in one round of the runtime's tasks.
const REJECTIONS_PER_ROUND: usize = 12;

pub(in crate::service) struct WriteQueue {
    order: Mutex<Order<oneshot::Sender<Charge>>>,
    /// The target latency of commands, and when it was computed.
    target: Mutex<Option<(Duration, Instant)>>,
    /// Held by the one waiter that lets the order see time pass.
    ticker: tokio::sync::Mutex<()>,
    /// The turns of the writes that are to be rejected early.
    rejections: Semaphore,
    drops: LogLimiter,
}

/// A write that has not been decoded.
#[derive(Default)]
pub struct Applicant<'a> {
    pub db: &'a str,
    /// The size of its body, and the unusual amount by which that grows as JSON.
    pub bytes: usize,
    pub growth_bytes: usize,
    pub operations: usize,
    /// Whether it has `w: 0`. Its client would not learn of a rejection, so it always gets its turn.
    pub is_unacknowledged: bool,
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
        let window = Window::new((shared_bytes / 8) >> 10, cores.clamp(3, 8));
        WriteQueue {
            order: Mutex::new(Order::new(window)),
            target: Mutex::new(None),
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

fn tenant_of(context: &Context, db: &str) -> u64 {
    hash((context.principal.name.as_str(), db))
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

        if let Some(submitter) = &context.submitter {
            submitter.finish_after_disconnect();
        }

        let write = Write {
            tenant: tenant_of(context, applicant.db),
            size: BASE_SIZE + applicant.operations + (applicant.bytes >> 10),
            bytes: applicant.lacking_bytes(),
        };
        let (charge, pass) = match self.try_start(write) {
            Some(started) => started,
            None => self.wait_for_turn(context, &mut applicant, write).boxed().await?,
        };
        context.turn = Some(Turn { write, started: pass.since });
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
        self.note_write(context, applicant.db);
        let bytes = applicant.lacking_bytes();
        if bytes <= SMALL_WORK_BYTES {
            return Ok(self.charge(bytes));
        }

        let since = Instant::now();
        let patience = context.deadline.queue_time(&context.call, &self.config);
        let charge = self.memory().acquire(memory::Class::Decoded, bytes, patience).await;
        let charge = charge.map_err(|busy| if context.deadline.is_chosen() { missed_deadline() } else { busy })?;
        context.deadline.discount_wait(&mut context.call, since.elapsed());
        Ok(charge)
    }

    /// Records that a request is about to write to `db`. If it has not waited with that tenant's writes, it passes them, and
    /// the abandoned ones among them are dropped.
    pub(in crate::service) fn note_write(&self, context: &Context, db: &str) {
        let tenant = tenant_of(context, db);
        if context.turn.is_none_or(|turn| turn.write.tenant != tenant) {
            self.change_order(|order| order.note_start(tenant));
        }
    }

    fn end_step(&self, write: Write, step: Step, now: Instant) {
        let target = self.target_latency(now);
        self.change_order(|order| order.end_step(write, step, target, now));
    }

    fn target_latency(&self, now: Instant) -> Duration {
        let mut cached = self.write_queue.target.lock();
        if let Some((target, computed)) = *cached
            && now - computed < TARGET_INTERVAL
        {
            return target;
        }

        let commit_latency = self.cluster.running().map(|consensus| consensus.commit_latency());
        let target = STANDING + TARGET_COMMITS * commit_latency.unwrap_or_default();
        *cached = Some((target, now));
        target
    }

    /// Changes the order, and ends the waits that are over afterwards.
    fn change_order<T>(&self, change: impl FnOnce(&mut Order<oneshot::Sender<Charge>>) -> T) -> T {
        let mut order = self.write_queue.order.lock();
        let waiting = order.waiting();
        let result = change(&mut order);
        while order.waiting() > 0
            && let Some(verdict) = order.pop(Instant::now(), &**self.memory())
        {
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
            if let Some(entry) = self.entry.as_ref().filter(|entry| entry.submitter.has_left()) {
                order.note_impatience(self.write, entry.arrival.elapsed(), Instant::now());
            }
            order.finish(self.write, self.since.elapsed());
        });
    }
}
