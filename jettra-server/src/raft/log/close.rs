//! Closes the open chunk early, so that a purge can remove the entries in it.
//!
//! The library closes a chunk only when it is full, so this fills it with records that repeat the log's state. They are the
//! records with which every chunk begins, and replaying one changes nothing. No entry is rewritten. A crash leaves a prefix of
//! them, and a torn one is discarded like any other record that was never acknowledged.

use std::io;

use raft_log::chunked_wal::Config as WalConfig;
use tokio::sync::oneshot;

use super::group::FlushWaiters;
use super::{Done, LogStore};

/// The filler that is written and synced at a time. An append may have to wait for one such step.
const STEP_BYTES: u64 = 256 << 10;

/// A chunk that was closed. It and the earlier chunks hold everything that was appended before.
#[derive(Debug, Clone, Copy)]
pub struct ClosedChunk {
    /// Its position in the whole log, which is also in the name of its file.
    start: u64,
    /// The index up to which the log must be purged to remove it.
    pub(in crate::raft) last: u64,
}

impl LogStore {
    /// Closes the chunk that is open. Returns `None` if that is not possible now.
    ///
    /// # Errors
    /// I/O errors, which are fatal for the log.
    pub(crate) async fn close_chunk(&self) -> io::Result<Option<ClosedChunk>> {
        // The chunk is chosen by its position and not by an index, because truncated entries of any index may be in it.
        self.drain().await?;
        let Some(start) = self.open_chunk_start().await? else { return Ok(None) };

        while self.open_chunk_start().await? == Some(start) {
            // A cleanup must not make the log wait for a file descriptor.
            if self.shared.chunks.are_awaited() || self.shared.environment.host.lacks_files() {
                return Ok(None);
            }
            let (sender, synced) = oneshot::channel();
            self.submit_filler(start, Box::new(|result| drop(sender.send(result))));
            self.finish_synced_write(synced.await.ok())?;
        }
        Ok(Some(ClosedChunk { start, last: self.bounds().1.saturating_sub(1) }))
    }

    async fn open_chunk_start(&self) -> io::Result<Option<u64>> {
        let shared = self.shared.clone();
        let start = self.shared.environment.blocking.spawn(move || shared.writer.lock().log.open_chunk_start());
        start.await.map_err(io::Error::other)
    }

    /// Writes one step of filler if the chunk at `start` is still open, and calls `done` after the next sync. Blocks.
    pub(super) fn write_filler(&self, start: u64, done: Done) -> io::Result<()> {
        let mut writer = self.shared.writer.lock();
        if writer.log.open_chunk_start() == Some(start) && !self.shared.chunks.are_awaited() {
            self.shared.note(self.shared.chunks.allow_shortage(writer.log.fill_chunk(STEP_BYTES)))?;
            self.shared.summary.lock().update(&*writer.log);
        }

        // This sync also removes the chunk if all of its entries were purged before.
        self.shared.note(writer.flush(FlushWaiters::Wake(done)))
    }

    /// Whether the files of `chunk` and of all earlier chunks are durably removed.
    ///
    /// # Errors
    /// The directory cannot be read or synced.
    pub(in crate::raft) async fn has_removed(&self, chunk: ClosedChunk) -> io::Result<bool> {
        let dir = self.shared.dir.clone();
        let disk = self.shared.environment.disk.clone();
        let check = move || {
            let names = disk.list(&dir)?;
            let mut starts = names.iter().filter_map(|name| WalConfig::parse_chunk_file_name(name).ok());
            if starts.any(|start| start <= chunk.start) {
                return Ok(false);
            }

            // The writer thread may not have synced the directory yet, and a power cut would then restore the files.
            disk.sync_directories(&dir).map(|()| true)
        };
        self.shared.environment.blocking.spawn(check).await.map_err(io::Error::other)?
    }
}

#[cfg(test)]
mod tests {
    use openraft::EntryPayload;

    use super::super::entry::{Entry, LogId, Proposal, Vote};
    use super::super::{Survey, check};
    use super::*;

    fn entry(term: u64, index: u64, text: &'static str) -> Entry {
        Entry { log_id: LogId::new_term_index(term, index), payload: EntryPayload::Normal(Proposal(text.into())) }
    }

    async fn append(log: &LogStore, entry: Entry) {
        let (written, done) = oneshot::channel();
        log.submit_append(vec![entry], Box::new(|result| written.send(result).unwrap())).await.unwrap();
        done.await.unwrap().unwrap();
    }

    #[tokio::test]
    async fn a_closed_chunk_leaves_with_its_truncated_entries_and_the_vote_stays() {
        let dir = tempfile::tempdir().unwrap();
        let path = dir.path().join("log");
        let has_secret = || {
            let mut files = check::chunks(&path).unwrap().into_iter().map(|chunk| std::fs::read(chunk.path).unwrap());
            files.any(|bytes| bytes.windows(6).any(|part| part == b"SECRET"))
        };
        let log = LogStore::open(&path).unwrap();
        log.save_vote(Vote::new(2, 1)).await.unwrap();
        for index in 0..5 {
            append(&log, entry(1, index, "SECRET")).await;
        }
        log.truncate_after(Some(LogId::new_term_index(1, 0))).await.unwrap();
        append(&log, entry(2, 1, "erase")).await;

        let chunk = log.close_chunk().await.unwrap().unwrap();
        append(&log, entry(2, 2, "later")).await;
        assert_eq!(chunk.last, 1);
        assert!(has_secret() && !log.has_removed(chunk).await.unwrap());

        log.purge(LogId::new_term_index(2, 1)).await.unwrap();
        // The writer thread has removed the chunk before it completes the next sync.
        append(&log, entry(2, 3, "last")).await;
        assert!(log.has_removed(chunk).await.unwrap() && !has_secret());

        drop(log);
        let log = LogStore::open(&path).unwrap();
        assert_eq!((log.bounds(), log.vote()), ((2, 4), Some(Vote::new(2, 1))));
    }

    #[tokio::test]
    async fn a_crash_within_the_filler_loses_no_entry() {
        let dir = tempfile::tempdir().unwrap();
        let path = dir.path().join("log");
        let log = LogStore::open(&path).unwrap();
        log.save_vote(Vote::new(1, 1)).await.unwrap();
        append(&log, entry(1, 0, "first")).await;
        log.write_mark().unwrap();
        let acknowledged_bytes = usize::try_from(log.disk_bytes()).unwrap();
        log.shared.writer.lock().log.fill_chunk(150).unwrap();
        drop(log);

        let file = check::chunks(&path).unwrap().remove(0).path;
        let bytes = std::fs::read(&file).unwrap();
        assert!(bytes.len() >= acknowledged_bytes + 150);
        for length in (acknowledged_bytes..=bytes.len()).step_by(7) {
            check::chunks(&path).unwrap().iter().for_each(|chunk| std::fs::remove_file(&chunk.path).unwrap());
            std::fs::write(&file, &bytes[..length]).unwrap();
            assert_eq!(Survey::of(&path, false).unwrap().damage(), None, "{length}");

            let log = LogStore::open(&path).unwrap();
            assert_eq!(log.vote(), Some(Vote::new(1, 1)));
            assert!(log.read(0, 1, 0).await.unwrap() == [entry(1, 0, "first")]);
        }
    }
}
