//! The write-ahead log in files, through the `raft-log` crate: append-only chunks, a CRC per record and a writer thread.

#![allow(clippy::disallowed_methods, reason = "the log's files are not simulated")]

use std::fs::File;
use std::io;
use std::ops::Range;
use std::os::unix::fs::FileExt as _;
use std::path::{Path, PathBuf};
use std::sync::Arc;
use std::time::Duration;

use raft_log::api::raft_log_writer::RaftLogWriter;
use raft_log::codeq::Span as _;
use raft_log::{ChunkId, RaftLog};

use super::codec::{StoredLogId, StoredPayload, StoredVote};
use super::entry::{Entry, LogId};
use super::library::{Flushed, LogTypes};
use super::survey::Survey;
use super::wal::{SyncWaiters, Wal, WalBackend, WalRecord, WalState};
use super::{CHUNK_BYTES, RETAINED_CHUNKS, check, damaged, show};
use crate::sys::environment::DirectoryLease;
use crate::sys::fd_limit;

/// Files that are synced concurrently when the log is opened.
const CONCURRENT_SYNCS: usize = 16;

/// Opens logs on the operating system's file system.
#[derive(Default)]
pub struct FileWalBackend {
    /// Each log holds a clone until it is closed.
    pub lease: Option<DirectoryLease>,
}

impl WalBackend for FileWalBackend {
    fn open_wal(&self, dir: &Path, retain_bytes: u64, acknowledged: Option<LogId>) -> io::Result<Box<dyn Wal>> {
        // A corrupt log must stay unchanged, so it is checked before this code or the library removes a chunk.
        let chunks = check::chunks(dir)?;
        let purged = check::left_by_purge(&chunks)?;
        if !(purged.is_empty() && check::last_begins_whole(&chunks)?)
            && let Some(found) = check::walk(dir, |_, _| {})?.damage()
        {
            return Err(damaged(&found, acknowledged));
        }
        purged.iter().try_for_each(|chunk| std::fs::remove_file(&chunk.path))?;

        let log = match open_unlocked(config(dir, retain_bytes, false)) {
            Ok(log) => log,
            Err(e) if matches!(e.kind(), io::ErrorKind::WouldBlock | io::ErrorKind::AddrInUse) => return Err(e),
            Err(e) => {
                truncate_torn_tail(dir, &e, acknowledged)?;
                let reopened = RaftLog::open(config(dir, retain_bytes, true));
                reopened.map_err(|e| damaged(&format!("{}: {e}", dir.display()), acknowledged))?
            }
        };

        // The records of a killed process may still be in the page cache only.
        if let Some(newest) = check::chunks(dir)?.pop() {
            rewrite_in_place(&newest.path)?;
        }
        sync_files(dir)?;
        Ok(Box::new(FileWal { log, _lease: self.lease.clone() }))
    }
}

struct FileWal {
    log: RaftLog<LogTypes>,
    /// Dropped after the log has joined its writer thread.
    _lease: Option<DirectoryLease>,
}

impl FileWal {
    /// Cleans up after a write that could not open the next chunk.
    fn after_write<T>(&self, written: io::Result<T>) -> io::Result<T> {
        if written.as_ref().is_err_and(|e| fd_limit::shortage(e).is_some()) {
            remove_empty(&self.log)?;
        }
        written
    }
}

impl Wal for FileWal {
    fn write(&mut self, record: WalRecord) -> io::Result<()> {
        let written = match record {
            WalRecord::Vote(vote) => self.log.save_vote(StoredVote(vote)),
            WalRecord::Append(entry) => self.log.append([(StoredLogId(entry.log_id), StoredPayload(entry.payload))]),
            WalRecord::Commit(id) => self.log.commit(StoredLogId(id)),
            WalRecord::Truncate(index) => self.log.truncate(index),
            WalRecord::Purge(id) => self.log.purge(StoredLogId(id)),
        };
        self.after_write(written).map(drop)
    }

    fn sync(&mut self, waiters: Box<dyn SyncWaiters>) -> io::Result<()> {
        self.log.flush(true, Some(Flushed(Some(waiters))))
    }

    fn read(&self, indexes: Range<u64>) -> Box<dyn Iterator<Item = io::Result<Entry>> + '_> {
        let records = self.log.read(indexes.start, indexes.end);
        Box::new(records.map(|record| record.map(|(id, payload)| Entry { log_id: id.0, payload: payload.0 })))
    }

    fn state(&self) -> WalState {
        let state = self.log.log_state();
        WalState {
            vote: state.vote().map(|vote| vote.0),
            purged: state.purged().map(|id| id.0),
            committed: state.committed().map(|id| id.0),
            last: state.last().max(state.purged()).map(|id| id.0),
        }
    }

    fn disk_bytes(&self) -> u64 {
        self.log.on_disk_size()
    }

    fn max_chunk_bytes(&self) -> u64 {
        self.log.config().wal.chunk_max_size() as u64
    }

    fn open_chunk_bytes(&self) -> u64 {
        self.log.stat().open_chunk.size
    }

    fn open_chunk_path(&self) -> Option<PathBuf> {
        Some(self.log.config().wal.chunk_path(self.log.stat().open_chunk.chunk_id).into())
    }

    fn open_chunk_start(&self) -> Option<u64> {
        Some(self.log.stat().open_chunk.global_start)
    }

    fn fill_chunk(&mut self, max_bytes: u64) -> io::Result<()> {
        let open = self.log.stat().open_chunk;
        let end = (open.global_end + max_bytes).min(open.global_start + self.max_chunk_bytes());
        loop {
            // This log has no user data, so the record repeats the present state.
            let written = self.log.save_user_data(None);
            if self.after_write(written)?.end().0 >= end {
                return Ok(());
            }
        }
    }

    fn why_stopped(&self) -> Option<io::Error> {
        let why = self.log.wait_worker_idle().err()?;
        Some(io::Error::other(format!("the log's writer has stopped: {why}")))
    }
}

/// Removes the tail that the library has rejected with `error`, provided that it was never acknowledged.
fn truncate_torn_tail(dir: &Path, error: &io::Error, acknowledged: Option<LogId>) -> io::Result<()> {
    let survey = Survey::of(dir, false)?;
    if let Some(found) = survey.end.damage() {
        return Err(damaged(&found, acknowledged));
    }
    if survey.last() < acknowledged {
        let found = format!("{}: {error}, and it can be read up to {}", dir.display(), show(survey.last()));
        return Err(damaged(&found, acknowledged));
    }

    tracing::warn!(
        dir = %dir.display(),
        %error,
        "truncating the log's last record, which is incomplete and was never acknowledged"
    );
    if let check::End::Torn { path, at } = &survey.end {
        let file = File::options().write(true).open(path)?;
        file.set_len(*at)?;
        file.sync_all()?;
    }
    Ok(())
}

/// Makes a file's pages dirty. After a failed fsync they count as clean although the disk lacks them, so a sync would skip
/// them.
fn rewrite_in_place(path: &Path) -> io::Result<()> {
    let file = File::options().read(true).write(true).open(path)?;
    let mut buffer = vec![0; 1 << 20];
    let mut at = 0;
    loop {
        match file.read_at(&mut buffer, at)? {
            0 => return Ok(()),
            read => {
                file.write_all_at(&buffer[..read], at)?;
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
    // A small cache suffices, because `Recent` holds the newest payloads and older ones are read from the files.
    config.log_cache_capacity = Some(1 << 20);
    Arc::new(config)
}

/// Removes the empty chunk that a failed attempt has left after the open one.
fn remove_empty(log: &RaftLog<LogTypes>) -> io::Result<()> {
    let next = ChunkId(log.stat().open_chunk.global_end);
    let path = log.config().wal.chunk_path(next);
    match std::fs::metadata(&path) {
        Ok(found) if found.len() == 0 => std::fs::remove_file(&path),
        Ok(_) => Err(io::Error::other(format!("{path} should be empty and is not"))),
        Err(e) if e.kind() == io::ErrorKind::NotFound => Ok(()),
        Err(e) => Err(e),
    }
}
