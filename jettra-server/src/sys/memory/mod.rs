//! The memory that the work of clients shares on one node.
//!
//! The node's total pays first for the process, the storage and `apply` (`config/memory.rs`). Everything that a client
//! can make the node hold is a [`Charge`] against the rest.
//!
//! - `class`: the consumers
//! - `ledger`: the charges and their order, as a pure core

mod class;
mod ledger;
#[cfg(test)]
mod tests;

use std::sync::Arc;
use std::sync::atomic::{AtomicUsize, Ordering::Relaxed};
use std::time::Duration;

use futures_util::FutureExt as _;
use parking_lot::Mutex;
use tokio::sync::oneshot;

pub use self::class::{Class, MAX_MEDIUM_DECODED_BYTES};
use self::ledger::{Grant, Ledger, Position};
use super::environment::Host;
use crate::error::{Error, Result};
use crate::limits;

/// A [`Meter`] reports its value in multiples of this size, so that it rarely locks the ledger.
const METER_STEP_BYTES: usize = 256 << 10;
/// The longest time for which the first charge of a class waits for other classes to free real memory.
const MAX_FIRST_CHARGE_WAIT: Duration = Duration::from_secs(4);
/// More memory for watchers would only be filled by slow ones.
const MAX_EVENT_BYTES: usize = 64 << 20;

/// The sizes of a node's memory, in bytes.
#[derive(Debug, Clone, Copy)]
pub struct Limits {
    pub total: usize,
    /// The part of the total for all charges.
    pub shared: usize,
    /// The most that the bodies of writes, the bodies of reads, parsed requests and responses may each take of it.
    pub requests: usize,
    pub read_requests: usize,
    pub parsed: usize,
    pub responses: usize,
}

impl Limits {
    /// The most that one request is charged in one class.
    pub fn max_charge(&self) -> usize {
        self.shared / 2
    }

    /// The most that the process may use beside the reserves of `apply` and of the storage.
    pub fn max_growth(&self) -> usize {
        self.total.saturating_sub(limits::APPLY_RESERVE + limits::COMPACTION_RESERVE)
    }

    /// The shared memory that a large log entry must leave to small requests.
    pub fn for_small_requests(&self) -> usize {
        self.shared / 16
    }

    /// The most that one log entry can stage while the node is idle.
    pub fn entry_capacity(&self) -> u64 {
        let bytes = limits::APPLY_RESERVE + self.shared - self.for_small_requests();
        limits::MIN_ENTRY_CAPACITY.max(bytes as u64)
    }

    fn of(&self, class: Class) -> usize {
        match class {
            // It has only its reserve.
            Class::Login => 0,
            Class::ReadRequest => self.read_requests,
            Class::Control | Class::Request | Class::Forwarded => self.requests,
            Class::Parsed => self.parsed,
            Class::Response => self.responses,
            Class::Events => MAX_EVENT_BYTES.min(self.shared / 4),
            Class::LongQuery => self.shared / 4,
            _ => self.shared,
        }
    }
}

/// The shared memory of a node.
pub struct Memory {
    limits: Limits,
    ledger: Mutex<Ledger<oneshot::Sender<Grant>>>,
    /// See [`Memory::note_demand`].
    demand: AtomicUsize,
    host: Option<Arc<dyn Host>>,
}

impl Memory {
    /// With a `host`, large charges also wait while the process is close to its total.
    pub fn new(limits: Limits, host: Option<Arc<dyn Host>>) -> Arc<Self> {
        Arc::new(Memory { limits, ledger: Mutex::new(Ledger::new(limits)), demand: AtomicUsize::new(0), host })
    }

    /// Shared memory of `bytes`, which any class may fill.
    #[cfg(test)]
    pub fn of(bytes: usize) -> Arc<Self> {
        let limits = Limits {
            total: bytes,
            shared: bytes,
            requests: bytes,
            read_requests: bytes,
            parsed: bytes,
            responses: bytes,
        };
        Memory::new(limits, None)
    }

    pub fn limits(&self) -> Limits {
        self.limits
    }

    /// Charges `bytes` if they are free now.
    pub fn try_acquire(self: &Arc<Self>, class: Class, bytes: usize) -> Option<Charge> {
        let grant = self.ledger.lock().try_grant(class, bytes, &|bytes| self.can_grow(bytes))?;
        Some(Charge { memory: self.clone(), grant })
    }

    /// Whether a charge that has `waited` in another queue would be granted now.
    pub fn would_grant(&self, class: Class, bytes: usize, waited: Duration) -> bool {
        self.ledger.lock().would_grant(class, bytes, waited >= MAX_FIRST_CHARGE_WAIT, &|bytes| self.can_grow(bytes))
    }

    /// Waits to charge `bytes`. The caller should not hold the data while it waits.
    ///
    /// # Errors
    /// `busy` after `timeout`.
    pub async fn acquire(self: &Arc<Self>, class: Class, bytes: usize, timeout: Duration) -> Result<Charge> {
        match self.try_acquire(class, bytes) {
            Some(charge) => Ok(charge),
            None => self.wait(class, bytes, timeout).boxed().await,
        }
    }

    async fn wait(self: &Arc<Self>, class: Class, bytes: usize, timeout: Duration) -> Result<Charge> {
        let (sender, granted) = oneshot::channel();
        let position = self.change(|ledger| ledger.push(class, bytes, sender));
        let mut waiting = Waiting { memory: self, position, granted };

        let patience = MAX_FIRST_CHARGE_WAIT.min(timeout / 2);
        let mut result = tokio::time::timeout(patience, &mut waiting.granted).await;
        if result.is_err() {
            self.change(|ledger| ledger.insist(position));
            result = tokio::time::timeout(timeout - patience, &mut waiting.granted).await;
        }

        match result {
            Ok(Ok(grant)) => Ok(Charge { memory: self.clone(), grant }),
            _ => Err(exhausted(class)),
        }
    }

    /// Charges memory that is in use already, or that work which has started cannot do without.
    pub fn force(self: &Arc<Self>, class: Class, bytes: usize) -> Charge {
        Charge { memory: self.clone(), grant: self.ledger.lock().force(class, bytes) }
    }

    /// Follows a consumer that decides about its growth itself.
    pub fn meter(self: &Arc<Self>, class: Class) -> Meter {
        Meter(self.force(class, 0))
    }

    /// The shared bytes that no charge holds; negative if forced charges exceed them.
    pub fn free_bytes(&self) -> isize {
        self.limits.shared as isize - self.ledger.lock().held() as isize
    }

    /// The shared bytes that charges hold.
    pub fn held_bytes(&self) -> usize {
        self.limits.shared.saturating_add_signed(-self.free_bytes())
    }

    /// The bytes that a class holds.
    pub fn held_by(&self, class: Class) -> usize {
        self.ledger.lock().held_by(class)
    }

    /// Whether data that merely waits for a client should move to disk.
    pub fn is_short(&self) -> bool {
        let ledger = self.ledger.lock();
        ledger.has_waiters() || ledger.held() > self.limits.shared || self.demand.load(Relaxed) > 0
    }

    /// Makes memory count as short until the result is dropped, for a request that waits for its user's quota.
    pub fn note_demand(&self) -> Demand<'_> {
        self.demand.fetch_add(1, Relaxed);
        Demand(self)
    }

    /// Whether the process would still leave the reserves of `apply` and of the storage after it has grown by `bytes`.
    pub fn can_grow(&self, bytes: usize) -> bool {
        let used = self.host.as_ref().and_then(|host| host.anonymous_bytes());
        used.is_none_or(|used| used as usize + bytes <= self.limits.max_growth())
    }

    /// Changes the ledger, and wakes the charges that fit afterwards.
    fn change<T>(&self, change: impl FnOnce(&mut Ledger<oneshot::Sender<Grant>>) -> T) -> T {
        let mut ledger = self.ledger.lock();
        let result = change(&mut ledger);
        self.wake(&mut ledger);
        result
    }

    fn wake(&self, ledger: &mut Ledger<oneshot::Sender<Grant>>) {
        while let Some((waiter, grant)) = ledger.pop(&|bytes| self.can_grow(bytes)) {
            if let Err(unused) = waiter.send(grant) {
                ledger.release(unused);
            }
        }
    }
}

/// The error for a charge that does not fit in time.
pub fn exhausted(class: Class) -> Error {
    metrics::counter!("jettra_memory_rejected_total").increment(1);
    Error::busy(match class {
        Class::Relayed | Class::Response | Class::Events => {
            "in-flight responses use all of their memory budget: try again in a moment, or raise MemoryBytes"
        }
        Class::Parsed | Class::Constants => {
            "other large queries use the memory for parsed requests: try again in a moment"
        }
        _ => "in-flight requests use all of their memory budget: try again in a moment",
    })
}

/// A part of the shared memory, released on drop.
pub struct Charge {
    memory: Arc<Memory>,
    grant: Grant,
}

impl Charge {
    pub fn bytes(&self) -> usize {
        self.grant.cost
    }

    /// Releases all but `bytes`.
    pub fn shrink_to(&mut self, bytes: usize) {
        if bytes * self.grant.class.weight() < self.grant.cost {
            self.resize(bytes);
        }
    }

    /// Covers at most `bytes` of memory from now on, but counts as before against the limit of its class.
    pub fn reduce_to(&mut self, bytes: usize) {
        if bytes < self.grant.cost {
            self.grant = self.memory.change(|ledger| ledger.reduce(self.grant, bytes));
        }
    }

    /// Changes the amount, whatever the limits are.
    pub fn resize(&mut self, bytes: usize) {
        let old = self.grant;
        self.grant = self.memory.change(|ledger| {
            ledger.release(old);
            ledger.force(old.class, bytes)
        });
    }
}

impl std::fmt::Debug for Charge {
    fn fmt(&self, f: &mut std::fmt::Formatter<'_>) -> std::fmt::Result {
        self.grant.fmt(f)
    }
}

impl Drop for Charge {
    fn drop(&mut self) {
        let mut ledger = self.memory.ledger.lock();
        ledger.release(self.grant);
        if ledger.is_awaited(self.grant) {
            self.memory.wake(&mut ledger);
        }
    }
}

/// A charge that follows a changing amount.
#[derive(Debug)]
pub struct Meter(Charge);

impl Meter {
    pub fn set(&mut self, bytes: usize) {
        let rounded = bytes - bytes % METER_STEP_BYTES;
        if rounded != self.0.bytes() {
            self.0.resize(rounded);
        }
    }

    pub fn memory(&self) -> &Memory {
        &self.0.memory
    }
}

/// See [`Memory::note_demand`].
pub struct Demand<'a>(&'a Memory);

impl Drop for Demand<'_> {
    fn drop(&mut self) {
        self.0.demand.fetch_sub(1, Relaxed);
    }
}

/// A position in a queue. Dropping it also returns a grant that its task has not taken.
struct Waiting<'a> {
    memory: &'a Memory,
    position: Position,
    granted: oneshot::Receiver<Grant>,
}

impl Drop for Waiting<'_> {
    fn drop(&mut self) {
        // Grants are sent under the lock, so none can arrive after the withdrawal.
        self.memory.change(|ledger| {
            ledger.withdraw(self.position);
            if let Ok(unused) = self.granted.try_recv() {
                ledger.release(unused);
            }
        });
    }
}
