//! Changes the users' eviction queues, and finds the queue that is due or the largest. `apply/eviction.rs` has the policy.

use std::cmp::Reverse;
use std::collections::BTreeMap;
use std::ops::Bound;

use bytes::Bytes;
use serde::Serialize;

use super::Stage;
use crate::state::model::{Envelope, Halt, QueueEntry, QueueKind, UserQueue, system};
use crate::storage::{ChunkLimit, keys};

const LOAD_CHUNK: ChunkLimit = ChunkLimit { pairs: 1024, bytes: 1 << 20 };

/// A copy of `_userqueues`, which has a document for each user with recent requests. It affects only speed.
#[derive(Debug, Default)]
pub struct UserQueueCache {
    /// By kind; `None` until it is needed.
    tables: [Option<Table>; QueueKind::COUNT],
    /// The values that the current command has replaced, in order.
    undo: Vec<(QueueKind, String, Option<UserQueue>)>,
}

#[derive(Debug, Default)]
struct Table {
    queues: BTreeMap<String, UserQueue>,
    /// No queue has an earlier `since_ms`. It spares most writes the search for a queue that is due.
    earliest_ms: u64,
}

impl Table {
    /// Returns the previous value.
    fn set(&mut self, user: &str, queue: Option<UserQueue>) -> Option<UserQueue> {
        let Some(queue) = queue else { return self.queues.remove(user) };
        self.earliest_ms = self.earliest_ms.min(queue.since_ms);
        self.queues.insert(user.to_owned(), queue)
    }
}

impl UserQueueCache {
    /// Checks the tables that are loaded against the store.
    pub fn check(&self, stage: &Stage<'_>) -> Result<(), Halt> {
        for kind in [QueueKind::Requests, QueueKind::Sessions, QueueKind::LargeResults] {
            let Some(table) = &self.tables[kind as usize] else { continue };
            let is_bounded = table.queues.values().all(|queue| queue.since_ms >= table.earliest_ms);
            if !is_bounded || table.queues != stage.load_queue_table(kind)?.queues {
                return Err(Halt::damage(format!("the cached queues are not the stored ones: {table:?}")));
            }
        }
        Ok(())
    }

    /// Keeps the changes of the current command.
    pub(super) fn commit(&mut self) {
        self.undo.clear();
    }

    /// Undoes the changes of the current command.
    pub(super) fn discard(&mut self) {
        while let Some((kind, user, before)) = self.undo.pop() {
            if let Some(table) = &mut self.tables[kind as usize] {
                table.set(&user, before);
            }
        }
    }
}

impl Stage<'_> {
    /// Appends an entry to a user's queue.
    pub fn push_back(&mut self, kind: QueueKind, user: &str, entry: &QueueEntry) -> Result<(), Halt> {
        let mut queue = self.user_queue(kind, user)?;
        self.save(system::USER_QUEUE_ENTRIES, &kind.entry_id(user, queue.next), encode(entry)?)?;

        if queue.count() == 0 {
            queue.since_ms = entry.since_ms;
        }
        queue.next += 1;
        queue.bytes += entry.bytes;
        self.set_user_queue(kind, user, Some(queue))
    }

    /// Removes the first entry of a user's queue, or the queue itself if it is empty.
    pub fn pop_front(&mut self, kind: QueueKind, user: &str) -> Result<Option<QueueEntry>, Halt> {
        let mut queue = self.user_queue(kind, user)?;
        if queue.count() == 0 {
            self.set_user_queue(kind, user, None)?;
            return Ok(None);
        }

        // A salvaged store may lack entries.
        let entry = self.queue_entry(kind, user, queue.first)?;
        self.remove(system::USER_QUEUE_ENTRIES, &kind.entry_id(user, queue.first))?;
        queue.first += 1;
        queue.bytes = queue.bytes.saturating_sub(entry.as_ref().map_or(0, |entry| entry.bytes));

        if queue.count() == 0 {
            queue.bytes = 0;
            queue.since_ms = queue.evicted_ms;
        } else if let Some(next) = self.queue_entry(kind, user, queue.first)? {
            queue.since_ms = next.since_ms;
        }
        self.set_user_queue(kind, user, Some(queue))?;
        Ok(entry)
    }

    /// Records that a user has lost a record from `time_ms` before it had expired.
    pub fn note_eviction(&mut self, kind: QueueKind, user: &str, time_ms: u64) -> Result<(), Halt> {
        let mut queue = self.user_queue(kind, user)?;
        queue.evicted_ms = queue.evicted_ms.max(time_ms);
        if queue.count() == 0 {
            queue.since_ms = queue.evicted_ms;
        }
        self.set_user_queue(kind, user, Some(queue))
    }

    /// The user whose queue has the oldest front, if that is at least `age_ms` old.
    pub fn due_user(&mut self, kind: QueueKind, age_ms: u64) -> Result<Option<String>, Halt> {
        let Some(due_ms) = self.now_ms().checked_sub(age_ms) else { return Ok(None) };
        let table = self.queue_table(kind)?;
        if table.earliest_ms > due_ms {
            return Ok(None);
        }

        let oldest = table.queues.iter().min_by_key(|(_, queue)| queue.since_ms);
        table.earliest_ms = oldest.map_or(u64::MAX, |(_, queue)| queue.since_ms);
        Ok(oldest.filter(|(_, queue)| queue.since_ms <= due_ms).map(|(user, _)| user.clone()))
    }

    /// The user whose queue has the greatest `size`; of several, the one with the oldest front.
    pub fn largest_user(&mut self, kind: QueueKind, size: fn(&UserQueue) -> u64) -> Result<Option<String>, Halt> {
        let in_use = self.queue_table(kind)?.queues.iter().filter(|(_, queue)| queue.count() > 0);
        let largest = in_use.max_by_key(|(_, queue)| (size(queue), Reverse(queue.since_ms)));
        Ok(largest.map(|(user, _)| user.clone()))
    }

    /// The bytes of the entries of all users.
    pub fn queued_bytes(&mut self, kind: QueueKind) -> Result<u64, Halt> {
        Ok(self.queue_table(kind)?.queues.values().map(|queue| queue.bytes).sum())
    }

    /// A user's queue, which is empty if it is not stored.
    fn user_queue(&mut self, kind: QueueKind, user: &str) -> Result<UserQueue, Halt> {
        Ok(self.queue_table(kind)?.queues.get(user).copied().unwrap_or_default())
    }

    fn set_user_queue(&mut self, kind: QueueKind, user: &str, queue: Option<UserQueue>) -> Result<(), Halt> {
        let before = self.queue_table(kind)?.set(user, queue);
        self.user_queues.undo.push((kind, user.to_owned(), before));

        match queue {
            Some(queue) => self.save(system::USER_QUEUES, &kind.queue_id(user), encode(&queue)?),
            None => self.remove(system::USER_QUEUES, &kind.queue_id(user)).map(drop),
        }
    }

    fn queue_entry(&self, kind: QueueKind, user: &str, number: u64) -> Result<Option<QueueEntry>, Halt> {
        let stored = self.envelope(system::USER_QUEUE_ENTRIES, &kind.entry_id(user, number))?;
        let Some(body) = stored.and_then(Envelope::into_body) else { return Ok(None) };
        system::parse(&body, "a queue's entry").map(Some)
    }

    fn queue_table(&mut self, kind: QueueKind) -> Result<&mut Table, Halt> {
        if self.user_queues.tables[kind as usize].is_none() {
            self.user_queues.tables[kind as usize] = Some(self.load_queue_table(kind)?);
        }
        Ok(self.user_queues.tables[kind as usize].get_or_insert_default())
    }

    fn load_queue_table(&self, kind: QueueKind) -> Result<Table, Halt> {
        let mut table = Table::default();
        let mut from = Bound::Included(keys::current_prefix(system::USER_QUEUES));
        loop {
            let chunk = self.chunk(from, &keys::current_end(system::USER_QUEUES), LOAD_CHUNK)?;
            let Some((last, _)) = chunk.last() else { return Ok(table) };
            from = Bound::Excluded(last.clone());

            for (key, value) in &chunk {
                let user = keys::current_id(key).and_then(|id| id.strip_prefix(kind.prefix()));
                if let Some((user, body)) = user.zip(Envelope::decode(value)?.body()) {
                    table.set(user, Some(system::parse(body, "a user's queue")?));
                }
            }
        }
    }
}

fn encode(doc: &impl Serialize) -> Result<Bytes, Halt> {
    Ok(serde_json::to_vec(doc).map_err(|error| Halt::damage(format!("a user's queue: {error}")))?.into())
}
