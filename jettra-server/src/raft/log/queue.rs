//! Keeps Raft's task, which also sends and answers heartbeats, from waiting for the disk.
//!
//! A write normally only fills a buffer. It waits if it fills a chunk, because the library then syncs the directory; if
//! it purges; or if old entries are being read. Such a write, and every write after it, is queued for a thread that may
//! block. Readers see a queued write immediately, and an append is still acknowledged only after its fsync.
//!
//! One task submits all writes that change the log. It calls [`LogStore::drain`] before a vote or a truncation.

use std::collections::VecDeque;
use std::io;
use std::panic::{AssertUnwindSafe, catch_unwind};
use std::sync::atomic::{AtomicUsize, Ordering};

use parking_lot::Mutex;
use tokio::sync::oneshot;
use tokio::time::Instant;

use super::wal::{RECORD_BYTES, entry_bytes};
use super::{Done, Entry, LogId, LogStore, summary};
use crate::sys::blocking::MAX_WORKER_BYTES;

/// An append waits while this many writes are queued. Raft limits the bytes in flight.
const MAX_QUEUED: usize = 16_384;

enum Write {
    Append {
        entries: Vec<Entry>,
        done: Done,
        asked: Instant,
    },
    Commit(LogId),
    Purge(LogId),
    /// A step of closing the chunk at `start`.
    Filler {
        start: u64,
        done: Done,
    },
    /// Dropped when the earlier writes are done.
    Barrier(oneshot::Sender<()>),
}

#[derive(Default)]
pub struct Queue {
    /// Held by the thread that executes the writes, which keeps them in order.
    worker: Mutex<()>,
    /// `None` unless a thread works on the queue or is about to.
    writes: Mutex<Option<VecDeque<Write>>>,
    /// The reads from disk in progress.
    pub readers: AtomicUsize,
}

impl Queue {
    /// The next write. After `None`, the calling thread no longer owns the queue.
    fn pop(&self) -> Option<Write> {
        let mut writes = self.writes.lock();
        let next = writes.as_mut()?.pop_front();
        if next.is_none() {
            *writes = None;
        }
        next
    }

    /// Whether a write is queued or being executed.
    pub fn is_active(&self) -> bool {
        self.writes.lock().is_some()
    }

    fn is_full(&self) -> bool {
        self.writes.lock().as_ref().is_some_and(|writes| writes.len() >= MAX_QUEUED)
    }
}

impl LogStore {
    /// Appends entries without waiting for the disk, and calls `done` when they are durable or have failed.
    pub(in crate::raft) async fn submit_append(&self, entries: Vec<Entry>, done: Done) -> io::Result<()> {
        self.check_fault()?;
        let Some(last) = entries.last().map(|entry| entry.log_id) else {
            done(Ok(()));
            return Ok(());
        };
        let asked = Instant::now();

        // Copying a large entry would delay the heartbeats that reads wait for.
        let bytes: usize = entries.iter().map(entry_bytes).sum();
        let fits = bytes <= MAX_WORKER_BYTES && self.reserve(bytes);
        let unwritten = if fits { self.write_entries(&entries)? } else { &entries[..] };
        if unwritten.is_empty() {
            self.shared.recent.lock().push(entries);
            return self.sync_entries(last, done, asked);
        }

        if self.shared.queue.is_full() {
            self.drain().await?;
        }

        // Queued first, so that a reader who knows of the entries can wait for them.
        self.enqueue(Write::Append { entries: unwritten.to_vec(), done, asked });
        self.shared.recent.lock().push(entries);
        self.shared.summary.lock().last = Some(last);
        Ok(())
    }

    /// [`LogStore::save_committed`] without waiting for the disk.
    pub(in crate::raft) fn submit_committed(&self, committed: LogId) -> io::Result<()> {
        if self.reserve(RECORD_BYTES) {
            return self.save_committed(committed);
        }
        self.enqueue(Write::Commit(committed));
        Ok(())
    }

    /// [`LogStore::purge`], which waits for the disk only if it replaces the log by a snapshot.
    pub(in crate::raft) async fn submit_purge(&self, upto: LogId) -> io::Result<()> {
        let durable = self.shared.durable.borrow().last;
        if durable.is_none_or(|durable| durable < upto || durable.index < upto.index) {
            self.drain().await?;
            return self.purge(upto).await;
        }

        self.enqueue(Write::Purge(upto));
        let mut summary = self.shared.summary.lock();
        summary.purged = summary.purged.max(Some(upto));
        Ok(())
    }

    /// Queues [`LogStore::write_filler`]. Any task may call this, because filler is valid between any two records.
    pub(super) fn submit_filler(&self, start: u64, done: Done) {
        self.enqueue(Write::Filler { start, done });
    }

    /// Waits until the library has all writes that were submitted before the call.
    ///
    /// # Errors
    /// The log has failed.
    pub(in crate::raft) async fn drain(&self) -> io::Result<()> {
        let (barrier, passed) = oneshot::channel();
        match &mut *self.shared.queue.writes.lock() {
            Some(writes) => writes.push_back(Write::Barrier(barrier)),
            None => drop(barrier),
        }
        passed.await.ok();
        self.check_fault()
    }

    fn check_fault(&self) -> io::Result<()> {
        self.fault().map_or(Ok(()), |fault| Err(io::Error::other(fault.to_string())))
    }

    /// Whether `bytes` can be written without waiting. If so, they are deducted from the open chunk.
    fn reserve(&self, bytes: usize) -> bool {
        let queue = &self.shared.queue;
        if queue.is_active() || queue.readers.load(Ordering::Relaxed) > 0 || self.fault().is_some() {
            return false;
        }

        let mut summary = self.shared.summary.lock();
        let Some(left) = summary.chunk_bytes_left.checked_sub(bytes) else { return false };
        summary.chunk_bytes_left = left;
        true
    }

    fn enqueue(&self, write: Write) {
        let mut writes = self.shared.queue.writes.lock();
        if writes.is_none() {
            let log = self.clone();
            self.shared.environment.blocking.spawn_write(move || log.work_on_queue());
        }
        writes.get_or_insert_default().push_back(write);
    }

    /// Executes writes until the queue is empty. Blocks for the disk, but never for a task.
    pub(super) fn work_on_queue(&self) {
        let _worker = self.shared.queue.worker.lock();
        while let Some(write) = self.shared.queue.pop() {
            let result = catch_unwind(AssertUnwindSafe(|| self.execute(write)));
            // The recorded error fails all later writes and stops the node.
            drop(self.shared.note(result.unwrap_or_else(|_| Err(io::Error::other("a write panicked")))));
        }
    }

    fn write_all_entries(&self, mut entries: &[Entry]) -> io::Result<()> {
        self.check_fault()?;
        while !entries.is_empty() {
            self.wait_for_chunk()?;
            entries = self.write_entries(entries)?;
        }
        Ok(())
    }

    fn execute(&self, write: Write) -> io::Result<()> {
        match write {
            Write::Append { entries, done, asked } => {
                let Some(last) = entries.last().map(|entry| entry.log_id) else { return Ok(()) };
                match self.write_all_entries(&entries) {
                    Ok(()) => self.sync_entries(last, done, asked)?,
                    failed => done(failed),
                }
            }
            Write::Commit(committed) => self.check_fault().and_then(|()| self.save_committed(committed))?,
            Write::Purge(upto) => {
                self.check_fault()?;
                self.purge_blocking(upto)?;
            }
            Write::Filler { start, done } => {
                self.check_fault()?;
                self.write_filler(start, done)?;
            }
            Write::Barrier(barrier) => drop(barrier),
        }

        let left = summary::chunk_bytes_left(&*self.shared.writer.lock().log);
        self.shared.summary.lock().chunk_bytes_left = left;
        Ok(())
    }
}

#[cfg(test)]
mod tests {
    use std::sync::mpsc::channel;
    use std::time::Duration;

    use openraft::EntryPayload;

    use super::super::Proposal;
    use super::*;

    fn entry(index: u64, bytes: usize) -> Entry {
        let payload = EntryPayload::Normal(Proposal(vec![b'x'; bytes].into()));
        Entry { log_id: LogId::new_term_index(1, index), payload }
    }

    async fn submit(log: &LogStore, entry: &Entry) -> oneshot::Receiver<io::Result<()>> {
        let (sender, acknowledged) = oneshot::channel();
        log.submit_append(vec![entry.clone()], Box::new(|result| drop(sender.send(result)))).await.unwrap();
        acknowledged
    }

    #[tokio::test]
    async fn a_purge_does_not_hide_the_growth_of_the_log() {
        let dir = tempfile::tempdir().unwrap();
        let log = LogStore::open(&dir.path().join("log")).unwrap();
        let entries = [entry(0, 9 << 20), entry(1, 1 << 20)];

        submit(&log, &entries[0]).await.await.unwrap().unwrap();
        log.submit_purge(entries[0].log_id).await.unwrap();
        submit(&log, &entries[1]).await.await.unwrap().unwrap();

        assert!(log.disk_bytes() < 2 << 20);
        assert!(log.written_bytes() >= 10 << 20);
    }

    #[tokio::test]
    async fn raft_continues_while_the_log_waits_for_the_disk() {
        let dir = tempfile::tempdir().unwrap();
        let path = dir.path().join("log");
        let log = LogStore::open(&path).unwrap();
        let entries = [entry(0, 10), entry(1, 9 << 20), entry(2, 10)];
        submit(&log, &entries[0]).await.await.unwrap().unwrap();

        let (locked, is_locked) = oneshot::channel();
        let (release, released) = channel();
        let shared = log.shared.clone();
        let slow_disk = std::thread::spawn(move || {
            let _writer = shared.writer.lock();
            locked.send(()).unwrap();
            released.recv_timeout(Duration::from_secs(60)).unwrap()
        });
        is_locked.await.unwrap();

        // The first of these writes fills the chunk.
        let mut first = submit(&log, &entries[1]).await;
        log.submit_committed(entries[1].log_id).unwrap();
        log.submit_purge(entries[0].log_id).await.unwrap();
        let second = submit(&log, &entries[2]).await;
        assert_eq!(log.bounds(), (1, 3));
        assert_eq!(log.committed(), None);
        assert!(log.sync_progress().is_waiting);
        assert!(log.read(2, 3, 0).await.unwrap() == entries[2..]);
        assert!(first.try_recv().is_err(), "the entry is not on disk");

        release.send(()).unwrap();
        assert!(log.read(1, 3, usize::MAX).await.unwrap() == entries[1..]);
        second.await.unwrap().unwrap();
        first.await.unwrap().unwrap();
        slow_disk.join().unwrap();

        drop(log);
        let log = LogStore::open(&path).unwrap();
        assert_eq!((log.bounds(), log.committed()), ((1, 3), Some(entries[1].log_id)));
    }
}
