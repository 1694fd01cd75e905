//! Second-chance eviction queues, each made of a collection of records and a collection with their order.
//!
//! Each record has one entry in the order. If the record was used since it was queued, its entry moves from the front
//! to the back instead of being evicted. Using a record therefore costs only one write.
//!
//! All users share these queues. From [`crate::feature::FAIR_EVICTION`] on, only tokens use one.

use bytes::Bytes;
use serde::{Deserialize, Serialize};

use super::Stage;
use crate::probes::probe;
use crate::replay;
use crate::state::model::{Envelope, Halt, QueueEntry, parse_id, system};
use crate::storage::keys::{self, CollectionId};
use crate::storage::{Order, Store};

/// The collections and limits of a queue.
pub struct Queue {
    /// The collection that stores the records.
    pub records: CollectionId,
    /// The collection that lists the records in eviction order.
    pub order: CollectionId,
    /// The minimum time in the queue before a record is checked for expiry.
    pub at_least_ms: u64,
    pub max_count: u64,
    pub max_bytes: u64,
}

/// The start of a queue. It is local to the node and affects only speed.
#[derive(Debug, Clone, Default)]
pub struct QueueFront {
    /// The last entry that was removed. A search starts there to skip the engine's tombstones.
    removed: String,
    /// The time of the first entry, once a sweep has found it. Until that entry is due, a sweep needs no search.
    since_ms: Option<u64>,
}

impl QueueFront {
    /// Checks that no entry of the queue `order` would be skipped or examined late.
    pub fn check(&self, store: &Store, order: CollectionId) -> Result<(), Halt> {
        for pair in store.scan_prefix(&keys::current_prefix(order)) {
            let (key, value) = pair?;
            let entry = Envelope::decode(&value)?;
            if entry.body().is_none() {
                continue;
            }

            if key[..] <= keys::current(order, &self.removed)[..] || self.since_ms > Some(entry.time_ms) {
                return Err(Halt::damage(format!("{} starts before {self:?}", system::name_of(order))));
            }
            break;
        }
        Ok(())
    }
}

/// The entries that one sweep examines.
pub const MAX_SWEEP_STEPS: u32 = 16;
/// The entries that one sweep examines while the queue exceeds a limit.
pub const MAX_EVICTION_STEPS: u32 = 256;

#[derive(Serialize, Deserialize)]
struct OrderDoc {
    #[serde(rename = "_id")]
    id: String,
    of: String,
}

impl Stage<'_> {
    /// Appends the id of a record to the queue.
    pub fn enqueue(&mut self, queue: &Queue, record: &str) -> Result<(), Halt> {
        let n = self.next_in_queue();
        let id = format!("{:016x}{n:08x}", self.rev);
        let doc = OrderDoc { id: id.clone(), of: record.to_owned() };
        let body = serde_json::to_vec(&doc).map_err(|error| Halt::damage(error.to_string()))?;
        self.save(queue.order, &id, Bytes::from(body))
    }

    /// Evicts records from the front: expired ones, and the oldest beyond the limits.
    pub fn sweep(&mut self, queue: &Queue, has_expired: impl Fn(&Envelope, u64) -> bool) -> Result<(), Halt> {
        for step in 1.. {
            let stats = self.stats(queue.records);
            let too_many = stats.count > queue.max_count || stats.bytes > queue.max_bytes;
            let is_bounded = self.core.has(replay::REQUESTS);
            let most = if too_many && is_bounded { MAX_EVICTION_STEPS } else { MAX_SWEEP_STEPS };
            if step > most && (!too_many || is_bounded) {
                break;
            }

            let now_ms = self.now_ms();
            let must_wait = |since_ms: u64| !too_many && since_ms.saturating_add(queue.at_least_ms) > now_ms;
            if self.queue_fronts.get(&queue.order).and_then(|front| front.since_ms).is_some_and(must_wait) {
                break;
            }
            let Some((id, QueueEntry { of: record, rev: queued_at, since_ms, .. })) = self.front(queue.order)? else {
                break;
            };
            if must_wait(since_ms) {
                self.front_mut(queue.order).since_ms = Some(since_ms);
                break;
            }
            self.remove_front(queue.order, id)?;
            let Some(state) = self.live(queue.records, &record)? else { continue };
            let keep = if !too_many {
                !has_expired(&state, self.present_ms())
            } else if self.core.has(replay::SESSION_EVICTION) {
                // By revision, because cluster time stands still after a clock was ahead. A retry in an evicted session
                // would be applied twice, so one that is in use goes only in the last step.
                state.rev > queued_at && step < MAX_EVICTION_STEPS
            } else {
                state.time_ms > since_ms && step < MAX_SWEEP_STEPS
            };
            if keep {
                self.enqueue(queue, &record)?;
            } else {
                probe!(RecordEvicted if too_many);
                self.remove(queue.records, &record)?;
            }
        }
        Ok(())
    }

    /// Removes the first entry, but not its record. The entry's `bytes` are 0.
    pub fn dequeue(&mut self, queue: &Queue) -> Result<Option<QueueEntry>, Halt> {
        let Some((id, entry)) = self.front(queue.order)? else { return Ok(None) };
        self.remove_front(queue.order, id)?;
        Ok(Some(entry))
    }

    fn remove_front(&mut self, order: CollectionId, entry: String) -> Result<(), Halt> {
        self.remove(order, &entry)?;
        self.advance_front(order, entry);
        Ok(())
    }

    /// Records that the queue `order` is empty up to and including `entry`. Every removal must be followed by this.
    pub fn advance_front(&mut self, order: CollectionId, entry: String) {
        *self.front_mut(order) = QueueFront { removed: entry, since_ms: None };
    }

    /// A key that precedes every entry of the queue `order`.
    pub fn before_front(&self, order: CollectionId) -> Vec<u8> {
        keys::current(order, self.queue_fronts.get(&order).map_or("", |front| &front.removed))
    }

    /// Changes to the result are undone if the command is discarded.
    fn front_mut(&mut self, order: CollectionId) -> &mut QueueFront {
        self.queue_fronts_before.get_or_insert_with(|| self.queue_fronts.clone());
        self.queue_fronts.entry(order).or_default()
    }

    /// The first entry and its id.
    fn front(&mut self, order: CollectionId) -> Result<Option<(String, QueueEntry)>, Halt> {
        let end = keys::current_end(order);
        loop {
            let from = self.before_front(order);
            let Some((key, value)) = self.first(&from, &end, Order::Ascending)? else { return Ok(None) };
            let id =
                keys::current_id(&key).ok_or_else(|| Halt::damage("the key of a queue entry is invalid"))?.to_owned();
            let envelope = Envelope::decode(&value)?;
            match envelope.body() {
                Some(body) => {
                    let doc: OrderDoc = system::parse(body, "a queue's entry")?;
                    let rev = id.get(..16).and_then(parse_id).unwrap_or(u64::MAX);
                    return Ok(Some((id, QueueEntry { of: doc.of, rev, since_ms: envelope.time_ms, bytes: 0 })));
                }
                // Skip a tombstone that is retained for a pinned view.
                None => self.advance_front(order, id),
            }
        }
    }
}
