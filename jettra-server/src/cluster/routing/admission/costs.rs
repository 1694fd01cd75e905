//! Estimates the `apply` time of a command from that of similar ones.
//!
//! The size of a command says little: its cost depends on the stored documents, the indexes, the rules and the machine.

use std::collections::BTreeMap;
use std::time::Duration;

use super::demand::Profile;

/// The estimate for an unknown shape is cautious, because many such commands may arrive before the first is measured.
const UNKNOWN_COST: Duration = Duration::from_micros(500);
const UNKNOWN_NANOS_PER_BYTE: u64 = 20;
/// Later commands also wait while an entry is copied, sent and written to the log.
const LOG_NANOS_PER_BYTE: u64 = 4;
/// A document that costs this much gets its own estimate, so that it does not affect the others of its collection.
const EXPENSIVE_DOCUMENT: Duration = Duration::from_millis(1);
/// A measurement may include a stall of the machine, so it counts for at most this multiple of the estimate.
const MAX_GROWTH: u32 = 12;
const MIN_COST: Duration = Duration::from_micros(5);
const MAX_COST: Duration = Duration::from_millis(500);
/// The estimates for shapes, and likewise those for documents.
const MAX_ESTIMATES: usize = 4_096;

#[derive(Default)]
pub(super) struct Costs {
    shapes: BTreeMap<u64, Duration>,
    documents: BTreeMap<u64, Duration>,
}

impl Costs {
    /// The time by which the command is expected to delay later ones.
    pub fn estimate(&self, profile: &Profile) -> Duration {
        let for_bytes = |nanos: u64| Duration::from_nanos(nanos * profile.bytes as u64);
        let known = self.of_document(profile).or_else(|| self.shapes.get(&profile.shape).copied());
        known.unwrap_or_else(|| UNKNOWN_COST + for_bytes(UNKNOWN_NANOS_PER_BYTE)) + for_bytes(LOG_NANOS_PER_BYTE)
    }

    /// Learns from the time that a command took to apply.
    pub fn record(&mut self, profile: &Profile, measured: Duration) {
        let measured = measured.clamp(MIN_COST, MAX_COST);
        let of_document = self.of_document(profile);
        let expected = of_document.or_else(|| self.shapes.get(&profile.shape).copied()).unwrap_or(measured);
        let sample = measured.min(expected * MAX_GROWTH);

        if of_document.is_none() {
            insert(&mut self.shapes, profile.shape, (expected * 3 + sample) / 4);
        }

        let Some(document) = profile.document else { return };
        if measured >= EXPENSIVE_DOCUMENT {
            // The first slow write may have been preempted, so only the second makes a document expensive.
            let cost = if of_document.is_some() { sample } else { sample.min(expected.max(EXPENSIVE_DOCUMENT)) };
            insert(&mut self.documents, document, cost);
        } else if of_document.is_some() {
            self.documents.remove(&document);
        }
    }

    fn of_document(&self, profile: &Profile) -> Option<Duration> {
        self.documents.get(&profile.document?).copied()
    }
}

/// A new estimate in a full table replaces its successor. The keys are hashes, so that is a random choice that repeats.
fn insert(estimates: &mut BTreeMap<u64, Duration>, key: u64, cost: Duration) {
    estimates.insert(key, cost);
    if estimates.len() > MAX_ESTIMATES {
        let successor = estimates.range(key..).chain(estimates.iter()).nth(1).map_or(key, |(key, _)| *key);
        estimates.remove(&successor);
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    const CHEAP: Duration = Duration::from_micros(40);
    const EXPENSIVE: Duration = Duration::from_millis(20);

    fn document(id: u64) -> Profile {
        Profile { tenant: 1, shape: 1, document: Some(id), bytes: 0 }
    }

    #[test]
    fn a_large_document_does_not_make_its_collection_expensive() {
        let mut costs = Costs::default();
        for id in 1..10 {
            costs.record(&document(id), CHEAP);
            costs.record(&document(0), EXPENSIVE);
        }
        assert_eq!(costs.estimate(&document(0)), EXPENSIVE);
        assert!(costs.estimate(&document(99)) < 2 * CHEAP);

        costs.record(&document(0), CHEAP);
        assert!(costs.estimate(&document(0)) < 2 * CHEAP);
    }

    #[test]
    fn an_estimate_ignores_one_stall_and_follows_a_lasting_change() {
        let mut costs = Costs::default();
        costs.record(&document(0), CHEAP);
        costs.record(&document(0), Duration::from_secs(3));
        assert!(costs.estimate(&document(0)) < EXPENSIVE_DOCUMENT);

        (1..8).for_each(|id| costs.record(&document(id), EXPENSIVE));
        assert!(costs.estimate(&document(99)) > EXPENSIVE / 2);
    }

    #[test]
    fn a_full_table_of_estimates_keeps_the_newest() {
        let mut costs = Costs::default();
        for key in 0..2 * MAX_ESTIMATES as u64 {
            let profile = Profile { shape: key, ..document(key) };
            costs.record(&profile, EXPENSIVE);
            assert_eq!(costs.estimate(&profile), EXPENSIVE);
        }
        assert_eq!([costs.shapes.len(), costs.documents.len()], [MAX_ESTIMATES; 2]);
    }
}
