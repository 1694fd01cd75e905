//! Combines the remains of several replicas, which may be at different checkpoints.

use std::cmp::Reverse;
use std::collections::BTreeMap;
use std::ops::Range;

use bytes::Bytes;

use crate::state::model::{CatalogDoc, Changed, Envelope, Halt, META_APPLIED, Meta, Stats, parse_id, system};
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

    pub fn index(&self) -> u64 {
        self.meta.index.unwrap_or(0)
    }

    pub fn rev(&self) -> u64 {
        self.meta.base + self.index()
    }
}

/// Versions by the key of their document; `None` is a deletion.
pub(super) type Recovered = BTreeMap<Vec<u8>, Option<Envelope>>;

fn envelope(value: Option<Bytes>) -> Option<Envelope> {
    Envelope::decode_owned(value?).ok()
}

/// The replica whose checkpoint is salvaged, and the others that fill its gaps.
pub(super) struct Sources {
    pub base: Source,
    /// The replicas at the same or an earlier checkpoint, newest first.
    others: Vec<Source>,
    /// The replicas that were passed over as the base, newest first.
    newer: Vec<Source>,
    /// Versions from the log, which take precedence.
    pub recovered: Recovered,
}

impl Sources {
    /// Chooses the newest checkpoint, unless it has losses and the `replayable` log entries continue one without any.
    pub fn new(replicas: Vec<Remains>, replayable: &Range<u64>) -> Result<Sources, Halt> {
        let mut others = replicas.into_iter().map(Source::new).collect::<Result<Vec<_>, _>>()?;
        others.sort_by_key(|source| Reverse(source.rev()));
        let newest = others.first().and_then(|newest| newest.meta.index);
        let newest = newest.ok_or_else(|| Halt::damage("no record is readable"))?;
        let mut sources = Sources { base: others.remove(0), others, newer: Vec::new(), recovered: Recovered::new() };

        let is_continued = |source: &Source| {
            source.meta.index.is_some_and(|index| replayable.start <= index + 1 && newest < replayable.end)
        };
        while !sources.is_lossless()? {
            if !sources.others.first().is_some_and(is_continued) {
                while let Some(newer) = sources.newer.pop() {
                    sources.others.insert(0, std::mem::replace(&mut sources.base, newer));
                }
                break;
            }
            sources.newer.push(std::mem::replace(&mut sources.base, sources.others.remove(0)));
        }
        Ok(sources)
    }

    /// Whether everything that `apply` reads is known at the base's checkpoint.
    fn is_lossless(&self) -> Result<bool, Halt> {
        let remains = &self.base.remains;
        if remains.is_intact(&[]) {
            return Ok(true);
        }
        if !remains.get(&keys::meta(META_APPLIED))?.is_certain
            || !remains.is_intact(&[keys::CHANGES])
            || !remains.is_intact(&[keys::HISTORY])
        {
            return Ok(false);
        }

        let mut sums = self.sums(&[keys::CURRENT])?;
        for collection in system::ALL {
            sums.entry(collection).or_default();
        }
        // A collection may have lost all of its documents. The catalog's other ids are of databases and indexes.
        self.for_each_document(&keys::current_prefix(system::CATALOG), |_, id, version| {
            if let Some((id, body)) = parse_id(id).zip(version.body())
                && matches!(system::parse(body, "a document of the catalog")?, CatalogDoc::Collection { .. })
            {
                sums.entry(CollectionId(id)).or_default();
            }
            Ok(())
        })?;
        sums.into_iter().try_fold(true, |all, (collection, sum)| Ok(all && self.is_complete(collection, sum)?))
    }

    /// The count and digest of the best versions whose keys have `prefix`, by collection.
    pub fn sums(&self, prefix: &[u8]) -> Result<BTreeMap<CollectionId, Stats>, Halt> {
        let mut sums = BTreeMap::<_, Stats>::new();
        self.for_each_document(prefix, |collection, id, version| {
            if let Some(body) = version.body() {
                sums.entry(collection).or_default().add(id, version.rev, body);
            }
            Ok(())
        })?;
        Ok(sums)
    }

    /// The latest revision at which some replica knows the document at `key` for certain; 0 if there is none.
    pub fn certain_until(&self, key: &[u8]) -> Result<u64, Halt> {
        for source in self.all() {
            if source.remains.get(key)?.is_certain {
                return Ok(source.rev());
            }
        }
        Ok(0)
    }

    /// All changes of a revision, if some replica has them.
    pub fn changes_at(&self, rev: u64) -> Result<Option<Vec<(CollectionId, Changed)>>, Halt> {
        let prefix = &keys::change(rev, 0)[..9];
        let has_all = |source: &&Source| {
            (source.meta.changes_floor..=source.rev()).contains(&rev) && source.remains.is_intact(prefix)
        };
        let Some(source) = self.all().find(has_all) else { return Ok(None) };

        let mut all = Vec::new();
        for record in source.remains.scan(prefix) {
            let (key, remnant) = record?;
            let Some(Ok((collection, changes))) = remnant.value.map(|value| Changed::decode(&key, &value)) else {
                return Ok(None);
            };
            all.extend(changes.into_iter().map(|changed| (collection, changed)));
        }
        Ok(Some(all))
    }

    fn all(&self) -> impl Iterator<Item = &Source> {
        std::iter::once(&self.base).chain(&self.others)
    }

    /// The best readable version of the document at `key`.
    pub fn document(&self, key: &[u8]) -> Result<Option<Envelope>, Halt> {
        if let Some(version) = self.recovered.get(key) {
            return Ok(version.clone());
        }
        if !self.newer.is_empty() && !self.base.remains.get(key)?.is_certain {
            for source in &self.newer {
                let remnant = source.remains.get(key)?;
                // A version that is still current at a later checkpoint was current at the base's.
                let found = envelope(remnant.value).filter(|found| remnant.is_certain && found.rev <= self.base.rev());
                if found.is_some() {
                    return Ok(found);
                }
            }
        }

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
        for (key, version) in self.recovered.range(prefix.to_vec()..).take_while(|(key, _)| key.starts_with(prefix)) {
            if let Some((collection, id)) = keys::collection(key).zip(keys::current_id(key))
                && let Some(version) = version
            {
                visit(collection, id, version.clone())?;
            }
        }

        let sources = || self.all().chain(&self.newer);
        for (n, source) in sources().enumerate() {
            'keys: for record in source.remains.scan(prefix) {
                let (key, remnant) = record?;
                for earlier in sources().take(n) {
                    if earlier.remains.get(&key)?.value.is_some() {
                        continue 'keys;
                    }
                }
                if remnant.value.is_some()
                    && !self.recovered.contains_key(&key[..])
                    && let Some((collection, id)) = keys::collection(&key).zip(keys::current_id(&key))
                    && let Some(version) = self.document(&key)?
                {
                    visit(collection, id, version)?;
                }
            }
            if source.rev() == self.base.rev() && source.remains.is_intact(prefix) {
                break;
            }
        }
        Ok(())
    }

    /// Whether `salvaged` are the count and digest of all documents that a collection had at the base's checkpoint.
    pub fn is_complete(&self, collection: CollectionId, salvaged: Stats) -> Result<bool, Halt> {
        let has_no_gap = || self.base.remains.is_intact(&keys::current_prefix(collection));
        Ok(self.recorded_stats(collection)?.map_or_else(has_no_gap, |recorded| recorded == salvaged))
    }

    /// The count and digest of a collection at the base's checkpoint, if they are certain.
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
