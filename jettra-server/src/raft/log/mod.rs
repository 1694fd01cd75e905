//! The Raft log, on top of a write-ahead log ([`wal`], [`files`]). openraft's traits for it are in `raft/log_storage.rs`.
//!
//! This module adds a cache of the newest entries for replication and apply; the durable position, which checkpoints wait
//! for; and the watermark ([`mark`]), which distinguishes a torn write from corruption.

mod check;
mod chunks;
mod close;
mod codec;
mod entry;
mod files;
mod fsyncs;
mod group;
mod injected;
pub(super) mod json;
mod library;
mod mark;
mod progress;
mod queue;
mod read;
mod recent;
mod summary;
mod survey;
mod sync_counts;
mod wal;

use std::io;
use std::ops::RangeInclusive;
use std::path::{Path, PathBuf};
use std::sync::atomic::{AtomicBool, AtomicU64, Ordering};
use std::sync::{Arc, OnceLock};
use std::time::Duration;

use parking_lot::{FairMutex, Mutex};
use tokio::sync::{Notify, oneshot, watch};
use tokio::time::Instant;

use self::chunks::Chunks;
pub use self::close::ClosedChunk;
pub(super) use self::codec::content_bytes;
#[cfg(any(test, feature = "fuzzing"))]
pub(super) use self::codec::{StoredLogId, StoredPayload, StoredVote};
pub use self::entry::{Entry, LogId, Member, Vote};
pub(super) use self::entry::{LEADERSHIP_PREFIX, LeaderId, Proposal, Term, is_leadership};
pub(super) use self::files::FileWalBackend;
pub use self::fsyncs::FsyncTimes;
use self::fsyncs::Fsyncs;
pub(super) use self::group::Done;
use self::group::{FlushWaiters, Waiting, Writer};
use self::mark::Mark;
pub use self::mark::is_whole as mark_is_whole;
use self::queue::Queue;
use self::recent::Recent;
use self::summary::Summary;
pub use self::survey::{Position, Survey};
pub(super) use self::survey::{ends_and, entries_from};
use self::sync_counts::SyncCounts;
pub use self::wal::{SyncDriver, SyncWaiters, Wal, WalBackend, WalRecord, WalState};
use super::trace::Trace;
use crate::planted::inject;
use crate::probes::probe;
use crate::sys::blocking::off_runtime;
use crate::sys::environment::{Environment, Tunables};
use crate::sys::fatal::FatalError;

/// The range of sizes at which a chunk is closed. A purge frees only whole chunks. The library keeps the newest chunk in
/// memory, and an open file for every chunk.
pub(super) const CHUNK_BYTES: RangeInclusive<u64> = 8 << 20..=32 << 20;
/// The chunk size aims at this many chunks in a full log.
const RETAINED_CHUNKS: u64 = 32;

/// A node's Raft log. Clones share the same log.
#[derive(Clone)]
pub struct LogStore {
    shared: Arc<Shared>,
}

/// The path of the watermark of the log in `dir`.
pub fn mark_path(dir: &Path) -> PathBuf {
    dir.with_extension("acked")
}

/// The durable end of the log.
#[derive(Debug, Clone, Copy)]
struct Durable {
    last: Option<LogId>,
    /// Counts truncations. A flush that began before one must not advance `last`.
    epoch: u64,
}

struct Shared {
    /// Held during disk I/O. A task that waits for it can stall the whole runtime, so status is read from `summary`.
    /// It is fair, so that an append gets its turn between the pieces of a long read.
    writer: FairMutex<Writer>,
    /// Locked after `writer`.
    summary: Mutex<Summary>,
    queue: Queue,
    recent: Mutex<Recent>,
    /// The last entry known to be on disk. A truncation lowers it.
    durable: watch::Sender<Durable>,
    mark: Mutex<Mark>,
    /// The index after the last durable purge.
    purged: AtomicU64,
    /// Whether a vote, a purge or a truncation is on disk.
    has_synced: AtomicBool,
    fsyncs: Fsyncs,
    syncs: Arc<SyncCounts>,
    chunks: Chunks,
    dir: PathBuf,
    environment: Environment,
    /// See [`Wal::sync_driver`].
    sync_driver: Option<SyncDriver>,
    /// The first write error, which stops Raft.
    fault: OnceLock<FatalError>,
    /// The first read error. openraft decides whether it is fatal.
    unread: OnceLock<FatalError>,
    /// Notified when `fault` is set.
    failed: Notify,
    /// See [`LogStore::trace`].
    trace: OnceLock<Arc<Trace>>,
    /// Makes the completion of the next flush panic.
    #[cfg(test)]
    dies: AtomicBool,
}

impl Shared {
    /// Records the first write error, which stops the node.
    fn note<T>(&self, done: io::Result<T>) -> io::Result<T> {
        if let Err(e) = &done {
            self.fault.get_or_init(|| FatalError::io(format_args!("the raft log in {}", self.dir.display()), e));
            self.failed.notify_one();
        }
        done
    }
}

#[cfg(test)]
impl Shared {
    fn dies_once(&self) {
        assert!(!self.dies.swap(false, std::sync::atomic::Ordering::SeqCst), "a bug");
    }
}

#[cfg(test)]
impl LogStore {
    /// Makes the writer thread panic when it completes its next flush.
    pub fn die(&self) {
        self.shared.dies.store(true, std::sync::atomic::Ordering::SeqCst);
    }
}

impl LogStore {
    /// The most bytes that a log may retain in a process that can open `file_limit` files. Every chunk stays open, and a log may
    /// grow to several times what it retains.
    pub fn max_retained_bytes(file_limit: usize) -> u64 {
        (file_limit as u64 / 32).max(RETAINED_CHUNKS).saturating_mul(*CHUNK_BYTES.end())
    }

    /// Opens the log in `dir`, and creates it if it does not exist. Blocks.
    ///
    /// # Errors
    /// I/O errors, and corruption of acknowledged entries. A corrupt log is not changed.
    pub fn open(dir: &Path) -> io::Result<Self> {
        LogStore::open_retaining(dir, 0)
    }

    /// Like [`LogStore::open`], with a chunk size that suits `retain_bytes`.
    ///
    /// # Errors
    /// As [`LogStore::open`].
    pub fn open_retaining(dir: &Path, retain_bytes: u64) -> io::Result<Self> {
        LogStore::open_in(dir, retain_bytes, &Arc::new(FileWalBackend::default()), &Environment::system())
    }

    /// Like [`LogStore::open_retaining`], on the given machine.
    pub(crate) fn open_in(
        dir: &Path,
        retain_bytes: u64,
        backend: &Arc<impl WalBackend + ?Sized>,
        environment: &Environment,
    ) -> io::Result<Self> {
        // The directory must be durable before the watermark exists: a watermark without a log means that the log is lost.
        let disk = &*environment.disk;
        disk.create_dir_all(dir)?;
        disk.sync_parent(dir)?;
        let mark = Mark::open(&mark_path(dir), disk)?;
        disk.sync_parent(dir)?;

        // A leader may have counted the acknowledged entries toward a majority, so a log without them must not be used.
        let log = backend.open_wal(dir, retain_bytes, mark.get())?;
        let WalState { vote, purged, last, .. } = log.state();
        if last < mark.get() {
            return Err(damaged(&format!("{} ends at {}", dir.display(), show(last)), mark.get()));
        }

        let purged = purged.map_or(0, |id| id.index + 1);
        let has_synced = vote.is_some() || purged > 0;
        let syncs = Arc::new(SyncCounts::default());
        Ok(LogStore {
            shared: Arc::new(Shared {
                summary: Mutex::new(Summary::of(&*log)),
                sync_driver: log.sync_driver(),
                environment: environment.clone(),
                queue: Queue::default(),
                writer: FairMutex::new(Writer::new(log, syncs.clone())),
                syncs,
                recent: Mutex::new(Recent::new(environment.tunables.log_cache_bytes)),
                durable: watch::Sender::new(Durable { last, epoch: 0 }),
                mark: Mutex::new(mark),
                purged: AtomicU64::new(purged),
                has_synced: AtomicBool::new(has_synced),
                fsyncs: Fsyncs::default(),
                chunks: Chunks::default(),
                dir: dir.to_owned(),
                fault: OnceLock::new(),
                unread: OnceLock::new(),
                failed: Notify::new(),
                trace: OnceLock::new(),
                #[cfg(test)]
                dies: Default::default(),
            }),
        })
    }

    /// Opens the trace, before a node applies this log. The node also runs without one, as on a full disk. Blocks.
    pub(crate) fn open_trace(&self) {
        match Trace::open(&self.shared.dir, self.bounds().1, &self.shared.environment.disk) {
            Ok(trace) => drop(self.shared.trace.set(Arc::new(trace))),
            Err(error) => {
                tracing::warn!(%error, "cannot open log.applying, so a log entry that kills this node is not found")
            }
        }
    }

    /// The record of the entry that is being applied.
    pub(crate) fn trace(&self) -> Option<&Arc<Trace>> {
        self.shared.trace.get()
    }

    /// Blocks for up to 30 s, until all entries appended before the call are durable. Any thread may call this.
    ///
    /// # Errors
    /// The log has failed, or the wait times out.
    pub fn wait_durable(&self) -> io::Result<()> {
        const LIMIT: Duration = Duration::from_secs(30);
        const POLL: Duration = Duration::from_millis(1);
        let asked = self.ends().1;

        // Without a writer thread, nothing else writes the log while this thread blocks.
        if let Some(complete_syncs) = &self.shared.sync_driver {
            self.work_on_queue();
            complete_syncs();
        }

        // Counts polls instead of time, so that a suspended process does not time out.
        for _ in 0..LIMIT.as_millis() / POLL.as_millis() {
            // The log may be truncated meanwhile. The two locks are taken separately, because an append holds both.
            let last = asked.min(self.ends().1);
            let durable = self.shared.durable.borrow().last;
            if durable >= last {
                return Ok(());
            }
            if let Some(fault) = self.fault() {
                return Err(io::Error::other(fault.to_string()));
            }
            #[allow(clippy::disallowed_methods, reason = "only a log with a writer thread has syncs left here")]
            std::thread::sleep(POLL);
        }
        Err(io::Error::new(io::ErrorKind::TimedOut, "the raft log was not on disk within 30 s"))
    }

    /// The first write error, if any.
    pub fn fault(&self) -> Option<FatalError> {
        self.shared.fault.get().cloned()
    }

    /// The first read error, if any.
    pub fn unread(&self) -> Option<FatalError> {
        self.shared.unread.get().cloned()
    }

    /// Waits for a write error. It wakes only one waiter.
    pub async fn failed(&self) {
        self.shared.failed.notified().await;
    }

    /// Records how far the log is on disk in the mark, and starts a flush of the last commit record if no append has taken it
    /// along. Blocks; called each second.
    pub fn write_mark(&self) -> io::Result<()> {
        if !self.shared.chunks.are_awaited() {
            let flushed = self.shared.writer.lock().flush_commit(&Arc::downgrade(&self.shared));
            self.shared.note(flushed)?;
        }
        let mut mark = self.shared.mark.lock();
        // Read under the lock, which excludes a concurrent truncation.
        let durable = self.shared.durable.borrow().last;
        if durable > mark.get() { mark.set(durable) } else { Ok(()) }
    }

    /// The fsync latencies of the last minute.
    pub fn fsyncs(&self) -> FsyncTimes {
        self.shared.fsyncs.last_minute()
    }

    /// The time of an fsync that nothing else delays.
    pub fn unloaded_fsync_time(&self) -> Duration {
        self.shared.fsyncs.unloaded_time()
    }

    /// The size of the log on disk, in bytes.
    pub fn disk_bytes(&self) -> u64 {
        self.shared.summary.lock().disk_bytes
    }

    /// A counter of the log's growth, which a purge does not lower.
    pub(crate) fn written_bytes(&self) -> u64 {
        self.shared.summary.lock().written_bytes
    }

    /// The size at which a chunk is closed.
    pub(super) fn chunk_bytes(&self) -> u64 {
        self.shared.writer.lock().log.max_chunk_bytes()
    }

    /// The index of the first entry, and the index after the last.
    pub fn bounds(&self) -> (u64, u64) {
        let (purged, last) = self.ends();
        let next = |id: Option<LogId>| id.map_or(0, |id| id.index + 1);
        (next(purged), next(last))
    }

    /// The index after the last durable purge.
    pub fn first_on_disk(&self) -> u64 {
        self.shared.purged.load(Ordering::Relaxed)
    }

    /// Whether the log has never held an entry or a vote.
    pub fn is_pristine(&self) -> bool {
        let summary = self.shared.summary.lock();
        summary.last.is_none() && summary.vote.is_none()
    }

    /// Whether the log holds something that survives a power cut.
    pub fn has_durable_record(&self) -> bool {
        self.shared.has_synced.load(Ordering::Acquire) || self.shared.durable.borrow().last.is_some()
    }

    /// The vote last saved.
    pub(super) fn vote(&self) -> Option<Vote> {
        self.shared.summary.lock().vote
    }

    /// The ids of the last purged entry and the last entry. They are equal if all entries are purged.
    pub(super) fn ends(&self) -> (Option<LogId>, Option<LogId>) {
        let summary = self.shared.summary.lock();
        (summary.purged, summary.last)
    }

    /// The last entry known to be committed.
    pub(super) fn committed(&self) -> Option<LogId> {
        self.shared.summary.lock().committed
    }

    /// Saves a vote, and returns once it is durable. A vote that a crash erased could be granted twice in one term.
    ///
    /// # Errors
    /// I/O errors, which are fatal for the log.
    pub(super) async fn save_vote(&self, vote: Vote) -> io::Result<()> {
        inject!(ForgetAVote => return self.keep_vote_in_memory(vote));
        self.write_synced(WalRecord::Vote(vote)).await
    }

    /// Notes that entries are committed. It is on disk with the next append or [`LogStore::write_mark`].
    ///
    /// # Errors
    /// I/O errors, which are fatal for the log.
    pub(super) fn save_committed(&self, committed: LogId) -> io::Result<()> {
        let writer = &mut *self.shared.writer.lock();
        let known = writer.log.state();

        // After a snapshot is installed, the commit index can be ahead of the log. The snapshot records it then.
        let is_news = known.committed < Some(committed) && Some(committed) <= known.last;
        if !is_news || self.shared.chunks.are_awaited() {
            return Ok(());
        }

        writer.has_unflushed_commit = true;
        self.shared.note(self.shared.chunks.write(&mut *writer.log, WalRecord::Commit(committed)))?;
        self.shared.summary.lock().committed = Some(committed);
        Ok(())
    }

    /// Writes entries until the log must wait for a new chunk, and returns the remaining ones.
    fn write_entries<'a>(&self, mut entries: &'a [Entry]) -> io::Result<&'a [Entry]> {
        let mut writer = self.shared.writer.lock();
        while !self.shared.chunks.are_awaited()
            && let Some((entry, rest)) = entries.split_first()
        {
            self.shared.note(self.shared.chunks.write(&mut *writer.log, WalRecord::Append(entry.clone())))?;
            entries = rest;
        }

        self.shared.summary.lock().update(&*writer.log);
        Ok(entries)
    }

    /// Calls `done` when the written entries, which end with `last`, are durable.
    fn sync_entries(&self, last: LogId, done: Done, asked: Instant) -> io::Result<()> {
        let epoch = self.shared.durable.borrow().epoch;
        let waiting = Waiting { done, last, epoch, asked };
        inject!(AcknowledgeBeforeFlush => return self.acknowledge_at_once(waiting));
        self.shared.note(self.shared.writer.lock().commit(waiting, &Arc::downgrade(&self.shared)))
    }

    /// Durably removes the entries after `last`. The watermark is lowered first.
    ///
    /// # Errors
    /// I/O errors, which are fatal for the log.
    pub(super) async fn truncate_after(&self, last: Option<LogId>) -> io::Result<()> {
        // After a crash, a log that ends before its watermark would count as corrupt.
        let shared = self.shared.clone();
        let marked = self.shared.environment.blocking.spawn_write(move || {
            let mut mark = shared.mark.lock();
            shared.durable.send_modify(|durable| {
                // Flushes in flight refer to the log before the truncation.
                durable.epoch += 1;
                durable.last = durable.last.min(last);
            });
            if mark.get() > last { mark.set(last) } else { Ok(()) }
        });
        self.shared.note(marked.await.map_err(io::Error::other)?)?;

        let (first, end) = self.bounds();
        let next = last.map_or(0, |id| id.index + 1).max(first);
        if next >= end {
            return Ok(());
        }

        self.shared.recent.lock().cut(next);
        tracing::info!(dir = %self.shared.dir.display(), next, "truncating log entries that conflict with the leader's");
        self.write_synced(WalRecord::Truncate(next)).await?;

        // The sync has also covered all remaining entries.
        self.shared.durable.send_modify(|durable| durable.last = durable.last.max(last));
        debug_assert!(
            self.shared.durable.borrow().last.is_none_or(|durable| durable.index < next),
            "a removed entry counts as durable, so the watermark could pass the end of the log"
        );
        Ok(())
    }

    /// Durably removes the entries up to and including `upto`.
    ///
    /// # Errors
    /// I/O errors, which are fatal for the log.
    pub(super) async fn purge(&self, upto: LogId) -> io::Result<()> {
        let log = self.clone();
        let purged = self.shared.environment.blocking.spawn_write(move || log.purge_blocking(upto));
        purged.await.map_err(io::Error::other)?
    }

    fn purge_blocking(&self, upto: LogId) -> io::Result<()> {
        self.shared.recent.lock().forget(upto.index);
        self.wait_for_chunk()?;
        // The writer thread exits if it cannot open the directory from which it removes chunks.
        self.shared.note(self.shared.environment.host.wait_for_files(1))?;

        let (sender, synced) = std::sync::mpsc::channel();
        self.start_synced_write(WalRecord::Purge(upto), Box::new(move |result| drop(sender.send(result))))?;
        if let Some(complete_syncs) = &self.shared.sync_driver {
            complete_syncs();
        }
        self.finish_synced_write(synced.recv().ok())?;
        self.shared.purged.fetch_max(upto.index + 1, Ordering::Relaxed);

        // A snapshot counts as its entries. This must follow the sync, because the watermark follows `durable`.
        self.shared.durable.send_if_modified(|durable| {
            let raised = durable.last < Some(upto);
            durable.last = durable.last.max(Some(upto));
            raised
        });
        Ok(())
    }

    /// See [`Chunks::wait`].
    fn wait_for_chunk(&self) -> io::Result<()> {
        self.shared.note(self.shared.chunks.wait(&self.shared.dir, &self.shared.environment))
    }

    /// Writes a record, and returns when it is on disk.
    async fn write_synced(&self, record: WalRecord) -> io::Result<()> {
        if self.shared.chunks.are_awaited() {
            let log = self.clone();
            let waited = self.shared.environment.blocking.spawn_write(move || log.wait_for_chunk());
            waited.await.map_err(io::Error::other)??;
        }

        let (sender, synced) = oneshot::channel();
        // A read from a hung disk may hold the log.
        off_runtime(|| self.start_synced_write(record, Box::new(|result| drop(sender.send(result)))))?;
        self.finish_synced_write(synced.await.ok())
    }

    fn start_synced_write(&self, record: WalRecord, done: Done) -> io::Result<()> {
        let is_truncation = matches!(record, WalRecord::Truncate(_));
        let mut writer = self.shared.writer.lock();
        self.shared.note(self.shared.chunks.write(&mut *writer.log, record))?;

        let mut summary = self.shared.summary.lock();
        if is_truncation {
            // The queue was drained, so no queued entry follows.
            summary.last = writer.log.state().last;
        }
        summary.update(&*writer.log);
        drop(summary);

        self.shared.note(writer.flush(FlushWaiters::Wake(done)))
    }

    /// `result` is `None` if the sync was dropped.
    fn finish_synced_write(&self, result: Option<io::Result<()>>) -> io::Result<()> {
        self.shared.note(result.unwrap_or_else(|| Err(io::Error::other("the log's writer has stopped"))))?;
        self.shared.has_synced.store(true, Ordering::Release);
        Ok(())
    }

    pub(super) fn tunables(&self) -> &Tunables {
        &self.shared.environment.tunables
    }

    /// The log id of the entry at `index`; `None` if the log does not contain that index.
    pub(super) async fn id_at(&self, index: u64) -> io::Result<Option<LogId>> {
        let (first, next) = self.bounds();
        if index < first || index >= next {
            return Ok(None);
        }
        Ok(self.read(index, index + 1, usize::MAX).await?.first().map(|entry| entry.log_id))
    }

    /// Reads the entries from `start` up to but excluding `end`. It stops at about `max_bytes`, but not before the
    /// first entry.
    pub(super) async fn read(&self, start: u64, end: u64, max_bytes: usize) -> io::Result<Vec<Entry>> {
        if let Some(entries) = self.shared.recent.lock().read(start, end, max_bytes) {
            return Ok(entries);
        }

        // Queued writes must reach the log before its files are read.
        self.drain().await?;
        probe!(LogCacheMissed);
        let log = self.clone();
        let read = self.shared.environment.blocking.spawn(move || {
            log.shared.queue.readers.fetch_add(1, Ordering::Relaxed);
            let read = log.read_blocking(start, end, max_bytes);
            log.shared.queue.readers.fetch_sub(1, Ordering::Relaxed);
            read
        });
        let read = read.await.map_err(io::Error::other)?;
        if let Err(e) = &read {
            let what = format_args!("the raft log in {} cannot be read", self.shared.dir.display());
            self.shared.unread.get_or_init(|| FatalError::io(what, e));
        }
        read
    }
}

fn show(id: Option<LogId>) -> String {
    id.map_or_else(|| "nothing".to_owned(), |id| format!("index {}", id.index))
}

fn damaged(found: &str, acked: Option<LogId>) -> io::Error {
    let promised = acked.map_or_else(String::new, |id| format!("; entries up to index {} were acknowledged", id.index));
    let what = format!("the raft log is damaged: {found}{promised}; nothing was changed");
    io::Error::new(io::ErrorKind::InvalidData, what)
}
