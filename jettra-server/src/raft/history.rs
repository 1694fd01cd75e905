//! Compares logs by the identity of their leaderships, as Couchbase's failover log does.
//!
//! Raft takes entries with equal terms and indexes for equal. That fails after a data directory was copied or rolled back,
//! because a term can then have a second leader. Each leadership therefore has a random id. One process appends each index
//! once, so two logs that share a leadership agree up to its last entry that both have.

use serde::{Deserialize, Serialize};

use crate::peers::{EntryId, Tip};
use crate::state::Leadership;

/// The outline of a log.
#[derive(Debug, Clone, Default, PartialEq, Eq, Serialize, Deserialize)]
pub struct History {
    /// The recent leaderships, oldest first. Those below feature level 12 are not recorded, so a missing one proves nothing.
    pub leaderships: Vec<Leadership>,
    pub last: EntryId,
}

impl History {
    /// The part of this history that ends with `last`, which is one of its entries.
    pub fn up_to(mut self, last: EntryId) -> History {
        self.leaderships.retain(|leadership| leadership.index <= last.index);
        History { last, ..self }
    }

    pub fn tip(&self) -> Tip {
        Tip { entry: self.last, leadership: self.id_of(self.last.term) }
    }

    pub fn id_of(&self, term: u64) -> Option<u64> {
        self.leaderships.iter().find(|leadership| leadership.term == term).map(|leadership| leadership.id)
    }

    /// Whether no log can contain both this history and `tip`. A tip of a later term must be compared in the other direction too.
    pub fn excludes(&self, tip: Tip) -> bool {
        let ids = self.id_of(tip.entry.term).zip(tip.leadership);
        ids.is_some_and(|(own, other)| own != other) || self.known_entries().any(|own| own.contradicts(tip.entry))
    }

    /// The first leadership whose term has another leader in `other`. Raft cannot see this difference.
    pub fn first_foreign(&self, other: &History) -> Option<Leadership> {
        let is_foreign = |own: &&Leadership| other.id_of(own.term).is_some_and(|id| id != own.id);
        self.leaderships.iter().find(is_foreign).copied()
    }

    /// The entries on both sides of each change of term, and the last one.
    fn known_entries(&self) -> impl Iterator<Item = EntryId> {
        let boundaries = self.leaderships.iter().flat_map(|leadership| {
            let before = EntryId { term: leadership.previous_term, index: leadership.index.saturating_sub(1) };
            [before, EntryId { term: leadership.term, index: leadership.index }]
        });
        boundaries.chain([self.last])
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    /// The history of a log that is given as the term and the leadership's id of each entry. Id 0 has no record.
    fn history(log: &[(u64, u64)]) -> History {
        let mut leaderships = Vec::new();
        for (index, pair) in (1..).zip(log.windows(2)) {
            let (term, id) = pair[1];
            if term != pair[0].0 && id != 0 {
                leaderships.push(Leadership { term, index, previous_term: pair[0].0, id });
            }
        }
        History { leaderships, last: EntryId { term: log[log.len() - 1].0, index: log.len() as u64 - 1 } }
    }

    /// All logs of up to five entries, in which an id stands for the log before its leadership.
    fn all_logs() -> Vec<Vec<(u64, u64)>> {
        let mut logs = vec![vec![(1, 0)]];
        let mut next = 0;
        while let Some(log) = logs.get(next).filter(|log| log.len() < 5).cloned() {
            let last = log[log.len() - 1];
            let fresh = |term: u64, copy: u64| (term, 100 * next as u64 + 10 * term + copy);
            for entry in [last, fresh(last.0 + 1, 1), fresh(last.0 + 1, 2), fresh(last.0 + 2, 1)] {
                logs.push([&log[..], &[entry]].concat());
            }
            next += 1;
        }
        logs
    }

    #[test]
    fn two_histories_exclude_each_other_unless_one_is_a_prefix() {
        let logs = all_logs();
        let histories: Vec<History> = logs.iter().map(|log| history(log)).collect();
        for (one, first) in logs.iter().zip(&histories) {
            for (other, second) in logs.iter().zip(&histories) {
                let is_prefix = one.starts_with(other) || other.starts_with(one);
                let is_excluded = first.excludes(second.tip()) || second.excludes(first.tip());
                assert_eq!(is_excluded, !is_prefix, "{one:?} and {other:?}");
            }
        }
    }

    #[test]
    fn a_missing_record_proves_nothing() {
        let recorded = history(&[(1, 0), (2, 7), (2, 7), (3, 8)]);
        let unrecorded = history(&[(1, 0), (2, 0), (2, 0)]);
        assert!(!recorded.excludes(unrecorded.tip()) && !unrecorded.excludes(recorded.tip()));
        assert_eq!(recorded.first_foreign(&unrecorded), None);

        let foreign = recorded.first_foreign(&history(&[(1, 0), (2, 5), (3, 6)]));
        assert_eq!(foreign.map(|leadership| leadership.index), Some(1));
    }
}
