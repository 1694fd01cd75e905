//! Recognizes the steps of a bulk write, so that the recovery window counts them as one command.
//!
//! A large delete, update, import or expiry takes many log entries, and a client may split it further. No command links
//! them, but together they replace each document of a collection at most once. An entry therefore continues a bulk
//! write if it mostly replaces versions from before the first step. As with a drop, the size of the collection limits
//! the bytes that are not counted.

use super::delta::{push_number, take_number};
use super::point::RestorePoint;
use crate::storage::keys::CollectionId;

/// The bulk writes that are tracked. The smallest gives way to a new one.
const MAX_BULK_WRITES: usize = 16;
/// A longer pause ends a bulk write.
const MAX_PAUSE_MS: u64 = 60_000;
/// The bytes that a step replaces at least, in several documents and in a single one.
const MIN_STEP_BYTES: u64 = 16 << 10;
const MIN_SINGLE_DOCUMENT_STEP_BYTES: u64 = 1 << 20;

/// A version that a log entry has overwritten or deleted.
#[derive(Debug, Clone, Copy)]
pub struct ReplacedVersion {
    pub collection: CollectionId,
    /// The revision that wrote the replaced version.
    pub rev: u64,
    /// Its logical size.
    pub bytes: u64,
}

#[derive(Debug, Clone, Copy, PartialEq, Eq)]
struct BulkWrite {
    collection: CollectionId,
    first_rev: u64,
    last_ms: u64,
    /// The bytes that it has added to the window.
    counted: u64,
}

impl BulkWrite {
    /// The bytes of the versions in its collection that predate it.
    fn covered_bytes(&self, replaced: &[ReplacedVersion]) -> u64 {
        let covered = replaced.iter().filter(|old| old.collection == self.collection && old.rev < self.first_rev);
        covered.map(|old| old.bytes).sum()
    }
}

/// The bulk writes that may still continue.
#[derive(Debug, Clone, PartialEq, Eq, Default)]
pub(in crate::state::model) struct BulkWrites(Vec<BulkWrite>);

impl BulkWrites {
    /// Forgets the bulk writes that have ended, or whose first step has left the window.
    pub fn expire(&mut self, floor: RestorePoint, now: RestorePoint) {
        self.0.retain(|write| write.first_rev > floor.rev && now.time_ms <= write.last_ms + MAX_PAUSE_MS);
    }

    /// The part of an entry's `bytes` that counts, if one command counts as at most `max_bytes`.
    pub fn count(&mut self, now: RestorePoint, replaced: &[ReplacedVersion], bytes: u64, max_bytes: u64) -> u64 {
        debug_assert!(bytes <= max_bytes);
        let total: u64 = replaced.iter().map(|old| old.bytes).sum();
        let min_bytes = if replaced.len() == 1 { MIN_SINGLE_DOCUMENT_STEP_BYTES } else { MIN_STEP_BYTES };
        if total < min_bytes {
            return bytes;
        }

        let continued = self.0.iter_mut().filter(|write| 2 * write.covered_bytes(replaced) > total);
        if let Some(write) = continued.max_by_key(|write| write.counted) {
            // An idle cluster does not advance the window past segments without bytes.
            let counted = bytes.min(max_bytes.saturating_sub(write.counted)).max(1);
            write.counted += counted;
            write.last_ms = now.time_ms;
            return counted;
        }

        self.0.sort_by_key(|write| std::cmp::Reverse(write.counted));
        self.0.truncate(MAX_BULK_WRITES - 1);
        let collection = replaced[0].collection;
        self.0.push(BulkWrite { collection, first_rev: now.rev, last_ms: now.time_ms, counted: bytes });
        bytes
    }

    /// Appends the count and then the fields of each, as LEB128 numbers.
    pub fn encode(&self, out: &mut Vec<u8>) {
        push_number(out, self.0.len() as u64);
        for write in &self.0 {
            for number in [write.collection.0, write.first_rev, write.last_ms, write.counted] {
                push_number(out, number);
            }
        }
    }

    pub fn decode(mut bytes: &[u8]) -> Option<BulkWrites> {
        let mut next = || take_number(&mut bytes);
        let writes = (0..next()?).map(|_| {
            Some(BulkWrite {
                collection: CollectionId(next()?),
                first_rev: next()?,
                last_ms: next()?,
                counted: next()?,
            })
        });
        writes.collect::<Option<_>>().map(BulkWrites)
    }
}
