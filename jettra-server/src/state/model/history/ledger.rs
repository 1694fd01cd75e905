//! The size and expected expiry of the history in this node's store. The first sweep after a start rebuilds these figures.

use std::collections::{BTreeMap, BTreeSet};
use std::sync::Arc;

use crate::storage::keys::CollectionId;

/// Records that will expire without a further write, at revisions or times between two bounds.
#[derive(Debug, Clone, Copy, Default)]
pub struct Expiring {
    pub count: u64,
    /// The earliest and the latest expiry.
    pub span: Option<(u64, u64)>,
}

impl Expiring {
    pub fn add(&mut self, due: u64) {
        self.count += 1;
        self.span = Some(self.span.map_or((due, due), |(first, last)| (first.min(due), last.max(due))));
    }

    /// An estimate of how many have expired at `now`. It is 0 only if none has.
    pub fn expired(&self, now: u64) -> u64 {
        let Some((first, last)) = self.span.filter(|(first, _)| *first <= now) else { return 0 };
        (self.count.saturating_mul(now.min(last) - first + 1) / (last - first + 1)).max(1)
    }
}

/// The result of one sweep over the history of a collection.
#[derive(Debug, Clone, Copy, Default)]
pub struct Census {
    /// The `changed` of the policy and the floor of the recovery window when the sweep began.
    pub policy: u64,
    pub window_floor: u64,
    /// The records that remained, and their stored size.
    pub records: u64,
    pub bytes: u64,
    pub has_tombstones: bool,
    /// Whether a pin kept the sweep from judging some records.
    pub is_partial: bool,
    /// Records that expire when the window's floor passes a revision.
    pub by_window: Expiring,
    /// Records that expire at a cluster time.
    pub by_time: Expiring,
}

/// The history of one collection.
#[derive(Debug, Clone, Copy, Default)]
pub struct Account {
    /// The last complete sweep.
    pub census: Option<Census>,
    /// The stored bytes that were added since that sweep began.
    pub added_bytes: u64,
    /// The number of tombstones that were moved here since the node started.
    pub moved_tombstones: u64,
}

impl Account {
    pub fn bytes(&self) -> u64 {
        self.added_bytes + self.census.map_or(0, |census| census.bytes)
    }
}

/// The accounts of all collections.
#[derive(Debug, Default)]
pub struct Ledger {
    pub accounts: BTreeMap<CollectionId, Account>,
    /// Collections that have no moved tombstone, so that an insert need not look for one.
    pub without_tombstones: Arc<BTreeSet<CollectionId>>,
    /// During the replay of an archive, the store's applied bytes at which space is freed next.
    pub replay_cleanup_bytes: u64,
    /// No record expires before this cluster time. It is `None` after an account has changed.
    first_expiry_ms: Option<u64>,
    /// How often the files of released collections were dropped. The sweep must not continue in such a collection.
    pub file_drops: u64,
}

impl Ledger {
    pub fn account(&mut self, collection: CollectionId) -> &mut Account {
        self.first_expiry_ms = None;
        self.accounts.entry(collection).or_default()
    }

    /// Whether further records expire if cluster time advances from `from_ms` to `to_ms`.
    pub fn has_expiry_between(&mut self, from_ms: u64, to_ms: u64) -> bool {
        let timed = || self.accounts.values().filter_map(|account| account.census).map(|census| census.by_time);
        let first = || timed().filter_map(|records| records.span).map(|(first, _)| first).min().unwrap_or(u64::MAX);

        *self.first_expiry_ms.get_or_insert_with(first) <= to_ms
            && timed().any(|records| records.expired(to_ms) > records.expired(from_ms))
    }

    /// Records that a tombstone of `bytes` has moved out of `CURRENT`.
    pub fn add_tombstone(&mut self, collection: CollectionId, bytes: usize) {
        let account = self.account(collection);
        account.added_bytes += bytes as u64;
        account.moved_tombstones += 1;
        Arc::make_mut(&mut self.without_tombstones).remove(&collection);
    }
}
