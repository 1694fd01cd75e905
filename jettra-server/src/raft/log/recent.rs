//! An in-memory cache of the newest entries, which serves nearly all reads for replication and apply.

use std::collections::VecDeque;

use super::codec::content_bytes;
use super::entry::Entry;

/// Consecutive entries that end with the last entry of the log. The cache may be empty.
pub struct Recent {
    entries: VecDeque<Entry>,
    bytes: usize,
    /// The approximate limit of `bytes`.
    capacity: usize,
}

impl Recent {
    pub fn new(capacity: usize) -> Self {
        Recent { entries: VecDeque::new(), bytes: 0, capacity }
    }

    /// Appends entries, and evicts the oldest beyond the capacity.
    pub fn push(&mut self, entries: Vec<Entry>) {
        for entry in entries {
            // `read` locates entries by their offset from the first one, so the cache must have no gaps.
            if self.entries.back().is_some_and(|last| last.log_id.index + 1 != entry.log_id.index) {
                self.clear();
            }
            self.bytes += size(&entry);
            self.entries.push_back(entry);
        }
        while self.bytes > self.capacity && self.entries.len() > 1 {
            self.pop_front();
        }
    }

    /// Removes the entries with index `next` or higher, for a truncation.
    pub fn cut(&mut self, next: u64) {
        while self.entries.back().is_some_and(|e| e.log_id.index >= next) {
            if let Some(entry) = self.entries.pop_back() {
                self.bytes -= size(&entry);
            }
        }
    }

    /// Removes the entries up to and including index `upto`, for a purge.
    pub fn forget(&mut self, upto: u64) {
        while self.entries.front().is_some_and(|e| e.log_id.index <= upto) {
            self.pop_front();
        }
    }

    /// Returns the entries from `start` up to but excluding `end`, or `None` if `start` is not cached. It stops at about
    /// `max_bytes`, but not before the first entry.
    pub fn read(&self, start: u64, end: u64, max_bytes: usize) -> Option<Vec<Entry>> {
        if start >= end {
            return Some(Vec::new());
        }
        let first = self.entries.front()?.log_id.index;
        let at = usize::try_from(start.checked_sub(first)?).ok()?;
        if at >= self.entries.len() {
            return None;
        }
        let mut found = Vec::new();
        let mut bytes = 0;
        for entry in self.entries.range(at..).take_while(|e| e.log_id.index < end) {
            bytes += size(entry);
            if bytes > max_bytes && !found.is_empty() {
                break;
            }
            found.push(entry.clone());
        }
        Some(found)
    }

    fn pop_front(&mut self) {
        if let Some(entry) = self.entries.pop_front() {
            self.bytes -= size(&entry);
        }
    }

    fn clear(&mut self) {
        self.entries.clear();
        self.bytes = 0;
    }
}

fn size(entry: &Entry) -> usize {
    // Includes the entry's own size, so that small entries count.
    content_bytes(&entry.payload) + 128
}
