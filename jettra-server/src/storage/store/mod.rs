//! The store of the state machine: a write buffer in front of an engine.
//!
//! ```text
//!   apply ──► fresh ──(checkpoint)──► frozen ──► engine     one sorted batch, written atomically
//!   get, scan: search fresh, then frozen, then the engine
//! ```
//!
//! A write only changes a sorted map in memory, unless that map is full or compaction is behind. A checkpoint
//! ([`Store::durable_point`]) freezes the map and starts a new one. It writes the frozen map to the engine as one batch,
//! and drops it once it is on disk. Data that is soon overwritten or deleted thus never reaches the disk, and the engine
//! receives large sorted batches. A crash loses the writes since the last checkpoint; replaying the Raft log restores them.

mod ranges;

use std::ops::Bound;
use std::sync::atomic::{AtomicU64, Ordering};
use std::sync::{Arc, OnceLock};
use std::time::Duration;

use bytes::Bytes;
use parking_lot::{FairMutex, RwLock};
use tokio::time::Instant;

use super::batch::Batch;
use super::cold::ColdReads;
use super::parallel::Cores;
use super::probe::{Probe, TreeBug};
use super::scan::Scan;
use super::{
    Backlog, Engine, FileCheck, Garbage, Gathered, MANY_TOMBSTONES, Order, Result, StorageError, Throttle, Urgency,
    keys,
};
use crate::sys::environment::{DirectoryLease, SharedTunables};
use crate::sys::supervise::DropGuard;

/// Ordinary batches exceed the halves of a smaller buffer, and should not wait for that.
const MIN_OVERFULL_BYTES: usize = 16 << 20;
/// Deleted bytes that justify a checkpoint and a search for garbage, while the disk has space and while it is low.
const WORTH_RELEASING: u64 = 32 << 20;
const WORTH_RELEASING_IF_LOW: u64 = 256 << 10;
/// Written or deleted bytes that justify the same once writes have paused.
const WORTH_RELEASING_IF_QUIET: u64 = 1 << 20;
/// A search for garbage samples every table, so in a large store it waits for this fraction of the store to change.
const WORTH_SEARCHING_DIVISOR: u64 = 256;

/// Batches are applied at this multiple of the rate that the engine asks for. The leader delays large commands before
/// it proposes them, where they hold up no other write, so this limit mainly binds followers and offline commands.
const APPLY_RATE_FACTOR: u32 = 4;
const MAX_APPLY_DELAY: Duration = Duration::from_millis(500);
/// A wait for room in the buffer is logged from this length on.
const LONG_BUFFER_WAIT: Duration = Duration::from_secs(2);

/// A hook that each checkpoint runs before it writes: see [`Store::write_after`].
type CheckpointHook = Box<dyn Fn() -> std::io::Result<()> + Send + Sync>;

/// An ordered key-value store for one writer and any number of readers.
pub struct Store {
    /// The cores that queries and parallel scans share.
    pub cores: Cores,
    /// See [`Options::vector_cache_bytes`](super::Options::vector_cache_bytes).
    pub vector_cache_bytes: usize,
    /// The limits by which the state in this store applies commands.
    pub tunables: SharedTunables,
    pub(super) probe: Probe,
    engine: Box<dyn Engine>,
    cold_reads: Arc<ColdReads>,
    /// See [`Engine::cold_reads`].
    engine_guards_reads: bool,
    buffer: RwLock<Buffer>,
    /// The memory limit of the fresh map, in bytes. A write that finds the map full runs a checkpoint first.
    most: usize,
    throttle: Throttle,
    /// Serializes checkpoints, in the order of their requests.
    point: FairMutex<()>,
    /// Set by [`Store::write_after`].
    before: OnceLock<CheckpointHook>,
    /// The first failure of the engine, after which every read and write fails.
    failure: OnceLock<StorageError>,
    /// Bytes of deleted data whose deletes are still in the buffer.
    deleted_in_buffer: AtomicU64,
    /// Bytes of deleted data whose deletes the engine has, and whose space it was not asked to release yet.
    deleted_in_engine: AtomicU64,
    /// Bytes that checkpoints have written or deleted since the last complete search for garbage in a quiet store.
    churn: AtomicU64,
    /// The last field, so that it is dropped after the engine has closed its files.
    pub(crate) lease: Option<DirectoryLease>,
}

#[derive(Default)]
struct Buffer {
    fresh: Batch,
    frozen: Option<Arc<Batch>>,
    /// The number of checkpoints that have moved writes to the engine. A range read uses it to detect a concurrent one.
    points: u64,
    applied_bytes: u64,
}

impl Store {
    /// A store on `engine` whose buffer uses about `buffer_bytes` of memory: half for new writes, and half for the
    /// checkpoint in progress.
    pub fn new(engine: Box<dyn Engine>, buffer_bytes: usize) -> Self {
        let churn = WORTH_RELEASING_IF_QUIET + engine.backlog().stored_bytes;
        let cold_reads = engine.cold_reads();
        Store {
            cores: Cores::default(),
            vector_cache_bytes: 0,
            tunables: SharedTunables::default(),
            probe: Probe::default(),
            engine,
            engine_guards_reads: cold_reads.is_some(),
            cold_reads: cold_reads.unwrap_or_default(),
            buffer: RwLock::default(),
            most: buffer_bytes / 2,
            throttle: Throttle::default(),
            point: FairMutex::new(()),
            before: OnceLock::new(),
            failure: OnceLock::new(),
            deleted_in_buffer: AtomicU64::new(0),
            deleted_in_engine: AtomicU64::new(0),
            // The previous process may have left garbage.
            churn: AtomicU64::new(churn),
            lease: None,
        }
    }

    /// Makes each checkpoint run `before` after it has frozen the buffer and before it writes. The Raft store waits there
    /// for its log to be synced, so that the state on disk is never ahead of the log. Only the first call has an effect.
    pub fn write_after(&self, before: impl Fn() -> std::io::Result<()> + Send + Sync + 'static) {
        self.before.get_or_init(|| Box::new(before));
    }

    /// The value of `key`.
    pub fn get(&self, key: &[u8]) -> Result<Option<Bytes>> {
        self.check_healthy()?;
        // A write leaves the buffer only after the engine has it, so a read in this order cannot miss it.
        {
            let buffer = self.buffer.read();
            let frozen = || buffer.frozen.as_ref().and_then(|frozen| frozen.get(key));
            if let Some(write) = buffer.fresh.get(key).or_else(frozen) {
                return Ok(write.value().cloned());
            }
        }
        self.record_failure(self.short_read(|| self.engine.get(key)))
    }

    /// Runs a read of the engine that an async worker may have called.
    fn short_read<T>(&self, read: impl FnOnce() -> T) -> T {
        if self.engine_guards_reads {
            self.cold_reads.note_read();
            read()
        } else {
            self.cold_reads.run(self.engine.is_busy(), read)
        }
    }

    /// See [`Engine::gather`].
    pub fn gather(&self, keys: &[&[u8]]) -> Result<Gathered> {
        self.check_healthy()?;
        let mut all = Gathered::none(keys.len());
        let mut stored = Vec::with_capacity(keys.len());

        // As in `get`, the buffer comes first, because a checkpoint moves its writes to the engine.
        let buffer = self.buffer.read();
        for (n, key) in keys.iter().enumerate() {
            match buffer.fresh.get(key).or_else(|| buffer.frozen.as_ref()?.get(key)) {
                Some(write) => all.values[n] = write.value().cloned(),
                None => stored.push(n),
            }
        }
        drop(buffer);

        let stored_keys: Vec<_> = stored.iter().map(|n| keys[*n]).collect();
        let Gathered { values, blocks } = self.record_failure(self.short_read(|| self.engine.gather(&stored_keys)))?;
        stored.into_iter().zip(values).for_each(|(n, value)| all.values[n] = value);
        Ok(Gathered { blocks, ..all })
    }

    /// See [`Engine::is_in_memory`].
    pub fn is_in_memory(&self) -> bool {
        self.engine.is_in_memory()
    }

    /// Whether recent reads have waited for the disk.
    pub fn cold_reads(&self) -> &ColdReads {
        &self.cold_reads
    }

    /// Applies a batch atomically: a reader that has seen one of its writes also sees the others. The batch is readable
    /// when this returns, and durable after the next checkpoint. Blocks if the buffer is full or compaction is behind.
    pub fn apply(&self, batch: Batch) -> Result<()> {
        self.check_healthy()?;
        let delay = self.backlog().delay_per_mib / APPLY_RATE_FACTOR;
        if !delay.is_zero() {
            #[allow(clippy::disallowed_methods, reason = "only an engine that compacts files asks for a delay")]
            std::thread::sleep(self.throttle.admit(Instant::now(), batch.size(), delay, MAX_APPLY_DELAY));
        }

        // Without file descriptors a checkpoint would fail, so the buffer grows past its limit instead. The growth is
        // bounded, because the Raft log cannot start a new segment either.
        if self.buffer.read().fresh.memory_bytes() >= self.most && self.can_write() {
            self.empty_full_buffer()?;
        }
        let mut buffer = self.buffer.write();
        buffer.applied_bytes += batch.size() as u64;
        buffer.fresh.append(batch);
        Ok(())
    }

    /// Blocks while a large batch overfills the buffer, so that the next one is not built beside it.
    pub fn make_room(&self) -> Result<()> {
        if self.is_overfull() && self.can_write() { self.empty_full_buffer() } else { Ok(()) }
    }

    /// Whether the buffer has far more than its size.
    pub fn is_overfull(&self) -> bool {
        let buffer = self.buffer.read();
        let frozen = buffer.frozen.as_ref().map_or(0, |frozen| frozen.memory_bytes());
        buffer.fresh.memory_bytes() + frozen > 2 * self.most.max(MIN_OVERFULL_BYTES)
    }

    fn empty_full_buffer(&self) -> Result<()> {
        let began = Instant::now();
        self.durable_point()?;

        let waited = began.elapsed();
        metrics::histogram!("jettra_write_buffer_wait_seconds").record(waited.as_secs_f64());
        if waited >= LONG_BUFFER_WAIT {
            tracing::warn!(?waited, "writes waited for a checkpoint because the disk is slower than the load");
        }
        Ok(())
    }

    /// Whether the buffer is nearly full, so that a checkpoint should start.
    pub fn is_filling(&self) -> bool {
        self.buffer.read().fresh.memory_bytes() >= self.most / 4 * 3
    }

    /// Whether writes are piling up behind a running checkpoint. Bulk writers should then wait, so that others need not.
    pub fn is_crowded(&self) -> bool {
        let buffer = self.buffer.read();
        buffer.frozen.is_some() && buffer.fresh.memory_bytes() >= self.most / 16
    }

    /// Whether a read or write may stall now, and so must run on a blocking thread.
    pub fn is_busy(&self) -> bool {
        self.engine.is_busy()
            || !self.backlog().delay_per_mib.is_zero()
            || self.buffer.read().fresh.memory_bytes() >= self.most
            || self.is_overfull()
    }

    /// Bytes that have to be free on the disk to write the buffer and to compact it with the earlier writes.
    pub fn bytes_to_merge(&self) -> u64 {
        let buffered = {
            let buffer = self.buffer.read();
            buffer.fresh.size() + buffer.frozen.as_ref().map_or(0, |frozen| frozen.size())
        };
        self.engine.bytes_to_merge() + 2 * buffered as u64
    }

    /// How far compaction is behind.
    pub fn backlog(&self) -> Backlog {
        self.engine.backlog()
    }

    /// See [`Engine::garbage`].
    pub fn garbage(&self) -> Option<Garbage> {
        self.engine.garbage()
    }

    /// Deletes the files whose keys all start with one of the prefixes. Blocks.
    ///
    /// The other files may still have keys with these prefixes, and older versions of them may reappear. So nothing may
    /// depend on those keys any more, and the caller must then delete the remaining ones.
    pub fn drop_prefixes(&self, prefixes: &[Vec<u8>]) -> Result<()> {
        if !self.engine.has_files_under(prefixes) || !self.can_write() {
            return Ok(());
        }

        // After a crash, the log must not be replayed from before the drop.
        if !self.probe.has(TreeBug::DropFilesBeforeCheckpoint) {
            self.durable_point()?;
        }
        self.record_failure(self.engine.drop_files_under(prefixes))
    }

    /// Notes that a batch which was just applied deleted `bytes` of keys and values.
    pub fn note_deleted(&self, bytes: usize) {
        self.deleted_in_buffer.fetch_add(bytes as u64, Ordering::Relaxed);
    }

    /// Does one bounded step of returning the space of deleted data to the file system, starting with a checkpoint if the deletes
    /// are still in the buffer. Returns whether there may be more to do. Blocks.
    pub fn release_space(&self, urgency: Urgency) -> Result<bool> {
        self.check_healthy()?;
        if urgency == Urgency::Quiet {
            return self.release_when_quiet();
        }
        self.record_failure(self.engine.drop_tombstones(false))?;
        let threshold = if urgency == Urgency::DiskLow { WORTH_RELEASING_IF_LOW } else { WORTH_RELEASING };
        if self.deleted_in_buffer.load(Ordering::Relaxed) >= threshold && self.can_write() {
            self.durable_point()?;
        }
        let deleted = self.deleted_in_engine.load(Ordering::Relaxed);
        // Overwritten data is garbage too and is not counted, so a low disk is always worth a search.
        if urgency == Urgency::Idle && deleted < threshold {
            return self.release_uncounted();
        }
        let has_more = self.record_failure(self.engine.release_space(urgency))?;
        if !has_more {
            // A concurrent checkpoint may have added more.
            self.deleted_in_engine
                .try_update(Ordering::Relaxed, Ordering::Relaxed, |now| now.checked_sub(deleted))
                .ok();
        }
        Ok(has_more)
    }

    /// One step for an engine that estimates its garbage, and so finds work that the counts here miss.
    fn release_uncounted(&self) -> Result<bool> {
        Ok(self.garbage().is_some() && self.record_failure(self.engine.release_space(Urgency::Idle))?)
    }

    /// One step of [`Store::release_space`] while writes have paused.
    fn release_when_quiet(&self) -> Result<bool> {
        let needs_checkpoint = {
            let fresh = &self.buffer.read().fresh;
            fresh.size() as u64 + self.deleted_in_buffer.load(Ordering::Relaxed) >= WORTH_RELEASING_IF_QUIET
                || fresh.queried_deletes().nth(MANY_TOMBSTONES).is_some()
        };
        if needs_checkpoint && self.can_write() {
            self.durable_point()?;
        }
        if self.record_failure(self.engine.drop_tombstones(true))? {
            return Ok(true);
        }
        let churn = self.churn.load(Ordering::Relaxed);
        if churn < WORTH_RELEASING_IF_QUIET.max(self.backlog().stored_bytes / WORTH_SEARCHING_DIVISOR) {
            return self.release_uncounted();
        }
        let has_more = self.record_failure(self.engine.release_space(Urgency::Quiet))?;
        if !has_more {
            self.churn.fetch_sub(churn, Ordering::Relaxed);
        }
        Ok(has_more)
    }

    /// See [`Engine::compress_writes`].
    pub fn compress_writes(&self, is_enabled: bool) -> Result<()> {
        self.check_healthy()?;
        self.record_failure(self.engine.compress_writes(is_enabled))
    }

    /// See [`Engine::fit_cache`].
    pub fn fit_cache(&self, data_bytes: u64) -> Result<()> {
        self.check_healthy()?;
        self.record_failure(self.engine.fit_cache(data_bytes))
    }

    /// The size of all batches that were applied since the store was opened.
    pub fn applied_bytes(&self) -> u64 {
        self.buffer.read().applied_bytes
    }

    /// See [`Engine::erase_deleted`]. It covers the deletes up to the last checkpoint. Blocks.
    pub fn erase_deleted(&self, from: &[u8], to: &[u8]) -> Result<Option<Vec<u8>>> {
        self.check_healthy()?;
        self.record_failure(self.engine.erase_deleted(from, to))
    }

    /// See [`Engine::keeps_deleted_bytes`].
    pub fn keeps_deleted_bytes(&self) -> bool {
        self.engine.keeps_deleted_bytes()
    }

    /// See [`Engine::next_file_number`].
    pub fn next_file_number(&self) -> u64 {
        self.engine.next_file_number()
    }

    /// See [`Engine::has_replaced_files`]. Blocks.
    pub fn has_replaced_files(&self, number: u64) -> Result<bool> {
        self.check_healthy()?;
        self.record_failure(self.engine.has_replaced_files(number))
    }

    /// Whether enough file descriptors are available for a checkpoint.
    pub fn can_write(&self) -> bool {
        self.engine.can_write()
    }

    /// Runs a checkpoint: returns once all batches applied before the call are on disk. Reads and writes continue meanwhile.
    pub fn durable_point(&self) -> Result<()> {
        // Checkpoints run one at a time, so the engine receives the batches in the order in which they were frozen.
        let _one = self.point.lock();
        self.check_healthy()?;
        let deleted = self.deleted_in_buffer.swap(0, Ordering::Relaxed);
        // `apply` holds the same lock while it appends, so a checkpoint never contains a part of a batch.
        let frozen = {
            let mut buffer = self.buffer.write();
            debug_assert!(buffer.frozen.is_none(), "no checkpoint follows one that has failed");
            let fresh = Arc::new(std::mem::take(&mut buffer.fresh));
            buffer.frozen = Some(Arc::clone(&fresh));
            fresh
        };
        if !frozen.is_empty() {
            let began = Instant::now();
            // A panic must fail the store, or a later checkpoint would skip the frozen writes.
            let dies = DropGuard::new(|| {
                let died = || StorageError::new(self.engine.path(), "a write panicked, which is a bug in this program");
                self.failure.get_or_init(died);
            });
            // The hook runs after the freeze, so the log that it waits for includes every entry in this batch.
            let before = self.before.get().map_or(Ok(()), |before| before());
            self.record_failure(before.map_err(|e| StorageError::io(self.engine.path(), &e)))?;
            self.record_failure(self.engine.write(&frozen))?;
            dies.done();
            metrics::histogram!("jettra_store_write_seconds").record(began.elapsed().as_secs_f64());
            metrics::counter!("jettra_store_written_bytes_total").increment(frozen.size() as u64);
        }
        self.deleted_in_engine.fetch_add(deleted, Ordering::Relaxed);
        self.churn.fetch_add(deleted + frozen.size() as u64, Ordering::Relaxed);
        // Until here, the frozen map has hidden the engine's partial write from readers.
        let mut buffer = self.buffer.write();
        debug_assert!(buffer.frozen.as_ref().is_some_and(|batch| Arc::ptr_eq(batch, &frozen)));
        buffer.frozen = None;
        buffer.points += u64::from(!frozen.is_empty());
        Ok(())
    }

    /// See [`Engine::max_cache_bytes`].
    pub(super) fn max_cache_bytes(&self) -> Option<u64> {
        self.engine.max_cache_bytes()
    }

    /// See [`Engine::split_keys`]. Blocks.
    pub(super) fn split_keys(
        &self,
        from: Bound<&[u8]>,
        to: Bound<&[u8]>,
        order: Order,
        part_bytes: usize,
    ) -> Result<Vec<Vec<u8>>> {
        self.check_healthy()?;
        self.record_failure(self.engine.split_keys(from, to, order, part_bytes))
    }

    /// See [`Engine::check_files`]. Blocks.
    pub fn check_files(&self, position: &[u8], max_bytes: usize) -> Result<FileCheck> {
        self.check_healthy()?;
        self.record_failure(self.engine.check_files(position, max_bytes))
    }

    /// An ascending scan between the bounds.
    pub fn scan(&self, from: Bound<Vec<u8>>, to: Bound<Vec<u8>>) -> Scan<&Store> {
        Scan::new(self, from, to, Order::Ascending)
    }

    /// An ascending scan of the keys that start with `prefix`.
    pub fn scan_prefix(&self, prefix: &[u8]) -> Scan<&Store> {
        let to = keys::after_prefix(prefix).map_or(Bound::Unbounded, Bound::Excluded);
        self.scan(Bound::Included(prefix.to_vec()), to)
    }

    /// A descending scan between the bounds.
    #[cfg(test)]
    pub fn scan_rev(&self, from: Bound<Vec<u8>>, to: Bound<Vec<u8>>) -> Scan<&Store> {
        Scan::new(self, from, to, Order::Descending)
    }

    /// The first failure of the engine, after which every call fails.
    pub fn failure(&self) -> Option<&StorageError> {
        self.failure.get()
    }

    fn check_healthy(&self) -> Result<()> {
        self.failure.get().map_or(Ok(()), |failure| Err(failure.clone()))
    }

    /// Records the first failure, and returns it in place of any later one.
    fn record_failure<T>(&self, done: Result<T>) -> Result<T> {
        done.map_err(|failure| self.failure.get_or_init(|| failure).clone())
    }
}
