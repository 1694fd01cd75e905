//! The footprints of the entries that are committed but not applied, for reads that may skip them.
//!
//! They are computed from the log when a read asks, once for all reads, so a small write pays nothing for them. Only committed
//! entries are examined, and those never change, so neither a truncation nor a snapshot invalidates the cache.
//!
//! Decoding a large entry would delay the reads, so the leader prepares its footprint at the proposal.

use std::collections::BTreeMap;
use std::sync::{Arc, Weak};

use bytes::Bytes;
use openraft::EntryPayload;
use parking_lot::RwLock;
use tokio::sync::{Mutex, watch};

use super::log::{Entry, LogStore, content_bytes};
use crate::planted::inject;
use crate::state::{Footprint, Op, ReadFootprint};
use crate::sys::environment::Blocking;
use crate::sys::task;

/// The most entries that one read skips, which limits its work.
const MAX_SKIPPED_ENTRIES: u64 = 4_096;
/// The cache takes no further footprints at this size.
const MAX_CACHE_BYTES: usize = 8 << 20;
/// The bytes of entries that are read from the log at once, unless a single entry is larger.
const LOAD_BYTES: usize = 1 << 20;
/// Entries up to this size are decoded on the async thread.
const MAX_INLINE_BYTES: usize = 64 << 10;

/// The effect of a range of entries on a read.
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub enum Verdict {
    /// No entry can change the result. `time_ms` is the greatest of their times.
    Unaffected { time_ms: u64 },
    /// The read may ask again once the entry at this index is applied.
    WaitFor(u64),
}

/// The footprint of a proposed command. Reads use it until it is dropped.
pub struct Prepared {
    /// Identified by its address, which no other command can have while this reference exists.
    command: Bytes,
    footprint: Footprint,
}

/// The entries between this node's applied index and its commit index.
pub struct Unapplied {
    log: LogStore,
    blocking: Blocking,
    committed: watch::Receiver<u64>,
    applied: watch::Receiver<u64>,
    cache: RwLock<Cache>,
    /// Limited by the bytes of proposals in flight.
    prepared: RwLock<Vec<Weak<Prepared>>>,
    /// Held by the one task that fills the cache.
    loader: Arc<Mutex<()>>,
}

impl Unapplied {
    pub(super) fn new(
        log: LogStore,
        blocking: Blocking,
        committed: watch::Receiver<u64>,
        applied: watch::Receiver<u64>,
    ) -> Arc<Self> {
        Arc::new(Unapplied {
            log,
            blocking,
            committed,
            applied,
            cache: RwLock::default(),
            prepared: RwLock::default(),
            loader: Arc::default(),
        })
    }

    /// An index up to which this node's own log is committed.
    pub fn committed(&self) -> u64 {
        *self.committed.borrow()
    }

    /// Whether an entry that an earlier read has examined is still not applied.
    pub fn is_lagging(&self) -> bool {
        let applied = *self.applied.borrow();
        self.cache.read().footprints.last_key_value().is_some_and(|(last, _)| *last > applied)
    }

    /// Prepares the footprint of `command`, which encodes `op` at `time_ms`, if it is large.
    pub fn prepare(&self, command: &Bytes, op: &Op, time_ms: u64) -> Option<Arc<Prepared>> {
        if command.len() <= MAX_INLINE_BYTES {
            return None;
        }
        let new = Arc::new(Prepared { command: command.clone(), footprint: Footprint::of_op(op, time_ms) });

        let mut prepared = self.prepared.write();
        prepared.retain(|other| other.strong_count() > 0);
        prepared.push(Arc::downgrade(&new));
        Some(new)
    }

    /// Compares a read of the state at index `after` with the entries up to `upto`. The caller must limit the wait.
    pub async fn examine(self: &Arc<Self>, mut reads: ReadFootprint, after: u64, upto: u64) -> Verdict {
        if upto.saturating_sub(after) > MAX_SKIPPED_ENTRIES {
            return Verdict::WaitFor(upto - MAX_SKIPPED_ENTRIES);
        }

        // Beyond its own commit index, this node may lack entries or have those of a deposed leader.
        inject!(ReadPastCommit, upto = upto.min(self.committed()));
        let mut committed = self.committed.clone();
        if committed.wait_for(|index| *index >= upto).await.is_err() {
            return Verdict::WaitFor(upto);
        }

        let mut next = after + 1;
        let mut time_ms = 0;
        loop {
            for footprint in self.cache.read().consecutive(next, upto) {
                if reads.conflicts_with(footprint) {
                    return Verdict::WaitFor(next);
                }
                time_ms = footprint.time_ms.max(time_ms);
                next += 1;
            }

            if next > upto {
                return Verdict::Unaffected { time_ms };
            }
            if !self.load(next, upto).await {
                return Verdict::WaitFor(next);
            }
        }
    }

    /// Caches some footprints from `first` on. Returns whether that of `first` is among them.
    async fn load(self: &Arc<Self>, first: u64, last: u64) -> bool {
        let is_cached = || self.cache.read().footprints.contains_key(&first);
        let turn = Arc::clone(&self.loader).lock_owned().await;
        if is_cached() {
            return true;
        }

        let applied = *self.applied.borrow();
        self.cache.write().evict(applied);
        if first <= applied || self.cache.read().is_full() {
            return false;
        }

        // The task keeps the turn if its read is canceled, so that only one load at a time takes memory and a thread.
        let this = Arc::clone(self);
        let loading = task::spawn(async move {
            let _turn = turn;
            match this.read_footprints(first, last).await {
                Ok(footprints) => this.cache.write().extend(footprints),
                Err(error) => tracing::debug!(%error, first, "cannot examine unapplied entries; reads wait for them"),
            }
        });
        loading.await.is_ok() && is_cached()
    }

    async fn read_footprints(&self, first: u64, last: u64) -> std::io::Result<Vec<(u64, Footprint)>> {
        debug_assert!(last <= self.committed());
        let entries = self.log.read(first, last + 1, LOAD_BYTES).await?;
        let known: Vec<_> = entries.iter().map(|entry| self.prepared_for(entry)).collect();
        let unknown = entries.iter().zip(&known).filter(|(_, known)| known.is_none());
        let bytes: usize = unknown.map(|(entry, _)| content_bytes(&entry.payload)).sum();

        let decode = move || {
            let pairs = entries.iter().zip(known);
            pairs
                .map(|(entry, known)| (entry.log_id.index, known.unwrap_or_else(|| footprint(entry))))
                .collect::<Vec<_>>()
        };
        if bytes <= MAX_INLINE_BYTES {
            return Ok(decode());
        }
        self.blocking.spawn(decode).await.map_err(std::io::Error::other)
    }

    fn prepared_for(&self, entry: &Entry) -> Option<Footprint> {
        let EntryPayload::Normal(command) = &entry.payload else { return None };
        let prepared = self.prepared.read();
        let is_same = |other: &Arc<Prepared>| other.command.as_ptr_range() == command.0.as_ptr_range();
        let found = prepared.iter().filter_map(Weak::upgrade).find(is_same)?;

        debug_assert_eq!(found.footprint, footprint(entry));
        Some(found.footprint.clone())
    }
}

fn footprint(entry: &Entry) -> Footprint {
    match &entry.payload {
        EntryPayload::Normal(command) => Footprint::of(&command.0),
        EntryPayload::Blank | EntryPayload::Membership(_) => Footprint::everything(),
    }
}

/// Footprints by log index. It may have gaps.
#[derive(Default)]
struct Cache {
    footprints: BTreeMap<u64, Footprint>,
    bytes: usize,
}

impl Cache {
    /// The footprints from `first` to `last`, up to the first gap.
    fn consecutive(&self, first: u64, last: u64) -> impl Iterator<Item = &Footprint> {
        let numbered = self.footprints.range(first..).zip(first..=last);
        numbered.map_while(|((index, footprint), expected)| (*index == expected).then_some(footprint))
    }

    fn is_full(&self) -> bool {
        self.bytes >= MAX_CACHE_BYTES
    }

    fn extend(&mut self, footprints: Vec<(u64, Footprint)>) {
        for (index, footprint) in footprints {
            if self.is_full() {
                return;
            }
            self.bytes += footprint.memory_bytes();
            self.bytes -= self.footprints.insert(index, footprint).map_or(0, |same| same.memory_bytes());
        }
    }

    fn evict(&mut self, applied: u64) {
        while let Some(oldest) = self.footprints.first_entry().filter(|oldest| *oldest.key() <= applied) {
            self.bytes -= oldest.remove().memory_bytes();
        }
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    fn footprints(indexes: impl IntoIterator<Item = u64>) -> Vec<(u64, Footprint)> {
        indexes.into_iter().map(|index| (index, Footprint::default())).collect()
    }

    #[test]
    fn a_gap_ends_the_known_footprints() {
        let mut cache = Cache::default();
        cache.extend(footprints([3, 4, 6]));
        for (first, last, known) in [(2, 6, 0), (3, 6, 2), (3, 3, 1), (6, 9, 1), (4, 3, 0)] {
            assert_eq!(cache.consecutive(first, last).count(), known, "{first} to {last}");
        }
    }

    #[test]
    fn the_cache_of_footprints_is_bounded_and_frees_applied_ones() {
        let each = Footprint::default().memory_bytes();
        let too_many = (MAX_CACHE_BYTES / each + 10) as u64;
        let mut cache = Cache::default();
        cache.extend(footprints((0..5).chain(0..too_many)));
        assert!(cache.is_full() && cache.bytes < MAX_CACHE_BYTES + each);

        cache.evict(too_many);
        assert_eq!(cache.bytes, 0);
    }
}
