//! The digests of all collections at one log index, for comparing replicas.

use serde::{Deserialize, Serialize};

use super::catalog::stats::{Stats, StatsMap};
use crate::storage::keys::CollectionId;

/// The digests of all collections as of one log index. Cloning is cheap.
#[derive(Debug, Clone)]
pub struct DigestCheck {
    /// The log index of the `digest_check` command.
    pub index: u64,
    stats: StatsMap,
}

impl DigestCheck {
    pub(in crate::state) fn new(index: u64, stats: &StatsMap) -> Self {
        DigestCheck { index, stats: stats.clone() }
    }

    /// The statistics of all non-empty collections and indexes, by id.
    pub fn collections(&self) -> Vec<CheckedCollection> {
        let checked = |(collection, Stats { count, bytes, digest }): (CollectionId, Stats)| CheckedCollection {
            collection,
            count,
            bytes,
            digest: format!("{digest:032x}"),
        };
        self.stats.all().into_iter().map(checked).collect()
    }

    /// A hexadecimal hash of all statistics.
    pub fn total(&self) -> String {
        let mut hasher = blake3::Hasher::new();
        for (collection, stats) in self.stats.all() {
            hasher.update(&collection.0.to_be_bytes());
            hasher.update(&stats.encode());
        }
        hasher.finalize().to_hex().to_string()
    }
}

/// The statistics of a collection, as sent between nodes.
#[derive(Debug, Clone, PartialEq, Eq, Serialize, Deserialize)]
pub struct CheckedCollection {
    pub collection: CollectionId,
    pub count: u64,
    /// The total size of the bodies.
    pub bytes: u64,
    /// The collection's digest, in hexadecimal.
    pub digest: String,
}
