//! Limits the memory of committed entries that wait for `apply`.
//!
//! openraft reads a whole committed range before it applies the first entry, and reads up to 1,024 further entries
//! meanwhile, whatever their size. Beyond a budget it therefore gets entries with an empty command, which no proposal
//! has. The state machine reads those commands from the log when it reaches them.

use std::io;

use bytes::Bytes;
use openraft::EntryPayload;

use super::log::{Entry, LogStore, Proposal};
use crate::probes::probe;

/// The size limit of one log read for `apply`. A single entry may exceed it.
pub const READ_BYTES: usize = 1 << 20;
const READ_ENTRIES: u64 = 1024;
/// A range gets this budget for each of its entries, which limits the total of the ranges that are read ahead.
const BYTES_PER_ENTRY: u64 = 8 << 10;

/// The bytes of commands that a range of entries may still hold.
pub struct Budget(u64);

impl Budget {
    pub fn for_entries(count: u64, max_bytes: u64) -> Budget {
        Budget(count.saturating_mul(BYTES_PER_ENTRY).min(max_bytes))
    }

    /// Charges the entry's command to the budget, or removes it if it does not fit.
    pub fn admit(&mut self, mut entry: Entry) -> Entry {
        if let EntryPayload::Normal(command) = &mut entry.payload {
            match self.0.checked_sub(command.0.len() as u64) {
                Some(left) => self.0 = left,
                None => *command = Proposal(Bytes::new()),
            }
        }
        entry
    }
}

/// Restores the commands of one committed range, in order.
#[derive(Default)]
pub struct Loader {
    read_ahead: std::vec::IntoIter<Entry>,
}

impl Loader {
    /// The entry with its command.
    pub async fn complete(&mut self, entry: Entry, log: &LogStore) -> io::Result<Entry> {
        if !matches!(&entry.payload, EntryPayload::Normal(command) if command.0.is_empty()) {
            return Ok(entry);
        }

        probe!(CommandReloaded);
        let id = entry.log_id;
        if let Some(found) = self.read_ahead.find(|entry| entry.log_id == id) {
            return Ok(found);
        }

        // A committed entry is never truncated, and it is purged only after it was applied.
        self.read_ahead = log.read(id.index, id.index + READ_ENTRIES, READ_BYTES).await?.into_iter();
        let found = self.read_ahead.next().filter(|entry| entry.log_id == id);
        found.ok_or_else(|| io::Error::other(format!("the log lacks the committed entry {}", id.index)))
    }
}
