//! [`State`]: opens a store, applies log entries, and provides checkpoints and pins.

use std::collections::{BTreeMap, VecDeque};
use std::sync::atomic::{AtomicBool, AtomicU64, Ordering};
use std::sync::{Arc, OnceLock};

use bytes::Bytes;
use parking_lot::{FairMutex, Mutex, RwLock};

use super::apply;
use super::feed::{self, ChangeFeed};
use super::large_documents::LargeDocuments;
use super::model::{
    Applied, DigestCheck, Halt, Ledger, LogEntry, META_APPLIED, META_FORMAT, Outcome, ReclaimCursors, STATE_FORMAT,
    ScrubTrackers,
};
use super::pins::{Pin, PinScope, Pins, RunKind};
use super::positions::DirectoryCache;
use super::stage::{DigestCache, ExpirySchedule, Gaps, QueueFront, ScanCache, Stage, UserQueueCache};
use super::timeline::Timeline;
use super::vectors::VectorCache;
use super::view::View;
use crate::document::{DatabaseName, ValueModel, libraries};
use crate::planted::{self, Bug, inject};
use crate::storage::keys::{self, CollectionId};
use crate::storage::{Batch, ChunkLimit, Order, Store};
use crate::sys::blocking::off_runtime;
use crate::sys::opaque::Opaque;

/// The number of recent digest checks that a node remembers.
const MAX_DIGEST_CHECKS: usize = 2;
/// A run of entries ends when its batch exceeds this size. Short commands can write a lot.
const MAX_RUN_BYTES: usize = 16 << 20;
/// Bytes of outcomes after which no further entry is applied in the same call: a short command can return a large document.
const OUTCOME_BYTES: usize = 32 << 20;
/// After a small write, further ones are expected for this long.
const SMALL_WRITES_MS: u64 = 1_500;

/// The replicated state of a node, with one writer and any number of readers. Clones share it.
#[derive(Clone)]
pub struct State(Arc<Opaque<Inner>>);

struct Inner {
    store: Arc<Store>,
    /// The newest view. It is replaced only after the store has the writes that it describes.
    view: RwLock<Arc<View>>,
    /// Serializes `apply` and maintenance steps. Lock it before the other mutexes. It is fair, so that a series of steps
    /// cannot starve `apply`.
    writer: FairMutex<()>,
    pins: Arc<Pins>,
    large_documents: LargeDocuments,
    directories: DirectoryCache,
    vector_cache: VectorCache,
    timeline: Mutex<Timeline>,
    feed: Arc<ChangeFeed>,
    /// The results of the last `digest_check` commands, oldest first.
    checks: Mutex<VecDeque<DigestCheck>>,
    /// See [`State::staged_index`].
    staged_index: AtomicU64,
    /// See [`State::entry_capacity`].
    entry_capacity: OnceLock<u64>,
    /// See [`State::halt_at_library_changes`].
    may_have_older_members: AtomicBool,
    /// See [`State::expects_small_writes`].
    small_write_ms: AtomicU64,
    /// The progress of the scrub.
    scrub: Mutex<ScrubTrackers>,
    /// See [`Stage::queue_fronts`].
    queue_fronts: Mutex<BTreeMap<CollectionId, QueueFront>>,
    /// See [`Stage::user_queues`]; taken after `writer`.
    user_queues: Mutex<UserQueueCache>,
    /// See [`Stage::expiry_cursors`]. A run holds it until the store and the view have its writes.
    expiry_cursors: Mutex<ExpirySchedule>,
    /// See [`Stage::gaps`]; taken after `writer`.
    gaps: Mutex<Gaps>,
    /// See [`Stage::scan_cache`]; taken after `writer`.
    scan_cache: Mutex<ScanCache>,
    /// See [`Stage::digests`]; taken after `writer`.
    digests: Mutex<DigestCache>,
    /// See [`Stage::has_system_garbage`].
    has_system_garbage: AtomicBool,
    /// The writes since the last [`State::reclaim_owed`].
    unreclaimed: Mutex<WriteVolume>,
    /// See [`Stage::highest_ids`].
    highest_ids: Mutex<BTreeMap<CollectionId, String>>,
    /// The progress of the reclaimer.
    reclaim_cursors: Mutex<ReclaimCursors>,
    /// The size of the history in this store; taken after `writer`.
    ledger: Mutex<Ledger>,
}

impl State {
    /// Opens the state in `store`, or initializes a new state if the store is empty.
    pub fn open(store: Arc<Store>) -> Result<State, Halt> {
        check_format(&store)?;
        let view = View::load(&store)?;
        let has_system_garbage = AtomicBool::new(view.meta.index.is_some());
        let feed = ChangeFeed::at(view.rev());
        let mut timeline = Timeline::default();
        timeline.record(view.rev(), view.meta.time_ms / 1000);
        let inner = Inner {
            vector_cache: VectorCache::new(store.vector_cache_bytes),
            store,
            view: RwLock::new(Arc::new(view)),
            writer: FairMutex::new(()),
            pins: Arc::default(),
            large_documents: LargeDocuments::default(),
            directories: DirectoryCache::default(),
            timeline: Mutex::new(timeline),
            feed,
            checks: Mutex::default(),
            staged_index: AtomicU64::new(0),
            entry_capacity: OnceLock::new(),
            may_have_older_members: AtomicBool::new(false),
            small_write_ms: AtomicU64::new(0),
            scrub: Mutex::default(),
            queue_fronts: Mutex::default(),
            user_queues: Mutex::default(),
            expiry_cursors: Mutex::default(),
            gaps: Mutex::default(),
            scan_cache: Mutex::default(),
            digests: Mutex::default(),
            has_system_garbage,
            unreclaimed: Mutex::default(),
            highest_ids: Mutex::default(),
            reclaim_cursors: Mutex::default(),
            ledger: Mutex::default(),
        };
        inject!(SkipOldGarbage => inner.reclaim_cursors.lock().garbage = keys::garbage(inner.view.read().rev(), 0));
        Ok(State(Arc::new(Opaque::new(inner))))
    }

    /// The last applied entry. It may not be in a checkpoint yet.
    pub fn applied(&self) -> Applied {
        let view = self.view();
        let meta = &view.meta;
        Applied {
            index: meta.index,
            rev: view.rev(),
            position: Bytes::copy_from_slice(&meta.position),
            membership: meta.membership.clone(),
            time_ms: meta.time_ms,
        }
    }

    /// Converts a revision to its log index.
    pub fn index_of(&self, rev: u64) -> u64 {
        rev.saturating_sub(self.view().meta.base)
    }

    /// The index in the log of the last purge of history; 0 if there was none.
    pub(crate) fn last_purge_index(&self) -> u64 {
        self.index_of(self.view().meta.window.as_ref().map_or(0, |window| window.purged.rev))
    }

    /// Converts a log index to its revision.
    pub fn rev_of(&self, index: u64) -> u64 {
        self.view().meta.base + index
    }

    /// Cluster time: the greatest time of any applied command, in milliseconds since 1970.
    pub fn time_ms(&self) -> u64 {
        self.view().meta.time_ms
    }

    /// Whether this process has applied a small write from shortly before the cluster time `now_ms`.
    pub(crate) fn expects_small_writes(&self, now_ms: u64) -> bool {
        now_ms < self.0.small_write_ms.load(Ordering::Relaxed).saturating_add(SMALL_WRITES_MS)
    }

    /// The value model of a database, if it exists.
    pub(crate) fn value_model(&self, db: &DatabaseName) -> Option<ValueModel> {
        self.0.view.read().core.catalog.model(db.as_str())
    }

    /// The value model of a database at a pinned revision.
    pub(crate) fn value_model_at(&self, db: &DatabaseName, at: &Pin) -> Option<ValueModel> {
        at.view().core.catalog.model(db.as_str())
    }

    /// Compares `models` with the pinned catalog, and with the newest one for databases that the pinned one lacks.
    pub(crate) fn check_models(&self, models: &super::Models, at: Option<&Pin>) -> crate::error::Result<()> {
        models.check(|db| {
            at.and_then(|at| at.view().core.catalog.model(db)).or_else(|| self.0.view.read().core.catalog.model(db))
        })
    }

    /// Applies all the entries.
    #[cfg(test)]
    pub fn apply(&self, entries: &[LogEntry<'_>]) -> Result<Vec<Outcome>, Halt> {
        self.apply_within(entries, u64::MAX)
    }

    /// Applies a prefix of `entries` and returns its outcomes. Each entry is atomic, and consecutive ones share a
    /// batch. It stops before the entry that would exceed `allowance` steps in total, or after 32 MiB of outcomes; the
    /// caller must pass the rest again. With `u64::MAX`, at least one entry is applied.
    ///
    /// The writes of all entries stay in memory until the call ends, so the caller must limit `entries` to about 1 MiB.
    /// After an error, the node must stop.
    pub fn apply_within(&self, entries: &[LogEntry<'_>], allowance: u64) -> Result<Vec<Outcome>, Halt> {
        self.apply_runs(entries, allowance, RunKind::Exclusive, &mut || true)
    }

    /// Like [`State::apply_within`], and also stops after an entry for which `continues` returns false. If the call
    /// `may_block`, no reader waits for it.
    pub(crate) fn apply_while(
        &self,
        entries: &[LogEntry<'_>],
        allowance: u64,
        may_block: bool,
        continues: &mut dyn FnMut() -> bool,
    ) -> Result<Vec<Outcome>, Halt> {
        self.apply_runs(entries, allowance, if may_block { RunKind::Shared } else { RunKind::Exclusive }, continues)
    }

    /// The last entry that this process has executed. It shows progress within a run, whose writes are not readable yet.
    pub(crate) fn staged_index(&self) -> u64 {
        self.0.staged_index.load(Ordering::Relaxed)
    }

    /// The bytes that one entry may stage on this node, if they are limited. A larger one causes [`Halt::Oversized`].
    pub(crate) fn entry_capacity(&self) -> Option<u64> {
        self.0.entry_capacity.get().copied()
    }

    /// Sets [`State::entry_capacity`], unless it is set.
    pub(crate) fn set_entry_capacity(&self, bytes: u64) {
        self.0.entry_capacity.get_or_init(|| bytes);
    }

    /// Below [`crate::feature::LIBRARY_UPDATES`], makes `apply` fail with [`Halt::LibraryChange`] at an entry for which the
    /// last release can have another result.
    pub(crate) fn halt_at_library_changes(&self) {
        self.0.may_have_older_members.store(true, Ordering::Relaxed);
    }

    /// Whether [`State::halt_at_library_changes`] is in effect.
    pub(crate) fn halts_at_library_changes(&self) -> bool {
        self.0.may_have_older_members.load(Ordering::Relaxed) && self.feature_level() < crate::feature::LIBRARY_UPDATES
    }

    fn apply_runs(
        &self,
        entries: &[LogEntry<'_>],
        mut allowance: u64,
        kind: RunKind,
        continues: &mut dyn FnMut() -> bool,
    ) -> Result<Vec<Outcome>, Halt> {
        let (mut outcomes, is_limited) = (Vec::with_capacity(entries.len()), allowance < u64::MAX);
        let (mut is_deferred, mut outcome_bytes) = (false, 0);
        while let Some(rest) = entries.get(outcomes.len()..).filter(|rest| !rest.is_empty() && !is_deferred) {
            self.0.store.make_room()?;
            self.staged_as(kind, |stage| {
                for entry in rest {
                    let before = is_limited.then(|| stage.meta.clone());
                    stage.begin(entry.index, entry.position)?;
                    stage.start_redo();
                    stage.budget.restart(stage.core.feature_level, allowance);
                    stage.memory.capacity = self.entry_capacity();
                    let (outcome, uses) = libraries::observe(|| apply::entry(stage, entry.index, &entry.payload));
                    let outcome = outcome?;
                    if let Some(change) = uses.change()
                        && self.0.may_have_older_members.load(Ordering::Relaxed)
                        && stage.core.feature_level < crate::feature::LIBRARY_UPDATES
                    {
                        return Err(Halt::LibraryChange { index: entry.index, change });
                    }
                    if stage.memory.is_oversized.get() {
                        return Err(Halt::Oversized { index: entry.index });
                    }
                    if let Some(before) = before {
                        is_deferred = stage.budget.is_deferred();
                        if is_deferred {
                            stage.discard();
                            stage.meta = before;
                            break;
                        }
                        allowance = allowance.saturating_sub(stage.budget.used());
                    }
                    stage.commit();
                    self.0.staged_index.store(entry.index, Ordering::Relaxed);
                    self.record_second(stage.rev, stage.now_ms() / 1000);
                    outcome_bytes += outcome.memory_bytes();
                    outcomes.push(outcome);
                    is_deferred = !continues() || outcome_bytes > OUTCOME_BYTES;
                    if is_deferred || stage.run_bytes() > MAX_RUN_BYTES {
                        break;
                    }
                }

                debug_assert!(!stage.has_pending_writes(), "each entry is committed or discarded as a whole");
                debug_assert!(stage.meta.may_follow(&self.view().meta) || planted::has(Bug::ApplyTwice));
                Ok(())
            })?;
        }
        Ok(outcomes)
    }

    /// Runs `write`, and applies its staged writes as one atomic batch. If `write` fails, nothing is applied.
    pub(super) fn staged<T>(&self, write: impl FnOnce(&mut Stage<'_>) -> Result<T, Halt>) -> Result<T, Halt> {
        self.staged_as(RunKind::Exclusive, write)
    }

    /// Like [`State::staged`], in a run of the given kind.
    pub(super) fn staged_as<T>(
        &self,
        kind: RunKind,
        write: impl FnOnce(&mut Stage<'_>) -> Result<T, Halt>,
    ) -> Result<T, Halt> {
        let _one_writer = self.writer();
        let view = self.view();
        let (_run, pins) = self.0.pins.begin_run(view.rev(), kind);
        let mut stage = Stage::new(&self.0.store, &view, pins);
        stage.has_system_garbage = self.0.has_system_garbage.load(Ordering::Relaxed);
        stage.scrub.clone_from(&self.0.scrub.lock());
        let mut queue_fronts = self.0.queue_fronts.lock();
        stage.queue_fronts = std::mem::take(&mut queue_fronts);
        let mut user_queues = self.0.user_queues.lock();
        stage.user_queues = std::mem::take(&mut user_queues);
        let mut expiry_cursors = self.0.expiry_cursors.lock();
        stage.expiry_cursors = std::mem::take(&mut expiry_cursors);
        let mut highest_ids = self.0.highest_ids.lock();
        stage.highest_ids = std::mem::take(&mut highest_ids);
        let mut gaps = self.0.gaps.lock();
        stage.gaps = std::mem::take(&mut gaps);
        let mut scan_cache = self.0.scan_cache.lock();
        stage.scan_cache = std::mem::take(&mut scan_cache);
        let mut digests = self.0.digests.lock();
        stage.digests = std::mem::take(&mut digests);
        stage.without_tombstones = Arc::clone(&self.0.ledger.lock().without_tombstones);
        let outcome = write(&mut stage)?;
        for (collection, bytes) in &stage.archived {
            self.0.ledger.lock().account(*collection).added_bytes += bytes;
        }
        for (collection, bytes) in &stage.large_documents {
            self.0.large_documents.note(*collection, *bytes);
        }
        *gaps = std::mem::take(&mut stage.gaps);
        *scan_cache = std::mem::take(&mut stage.scan_cache);
        *digests = std::mem::take(&mut stage.digests);
        *queue_fronts = std::mem::take(&mut stage.queue_fronts);
        *user_queues = std::mem::take(&mut stage.user_queues);
        *expiry_cursors = std::mem::take(&mut stage.expiry_cursors);
        *highest_ids = std::mem::take(&mut stage.highest_ids);
        self.0.has_system_garbage.store(stage.has_system_garbage, Ordering::Relaxed);
        self.0.small_write_ms.fetch_max(stage.small_write_ms, Ordering::Relaxed);
        let checks = std::mem::take(&mut stage.checks);
        let mut scrub = std::mem::take(&mut stage.scrub);
        let have_users_changed = !Arc::ptr_eq(&view.core.users, &stage.core.users);
        if stage.has_redacted_changes {
            self.0.pins.note_redaction(stage.rev);
        }
        let (batch, view) = stage.finish();
        debug_assert!(batch.get(&keys::meta(META_APPLIED)).is_some(), "the position is stored with its writes");

        let rev = view.rev();
        let changes = feed::distinct_records(&batch);
        scrub.note_writes(&batch);
        self.0.unreclaimed.lock().add(&batch);
        self.0.store.apply(batch)?;
        *self.0.view.write() = Arc::new(view);
        inject!(ScrubMissesWrites, scrub = self.0.scrub.lock().clone());
        *self.0.scrub.lock() = scrub;
        self.0.feed.publish(rev, &changes, have_users_changed);
        let mut kept = self.0.checks.lock();
        kept.extend(checks);
        let surplus = kept.len().saturating_sub(MAX_DIGEST_CHECKS);
        kept.drain(..surplus);
        Ok(outcome)
    }

    /// Whether the write buffer is full enough to need a checkpoint.
    pub fn is_filling(&self) -> bool {
        self.0.store.is_filling()
    }

    /// Whether bulk writers should wait for the write buffer to be flushed.
    pub fn is_crowded(&self) -> bool {
        self.0.store.is_crowded()
    }

    /// Whether enough file descriptors are available for a checkpoint.
    pub fn can_write(&self) -> bool {
        self.0.store.can_write()
    }

    /// Writes a checkpoint of everything applied before the call, and returns the index up to which the log may be
    /// purged. It may run concurrently with `apply`.
    pub fn durable_point(&self) -> Result<Option<u64>, Halt> {
        let index = self.view().meta.index;
        self.0.store.durable_point()?;
        Ok(index)
    }

    /// Pins the newest revision, which stays readable until the pin is dropped.
    pub fn pin(&self) -> Pin {
        self.0.pins.pin(&self.0.view, PinScope::All)
    }

    /// Like [`State::pin`], for a long reader that does not need the change log.
    pub fn pin_without_changes(&self) -> Pin {
        self.0.pins.pin(&self.0.view, PinScope::WithoutChanges)
    }

    /// The revision below which no reader needs the change log.
    pub(super) fn needed_changes_floor(&self) -> u64 {
        self.0.pins.changes_floor(&self.0.view)
    }

    /// The newest view, for estimates only: reads through it may miss records that later writes replace. Unlike a real
    /// pin, it costs the writer nothing.
    pub(crate) fn approximate_pin(&self) -> Pin {
        Pin::unregistered(self.view())
    }

    /// Whether `apply` may have to wait for maintenance or for the write buffer.
    pub(crate) fn may_delay_writes(&self) -> bool {
        self.0.writer.is_locked() || self.is_busy()
    }

    /// A stage whose writes will be discarded. It skips the same lookups in `collection` as the writer.
    pub(super) fn scratch_stage(&self, view: &View, collection: CollectionId) -> Stage<'_> {
        let mut stage = Stage::new(&self.0.store, view, Vec::new());
        stage.highest_ids.extend(self.0.highest_ids.lock().get(&collection).map(|id| (collection, id.clone())));
        stage.without_tombstones = Arc::clone(&self.0.ledger.lock().without_tombstones);
        stage
    }

    /// Whether `pin` was taken from this state, rather than from one that a snapshot has replaced.
    pub(crate) fn owns(&self, pin: &Pin) -> bool {
        pin.is_among(&self.0.pins)
    }

    pub fn store(&self) -> &Arc<Store> {
        &self.0.store
    }

    /// Blocks `apply` and maintenance steps while the guard is held.
    pub(super) fn writer(&self) -> parking_lot::FairMutexGuard<'_, ()> {
        self.0.writer.try_lock().unwrap_or_else(|| off_runtime(|| self.0.writer.lock()))
    }

    /// The oldest view that a reader may use. It stays readable while [`State::writer`] is held.
    pub(super) fn oldest_view(&self) -> Arc<View> {
        self.0.pins.oldest(&self.0.view)
    }

    pub(super) fn ledger(&self) -> &Mutex<Ledger> {
        &self.0.ledger
    }

    /// Records that the reclaimer has caught up. See [`Stage::has_system_garbage`].
    pub(super) fn clear_system_garbage(&self) {
        self.0.has_system_garbage.store(false, Ordering::Relaxed);
    }

    /// Whether any view is pinned. A pin that is added later needs none of the present garbage.
    pub(super) fn is_pinned(&self) -> bool {
        !self.0.pins.is_empty()
    }

    pub(crate) fn pinned_revisions(&self) -> usize {
        self.0.pins.revisions()
    }

    /// Checks what the writer remembers between its runs against the store.
    pub(super) fn check_caches(&self) -> Result<(), Halt> {
        let _one_writer = self.writer();
        let store = self.store();
        let stage = Stage::new(store, &self.view(), Vec::new());

        self.0.queue_fronts.lock().iter().try_for_each(|(order, front)| front.check(store, *order))?;
        self.0.user_queues.lock().check(&stage)?;
        self.0.expiry_cursors.lock().check(store)?;
        self.0.gaps.lock().check(store)?;
        self.0.scan_cache.lock().check(&stage)?;
        self.0.digests.lock().check(&stage)?;

        for (collection, highest) in self.0.highest_ids.lock().iter() {
            let last =
                stage.first(&keys::current_prefix(*collection), &keys::current_end(*collection), Order::Descending)?;
            if last.is_some_and(|(key, _)| key[..] > keys::current(*collection, highest)[..]) {
                return Err(Halt::damage(format!("{highest} is not the highest id of {collection}")));
            }
        }
        Ok(())
    }

    pub(super) fn timeline(&self) -> parking_lot::MutexGuard<'_, Timeline> {
        self.0.timeline.lock()
    }

    pub(crate) fn feed(&self) -> &Arc<ChangeFeed> {
        &self.0.feed
    }

    pub(super) fn large_documents(&self) -> &LargeDocuments {
        &self.0.large_documents
    }

    pub(super) fn directories(&self) -> &DirectoryCache {
        &self.0.directories
    }

    pub(super) fn vector_cache(&self) -> &VectorCache {
        &self.0.vector_cache
    }

    pub(super) fn unreclaimed(&self) -> &Mutex<WriteVolume> {
        &self.0.unreclaimed
    }

    pub(super) fn expiry_schedule(&self) -> parking_lot::MutexGuard<'_, ExpirySchedule> {
        self.0.expiry_cursors.lock()
    }

    pub(super) fn reclaim_cursors(&self) -> &Mutex<ReclaimCursors> {
        &self.0.reclaim_cursors
    }

    pub(super) fn recent_checks(&self) -> &Mutex<VecDeque<DigestCheck>> {
        &self.0.checks
    }

    pub(super) fn scrub_trackers(&self) -> &Mutex<ScrubTrackers> {
        &self.0.scrub
    }

    pub(super) fn view(&self) -> Arc<View> {
        Arc::clone(&self.0.view.read())
    }
}

/// An amount of writes or deletions.
#[derive(Debug, Clone, Copy, Default)]
pub(super) struct WriteVolume {
    pub keys: usize,
    /// The size of the keys and values.
    pub bytes: usize,
}

impl WriteVolume {
    fn add(&mut self, batch: &Batch) {
        self.keys += batch.len();
        self.bytes += batch.size();
    }
}

/// Writes the format record to an empty store, or checks that of an existing one.
fn check_format(store: &Store) -> Result<(), Halt> {
    use std::ops::Bound::Unbounded;
    let key = keys::meta(META_FORMAT);
    match store.get(&key)? {
        Some(format) if format == STATE_FORMAT => Ok(()),
        Some(format) => Err(Halt::Level {
            what: format!(
                "the store has format {:?}, but this version reads {:?}: start the version that wrote it",
                String::from_utf8_lossy(&format),
                String::from_utf8_lossy(STATE_FORMAT)
            ),
        }),
        None if store.chunk(Unbounded, Unbounded, Order::Ascending, ChunkLimit::ONE)?.is_empty() => {
            let mut batch = Batch::default();
            batch.put(key, Bytes::from_static(STATE_FORMAT));
            store.apply(batch)?;
            Ok(store.durable_point()?)
        }
        None => Err(Halt::damage("the store has no format record")),
    }
}
