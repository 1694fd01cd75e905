//! Limits the memory of compiled rules on one node.
//!
//! Rules that were stored before [`SIZE_LIMITS`](crate::replay::SIZE_LIMITS), or restored from a backup, may exceed the limit on
//! all rules. The oldest compiled forms are then dropped and compiled again on use. That charges no steps, so the contents of
//! the cache never affect a result.

use std::collections::VecDeque;
use std::sync::{Arc, Weak};

use parking_lot::Mutex;

use crate::document::budget::steps::StepBudget;
use crate::error::Result;

/// The estimated memory of all rules of a cluster.
pub const MAX_RULE_BYTES: u64 = 256 << 20;

/// Tracks the compiled forms of a set of rules. Clones share the set.
#[derive(Debug, Clone)]
pub struct RuleCache(Arc<Mutex<Residents>>);

#[derive(Debug)]
struct Residents {
    /// The filled slots and their sizes, oldest first. The rules own the slots, so deleting a rule frees its memory.
    slots: VecDeque<(Weak<dyn Slot>, u64)>,
    bytes: u64,
    capacity: u64,
}

trait Slot: Send + Sync {
    fn clear(&self);
}

impl<T: Send> Slot for Mutex<Option<T>> {
    fn clear(&self) {
        *self.lock() = None;
    }
}

impl Default for RuleCache {
    fn default() -> RuleCache {
        RuleCache::new(MAX_RULE_BYTES)
    }
}

impl RuleCache {
    /// A cache of `capacity` bytes. It retains the newest compiled form whatever its size.
    pub fn new(capacity: u64) -> RuleCache {
        RuleCache(Arc::new(Mutex::new(Residents { slots: VecDeque::new(), bytes: 0, capacity })))
    }

    /// Adds a compiled form of an estimated size.
    pub(super) fn insert<T: Send + Sync + 'static>(&self, bytes: u64, compiled: T) -> Cached<T> {
        let cached = Cached { slot: Arc::default(), cache: self.clone(), bytes };
        cached.fill(compiled);
        cached
    }

    fn admit(&self, slot: Weak<dyn Slot>, bytes: u64) {
        let residents = &mut *self.0.lock();
        if residents.bytes + bytes > residents.capacity {
            residents.slots.retain(|(slot, _)| slot.strong_count() > 0);
            residents.bytes = residents.slots.iter().map(|(_, bytes)| bytes).sum();
        }
        while residents.bytes + bytes > residents.capacity
            && let Some((oldest, size)) = residents.slots.pop_front()
        {
            residents.bytes -= size;
            if let Some(oldest) = oldest.upgrade() {
                oldest.clear();
            }
        }
        residents.slots.push_back((slot, bytes));
        residents.bytes += bytes;
    }
}

/// A compiled form that its cache may drop.
#[derive(Debug, Clone)]
pub(super) struct Cached<T> {
    slot: Arc<Mutex<Option<Arc<T>>>>,
    cache: RuleCache,
    /// The estimated size.
    pub bytes: u64,
}

impl<T: Send + Sync + 'static> Cached<T> {
    /// Returns the compiled form, and calls `compile` if it was dropped.
    pub fn get(&self, budget: &StepBudget, compile: impl FnOnce() -> Result<T>) -> Result<Arc<T>> {
        if let Some(compiled) = &*self.slot.lock() {
            return Ok(Arc::clone(compiled));
        }
        budget.require_blocking_thread()?;
        Ok(self.fill(compile()?))
    }

    fn fill(&self, compiled: T) -> Arc<T> {
        let (compiled, slot) = (Arc::new(compiled), Arc::downgrade(&self.slot));
        let was_empty = self.slot.lock().replace(Arc::clone(&compiled)).is_none();
        if was_empty {
            self.cache.admit(slot, self.bytes);
        }
        compiled
    }
}
