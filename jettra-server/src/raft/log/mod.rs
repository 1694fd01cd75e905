//! The Raft log on disk: the crate `raft-log` (append-only chunks, a CRC per record, one writer
//! thread that shares an fsync among all that wait). openraft's traits over it are in `raft/log_storage.rs`.
//!
//! This module adds a cache of the newest entries for replication and apply; the durable position, which checkpoints wait
//! for; and the watermark ([`mark`]), which distinguishes a torn write from corruption.

mod check;
mod chunks;
mod codec;
mod entry;
mod fsyncs;
mod group;
mod mark;
mod queue;
mod read;
mod recent;
mod summary;
mod survey;

use std::fs::File;
use std::io;
use std::ops::RangeInclusive;
use std::os::unix::fs::FileExt as _;
use std::path::{Path, PathBuf};
use std::sync::atomic::{AtomicBool, AtomicU64, Ordering};
use std::sync::{Arc, OnceLock};
use std::time::{Duration, Instant};

use parking_lot::Mutex;
use raft_log::api::raft_log_writer::RaftLogWriter;
use raft_log::{RaftLog, Segment};
use tokio::sync::{Notify, oneshot, watch};

use self::chunks::Chunks;
pub(super) use self::codec::{StoredLogId, StoredPayload, StoredVote};
pub use self::entry::Member;
pub(super) use self::entry::{Entry, LeaderId, LogId, Proposal, Vote};
pub use self::fsyncs::FsyncTimes;
use self::fsyncs::Fsyncs;
pub(super) use self::group::Done;
use self::group::{FlushWaiters, Flushed, Waiting, Writer};
use self::mark::Mark;
pub use self::mark::is_whole as mark_is_whole;
use self::queue::Queue;
use self::recent::Recent;
use self::summary::Summary;
pub use self::survey::{Position, Survey};
pub(super) use self::survey::{ends_and, entries_from};
use crate::planted::{self, Bug};
use crate::sys::fatal::FatalError;
use crate::sys::task;

/// A chunk is closed at a size between these; purging frees whole chunks. The library holds all of the newest one in memory, and an open
/// file for each.
pub(super) const CHUNK_BYTES: RangeInclusive<u64> = 8 << 20..=32 << 20;
/// The chunk size aims at this many chunks in a full log.
const RETAINED_CHUNKS: u64 = 32;
/// Files that are synced concurrently when the log is opened.
const CONCURRENT_SYNCS: usize = 16;

#[derive(Debug, Default, Clone, PartialEq, Eq)]
struct LogTypes;

impl raft_log::Types for LogTypes {
    type LogId = StoredLogId;
    type LogPayload = StoredPayload;
    type Vote = StoredVote;
    type Callback = Flushed;
    type UserData = ();

    fn log_index(log_id: &StoredLogId) -> u64 {
        log_id.0.index
    }

    fn payload_size(payload: &StoredPayload) -> u64 {
        payload.size() as u64
    }
}

/// The log of one node. Clones share it.
#[derive(Clone)]
pub struct LogStore {
    shared: Arc<Shared>,
}

/// The path of the watermark of the log in `dir`.
pub fn mark_path(dir: &Path) -> PathBuf {
    dir.with_extension("acked")
}

/// How far the log is on disk.
#[derive(Debug, Clone, Copy)]
struct Durable {
    last: Option<LogId>,
    /// Counts truncations. A flush that began before one must not advance `last`.
    epoch: u64,
}

struct Shared {
    writer: Mutex<Writer>,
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
    chunks: Chunks,
    dir: PathBuf,
    /// The first error of a write, which ends raft.
    fault: OnceLock<FatalError>,
    /// The first read error. openraft decides whether it is fatal.
    unread: OnceLock<FatalError>,
    /// Notified when `fault` is set.
    failed: Notify,
    /// The next flush that is done panics.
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
    /// The writer dies at the end of its next flush.
    pub fn die(&self) {
        self.shared.dies.store(true, std::sync::atomic::Ordering::SeqCst);
    }
}

/// Makes a file's pages dirty. After a failed fsync they count as clean although the disk lacks them, so a sync would skip
/// them.
fn rewrite_in_place(path: &Path) -> io::Result<()> {
    let file = File::options().read(true).write(true).open(path)?;
    let (mut piece, mut at) = (vec![0; 1 << 20], 0);
    loop {
        match file.read_at(&mut piece, at)? {
            0 => return Ok(()),
            read => {
                file.write_all_at(&piece[..read], at)?;
                at += read as u64;
            }
        }
    }
}

/// Syncs the files in `dir`, then `dir` itself. There are dozens, so on a slow disk they must not wait for each other.
fn sync_files(dir: &Path) -> io::Result<()> {
    let mut paths = Vec::new();
    for file in std::fs::read_dir(dir)? {
        let file = file?;
        if file.file_type()?.is_file() {
            paths.push(file.path());
        }
    }
    for paths in paths.chunks(CONCURRENT_SYNCS) {
        std::thread::scope(|scope| {
            let spawn = |path| std::thread::Builder::new().spawn_scoped(scope, move || File::open(path)?.sync_all());
            let syncs = paths.iter().map(spawn).collect::<io::Result<Vec<_>>>()?;
            syncs.into_iter().try_for_each(|sync| sync.join().map_err(|_| io::Error::other("a sync panicked"))?)
        })?;
    }
    File::open(dir)?.sync_all()
}

impl LogStore {
    /// The most bytes that a log may retain in a process that can open `file_limit` files. Every chunk stays open, and a log may
    /// grow to several times what it retains.
    pub fn max_retained_bytes(file_limit: usize) -> u64 {
        (file_limit as u64 / 32).max(RETAINED_CHUNKS).saturating_mul(*CHUNK_BYTES.end())
    }

    /// Opens the log in `dir`, which is made if absent. Blocks.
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
        let config = |cut_torn_tail| config(dir, retain_bytes, cut_torn_tail);
        std::fs::create_dir_all(dir)?;
        // The directory must be durable before the watermark exists: a watermark without a log means that the log is lost.
        crate::sys::files::keep_name(dir)?;
        let mark = Mark::open(&mark_path(dir))?;
        crate::sys::files::keep_name(dir)?;
        let chunks = check::chunks(dir)?;
        let purged = check::left_by_purge(&chunks)?;
        if !(purged.is_empty() && check::last_begins_whole(&chunks)?)
            && let Some(found) = check::walk(dir, |_, _| {})?.damage()
        {
            return Err(damaged(&found, mark.get()));
        }
        purged.iter().try_for_each(|chunk| std::fs::remove_file(&chunk.path))?;
        let log = match open_unlocked(config(false)) {
            Ok(log) => log,
            Err(e) if matches!(e.kind(), io::ErrorKind::WouldBlock | io::ErrorKind::AddrInUse) => return Err(e),
            Err(e) => {
                // The tail is unreadable. It may be truncated only if it lies after the watermark.
                let survey = Survey::of(dir, false)?;
                if let Some(found) = survey.end.damage() {
                    return Err(damaged(&found, mark.get()));
                }
                if survey.last() < mark.get() {
                    let found = format!("{}: {e}, and it can be read up to {}", dir.display(), show(survey.last()));
                    return Err(damaged(&found, mark.get()));
                }
                tracing::warn!(dir = %dir.display(), error = %e, "truncating the log's last record, which is incomplete and was never acknowledged");
                if let check::End::Torn { path, at } = &survey.end {
                    let file = File::options().write(true).open(path)?;
                    file.set_len(*at)?;
                    file.sync_all()?;
                }
                RaftLog::open(config(true)).map_err(|e| damaged(&format!("{}: {e}", dir.display()), mark.get()))?
            }
        };
        if let Some(newest) = check::chunks(dir)?.pop() {
            rewrite_in_place(&newest.path)?;
        }
        // What this process can read may still be in the page cache only.
        sync_files(dir)?;
        let last = last_of(&log);
        if last < mark.get() {
            return Err(damaged(&format!("{} ends at {}", dir.display(), show(last)), mark.get()));
        }
        let purged = log.log_state().purged().map_or(0, |id| id.0.index + 1);
        let has_synced = log.log_state().vote().is_some() || purged > 0;
        Ok(LogStore {
            shared: Arc::new(Shared {
                summary: Mutex::new(Summary::of(&log)),
                queue: Queue::default(),
                writer: Mutex::new(Writer::new(log)),
                recent: Mutex::new(Recent::default()),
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
                #[cfg(test)]
                dies: Default::default(),
            }),
        })
    }

    /// Waits until all that was appended before the call is on disk, 30 s at most. Blocks, on any thread.
    ///
    /// # Errors
    /// The log has failed, or the wait times out.
    pub fn wait_durable(&self) -> io::Result<()> {
        const LIMIT: Duration = Duration::from_secs(30);
        const POLL: Duration = Duration::from_millis(1);
        let asked = self.ends().1;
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

    /// How long the last minute's fsyncs took.
    pub fn fsyncs(&self) -> FsyncTimes {
        self.shared.fsyncs.last_minute()
    }

    /// Bytes the log takes on disk.
    pub fn disk_bytes(&self) -> u64 {
        self.shared.summary.lock().disk_bytes
    }

    /// The size at which a chunk is closed.
    pub(super) fn chunk_bytes(&self) -> u64 {
        self.shared.writer.lock().log.config().wal.chunk_max_size() as u64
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

    /// Whether the log holds nothing at all, not even a vote.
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
        self.shared.writer.lock().log.log_state().committed().map(|id| id.0)
    }

    /// Saves a vote, and returns when it is on disk.
    ///
    /// # Errors
    /// I/O errors, which end the log.
    pub(super) async fn save_vote(&self, vote: Vote) -> io::Result<()> {
        if planted::has(Bug::ForgetAVote) {
            return Ok(());
        }
        self.synced(|log| log.save_vote(StoredVote(vote))).await
    }

    /// Notes that entries are committed. It is on disk with the next append or [`LogStore::write_mark`].
    ///
    /// # Errors
    /// I/O errors, which end the log.
    pub(super) fn save_committed(&self, committed: LogId) -> io::Result<()> {
        let writer = &mut *self.shared.writer.lock();
        let log = &mut writer.log;
        let known = log.log_state();
        // After a snapshot is installed, the commit index can be ahead of the log. The snapshot records it then.
        let is_ahead = last_of(log) < Some(committed) || known.committed() >= Some(&StoredLogId(committed));
        if is_ahead || self.shared.chunks.are_awaited() {
            return Ok(());
        }
        writer.has_unflushed_commit = true;
        self.shared.note(self.shared.chunks.write(log, |log| log.commit(StoredLogId(committed))))
    }

    /// Appends entries, and calls `done` when they are durable or have failed.
    ///
    /// # Errors
    /// I/O errors, which are fatal.
    pub(super) async fn append(&self, entries: Vec<Entry>, done: Done) -> io::Result<()> {
        let Some(last) = entries.last().map(|e| e.log_id) else {
            done(Ok(()));
            return Ok(());
        };
        let asked = Instant::now();
        self.write_entries(&entries).await?;
        self.shared.recent.lock().push(entries);
        self.sync_entries(last, done, asked)
    }

    async fn write_entries(&self, entries: &[Entry]) -> io::Result<()> {
        let mut left = entries.iter();
        while left.len() > 0 {
            self.shared.note(self.shared.chunks.ready(&self.shared.dir).await)?;
            let mut writer = self.shared.writer.lock();
            self.shared.note(self.append_some(&mut writer.log, &mut left))?;
            self.shared.summary.lock().update(&writer.log);
        }
        Ok(())
    }

    /// Calls `done` when the written entries, which end with `last`, are durable.
    fn sync_entries(&self, last: LogId, done: Done, asked: Instant) -> io::Result<()> {
        let epoch = self.shared.durable.borrow().epoch;
        let waiting = Waiting { done, last, epoch, asked };
        if planted::has(Bug::AcknowledgeBeforeFlush) {
            group::tell(vec![waiting], &self.shared, &Ok(()));
            return Ok(());
        }
        self.shared.note(self.shared.writer.lock().commit(waiting, &Arc::downgrade(&self.shared)))
    }

    /// Appends entries from `left` until it is empty or the log must wait for a new chunk.
    fn append_some(&self, log: &mut RaftLog<LogTypes>, left: &mut std::slice::Iter<'_, Entry>) -> io::Result<()> {
        while !self.shared.chunks.are_awaited()
            && let Some(entry) = left.next()
        {
            let record = (StoredLogId(entry.log_id), StoredPayload(entry.payload.clone()));
            self.shared.chunks.write(log, |log| log.append([record]))?;
        }
        Ok(())
    }

    /// Durably removes the entries after `last`. The watermark is lowered first.
    ///
    /// # Errors
    /// I/O errors, which end the log.
    pub(super) async fn truncate_after(&self, last: Option<LogId>) -> io::Result<()> {
        let shared = self.shared.clone();
        let marked = task::spawn_blocking(move || {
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
        let truncate = |log: &mut RaftLog<LogTypes>| {
            let written = log.truncate(next);
            self.shared.summary.lock().last = last_of(log);
            written
        };
        self.synced(truncate).await?;
        // The sync has also covered all remaining entries.
        self.shared.durable.send_modify(|durable| durable.last = durable.last.max(last));
        Ok(())
    }

    /// Durably removes the entries up to and including `upto`.
    ///
    /// # Errors
    /// I/O errors, which end the log.
    pub(super) async fn purge(&self, upto: LogId) -> io::Result<()> {
        self.shared.recent.lock().forget(upto.index);
        self.shared.note(self.shared.chunks.ready_for_removal(&self.shared.dir).await)?;
        self.synced(|log| log.purge(StoredLogId(upto))).await?;
        self.shared.purged.fetch_max(upto.index + 1, Ordering::Relaxed);
        // A snapshot counts as its entries. This must follow the sync, because the watermark follows `durable`.
        self.shared.durable.send_if_modified(|durable| {
            let raised = durable.last < Some(upto);
            durable.last = durable.last.max(Some(upto));
            raised
        });
        Ok(())
    }

    async fn synced(&self, write: impl FnOnce(&mut RaftLog<LogTypes>) -> io::Result<Segment>) -> io::Result<()> {
        let (tx, rx) = oneshot::channel();
        self.shared.note(self.shared.chunks.ready(&self.shared.dir).await)?;
        let asked = {
            let mut writer = self.shared.writer.lock();
            let written = self.shared.chunks.write(&mut writer.log, write);
            self.shared.summary.lock().update(&writer.log);
            written.and_then(|()| writer.flush(FlushWaiters::Wake(tx)))
        };
        self.shared.note(asked)?;
        let stopped = |_| Err(io::Error::other("the log's writer has stopped"));
        self.shared.note(rx.await.unwrap_or_else(stopped))?;
        self.shared.has_synced.store(true, Ordering::Release);
        Ok(())
    }

    /// The log id of the entry at `index`; `None` where the log has none.
    ///
    /// # Errors
    /// I/O errors.
    pub(super) async fn id_at(&self, index: u64) -> io::Result<Option<LogId>> {
        let (first, next) = self.bounds();
        if index < first || index >= next {
            return Ok(None);
        }
        Ok(self.read(index, index + 1, usize::MAX).await?.first().map(|entry| entry.log_id))
    }

    /// Entries from `start` on, up to `end` (not included), at most about `max_bytes` and at least one.
    ///
    /// # Errors
    /// I/O errors.
    pub(super) async fn read(&self, start: u64, end: u64, max_bytes: usize) -> io::Result<Vec<Entry>> {
        if let Some(entries) = self.shared.recent.lock().read(start, end, max_bytes) {
            return Ok(entries);
        }

        self.drain().await?;
        let log = self.clone();
        let read = task::spawn_blocking(move || {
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

/// Retries while the writer thread of a log that was just closed still holds the directory's lock.
fn open_unlocked(config: Arc<raft_log::Config>) -> io::Result<RaftLog<LogTypes>> {
    for _ in 0..100 {
        match RaftLog::open(config.clone()) {
            Err(e) if e.kind() == io::ErrorKind::WouldBlock => std::thread::sleep(Duration::from_millis(20)),
            opened => return opened,
        }
    }
    RaftLog::open(config)
}

fn config(dir: &Path, retain_bytes: u64, cut_torn_tail: bool) -> Arc<raft_log::Config> {
    let mut config = raft_log::Config::new(dir.display());
    config.wal.chunk_max_size =
        Some((retain_bytes / RETAINED_CHUNKS).clamp(*CHUNK_BYTES.start(), *CHUNK_BYTES.end()) as usize);
    config.wal.read_buffer_size = Some(1 << 20);
    config.wal.truncate_incomplete_record = Some(cut_torn_tail);
    // `group` batches flushes instead.
    config.wal.flush_batch_wait = Some(Duration::ZERO);
    // Raft limits the bytes in flight. The writer thread queues flushes itself, so a limit here could deadlock it.
    config.wal.flush_queue_max_bytes = Some(usize::MAX / 2);
    // Payloads are shared with `Recent`; what is older is read from the file.
    config.log_cache_capacity = Some(1 << 20);
    Arc::new(config)
}

fn last_of(log: &RaftLog<LogTypes>) -> Option<LogId> {
    let state = log.log_state();
    state.last().max(state.purged()).map(|id| id.0)
}

fn show(id: Option<LogId>) -> String {
    id.map_or_else(|| "nothing".to_owned(), |id| format!("index {}", id.index))
}

fn damaged(found: &str, acked: Option<LogId>) -> io::Error {
    let promised = acked.map_or_else(String::new, |id| format!("; entries up to index {} were acknowledged", id.index));
    let what = format!("the raft log is damaged: {found}{promised}; nothing was changed");
    io::Error::new(io::ErrorKind::InvalidData, what)
}
