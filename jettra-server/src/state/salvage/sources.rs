//! Combines the remains of several replicas, which may be at different checkpoints.

use std::cmp::Reverse;

use bytes::Bytes;

use crate::state::model::{Envelope, Halt, META_APPLIED, Meta, Stats};
use crate::storage::Remains;
use crate::storage::keys::{self, CollectionId};

/// The remains of one replica.
pub(super) struct Source {
    pub remains: Remains,
    /// Its checkpoint.
    pub meta: Meta,
}

impl Source {
    fn new(remains: Remains) -> Result<Source, Halt> {
        let stored = remains.get(&keys::meta(META_APPLIED))?;
        let mut meta = stored.value.as_ref().and_then(Meta::decode).unwrap_or_default();
        // The record may be that of an earlier checkpoint. No entry whose writes are present may be applied again.
        for space in [keys::CURRENT, keys::CHANGES].into_iter().filter(|_| !stored.is_certain) {
            for record in remains.scan(&[space]) {
                let (key, remnant) = record?;
                let written = match space {
                    keys::CURRENT => envelope(remnant.value).map(|found| (found.rev, found.time_ms)),
                    _ => keys::number(&key, 1).map(|rev| (rev, 0)),
                };
                if let Some((rev, time_ms)) = written {
                    (meta.index, meta.time_ms) =
                        (meta.index.max(rev.checked_sub(meta.base)), meta.time_ms.max(time_ms));
                }
            }
        }
        Ok(Source { remains, meta })
    }

    pub fn rev(&self) -> u64 {
        self.meta.base + self.meta.index.unwrap_or(0)
    }
}

fn envelope(value: Option<Bytes>) -> Option<Envelope> {
    Envelope::decode_owned(value?).ok()
}

/// The replica with the newest checkpoint, and the others that fill its gaps, newest first.
pub(super) struct Sources {
    pub base: Source,
    others: Vec<Source>,
}

impl Sources {
    pub fn new(replicas: Vec<Remains>) -> Result<Sources, Halt> {
        let mut sources = replicas.into_iter().map(Source::new).collect::<Result<Vec<_>, _>>()?;
        sources.sort_by_key(|source| Reverse(source.rev()));
        let mut sources = sources.into_iter();
        let base = sources
            .next()
            .filter(|base| base.meta.index.is_some())
            .ok_or_else(|| Halt::damage("no record is readable"))?;
        Ok(Sources { base, others: sources.collect() })
    }

    fn all(&self) -> impl Iterator<Item = &Source> {
        std::iter::once(&self.base).chain(&self.others)
    }

    /// The best readable version of the document at `key`.
    pub fn document(&self, key: &[u8]) -> Result<Option<Envelope>, Halt> {
        let mut newest: Option<Envelope> = None;
        for source in self.all() {
            let remnant = source.remains.get(key)?;
            let found = envelope(remnant.value);
            if remnant.is_certain {
                // This replica is right up to its checkpoint, also about a deletion.
                return Ok(newest.filter(|newest| newest.rev > source.rev()).or(found));
            }
            newest = newest.into_iter().chain(found).max_by_key(|version| version.rev);
        }
        Ok(newest)
    }

    /// Calls `visit` once with the collection, the id and the best version of each document whose key has `prefix`.
    pub fn for_each_document(
        &self,
        prefix: &[u8],
        mut visit: impl FnMut(CollectionId, &str, Envelope) -> Result<(), Halt>,
    ) -> Result<(), Halt> {
        for (n, source) in self.all().enumerate() {
            'keys: for record in source.remains.scan(prefix) {
                let (key, remnant) = record?;
                for earlier in self.all().take(n) {
                    if earlier.remains.get(&key)?.value.is_some() {
                        continue 'keys;
                    }
                }
                if remnant.value.is_some()
                    && let Some((collection, id)) = keys::collection(&key).zip(keys::current_id(&key))
                    && let Some(version) = self.document(&key)?
                {
                    visit(collection, id, version)?;
                }
            }
            if source.remains.is_intact(prefix) {
                break;
            }
        }
        Ok(())
    }

    /// Whether `salvaged` are the count and digest of all documents that a collection had at the newest checkpoint.
    pub fn is_complete(&self, collection: CollectionId, salvaged: Stats) -> Result<bool, Halt> {
        let has_no_gap = || self.base.remains.is_intact(&keys::current_prefix(collection));
        Ok(self.recorded_stats(collection)?.map_or_else(has_no_gap, |recorded| recorded == salvaged))
    }

    /// The count and digest of a collection at the newest checkpoint, if they are certain.
    pub fn recorded_stats(&self, collection: CollectionId) -> Result<Option<Stats>, Halt> {
        for source in self.all().take_while(|source| source.rev() == self.base.rev()) {
            let remnant = source.remains.get(&keys::stats(collection))?;
            if remnant.is_certain {
                return Ok(remnant.value.map_or(Some(Stats::default()), |bytes| Stats::decode(&bytes)));
            }
        }
        Ok(None)
    }
}
