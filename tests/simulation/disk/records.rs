//! The content of a write-ahead log. It rejects the same records as the log in files, which `tests` verifies.

use std::collections::{BTreeMap, VecDeque};
use std::io;

use jettra_server::environment::{Entry, LogId, WalRecord, WalState};

use crate::world::Rng;

/// The result of a sequence of records.
#[derive(Clone, Default)]
pub struct LogContent {
    pub state: WalState,
    pub entries: BTreeMap<u64, Entry>,
    /// The size of the records of `entries`.
    pub bytes: u64,
}

impl LogContent {
    pub fn apply(&mut self, record: WalRecord) -> io::Result<()> {
        if !self.accepts(&record) {
            return Err(io::Error::new(io::ErrorKind::InvalidInput, format!("{record:?} violates {:?}", self.state)));
        }

        let bytes = record.bytes() as u64;
        match record {
            WalRecord::Vote(vote) => self.state.vote = Some(vote),
            WalRecord::Commit(id) => self.state.committed = Some(id),
            WalRecord::Append(entry) => {
                self.bytes += bytes;
                self.state.last = Some(entry.log_id);
                self.entries.insert(entry.log_id.index, entry);
            }
            WalRecord::Truncate(index) => {
                self.state.last = self.state.last.min(self.id_before(index).unwrap());
                self.bytes -= size(self.entries.split_off(&index));
            }
            WalRecord::Purge(id) if id.index < next_index(self.state.purged) => {}
            WalRecord::Purge(id) => {
                self.state.purged = self.state.purged.max(Some(id));
                self.state.last = self.state.last.max(Some(id));
                let retained = self.entries.split_off(&(id.index + 1));
                self.bytes -= size(std::mem::replace(&mut self.entries, retained));
            }
        }
        Ok(())
    }

    fn accepts(&self, record: &WalRecord) -> bool {
        let WalState { vote, committed, last, .. } = self.state;
        match record {
            WalRecord::Vote(new) => Some(*new) >= vote,
            WalRecord::Commit(id) => (committed..=last).contains(&Some(*id)),
            WalRecord::Append(entry) => {
                last.is_none_or(|last| entry.log_id > last && entry.log_id.index == last.index + 1)
            }
            WalRecord::Truncate(index) => self.id_before(*index).is_some_and(|retained| retained >= committed),
            WalRecord::Purge(_) => true,
        }
    }

    /// The end of the log after a truncation at `index`, if that index is within the log.
    pub fn id_before(&self, index: u64) -> Option<Option<LogId>> {
        if index == next_index(self.state.purged) {
            return Some(self.state.purged);
        }
        Some(Some(self.entries.get(&index.checked_sub(1)?)?.log_id))
    }
}

fn next_index(id: Option<LogId>) -> u64 {
    id.map_or(0, |id| id.index + 1)
}

fn size(entries: BTreeMap<u64, Entry>) -> u64 {
    entries.into_values().map(|entry| WalRecord::Append(entry).bytes() as u64).sum()
}

/// A log on the disk.
#[derive(Clone, Default)]
pub struct LogFile {
    pub durable: LogContent,
    durable_records: usize,
    unsynced: VecDeque<WalRecord>,
}

impl LogFile {
    pub fn push(&mut self, record: WalRecord) {
        self.unsynced.push_back(record);
    }

    pub fn unsynced(&self) -> impl Iterator<Item = &WalRecord> {
        self.unsynced.iter()
    }

    /// The number of records so far.
    pub fn end(&self) -> usize {
        self.durable_records + self.unsynced.len()
    }

    /// Makes the first `end` records durable.
    pub fn sync(&mut self, end: usize) {
        while self.durable_records < end {
            self.durable.apply(self.unsynced.pop_front().unwrap()).unwrap();
            self.durable_records += 1;
        }
    }

    /// Keeps a prefix of the unsynced records. Losing all of them finds the most bugs, so that is the likeliest case.
    pub fn lose_tail(&mut self, rng: &Rng) {
        let retained = if rng.percent(50) { 0 } else { rng.below(self.unsynced.len() + 1) };
        self.unsynced.truncate(retained);
    }
}
