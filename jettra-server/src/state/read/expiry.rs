//! Finds out whether a document has expired, for the leader that proposes its deletion.

use std::ops::{Bound, Range};

use crate::state::machine::State;
use crate::state::model::{EntrySpans, Halt};
use crate::state::stage::expiry_key;
use crate::storage::is_empty_range;
use crate::storage::keys::CollectionId;

impl State {
    /// Whether any document's TTL has passed at `now_ms`. Blocks.
    pub fn has_overdue(&self, now_ms: u64) -> Result<bool, Halt> {
        let due = self.expiry_schedule().due(&self.view().core, now_ms, 0);
        for index in due {
            if self.probe_expiry(index.id, now_ms)? < expiry_key(index.id, now_ms + 1) {
                return Ok(true);
            }
        }
        Ok(false)
    }

    /// Returns a lower bound of the live entries of an expiry index, and records it. The writer does not wait for the read.
    fn probe_expiry(&self, index: CollectionId, now_ms: u64) -> Result<Vec<u8>, Halt> {
        let mut schedule = self.expiry_schedule();
        let range = schedule.search_range(index, now_ms);
        let is_empty = self.view().stats.get(index).count == 0;
        let probe = schedule.begin_probe(index);
        drop(schedule);

        let first = if is_empty { expiry_key(index, u64::MAX) } else { self.first_live_entry(range)? };
        self.expiry_schedule().end_probe(probe, first.clone());
        Ok(first)
    }

    /// Returns the end of the range if it has no live entry.
    fn first_live_entry(&self, Range { start, end }: Range<Vec<u8>>) -> Result<Vec<u8>, Halt> {
        if is_empty_range(Bound::Included(&start), Bound::Excluded(&end)) {
            return Ok(start);
        }
        for pair in self.store().scan(Bound::Included(start), Bound::Excluded(end.clone())) {
            let (key, value) = pair?;
            if EntrySpans::decode(&value)?.is_alive() {
                return Ok(key.to_vec());
            }
        }
        Ok(end)
    }
}
