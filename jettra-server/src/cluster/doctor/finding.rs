//! A finding, and the time at which it was first seen.

use std::collections::BTreeMap;

use jettra_client::wire::{Diagnosis, Finding};

/// The key prefix of a finding about one member's copy of a collection. The member and the collection follow it.
pub(super) const OF_COLLECTION: &str = "digest ";

/// A finding before [`FirstSeen`] has assigned its start time.
#[derive(Debug, Clone, PartialEq, Eq)]
pub struct Found {
    /// Identifies the finding across runs of the checks.
    pub key: String,
    /// When the problem began, if the check can determine that.
    pub since: Option<u64>,
    pub what: String,
    pub works: String,
    pub at_risk: String,
    pub next: String,
}

/// The time at which each current finding was first seen, by key.
#[derive(Debug, Default)]
pub struct FirstSeen(BTreeMap<String, u64>);

impl FirstSeen {
    /// Assigns a start time to each finding, and forgets the findings that have been resolved.
    pub fn settle(&mut self, now_ms: u64, findings: Vec<Found>) -> Diagnosis {
        self.0.retain(|key, _| findings.iter().any(|found| found.key == *key));
        let settle = |found: Found| {
            let Found { key, since, what, works, at_risk, next } = found;
            let place = key.strip_prefix(OF_COLLECTION).and_then(|place| place.split_once(' '));
            let collection = place.map(|(_, collection)| collection.to_owned());
            let first = *self.0.entry(key).or_insert(since.unwrap_or(now_ms));
            Finding { since: since.unwrap_or(first), what, works, at_risk, next, collection }
        };
        Diagnosis::of(findings.into_iter().map(settle).collect())
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    fn found(key: &str, since: Option<u64>) -> Found {
        let text = String::new;
        Found { key: key.to_owned(), since, what: text(), works: text(), at_risk: text(), next: text() }
    }

    #[test]
    fn a_finding_keeps_its_first_time_until_it_is_over() {
        let mut memory = FirstSeen::default();
        let mut since = |now, found: Vec<Found>| -> Vec<u64> {
            memory.settle(now, found).findings.iter().map(|finding| finding.since).collect()
        };
        assert_eq!(since(10, vec![found("a", None)]), [10]);
        assert_eq!(since(20, vec![found("a", None), found("b", Some(5))]), [10, 5]);
        assert_eq!(since(30, vec![]), [0; 0]);
        assert_eq!(since(40, vec![found("a", None)]), [40]);
    }
}
