//! Buffers the writes of a run: consecutive log entries that reach the store as one batch.
//!
//! A read sees the current command's writes, which can still be discarded, then the earlier writes of the run, then the
//! store. `write` changes documents, `history` stores their previous versions, `index` changes index entries,
//! `erasure` removes versions early, and `queue` and `user_queues` order system records for eviction.

mod backlog;
mod digest_cache;
mod erasure;
mod expiry;
mod gaps;
mod history;
mod index;
mod memory;
mod queue;
mod scan_cache;
mod user_queues;
mod write;

use std::collections::{BTreeMap, BTreeSet};
use std::ops::Bound;
use std::sync::Arc;

use bytes::Bytes;
use smallvec::SmallVec;

use super::model::{
    ClockReading, DigestCheck, Envelope, Halt, InsertPosition, META_APPLIED, Meta, RedoWriter, ReplacedVersion, Roles,
    Saves, ScrubTrackers, Stats, StatsMap,
};
use super::versions::Versions;
use super::view::{Core, View};
use crate::document::ValueModel;
use crate::document::budget::steps::StepBudget;
use crate::planted::{self, Bug};
use crate::storage::keys::{self, CollectionId};
use crate::storage::{Batch, ChunkLimit, Order, Store, as_slice, is_empty_range};
use crate::sys::environment::SharedTunables;

pub use digest_cache::DigestCache;
pub use expiry::{ExpirySchedule, expiry_key};
pub use gaps::Gaps;
pub use index::NewEntry;
pub use memory::{EntryMemory, WRITE_BYTES};
pub use queue::{MAX_EVICTION_STEPS, MAX_SWEEP_STEPS, Queue, QueueFront};
pub use scan_cache::ScanCache;
pub use user_queues::UserQueueCache;

/// The byte limit of the change log, per revision of `maxChangeRevisions`.
const CHANGE_BYTES: u64 = 256;

/// The capacity of [`Stage::highest_ids`].
const MAX_HIGHEST_IDS: usize = 1024;

/// The uncommitted writes of a run of entries, layered over the store.
pub struct Stage<'a> {
    store: &'a Store,
    /// Whether any view is pinned, or may be pinned during the run.
    pub pinned: bool,
    /// The revisions of those views, in ascending order.
    pins: Vec<u64>,
    /// Whether versions of system documents that were stored for pins may still await the reclaimer.
    pub has_system_garbage: bool,
    /// Whether the run has rewritten change records of earlier revisions.
    pub has_redacted_changes: bool,
    /// The cluster time of this run's last small write, or 0. It is not replicated state.
    pub small_write_ms: u64,
    /// The writes of the earlier commands.
    run: Batch,
    /// The writes of the current command.
    entry: Batch,
    pub core: Core,
    core_before: Core,
    stats: StatsMap,
    entry_stats: BTreeMap<CollectionId, Stats>,
    /// The collections whose statistics the run has changed.
    touched: BTreeSet<CollectionId>,
    /// The metadata including this entry.
    pub meta: Meta,
    /// This entry's revision.
    pub rev: u64,
    /// The leader's clock at the proposal of this entry, if it is a command.
    pub clock_ms: Option<u64>,
    /// The roles of the user who sent this entry, unless that is an administrator or the cluster itself.
    pub caller: Option<Arc<Roles>>,
    /// The value model of a database that this entry creates implicitly.
    pub default_model: ValueModel,
    /// Whether validators do not apply to this entry.
    pub bypasses_validation: bool,
    /// Whether this entry fills the staging area of a restore, and so may exceed limits.
    pub is_restore: bool,
    /// Whether the commands of this entry fail instead of running, because an offline recovery skips it.
    pub is_skipped: bool,
    /// The tag of the transaction that this entry commits.
    pub transaction_tag: Option<Arc<str>>,
    /// The steps that this entry has taken.
    pub budget: StepBudget,
    pub memory: EntryMemory,
    /// The size of the largest document that the run has written to each collection, if that is large.
    pub large_documents: BTreeMap<CollectionId, usize>,
    /// The oversized update descriptions of this entry.
    pub legacy_descriptions: LegacyDescriptions,
    /// The bytes of the documents that this entry has saved, including discarded ones.
    pub saved_bytes: usize,
    /// The bytes of the change records of this entry's finished commands.
    recorded_bytes: u64,
    /// The logical bytes that this entry has turned into history, and their value at the savepoint.
    pub window_bytes: u64,
    window_bytes_before: u64,
    /// The versions of user documents that this entry has replaced, and their number at the savepoint.
    replaced: Vec<ReplacedVersion>,
    replaced_before: usize,
    /// The stored bytes of the previous versions that the run has written, by collection.
    pub archived: BTreeMap<CollectionId, u64>,
    /// Collections that are known to have no moved tombstone.
    pub without_tombstones: Arc<BTreeSet<CollectionId>>,
    numbers: Numbers,
    /// `numbers` after the previous command of this entry, if there is one.
    numbers_before: Option<Numbers>,
    /// The pending shared record of this entry's latest saves.
    saves: Option<Saves>,
    /// The effects of this entry, for the continuous backup.
    redo: RedoWriter,
    /// The results of this run's `digest_check` commands.
    pub checks: Vec<DigestCheck>,
    /// The scrub's progress, which writes to already scrubbed documents must update.
    pub scrub: ScrubTrackers,
    scrub_before: ScrubTrackers,
    /// The known front of each queue, by the collection with its order.
    pub queue_fronts: BTreeMap<CollectionId, QueueFront>,
    /// The users' eviction queues.
    pub user_queues: UserQueueCache,
    /// The first entry of each expiry index that may be live. A search starts there to skip dead entries.
    pub expiry_cursors: ExpirySchedule,
    /// Stretches of indexes that are known to have no live entry.
    pub gaps: Gaps,
    /// The documents of recently scanned collections.
    pub scan_cache: ScanCache,
    /// The digests of recently written large documents.
    pub digests: DigestCache,
    /// The value of the latest new index entry, with its id length and revision. The next entries usually share it.
    first_entry: Option<((u16, u64), Bytes)>,
    /// The greatest id ever written to each collection created since startup. A greater id needs no lookup in the
    /// store.
    pub highest_ids: BTreeMap<CollectionId, String>,
    /// The keys that the current command has added to `highest_ids`.
    created_collections: Vec<CollectionId>,
    /// `queue_fronts` at the savepoint, if it has changed since.
    queue_fronts_before: Option<BTreeMap<CollectionId, QueueFront>>,
}

/// Update descriptions that are larger than their documents, below [`crate::replay::SIZE_LIMITS`].
#[derive(Debug, Default)]
pub struct LegacyDescriptions {
    /// Their length as version 0.2 stores them.
    pub full_bytes: u64,
    /// The part of that length that is not stored, but counts for the retention of changes.
    pub omitted_bytes: u64,
}

/// The counters that make the keys and ids of one log entry unique.
#[derive(Debug, Default, Clone, Copy)]
struct Numbers {
    change: u32,
    garbage: u32,
    id: u16,
    queue: u32,
    event: u32,
    ordinal: u32,
}

impl<'a> Stage<'a> {
    pub fn new(store: &'a Store, view: &View, pins: Vec<u64>) -> Self {
        debug_assert!(pins.is_sorted());
        Stage {
            store,
            pinned: !pins.is_empty(),
            pins,
            has_system_garbage: false,
            has_redacted_changes: false,
            small_write_ms: 0,
            run: Batch::default(),
            entry: Batch::default(),
            core: view.core.clone(),
            core_before: view.core.clone(),
            stats: view.stats.clone(),
            entry_stats: BTreeMap::new(),
            touched: BTreeSet::new(),
            meta: view.meta.clone(),
            rev: view.rev(),
            clock_ms: None,
            caller: None,
            default_model: ValueModel::Json,
            bypasses_validation: false,
            is_restore: false,
            is_skipped: false,
            transaction_tag: None,
            budget: StepBudget::new(u64::MAX),
            legacy_descriptions: LegacyDescriptions::default(),
            memory: EntryMemory::default(),
            large_documents: BTreeMap::new(),
            saved_bytes: 0,
            recorded_bytes: 0,
            window_bytes: 0,
            window_bytes_before: 0,
            replaced: Vec::new(),
            replaced_before: 0,
            archived: BTreeMap::new(),
            without_tombstones: Arc::default(),
            numbers: Numbers::default(),
            numbers_before: None,
            saves: None,
            redo: RedoWriter::default(),
            checks: Vec::new(),
            scrub: ScrubTrackers::default(),
            scrub_before: ScrubTrackers::default(),
            queue_fronts: BTreeMap::new(),
            user_queues: UserQueueCache::default(),
            expiry_cursors: ExpirySchedule::default(),
            gaps: Gaps::default(),
            scan_cache: ScanCache::default(),
            digests: DigestCache::default(),
            first_entry: None,
            highest_ids: BTreeMap::new(),
            created_collections: Vec::new(),
            queue_fronts_before: None,
        }
    }

    pub fn tunables(&self) -> SharedTunables {
        self.store.tunables
    }

    /// Starts the next entry.
    pub fn begin(&mut self, index: u64, position: &[u8]) -> Result<(), Halt> {
        if let Some(applied) = self.meta.index
            && index != applied + 1
            && !planted::has(Bug::ApplyTwice)
        {
            return Err(Halt::Misuse { what: format!("log entry {index} follows {applied}") });
        }
        self.meta.index = Some(index);
        self.meta.position = SmallVec::from(position);
        self.rev = self.meta.base + index;
        self.clock_ms = None;
        self.memory = EntryMemory::default();
        let floor = (self.rev + 1).saturating_sub(self.core.settings.max_change_revisions);
        let by_bytes = self.meta.changes.floor(self.change_bytes());
        let floor = match &mut self.meta.window {
            Some(window) => window.changes_floor(floor.max(by_bytes), &self.core.settings),
            None => floor.max(by_bytes),
        };
        self.meta.changes_floor = self.meta.changes_floor.max(floor);
        (self.numbers, self.numbers_before, self.saved_bytes) = (Numbers::default(), None, 0);
        self.set_savepoint();
        Ok(())
    }

    /// Starts a further command of the same entry. The writes so far can no longer be discarded.
    pub fn next_command(&mut self) {
        self.add_to_run();
        self.numbers_before = Some(self.numbers);
        self.memory.next_command();
        self.set_savepoint();
    }

    /// Whether other commands of this entry came before the current one.
    pub fn has_earlier_commands(&self) -> bool {
        self.numbers_before.is_some()
    }

    /// Whether the current command has staged anything.
    pub fn has_pending_writes(&self) -> bool {
        !self.entry.is_empty() || !self.entry_stats.is_empty() || self.saves.is_some()
    }

    /// Records the state to which [`Stage::discard`] returns.
    fn set_savepoint(&mut self) {
        debug_assert!(!self.has_pending_writes(), "a later error would discard the writes of another command");

        self.redo.set_savepoint();
        self.core_before = self.core.clone();
        self.window_bytes_before = self.window_bytes;
        self.replaced_before = self.replaced.len();
        self.scrub_before.clone_from(&self.scrub);
        self.queue_fronts_before = None;
        self.created_collections.clear();
    }

    /// The byte limit of the change log. A limit on revisions is not enough, because one revision can change many
    /// documents.
    fn change_bytes(&self) -> u64 {
        self.core.settings.max_change_revisions.saturating_mul(CHANGE_BYTES)
    }

    /// Forgets what the current command has staged so far.
    pub fn discard(&mut self) {
        self.redo.discard();
        self.memory.discard();
        self.digests.forget(self.rev);
        self.entry = Batch::default();
        self.saves = None;
        self.legacy_descriptions = LegacyDescriptions::default();
        self.entry_stats.clear();
        self.core = self.core_before.clone();
        self.window_bytes = self.window_bytes_before;
        self.replaced.truncate(self.replaced_before);
        self.scrub.clone_from(&self.scrub_before);
        self.numbers = self.numbers_before.unwrap_or_default();
        for collection in self.created_collections.drain(..) {
            self.highest_ids.remove(&collection);
        }
        if let Some(queue_fronts) = self.queue_fronts_before.take() {
            self.queue_fronts = queue_fronts;
        }
        self.user_queues.discard();
    }

    /// Adds the staged writes of the current entry to the run.
    pub fn commit(&mut self) {
        self.add_to_run();
        let archived = std::mem::take(&mut self.window_bytes);
        self.advance_window(archived + self.recorded_bytes);
        let most = self.change_bytes();
        self.meta.changes.add(self.rev, std::mem::take(&mut self.recorded_bytes), most);
        self.finish_redo();
    }

    fn add_to_run(&mut self) {
        self.end_saves();
        // An erasure rewrites earlier records, which were counted then.
        let first_change = keys::short_change(self.rev, 0);
        let changes = (Bound::Included(&first_change[..]), Bound::Excluded(&[keys::CHANGES + 1][..]));
        let bytes =
            self.entry.range(changes.0, changes.1).map(|(key, write)| key.len() + write.value().map_or(0, Bytes::len));
        self.recorded_bytes +=
            bytes.sum::<usize>() as u64 + std::mem::take(&mut self.legacy_descriptions).omitted_bytes;

        self.user_queues.commit();

        // Both keep their memory for the next command.
        self.run.take_from(&mut self.entry);
        while let Some((collection, stats)) = self.entry_stats.pop_first() {
            self.stats.set(collection, stats);
            self.touched.insert(collection);
        }
    }

    /// The memory of the run's batch so far.
    pub fn run_bytes(&self) -> usize {
        self.run.memory_bytes()
    }

    /// Returns the writes of the run as one batch, and the resulting view.
    pub fn finish(mut self) -> (Batch, View) {
        for collection in self.touched {
            let stats = self.stats.get(collection);
            let key = keys::stats(collection);
            if stats == Stats::default() { self.run.delete(key) } else { self.run.put(key, stats.encode()) }
        }
        // The applied position is in the same atomic batch as the writes, so a replay after a crash neither skips nor
        // repeats an entry.
        self.run.put(keys::meta(META_APPLIED), self.meta.encode());
        (self.run, View { meta: self.meta, core: self.core, stats: self.stats })
    }

    /// Starts tracking the greatest id of a new collection.
    pub fn begin_collection(&mut self, collection: CollectionId) {
        if self.highest_ids.len() < MAX_HIGHEST_IDS {
            self.highest_ids.insert(collection, String::new());
            self.created_collections.push(collection);
        }
    }

    /// Cluster time.
    pub fn now_ms(&self) -> u64 {
        self.meta.time_ms
    }

    /// The clock of this entry, with cluster time.
    pub fn clock(&self) -> ClockReading {
        ClockReading { cluster_ms: self.now_ms(), clock_ms: self.clock_ms.unwrap_or(self.now_ms()) }
    }

    /// The time by which records expire and updates are dated. Unlike cluster time, it follows a correction of the clocks.
    pub fn present_ms(&self) -> u64 {
        self.clock().present_ms_at(self.core.feature_level)
    }

    pub fn get(&self, key: &[u8]) -> Result<Option<Bytes>, Halt> {
        match self.entry.get(key).or_else(|| self.run.get(key)) {
            Some(written) => Ok(written.value().cloned()),
            None => Ok(self.store.get(key)?),
        }
    }

    pub fn put(&mut self, key: impl AsRef<[u8]>, value: Bytes) {
        self.entry.put(key, value);
    }

    /// Writes a key that must not exist in the store.
    pub fn create(&mut self, key: impl AsRef<[u8]>, value: Bytes) {
        self.entry.create(key, value);
    }

    pub fn delete(&mut self, key: Vec<u8>) {
        self.entry.delete(key);
    }

    /// The newest version of a document, which may be a tombstone.
    pub fn envelope(&self, collection: CollectionId, id: &str) -> Result<Option<Envelope>, Halt> {
        if self.highest_ids.get(&collection).is_some_and(|top| id > top.as_str()) {
            return Ok(None);
        }
        let versions = Versions { records: self, collection, id };
        let may_be_moved = self.has_window(collection) && !self.without_tombstones.contains(&collection);
        if may_be_moved { versions.newest() } else { versions.current() }
    }

    /// The first record in `order` strictly between the bounds, including staged writes.
    pub fn first(&self, from: &[u8], to: &[u8], order: Order) -> Result<Option<(Vec<u8>, Bytes)>, Halt> {
        self.first_within(Bound::Excluded(from.to_vec()), to, order)
    }

    fn first_within(
        &self,
        mut from: Bound<Vec<u8>>,
        to: &[u8],
        order: Order,
    ) -> Result<Option<(Vec<u8>, Bytes)>, Halt> {
        let mut to = Bound::Excluded(to.to_vec());
        loop {
            let bounds = || (as_slice(&from), as_slice(&to));
            if is_empty_range(bounds().0, bounds().1) {
                return Ok(None);
            }
            let stored = self.store.first(bounds().0, bounds().1, order)?;
            let written = |batch: &Batch| {
                let mut range = batch.range(bounds().0, bounds().1);
                let first = if order == Order::Ascending { range.next() } else { range.next_back() };
                first.map(|(key, _)| key.to_vec())
            };
            let candidates = [stored.as_ref().map(|(key, _)| key.to_vec()), written(&self.run), written(&self.entry)];
            let candidates = candidates.into_iter().flatten();
            let first = if order == Order::Ascending { candidates.min() } else { candidates.max() };
            let Some(key) = first else { return Ok(None) };

            let value = match self.entry.get(&key).or_else(|| self.run.get(&key)) {
                Some(write) => write.value().cloned(),
                // A key that is not staged is the one that the store returned.
                None => stored.map(|(_, value)| value),
            };
            if let Some(value) = value {
                return Ok(Some((key, value)));
            }
            // The run has deleted this key, so continue past it.
            if order == Order::Ascending { from = Bound::Excluded(key) } else { to = Bound::Excluded(key) }
        }
    }

    /// The next records before `to`, including staged writes; empty at the end. `limit` counts only stored records, so
    /// the length differs between replicas.
    pub fn chunk(&self, from: Bound<Vec<u8>>, to: &[u8], limit: ChunkLimit) -> Result<Vec<(Vec<u8>, Bytes)>, Halt> {
        let mut from = from;
        loop {
            if is_empty_range(as_slice(&from), Bound::Excluded(to)) {
                return Ok(Vec::new());
            }
            let stored = self.store.chunk(as_slice(&from), Bound::Excluded(to), Order::Ascending, limit)?;
            let last = stored.last().map(|(key, _)| key.to_vec());
            let end = last.as_deref().map_or(Bound::Excluded(to), Bound::Included);
            let stored = stored.into_iter().map(|(key, value)| (key.to_vec(), value));
            let written = [&self.run, &self.entry].into_iter().flat_map(|batch| batch.range(as_slice(&from), end));
            let written: Vec<_> = written.map(|(key, write)| (key.to_vec(), write.value().cloned())).collect();
            if written.is_empty() {
                return Ok(stored.collect());
            }
            let mut pairs: BTreeMap<_, _> = stored.map(|(key, value)| (key, Some(value))).collect();
            pairs.extend(written);
            let pairs: Vec<_> = pairs.into_iter().filter_map(|(key, value)| Some((key, value?))).collect();
            match last {
                // The run has deleted this whole chunk, but more may follow.
                Some(last) if pairs.is_empty() => from = Bound::Excluded(last),
                _ => return Ok(pairs),
            }
        }
    }

    pub fn stats(&self, collection: CollectionId) -> Stats {
        self.entry_stats.get(&collection).copied().unwrap_or_else(|| self.stats.get(collection))
    }

    pub fn set_stats(&mut self, collection: CollectionId, stats: Stats) {
        self.entry_stats.insert(collection, stats);
    }

    fn next_change(&mut self) -> u32 {
        next(&mut self.numbers.change)
    }

    /// The [`Envelope::ordinal`] of a document that is being inserted.
    fn next_ordinal(&mut self, collection: CollectionId) -> u32 {
        let has_order = self.core.catalog.options(collection).is_some_and(|stored| stored.order().is_some());
        if has_order { next(&mut self.numbers.ordinal) } else { 0 }
    }

    /// The position of the document whose newest version is `old`, or else of the next insert. `None` unless the
    /// collection has the option `insertionOrder`.
    pub fn insert_position(&self, collection: CollectionId, old: Option<&Envelope>) -> Option<InsertPosition> {
        self.core.catalog.insertion_order(collection)?;
        let live = old.filter(|old| old.body().is_some());
        Some(live.map_or(InsertPosition::new(self.rev, self.numbers.ordinal), Envelope::position))
    }

    pub fn next_garbage(&mut self) -> u32 {
        next(&mut self.numbers.garbage)
    }

    pub fn next_in_queue(&mut self) -> u32 {
        next(&mut self.numbers.queue)
    }

    pub fn next_event(&mut self) -> u32 {
        next(&mut self.numbers.event)
    }

    /// Records the current digests for a comparison between replicas.
    pub fn record_digests(&mut self) {
        let mut stats = self.stats.clone();
        for (collection, changed) in &self.entry_stats {
            stats.set(*collection, *changed);
        }
        self.checks.push(DigestCheck::new(self.meta.index.unwrap_or(0), &stats));
    }

    /// A new catalog id; `None` if this entry has used all of its ids.
    pub fn next_id(&mut self) -> Option<u64> {
        let id = self.rev << 16 | u64::from(self.numbers.id);
        self.numbers.id = self.numbers.id.checked_add(1)?;
        Some(id)
    }
}

fn next(number: &mut u32) -> u32 {
    *number += 1;
    *number - 1
}
