//! Keeps stored results and sessions within their limits, without letting one user's requests evict those of another.
//!
//! An evicted record no longer stops a retry from being applied again. Under the byte limit, large results therefore lose
//! their content first and keep their keys. A record is evicted only from the user who has the most, oldest first. As in
//! `stage/queue.rs`, one that was used since it was queued gets a second chance.

use super::requests::{self, has_expired, principal_of};
use crate::feature;
use crate::probes::probe;
use crate::state::model::{Envelope, FEATURE_DOC, Halt, Outcome, QueueEntry, QueueKind, UserQueue, system};
use crate::state::stage::{MAX_EVICTION_STEPS, MAX_SWEEP_STEPS, Queue, Stage};

/// A longer record of `_requests` has a large result. Without its content, any result is about this short.
const SMALL_RECORD_BYTES: u64 = 1024;
/// Large results keep this fraction of the byte limit. Otherwise the keys of a busy cluster would fill all of it, and
/// even an immediate retry would not get its result.
const LARGE_RESULTS_DIVISOR: u64 = 8;
/// The entries that one write moves from the shared queue of lower levels to the users' queues.
const MAX_ADOPTION_STEPS: u32 = 32;

/// Queues a record of `bytes` that was just saved, and removes the records that have expired or exceed a limit.
pub(super) fn after_save(stage: &mut Stage<'_>, queue: &Queue, id: &str, bytes: u64, is_new: bool) -> Result<(), Halt> {
    if stage.core.feature_level < feature::FAIR_EVICTION {
        if is_new {
            stage.enqueue(queue, id)?;
        }
        return stage.sweep(queue, |record, now_ms| has_expired(record, queue.at_least_ms, now_ms));
    }

    let entry = || QueueEntry { of: id.to_owned(), rev: stage.rev, since_ms: stage.now_ms(), bytes };
    let new = is_new.then(entry);
    let large = is_large(queue, bytes).then(entry);

    // A new record must stay behind the older ones that are still in the shared queue.
    let is_adopting = stage.stats(queue.order).count > 0;
    match new {
        Some(_) if is_adopting => stage.enqueue(queue, id)?,
        Some(entry) => push_record(stage, queue, entry)?,
        None => {}
    }
    if let Some(entry) = &large {
        stage.push_back(QueueKind::LargeResults, principal_of(id), entry)?;
    }

    // Until all records are in the users' queues, the user with the most is unknown.
    let may_evict = !is_adopting || adopt(stage, queue)?;
    expire(stage, queue)?;
    enforce_limits(stage, queue, may_evict)?;

    // A few huge results would otherwise outrun the steps that drop many smaller ones.
    let ceiling = queue.max_bytes.saturating_add(queue.max_bytes / LARGE_RESULTS_DIVISOR);
    if large.is_some() && stage.stats(queue.records).bytes > ceiling {
        drop_content(stage, id)?;
    }
    Ok(())
}

fn kind_of(queue: &Queue) -> QueueKind {
    if queue.records == system::SESSIONS { QueueKind::Sessions } else { QueueKind::Requests }
}

fn is_large(queue: &Queue, bytes: u64) -> bool {
    kind_of(queue) == QueueKind::Requests && bytes > SMALL_RECORD_BYTES
}

fn size(record: &Envelope) -> u64 {
    record.body().map_or(0, |body| body.len() as u64)
}

/// Appends a record to its user's queue, where it counts without the content that can be dropped.
fn push_record(stage: &mut Stage<'_>, queue: &Queue, mut entry: QueueEntry) -> Result<(), Halt> {
    entry.bytes = entry.bytes.min(SMALL_RECORD_BYTES);
    stage.push_back(kind_of(queue), principal_of(&entry.of), &entry)
}

/// Gives a record that is still in use a new place at the back.
fn requeue(stage: &mut Stage<'_>, queue: &Queue, id: String, record: &Envelope) -> Result<(), Halt> {
    push_record(stage, queue, QueueEntry { of: id, rev: stage.rev, since_ms: stage.now_ms(), bytes: size(record) })
}

/// Moves some entries of the shared queue to the users' queues, and returns whether none is left.
fn adopt(stage: &mut Stage<'_>, queue: &Queue) -> Result<bool, Halt> {
    let raised_rev = stage.live(system::SETTINGS, FEATURE_DOC)?.map_or(0, |level| level.rev);

    for _ in 0..MAX_ADOPTION_STEPS {
        let Some(mut entry) = stage.dequeue(queue)? else { return Ok(true) };
        let Some(record) = stage.live(queue.records, &entry.of)? else { continue };

        entry.bytes = size(&record);
        // A result from after the raise is in that queue already, and a second entry would count its bytes twice.
        if is_large(queue, entry.bytes) && record.rev < raised_rev {
            stage.push_back(QueueKind::LargeResults, principal_of(&entry.of), &entry)?;
        }
        push_record(stage, queue, entry)?;
    }
    Ok(false)
}

/// Removes some of the records that have expired, oldest first across all users.
fn expire(stage: &mut Stage<'_>, queue: &Queue) -> Result<(), Halt> {
    let kind = kind_of(queue);
    for _ in 0..MAX_SWEEP_STEPS {
        let Some(user) = stage.due_user(kind, queue.at_least_ms)? else { break };
        let Some(entry) = stage.pop_front(kind, &user)? else { continue };
        let Some(record) = stage.live(queue.records, &entry.of)? else { continue };

        if has_expired(&record, queue.at_least_ms, stage.present_ms()) {
            stage.remove(queue.records, &entry.of)?;
        } else {
            requeue(stage, queue, entry.of, &record)?;
        }
    }

    if kind == QueueKind::Requests {
        for _ in 0..MAX_SWEEP_STEPS {
            let Some(user) = stage.due_user(QueueKind::LargeResults, queue.at_least_ms)? else { break };
            stage.pop_front(QueueKind::LargeResults, &user)?;
        }
    }
    Ok(())
}

/// Takes some steps toward the limits. After a limit was lowered, later writes continue.
fn enforce_limits(stage: &mut Stage<'_>, queue: &Queue, may_evict: bool) -> Result<(), Halt> {
    for _ in 0..MAX_EVICTION_STEPS {
        let stats = stage.stats(queue.records);
        let has_too_many_bytes = stats.bytes > queue.max_bytes;
        let large_share = queue.max_bytes / LARGE_RESULTS_DIVISOR;

        if has_too_many_bytes && stage.queued_bytes(QueueKind::LargeResults)? > large_share {
            drop_large_result(stage)?;
        } else if may_evict && has_too_many_bytes {
            evict(stage, queue, |user| user.bytes)?;
        } else if may_evict && stats.count > queue.max_count {
            evict(stage, queue, UserQueue::count)?;
        } else {
            break;
        }
    }
    Ok(())
}

/// Drops the content of the oldest large result of the user who has the most bytes in such results.
fn drop_large_result(stage: &mut Stage<'_>) -> Result<(), Halt> {
    let Some(user) = stage.largest_user(QueueKind::LargeResults, |user| user.bytes)? else { return Ok(()) };
    let Some(entry) = stage.pop_front(QueueKind::LargeResults, &user)? else { return Ok(()) };

    // The key may have a short result by now.
    if stage.live(system::REQUESTS, &entry.of)?.is_some_and(|record| size(&record) > SMALL_RECORD_BYTES) {
        drop_content(stage, &entry.of)?;
    }
    Ok(())
}

fn drop_content(stage: &mut Stage<'_>, id: &str) -> Result<(), Halt> {
    requests::redact(stage, system::REQUESTS, id, Outcome::drop_content)
}

/// Evicts the oldest record of the user with the greatest `usage`, unless it gets a second chance.
fn evict(stage: &mut Stage<'_>, queue: &Queue, usage: fn(&UserQueue) -> u64) -> Result<(), Halt> {
    let kind = kind_of(queue);
    let Some(user) = stage.largest_user(kind, usage)? else { return Ok(()) };
    let Some(entry) = stage.pop_front(kind, &user)? else { return Ok(()) };
    let Some(record) = stage.live(queue.records, &entry.of)? else { return Ok(()) };

    // By revision, because cluster time stands still after a clock was ahead.
    if record.rev > entry.rev {
        return requeue(stage, queue, entry.of, &record);
    }

    probe!(RecordEvicted);
    stage.remove(queue.records, &entry.of)?;
    stage.note_eviction(kind, &user, record.time_ms)?;
    // Both queues have the same order, so this is the record's own entry or an older one.
    if is_large(queue, size(&record)) {
        stage.pop_front(QueueKind::LargeResults, &user)?;
    }
    Ok(())
}
