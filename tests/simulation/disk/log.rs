//! The write-ahead log. A task of the node takes the place of the writer thread.

use std::collections::VecDeque;
use std::io;
use std::ops::Range;
use std::path::{Path, PathBuf};
use std::sync::{Arc, OnceLock};

use jettra_server::environment::{
    Disk as _, Entry, LogId, SyncDriver, SyncWaiters, Wal, WalBackend, WalRecord, WalState,
};
use openraft::EntryPayload;
use parking_lot::Mutex;
use raft_log::ChunkId;
use raft_log::chunked_wal::Config;
use tokio::sync::Notify;

use super::device::Handle;
use super::records::{LogContent, LogFile};
use super::volume::{Inode, Node, Volume};

/// Writes near the end of a chunk take the node's queue. Small chunks make that frequent.
const CHUNK_BYTES: [u64; 3] = [16 << 10, 64 << 10, 8 << 20];

impl WalBackend for Handle {
    fn open_wal(&self, dir: &Path, _retain_bytes: u64, _acknowledged: Option<LogId>) -> io::Result<Box<dyn Wal>> {
        // A node that restarts closes a chunk again.
        for name in self.list(dir)?.iter().filter(|name| Config::parse_chunk_file_name(name).is_ok()) {
            self.remove_file(&dir.join(name))?;
        }

        let inode = self.open(&dir.join("records"), Node::Log(LogFile::default()))?;
        let mut volume = self.update()?;
        volume.sync(dir)?;
        let file = log_file(&mut volume, inode);
        let end = file.end();
        sync_file(self, file, end);
        if let Some(vote) = file.durable.state.vote {
            self.record("vote-recovered", vote);
        }

        let writer = Arc::new(Writer {
            handle: self.clone(),
            inode,
            requests: Mutex::default(),
            requested: Notify::new(),
            failure: OnceLock::new(),
        });
        tokio::spawn(writer.clone().run());

        let max_chunk_bytes = *self.rng().pick(&CHUNK_BYTES);
        let content = file.durable.clone();
        let dir = dir.to_owned();
        Ok(Box::new(OpenLog { content, writer, max_chunk_bytes, open_chunk_bytes: 0, dir, closed: Vec::new() }))
    }
}

fn log_file(volume: &mut Volume, inode: Inode) -> &mut LogFile {
    let Node::Log(file) = volume.node(inode) else { panic!("inode {inode} is not a log") };
    file
}

struct OpenLog {
    /// Includes the unsynced records.
    content: LogContent,
    writer: Arc<Writer>,
    max_chunk_bytes: u64,
    open_chunk_bytes: u64,
    dir: PathBuf,
    /// The last entry of each chunk that a cleanup has closed. An empty file stands for the chunk until that is purged.
    closed: Vec<Option<LogId>>,
}

impl OpenLog {
    fn chunk_path(&self, position: usize) -> PathBuf {
        self.dir.join(Config::chunk_file_name(ChunkId(position as u64)))
    }

    fn remove_purged_chunks(&self) -> io::Result<()> {
        let purged = self.closed.iter().take_while(|last| **last <= self.content.state.purged).count();
        let mut paths =
            (0..purged).map(|position| self.chunk_path(position)).filter(|path| self.writer.handle.exists(path));
        paths.try_for_each(|path| self.writer.handle.remove_file(&path))
    }

    fn check_append(&self, previous: Option<LogId>, entry: &Entry) {
        let Some(member) = self.writer.handle.member() else { return };
        let term_before = member.ledger.newest_term();
        self.writer.handle.check(|| member.ledger.check_append(&member.name, previous, entry));

        if member.ledger.newest_term() > term_before {
            self.writer.handle.record("term-begun", entry.log_id);
        }
    }

    fn check_commit(&self, indexes: Range<u64>) {
        let Some(member) = self.writer.handle.member() else { return };
        let term_before = member.ledger.committed_term();
        let entries = self.content.entries.range(indexes.start..indexes.end.max(indexes.start)).map(|(_, entry)| entry);
        self.writer.handle.check(|| member.ledger.check_commit(&member.name, entries));

        if member.ledger.committed_term() > term_before {
            self.writer.handle.record("term-committed", indexes.end - 1);
        }
    }
}

/// Makes the first `end` records of `file` durable.
fn sync_file(handle: &Handle, file: &mut LogFile, end: usize) {
    file.sync(end);

    // A rolled-back node may catch up, and then counts for a majority.
    let hardware = handle.hardware();
    if let Some(last) = file.durable.state.last {
        hardware.ledger.note_sync(&hardware.name, last);
    }
    if let Some(vote) = file.durable.state.vote {
        hardware.ledger.note_vote(&hardware.name, vote.leader_id().term);
    }
}

impl Wal for OpenLog {
    fn write(&mut self, record: WalRecord) -> io::Result<()> {
        let handle = &self.writer.handle;
        let mut volume = handle.cached()?;
        let before = self.content.state;
        self.content.apply(record.clone())?;
        self.open_chunk_bytes = (self.open_chunk_bytes + record.bytes() as u64) % self.max_chunk_bytes;

        match &record {
            WalRecord::Vote(vote) => handle.record("vote", vote),
            WalRecord::Truncate(index) => handle.record("truncate", format_args!("from {index}")),
            WalRecord::Purge(id) => handle.record("purge", format_args!("up to {id}")),
            WalRecord::Append(entry) => {
                if let EntryPayload::Membership(membership) = &entry.payload {
                    let is_joint = membership.get_joint_config().len() > 1;
                    handle.record(if is_joint { "joint-configuration" } else { "configuration" }, entry.log_id);
                }
                self.check_append(before.last, entry);
            }
            WalRecord::Commit(id) => self.check_commit(before.committed.map_or(0, |id| id.index + 1)..id.index + 1),
        }
        log_file(&mut volume, self.writer.inode).push(record);
        Ok(())
    }

    fn sync(&mut self, waiters: Box<dyn SyncWaiters>) -> io::Result<()> {
        self.remove_purged_chunks()?;
        let end = log_file(&mut *self.writer.handle.cached()?, self.writer.inode).end();
        self.writer.requests.lock().push_back(SyncRequest { end, waiters });
        self.writer.requested.notify_one();
        Ok(())
    }

    fn read(&self, indexes: Range<u64>) -> Box<dyn Iterator<Item = io::Result<Entry>> + '_> {
        Box::new(self.content.entries.range(indexes).map(|(_, entry)| Ok(entry.clone())))
    }

    fn state(&self) -> WalState {
        self.content.state
    }

    fn disk_bytes(&self) -> u64 {
        self.content.bytes
    }

    fn max_chunk_bytes(&self) -> u64 {
        self.max_chunk_bytes
    }

    fn open_chunk_bytes(&self) -> u64 {
        self.open_chunk_bytes
    }

    fn open_chunk_start(&self) -> Option<u64> {
        Some(self.closed.len() as u64)
    }

    fn fill_chunk(&mut self, _max_bytes: u64) -> io::Result<()> {
        self.writer.handle.open(&self.chunk_path(self.closed.len()), Node::File(Vec::new()))?;
        self.closed.push(self.content.state.last);
        self.open_chunk_bytes = 0;
        Ok(())
    }

    fn sync_driver(&self) -> Option<SyncDriver> {
        let writer = self.writer.clone();
        Some(Box::new(move || while writer.complete_next() {}))
    }
}

struct SyncRequest {
    /// A sync covers only the records that precede its request.
    end: usize,
    waiters: Box<dyn SyncWaiters>,
}

/// Completes the syncs of one log in order.
struct Writer {
    handle: Handle,
    inode: Inode,
    requests: Mutex<VecDeque<SyncRequest>>,
    requested: Notify,
    /// The first error. The real writer thread ends with it, so no later sync succeeds.
    failure: OnceLock<io::Error>,
}

impl Writer {
    async fn run(self: Arc<Self>) {
        loop {
            self.requested.notified().await;
            while !self.requests.lock().is_empty() {
                self.handle.wait_for_sync().await;
                self.complete_next();
            }
        }
    }

    /// Returns whether there was a request.
    fn complete_next(&self) -> bool {
        let Some(request) = self.requests.lock().pop_front() else { return false };
        let result = self.sync(request.end).map_err(|error| io::Error::new(error.kind(), error.to_string()));
        request.waiters.complete(result);
        true
    }

    fn sync(&self, end: usize) -> Result<(), &io::Error> {
        if let Some(failure) = self.failure.get() {
            return Err(failure);
        }

        let mut volume = self.handle.allocate().map_err(|error| self.failure.get_or_init(|| error))?;
        sync_file(&self.handle, log_file(&mut volume, self.inode), end);
        Ok(())
    }
}
