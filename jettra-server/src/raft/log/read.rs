//! Reads entries that are no longer in `recent`.
//!
//! The library serves the open chunk from its cache alone, and evicts every log id up to the last one of the previous chunk. If
//! entries are truncated and replaced by entries of a lower term, the new ids are below that limit: they are evicted although their
//! chunk is open, or closed and not written yet. Such entries are read from the chunk's file here.

use std::collections::BTreeMap;
use std::io;
use std::path::{Path, PathBuf};

use raft_log::codeq::Decode as _;
use raft_log::{RaftLogAction, WALRecord};

use super::LogStore;
use super::check::Record;
use super::codec::content_bytes;
use super::entry::Entry;

/// The number of entries read from disk per batch. Appends wait during a batch.
const READ_ENTRIES: u64 = 64;
/// Bytes that [`LogStore::verify`] reads at a time.
const VERIFY_BYTES: usize = 8 << 20;

/// The entries of one read so far.
struct Reading {
    entries: Vec<Entry>,
    /// The index of the next entry, and the index after the last one requested.
    next: u64,
    end: u64,
    bytes_left: usize,
}

impl Reading {
    /// Adds an entry, unless that would exceed the byte limit, which ends the read.
    fn add(&mut self, entry: Entry) {
        let size = content_bytes(&entry.payload);
        if size > self.bytes_left && !self.entries.is_empty() {
            self.end = self.next;
            return;
        }
        self.bytes_left = self.bytes_left.saturating_sub(size);
        self.next = entry.log_id.index + 1;
        self.entries.push(entry);
    }

    fn is_done(&self) -> bool {
        self.next >= self.end
    }
}

/// A failed read, and the path of the chunk that was open at that moment.
struct Miss {
    error: io::Error,
    open_chunk: Option<PathBuf>,
}

impl LogStore {
    /// Opens the log in `dir` as a node's start does, and reads every entry. Blocks.
    ///
    /// # Errors
    /// The error with which the node would fail.
    pub fn verify(dir: &Path) -> io::Result<()> {
        let log = LogStore::open(dir)?;
        let (mut next, end) = log.bounds();
        while next < end {
            let entries = log.read_blocking(next, end, VERIFY_BYTES)?;
            if entries.is_empty() || (next..).zip(&entries).any(|(index, entry)| entry.log_id.index != index) {
                return Err(io::Error::new(
                    io::ErrorKind::InvalidData,
                    format!("entries are missing from index {next} on"),
                ));
            }
            next += entries.len() as u64;
        }
        Ok(())
    }

    /// Entries from `start` up to `end` (not included): at most about `max_bytes`, and at least one. Blocks.
    pub(super) fn read_blocking(&self, start: u64, end: u64, max_bytes: usize) -> io::Result<Vec<Entry>> {
        let mut reading = Reading { entries: Vec::new(), next: start, end, bytes_left: max_bytes };
        let Err(Miss { error, .. }) = self.read_through_library(&mut reading) else { return Ok(reading.entries) };
        if !matches!(error.kind(), io::ErrorKind::NotFound | io::ErrorKind::UnexpectedEof) {
            return Err(error);
        }
        self.wait_durable()?;
        let Err(Miss { error, open_chunk }) = self.read_through_library(&mut reading) else {
            return Ok(reading.entries);
        };

        let Some(open_chunk) = open_chunk else { return Err(error) };
        let mut found = entries_in(&open_chunk, reading.next)?;
        if !found.contains_key(&reading.next) {
            return Err(error);
        }
        while !reading.is_done()
            && let Some(entry) = found.remove(&reading.next)
        {
            reading.add(entry);
        }
        Ok(reading.entries)
    }

    /// Reads in pieces, because appends wait while the log is read.
    fn read_through_library(&self, reading: &mut Reading) -> Result<(), Miss> {
        while !reading.is_done() {
            let log = &self.shared.writer.lock().log;
            let to = reading.end.min(reading.next + READ_ENTRIES);
            for found in log.read(reading.next..to) {
                reading.add(found.map_err(|error| Miss { error, open_chunk: log.open_chunk_path() })?);
                if reading.is_done() {
                    return Ok(());
                }
            }
            reading.next = to;
        }
        Ok(())
    }
}

/// The entries from index `first` on that the chunk at `path` appends and does not truncate again. A record at the end may still
/// be in the middle of being written.
#[allow(clippy::disallowed_methods, reason = "the log's files are not simulated")]
fn entries_in(path: &Path, first: u64) -> io::Result<BTreeMap<u64, Entry>> {
    let bytes = crate::sys::fd_limit::retry_open(|| std::fs::read(path))?;
    let (mut rest, mut entries) = (&bytes[..], BTreeMap::new());
    while let Ok(record) = Record::decode(&mut rest) {
        match record {
            WALRecord::Action(RaftLogAction::Append(id, payload)) if id.0.index >= first => {
                entries.insert(id.0.index, Entry { log_id: id.0, payload: payload.0 });
            }
            WALRecord::Action(RaftLogAction::TruncateAfter(id)) => {
                entries.split_off(&id.map_or(0, |id| id.0.index + 1));
            }
            _ => {}
        }
    }
    Ok(entries)
}

#[cfg(test)]
mod tests {
    use openraft::EntryPayload;

    use super::super::codec::StoredPayload;
    use super::super::entry::{LogId, Proposal};
    use super::*;

    fn megabytes(term: u64, indexes: std::ops::Range<u64>) -> Vec<Entry> {
        let payload = |index: u64| EntryPayload::Normal(Proposal(vec![b'a' + (term + index) as u8; 1 << 20].into()));
        indexes.map(|index| Entry { log_id: LogId::new_term_index(term, index), payload: payload(index) }).collect()
    }

    async fn append(log: &LogStore, entries: Vec<Entry>) {
        let (written, done) = tokio::sync::oneshot::channel();
        log.submit_append(entries, Box::new(|result| written.send(result).unwrap())).await.unwrap();
        done.await.unwrap().unwrap();
    }

    #[tokio::test]
    async fn entries_that_replace_those_of_a_higher_term_can_be_read() {
        let dir = tempfile::tempdir().unwrap();
        let path = dir.path().join("log");
        let log = LogStore::open(&path).unwrap();
        append(&log, megabytes(1, 0..1)).await;
        // This closes a chunk whose last entry is of term 2.
        append(&log, megabytes(2, 1..10)).await;
        log.truncate_after(Some(LogId::new_term_index(1, 0))).await.unwrap();
        append(&log, megabytes(1, 1..4)).await;
        append(&log, megabytes(3, 4..5)).await;
        let expected = [megabytes(1, 0..4), megabytes(3, 4..5)].concat();
        let check = |log: LogStore| {
            let is_evicted = log.shared.writer.lock().log.read(1..2).any(|entry| entry.is_err());
            assert!(is_evicted, "the library can read the entry, so the fallback is no longer needed");
            assert!(log.read_blocking(0, 5, usize::MAX).unwrap() == expected);
            assert!(log.read_blocking(1, 5, 2 << 20).unwrap() == expected[1..3]);
            assert!(log.read_blocking(2, 3, 0).unwrap() == expected[2..3]);
        };
        check(log);
        check(LogStore::open(&path).unwrap());
        LogStore::verify(&path).unwrap();
    }

    #[tokio::test]
    async fn verification_fails_for_intact_records_that_the_library_rejects() {
        let dir = tempfile::tempdir().unwrap();
        let path = dir.path().join("log");
        append(&LogStore::open(&path).unwrap(), megabytes(1, 0..1)).await;
        let chunk = super::super::check::chunks(&path).unwrap().pop().unwrap().path;
        let id = super::super::StoredLogId(LogId::new_term_index(1, 7));
        let after_a_gap: Record = WALRecord::Action(RaftLogAction::Append(id, StoredPayload(EntryPayload::Blank)));
        raft_log::codeq::Encode::encode(&after_a_gap, std::fs::File::options().append(true).open(chunk).unwrap())
            .unwrap();
        assert_eq!(super::super::Survey::of(&path, false).unwrap().damage(), None);
        assert_eq!(LogStore::verify(&path).unwrap_err().kind(), io::ErrorKind::InvalidData);
    }
}
