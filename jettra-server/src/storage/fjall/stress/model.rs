//! Every version of every key, by the number of the batch that wrote it.

use std::collections::BTreeMap;
use std::ops::Bound;

use bytes::Bytes;

use super::{Checked, Failure};
use crate::storage::{Batch, Pair};

struct Version {
    batch: u64,
    value: Option<Bytes>,
}

/// A dropped collection. Its keys may have any value until a batch has deleted the last of them.
struct Dropped {
    prefix: Vec<u8>,
    batch: u64,
    swept_by: Option<u64>,
}

#[derive(Default)]
pub(super) struct Model {
    /// The number of the newest batch, which the store may not have yet.
    pub last_batch: u64,
    versions: BTreeMap<Vec<u8>, Vec<Version>>,
    drops: Vec<Dropped>,
}

impl Model {
    pub fn record(&mut self, batch: &Batch) {
        self.last_batch += 1;
        for (key, write) in batch.iter() {
            let version = Version { batch: self.last_batch, value: write.value().cloned() };
            self.versions.entry(key.to_vec()).or_default().push(version);
        }
    }

    /// Notes that the next batch drops a collection.
    pub fn begin_drop(&mut self, prefix: &[u8]) {
        let batch = self.last_batch + 1;
        for (_, versions) in self.versions.iter_mut().filter(|(key, _)| key.starts_with(prefix)) {
            versions.push(Version { batch, value: None });
        }
        self.drops.push(Dropped { prefix: prefix.to_vec(), batch, swept_by: None });
    }

    /// Notes that the next batch deletes the remaining keys of the unfinished drop.
    pub fn finish_drop(&mut self) {
        self.drops.last_mut().unwrap().swept_by = Some(self.last_batch + 1);
    }

    pub fn unfinished_drop(&self) -> Option<Vec<u8>> {
        self.drops.last().filter(|drop| drop.swept_by.is_none()).map(|drop| drop.prefix.clone())
    }

    pub fn was_written(&self, key: &[u8]) -> bool {
        self.versions.contains_key(key)
    }

    /// Deleted keys are included.
    pub fn keys(&self) -> Vec<Vec<u8>> {
        self.versions.keys().cloned().collect()
    }

    /// Forgets the batches after `batch`, which a restart has lost.
    pub fn roll_back(&mut self, batch: u64) {
        self.last_batch = batch;
        self.versions.retain(|_, versions| {
            versions.retain(|version| version.batch <= batch);
            !versions.is_empty()
        });
        self.drops.retain(|drop| drop.batch <= batch);
        for drop in &mut self.drops {
            drop.swept_by.take_if(|sweep| *sweep > batch);
        }
    }

    /// Checks a get that began after batch `since` was applied.
    pub fn check_get(&self, key: &[u8], found: Option<&Bytes>, since: u64) -> Checked {
        self.check(key, self.versions.get(key).map_or(&[], Vec::as_slice), found, since)
    }

    /// Checks that `found` has exactly the pairs between the bounds, in ascending order.
    pub fn check_scan(&self, from: Bound<&[u8]>, to: Bound<&[u8]>, found: &[Pair], since: u64) -> Checked {
        let mut found = found.iter().peekable();
        for (key, versions) in self.versions.range::<[u8], _>((from, to)) {
            let pair = found.next_if(|(next, _)| next == key);
            self.check(key, versions, pair.map(|(_, value)| value), since)?;
        }
        found.next().map_or(Ok(()), |(key, _)| Err(violation(key, "does not belong in the scan")))
    }

    fn check(&self, key: &[u8], versions: &[Version], found: Option<&Bytes>, since: u64) -> Checked {
        let (earlier, concurrent) = versions.split_at(versions.partition_point(|version| version.batch <= since));
        let expected = earlier.last().and_then(|version| version.value.as_ref());
        let is_found = |version: &Version| version.value.as_ref() == found;
        let covers_key = |drop: &Dropped| key.starts_with(&drop.prefix) && drop.swept_by.is_none_or(|at| at > since);
        if found == expected || concurrent.iter().any(is_found) || self.drops.iter().any(covers_key) {
            return Ok(());
        }

        let problem = match (expected, found) {
            (_, None) => "is lost",
            _ if !earlier.iter().any(is_found) => "has a value that was never written",
            (None, _) => "is back after its deletion",
            _ => "has a stale value",
        };
        Err(violation(key, problem))
    }
}

pub(super) fn violation(key: &[u8], problem: &str) -> Failure {
    Failure::Violation(format!("key {} {problem}", key.trim_ascii_end().escape_ascii()))
}
