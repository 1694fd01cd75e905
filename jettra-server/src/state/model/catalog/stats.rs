//! The count, size and digest of each collection, maintained with every write.

use std::collections::BTreeMap;

use bytes::Bytes;

use super::shared_map::SharedMap;
use crate::storage::keys::CollectionId;

/// The key of the document hash in digests. It must never change, because replicas compare their digests.
const DIGEST_KEY: &[u8; 32] = b"jettradb collection digest, v. 1";
/// Input up to this size, such as an index entry, is hashed without the large state of an incremental hasher.
const SHORT_INPUT_BYTES: usize = 128;

/// The count, size and digest of a collection's live documents. They cover only logical content, so they are equal on all
/// replicas, however much garbage each has reclaimed.
#[derive(Debug, Clone, Copy, PartialEq, Eq, Default)]
pub struct Stats {
    pub count: u64,
    /// The total size of the bodies.
    pub bytes: u64,
    /// The wrapping sum of a keyed hash of each document's id, rev and body.
    pub digest: u128,
}

impl Stats {
    /// The share of one document.
    pub(crate) fn of(id: &str, rev: u64, body: &[u8]) -> Stats {
        Stats { count: 1, bytes: body.len() as u64, digest: hash(id, rev, body) }
    }

    pub fn add(&mut self, id: &str, rev: u64, body: &[u8]) {
        *self = self.plus(Stats::of(id, rev, body));
    }

    /// The wrapping sum, so either side may be a net decrease.
    pub fn plus(self, other: Stats) -> Stats {
        Stats {
            count: self.count.wrapping_add(other.count),
            bytes: self.bytes.wrapping_add(other.bytes),
            digest: self.digest.wrapping_add(other.digest),
        }
    }

    pub(crate) fn minus(self, other: Stats) -> Stats {
        Stats {
            count: self.count.wrapping_sub(other.count),
            bytes: self.bytes.wrapping_sub(other.bytes),
            digest: self.digest.wrapping_sub(other.digest),
        }
    }

    pub fn remove(&mut self, id: &str, rev: u64, body: &[u8]) {
        *self = self.minus(Stats::of(id, rev, body));
    }

    /// The stored form: count u64, bytes u64, digest u128, big-endian.
    pub fn encode(&self) -> Bytes {
        let mut out = Vec::with_capacity(32);
        out.extend_from_slice(&self.count.to_be_bytes());
        out.extend_from_slice(&self.bytes.to_be_bytes());
        out.extend_from_slice(&self.digest.to_be_bytes());
        out.into()
    }

    /// A hexadecimal fingerprint of the live documents and their revisions.
    pub fn mark(&self) -> String {
        hex::encode(self.encode())
    }

    pub fn decode(bytes: &[u8]) -> Option<Stats> {
        Some(Stats {
            count: u64::from_be_bytes(bytes.get(..8)?.try_into().ok()?),
            bytes: u64::from_be_bytes(bytes.get(8..16)?.try_into().ok()?),
            digest: u128::from_be_bytes(bytes.get(16..)?.try_into().ok()?),
        })
    }
}

fn hash(id: &str, rev: u64, body: &[u8]) -> u128 {
    // The length of an id fits into 16 bits.
    let parts = [&(id.len() as u16).to_be_bytes(), id.as_bytes(), &rev.to_be_bytes(), body];
    let mut short = [0; SHORT_INPUT_BYTES];
    let joined = parts.iter().try_fold(0, |start, part| {
        short.get_mut(start..start + part.len())?.copy_from_slice(part);
        Some(start + part.len())
    });
    let hash = match joined {
        Some(length) => blake3::keyed_hash(DIGEST_KEY, &short[..length]),
        None => {
            let mut hasher = blake3::Hasher::new_keyed(DIGEST_KEY);
            for part in parts {
                hasher.update(part);
            }
            hasher.finalize()
        }
    };
    hash.as_bytes().first_chunk().map_or(0, |first| u128::from_be_bytes(*first))
}

/// The stats of all collections. A clone is cheap.
#[derive(Debug, Clone, Default)]
pub struct StatsMap {
    by_id: SharedMap<CollectionId, Stats>,
    total: Stats,
}

impl StatsMap {
    pub fn get(&self, collection: CollectionId) -> Stats {
        self.by_id.get(&collection).copied().unwrap_or_default()
    }

    /// Sets the statistics of a collection. An empty collection has no entry.
    pub fn set(&mut self, collection: CollectionId, stats: Stats) {
        let is_empty = stats == Stats::default();
        let previous = if is_empty { self.by_id.remove(&collection) } else { self.by_id.insert(collection, stats) };
        self.total = self.total.plus(stats).minus(previous.unwrap_or_default());
    }

    /// The sum over all collections and indexes.
    pub fn total(&self) -> Stats {
        self.total
    }

    /// The statistics of all non-empty collections and indexes.
    pub fn all(&self) -> BTreeMap<CollectionId, Stats> {
        self.by_id.iter().map(|(id, stats)| (*id, *stats)).collect()
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn short_and_long_inputs_have_the_same_hash_function() {
        for length in 0..2 * SHORT_INPUT_BYTES {
            let body = vec![b'x'; length];
            let input = [&[0, 2][..], b"id", &7_u64.to_be_bytes(), &body].concat();
            assert_eq!(hash("id", 7, &body).to_be_bytes(), blake3::keyed_hash(DIGEST_KEY, &input).as_bytes()[..16]);
        }
    }
}
