//! The evidence of recent probes, so that most statements read no sample.
//!
//! Evidence is valid until its collection changes. Under steady writes every statement would then read a sample, so each
//! probe has an allowance of documents per period. Once that is spent, its evidence is reused until the period ends.

use std::collections::HashMap;
use std::time::Duration;

use parking_lot::Mutex;
use tokio::time::Instant;

use crate::dialect::diagnostics::{Evidence, Probe};

const MAX_ENTRIES: usize = 4_096;
const PERIOD: Duration = Duration::from_secs(1);
const DOCUMENTS_PER_PERIOD: usize = 512;
/// The cost of starting a sample, in documents.
const START_COST: usize = 16;
/// The same if the probe finds its value. That result rarely changes, and correct statements pay for refreshing it.
const CONFIRMATION_COST: usize = 128;

/// Identifies the contents of a collection.
#[derive(Clone)]
pub struct Version {
    pub collection: u64,
    /// Changes with every write.
    pub mark: String,
}

/// The evidence by collection id and probe.
#[derive(Default)]
pub struct EvidenceCache(Mutex<HashMap<(u64, Probe), Entry>>);

struct Entry {
    evidence: Evidence,
    mark: String,
    period_end: Instant,
    /// The cost of the probe's samples in this period.
    spent: usize,
}

impl EvidenceCache {
    pub fn get(&self, version: &Version, probe: &Probe, now: Instant) -> Option<Evidence> {
        let key = (version.collection, probe.clone());
        let entries = self.0.lock();
        let entry = entries.get(&key)?;

        let is_throttled = entry.spent >= DOCUMENTS_PER_PERIOD && now < entry.period_end;
        (entry.mark == version.mark || is_throttled).then(|| entry.evidence.clone())
    }

    /// Like [`Self::get`], but never outdated.
    pub fn get_current(&self, version: &Version, probe: &Probe) -> Option<Evidence> {
        let entries = self.0.lock();
        let entry = entries.get(&(version.collection, probe.clone())).filter(|entry| entry.mark == version.mark)?;
        Some(entry.evidence.clone())
    }

    pub fn insert(&self, version: &Version, probe: Probe, evidence: Evidence, now: Instant) {
        let key = (version.collection, probe);
        let spent = evidence.examined + if evidence.is_found { CONFIRMATION_COST } else { START_COST };
        let mut entry = Entry { evidence, mark: version.mark.clone(), period_end: now + PERIOD, spent };

        let mut entries = self.0.lock();
        if let Some(previous) = entries.remove(&key).filter(|previous| now < previous.period_end) {
            entry.period_end = previous.period_end;
            entry.spent += previous.spent;
        }
        // Entries are cheap to compute again, and this also removes those of dropped collections.
        if entries.len() == MAX_ENTRIES {
            entries.clear();
        }
        entries.insert(key, entry);
    }
}

#[cfg(test)]
mod tests {
    use super::*;
    use crate::dialect::{self, Catalog, Environment};
    use crate::document::ValueModel;

    #[test]
    fn steady_writes_cause_a_limited_number_of_samples() {
        let environment = Environment { now_ms: 0, model: ValueModel::Json };
        let parsed = dialect::parse_in("SELECT a FROM c", &[], environment, Catalog::default()).unwrap();
        let probe = parsed.references.probes().next().unwrap();
        let cache = EvidenceCache::default();
        let samples = |mark: usize, now| {
            let version = Version { collection: 1, mark: mark.to_string() };
            let is_miss = cache.get(&version, &probe, now).is_none();
            if is_miss {
                cache.insert(&version, probe.clone(), Evidence::default(), now);
            }
            is_miss
        };

        let start = Instant::now();
        assert_eq!((0..1_000).filter(|mark| samples(*mark, start)).count(), DOCUMENTS_PER_PERIOD / START_COST);
        assert!(samples(999, start + PERIOD), "outdated evidence ends with its period");
        assert!(!samples(999, start + 9 * PERIOD), "current evidence does not expire");
    }
}
