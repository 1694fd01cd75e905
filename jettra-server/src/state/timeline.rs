//! The second of cluster time in which each revision was applied. It is the same on all nodes.
//!
//! A node remembers the recent seconds. For earlier revisions, the changes of `bson` databases carry their times.

use std::collections::BTreeMap;

/// Seconds without a log entry do not count.
const MAX_SECONDS: usize = 8_192;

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

    /// The oldest revision and its second.
    pub fn start(&self) -> (u64, u64) {
        self.0.first_key_value().map_or((0, 0), |(rev, second)| (*rev, *second))
    }

    pub fn second_of(&self, rev: u64) -> Option<u64> {
        // Every write asks for the newest second.
        let newest = self.0.last_key_value().filter(|(first, _)| **first <= rev);
        newest.or_else(|| self.0.range(..=rev).next_back()).map(|(_, second)| *second)
    }

    pub fn first_rev_from(&self, second: u64) -> Option<u64> {
        self.0.iter().find(|(_, known)| **known >= second).map(|(rev, _)| *rev)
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
