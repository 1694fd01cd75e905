//! The count, size and digest of each collection, maintained with every write.

use std::collections::BTreeMap;
use std::sync::Arc;

use bytes::Bytes;

use crate::storage::keys::CollectionId;

/// Keys the hash of a document for its collection's digest; never change it: replicas compare digests.
const DIGEST_KEY: &[u8; 32] = b"jettradb collection digest, v. 1";
/// Input up to this size, such as an index entry, is hashed without the large state of an incremental hasher.
const SHORT_INPUT_BYTES: usize = 128;

/// Count, bytes and digest of the live documents of a collection: logical content only, so it is the same on every
/// replica, whatever has been reclaimed.
#[derive(Debug, Clone, Copy, PartialEq, Eq, Default)]
pub struct Stats {
    pub count: u64,
    /// The total size of the bodies.
    pub bytes: u64,
    /// The wrapping sum of a keyed hash of each document's id, rev and body.
    pub digest: u128,
}

impl Stats {
    pub fn add(&mut self, id: &str, rev: u64, body: &[u8]) {
        *self = self.plus(Stats { count: 1, bytes: body.len() as u64, digest: hash(id, rev, body) });
    }

    /// The wrapping sum, so either side may be a net decrease.
    pub fn plus(self, other: Stats) -> Stats {
        Stats {
            count: self.count.wrapping_add(other.count),
            bytes: self.bytes.wrapping_add(other.bytes),
            digest: self.digest.wrapping_add(other.digest),
        }
    }

    pub fn remove(&mut self, id: &str, rev: u64, body: &[u8]) {
        self.count = self.count.wrapping_sub(1);
        self.bytes = self.bytes.wrapping_sub(body.len() as u64);
        self.digest = self.digest.wrapping_sub(hash(id, rev, body));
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
        crate::sys::random::to_hex(&self.encode())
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

const SHARDS: usize = 64;

/// The stats of all collections. A clone is cheap, and a write after it copies one shard.
#[derive(Debug, Clone)]
pub struct StatsMap(Vec<Arc<BTreeMap<CollectionId, Stats>>>);

impl Default for StatsMap {
    fn default() -> Self {
        StatsMap(vec![Arc::default(); SHARDS])
    }
}

impl StatsMap {
    pub fn get(&self, collection: CollectionId) -> Stats {
        self.0[shard(collection)].get(&collection).copied().unwrap_or_default()
    }

    /// Sets the stats of a collection; those of an empty one are left out.
    pub fn set(&mut self, collection: CollectionId, stats: Stats) {
        let shard = Arc::make_mut(&mut self.0[shard(collection)]);
        if stats == Stats::default() {
            shard.remove(&collection);
        } else {
            shard.insert(collection, stats);
        }
    }

    /// The statistics of all non-empty collections and indexes.
    pub fn all(&self) -> BTreeMap<CollectionId, Stats> {
        self.0.iter().flat_map(|shard| shard.iter()).map(|(id, stats)| (*id, *stats)).collect()
    }
}

fn shard(collection: CollectionId) -> usize {
    // Ids are a revision and a small number in the low 16 bits.
    ((collection.0 >> 16) ^ collection.0) as usize % SHARDS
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
