//! The second of cluster time in which each revision was applied. It is the same on all nodes.
//!
//! A node remembers the recent seconds. For earlier revisions, the changes of `bson` databases carry their times.

use std::collections::BTreeMap;
use std::ops::{Bound, Range};

use super::machine::State;
use super::model::{Changed, Halt};
use crate::document::ValueModel;
use crate::storage::{ChunkLimit, Order, keys};

/// Seconds without a log entry do not count.
const MAX_SECONDS: usize = 8_192;
const STEP: ChunkLimit = ChunkLimit { pairs: 256, bytes: 256 << 10 };

/// The earliest known revision of each second, mapped to that second. It has no gaps up to the applied revision.
#[derive(Default)]
pub(super) struct Timeline(BTreeMap<u64, u64>);

impl Timeline {
    /// A revision may be recorded before this node applies it, and so before earlier ones.
    pub fn record(&mut self, rev: u64, second: u64) {
        if !self.0.is_empty() && self.second_of(rev).is_none_or(|known| known >= second) {
            return;
        }
        self.0.insert(rev, second);
        if self.0.len() > MAX_SECONDS {
            self.0.pop_first();
        }
    }

    fn second_of(&self, rev: u64) -> Option<u64> {
        // Every write asks for the newest second.
        let newest = self.0.last_key_value().filter(|(first, _)| **first <= rev);
        newest.or_else(|| self.0.range(..=rev).next_back()).map(|(_, second)| *second)
    }

    fn first_rev_from(&self, second: u64) -> Option<u64> {
        self.0.iter().find(|(_, known)| **known >= second).map(|(rev, _)| *rev)
    }
}

impl Changed {
    /// The second of a change to a document of a `bson` database.
    pub(crate) fn second(&self) -> Option<u64> {
        Some(ValueModel::Bson.value(self.detail.as_ref()?).member("time")?.integer()?.unsigned_abs() / 1000)
    }
}

impl State {
    /// Records the second of a revision, as the leader reports it.
    pub(crate) fn record_second(&self, rev: u64, second: u64) {
        self.timeline().record(rev, second);
    }

    /// The second of a recent revision.
    pub(crate) fn recent_second(&self, rev: u64) -> Option<u64> {
        self.timeline().second_of(rev)
    }

    /// The oldest revision that the timeline has, and its second.
    fn timeline_start(&self) -> (u64, u64) {
        self.timeline().0.first_key_value().map_or((0, 0), |(rev, second)| (*rev, *second))
    }

    /// The second of any revision; that of a later one if it is not recorded. May block.
    pub(crate) fn second_of(&self, rev: u64) -> Result<u64, Halt> {
        if let Some(second) = self.recent_second(rev) {
            return Ok(second);
        }
        let (start, start_second) = self.timeline_start();
        Ok(self.first_dated(rev..start)?.map_or(start_second, |(_, second)| second))
    }

    /// The first revision that is not before `rev` within `second`, or else is in a later second. May block.
    pub(crate) fn first_rev_at(&self, second: u64, rev: u64) -> Result<u64, Halt> {
        let (next, (start, start_second)) = (self.view().rev() + 1, self.timeline_start());
        let from = |second| self.timeline().first_rev_from(second).map_or(next, |first| first.min(next));
        let mut latest = from(second + 1);
        if second > start_second {
            return Ok(rev.max(from(second)).min(latest));
        }
        let (mut earliest, mut end) = (0, start + 1);
        while earliest < end {
            let middle = earliest.midpoint(end);
            match self.first_dated(middle..end)? {
                Some((found, at)) if (at, found) < (second, rev) => earliest = found + 1,
                Some((found, _)) => (end, latest) = (middle, found),
                None => end = middle,
            }
        }
        Ok(rev.max(earliest).min(latest))
    }

    /// The revision and the second of the first change in `revs` that has a time.
    fn first_dated(&self, revs: Range<u64>) -> Result<Option<(u64, u64)>, Halt> {
        let (mut from, end) = (Bound::Included(keys::change(revs.start, 0).to_vec()), keys::change(revs.end, 0));
        loop {
            let chunk =
                self.store().chunk(from.as_ref().map(Vec::as_slice), Bound::Excluded(&end), Order::Ascending, STEP)?;
            let Some((last, _)) = chunk.last() else { return Ok(None) };
            from = Bound::Excluded(last.to_vec());
            for (key, value) in chunk.iter().filter(|(_, value)| !Changed::is_nameless(value)) {
                let changes = Changed::decode(key, value)?.1;
                if let Some(found) = changes.first().and_then(|change| Some((change.position.rev, change.second()?))) {
                    return Ok(Some(found));
                }
            }
        }
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn a_revision_that_is_reported_early_keeps_its_second() {
        let mut timeline = Timeline::default();
        for (rev, second) in [(10, 100), (14, 102), (3, 90), (11, 100), (12, 101), (13, 102), (14, 102)] {
            timeline.record(rev, second);
        }
        assert_eq!(timeline.second_of(9), None);
        assert_eq!([11, 12, 13, 14].map(|rev| timeline.second_of(rev)), [100, 101, 102, 102].map(Some));
        assert_eq!([102, 103].map(|second| timeline.first_rev_from(second)), [Some(13), None]);
    }
}
