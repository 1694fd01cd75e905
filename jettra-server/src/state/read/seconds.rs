//! Converts between revisions and seconds of cluster time, by the timeline or else by the change records.

use std::ops::{Bound, Range};

use crate::document::ValueModel;
use crate::state::machine::State;
use crate::state::model::{Changed, Halt};
use crate::storage::{ChunkLimit, Order, keys};

const STEP: ChunkLimit = ChunkLimit { pairs: 256, bytes: 256 << 10 };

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

    /// The latest cluster time that this node may have reported, in milliseconds. Its entry need not be applied yet.
    pub(crate) fn reported_time_ms(&self) -> u64 {
        self.time_ms().max(self.recent_second(u64::MAX).unwrap_or(0) * 1000)
    }

    /// The second of any revision; that of a later one if it is not recorded. May block.
    pub(crate) fn second_of(&self, rev: u64) -> Result<u64, Halt> {
        if let Some(second) = self.recent_second(rev) {
            return Ok(second);
        }
        let (start, start_second) = self.timeline().start();
        Ok(self.first_dated(rev..start)?.map_or(start_second, |(_, second)| second))
    }

    /// The first revision that is not before `rev` within `second`, or else is in a later second. May block.
    pub(crate) fn first_rev_at(&self, second: u64, rev: u64) -> Result<u64, Halt> {
        let (next, (start, start_second)) = (self.view().rev() + 1, self.timeline().start());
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
