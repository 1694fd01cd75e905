//! The read set of a transaction: revisions, ranges, and the values and queries that it observed.
//!
//! Observations and scans do not make a transaction fail. Beyond their limits, it depends on the whole collection instead.

use std::collections::{BTreeMap, BTreeSet};
use std::sync::Arc;

use bytes::Bytes;

use super::writes::{Documents, Namespace};
use crate::document::path::set::PathSet;
use crate::document::{Value, ValueModel};
use crate::error::{Error, Result};
use crate::state::{CollectionView, Definition, ObservedQuery, ObservedValues, Range, ReadSet, Reads};

/// The revisions and ranges that a transaction may read.
pub const READS: usize = 100_000;
/// The total size of their ids and bounds.
const READ_BYTES: usize = 32 << 20;
/// The size of all observations in the commit.
const MAX_OBSERVED_BYTES: usize = 8 << 20;
/// The size of an observed document in the commit, without its id.
const DOCUMENT_BYTES: usize = 40;
/// The size of the queries in the commit, which `apply` may have to parse. Further queries record their ranges.
const MAX_QUERY_BYTES: usize = 1 << 20;
/// The queries on one collection with the same equalities, all of which `apply` may evaluate for one changed document.
const MAX_SIMILAR_QUERIES: usize = 64;
/// The memory of an entry of the read set, beyond its bytes.
const ENTRY_BYTES: usize = 200;

/// Something that was read in a collection.
#[derive(Debug, Clone, PartialEq, Eq, PartialOrd, Ord)]
pub(super) enum Read {
    /// A document with its revision; 0 if it was absent.
    Document(String, u64),
    /// A range of ids.
    Ids(Range<String>),
    /// A key range of the index with this id. The keys are hexadecimal.
    Keys(u64, Range<String>),
    /// The assumption that no further path of an index becomes multikey.
    SingleKey(u64),
    /// The number of documents in the snapshot.
    Count(u64),
}

impl Read {
    /// Any write to the collection conflicts.
    pub const COLLECTION: Read = Read::Ids((String::new(), None));

    fn bytes(&self) -> usize {
        match self {
            Read::Document(id, _) => id.len(),
            Read::SingleKey(_) | Read::Count(_) => 0,
            Read::Ids((from, to)) | Read::Keys(_, (from, to)) => from.len() + to.as_ref().map_or(0, String::len),
        }
    }
}

#[derive(Debug, Default)]
pub(super) struct TransactionReads {
    collections: BTreeMap<Namespace, CollectionReads>,
    usage: Usage,
}

#[derive(Debug, Default)]
struct Usage {
    reads: usize,
    definitions: usize,
    read_bytes: usize,
    observations: usize,
    observed_bytes: usize,
    query_bytes: usize,
    /// The size of all [`Observation::base`] versions.
    base_bytes: usize,
}

#[derive(Debug, Default)]
struct CollectionReads {
    /// See [`ReadSet::mark`].
    mark: String,
    reads: BTreeSet<Read>,
    /// Whether [`Read::COLLECTION`] has replaced all other reads, because they were too many.
    is_escalated: bool,
    /// The digests of the definitions that were used. [`Read::COLLECTION`] does not cover them.
    definitions: BTreeSet<(Definition, String)>,
    /// By id. A document whose revision was read needs no entry.
    observations: BTreeMap<String, Observation>,
    /// The distinct path sets, which the observations share.
    path_sets: BTreeSet<Arc<PathSet>>,
    queries: BTreeSet<ObservedQuery>,
    /// The number of queries by the text of their equalities.
    similar_queries: BTreeMap<Vec<u8>, usize>,
    /// The value model of the queries.
    model: Option<ValueModel>,
    /// The paths by which scans have accepted or rejected the transaction's own versions of documents.
    scanned_after_writes: PathSet,
}

/// The parts of a stored document that the transaction has used.
#[derive(Debug)]
struct Observation {
    paths: Arc<PathSet>,
    digest: String,
    /// The stored version, if the transaction has deferred an update of it. A read of the updated version depends on
    /// the same paths of this one.
    base: Option<(Bytes, ValueModel)>,
}

impl TransactionReads {
    /// The recorder for a collection. `mark` returns its [`ReadSet::mark`].
    pub fn of(&mut self, place: &Namespace, mark: impl FnOnce() -> String) -> Recorder<'_> {
        let new = || CollectionReads { mark: mark(), ..CollectionReads::default() };
        Recorder { collection: self.collections.entry(place.clone()).or_insert_with(new), usage: &mut self.usage }
    }

    /// The recorder for a collection in which something has been read.
    pub fn existing(&mut self, place: &Namespace) -> Option<Recorder<'_>> {
        Some(Recorder { collection: self.collections.get_mut(place)?, usage: &mut self.usage })
    }

    /// Its approximate memory.
    pub fn memory(&self) -> usize {
        let Usage { reads, definitions, read_bytes, observations, observed_bytes, base_bytes, .. } = self.usage;
        (reads + definitions + observations) * ENTRY_BYTES + read_bytes + observed_bytes + base_bytes
    }

    /// # Errors
    /// `too_large` if a read could not be recorded.
    pub fn check(&self) -> Result<()> {
        self.usage.check()
    }

    /// Whether the commit tolerates a concurrent write to a document that has deferred updates.
    pub fn allows_merge(&self, place: &Namespace, id: &str) -> bool {
        self.collections.get(place).is_some_and(|collection| collection.allows_merge(id))
    }

    pub fn into_command(self) -> Vec<Reads> {
        self.collections.into_iter().map(|((db, col), reads)| Reads { db, col, seen: reads.into() }).collect()
    }
}

impl Usage {
    fn check(&self) -> Result<()> {
        if self.reads <= READS && self.definitions <= READS && self.read_bytes <= READ_BYTES {
            return Ok(());
        }
        let message = format!(
            "a transaction can read at most {READS} documents and ranges, with at most {} MiB of ids and bounds: \
             narrow its queries",
            READ_BYTES >> 20
        );
        Err(Error::too_large(message).with("limit", READS as u64))
    }
}

impl CollectionReads {
    fn is_whole(&self) -> bool {
        self.reads.contains(&Read::COLLECTION)
    }

    fn has_revision(&self, id: &str) -> bool {
        let next = self.reads.range(Read::Document(id.to_owned(), 0)..).next();
        matches!(next, Some(Read::Document(read, _)) if read == id)
    }

    fn allows_merge(&self, id: &str) -> bool {
        self.observations.get(id).is_some_and(|observed| observed.base.is_some() && !observed.paths.is_all())
    }
}

/// Adds to the reads of one collection.
pub(super) struct Recorder<'a> {
    collection: &'a mut CollectionReads,
    usage: &'a mut Usage,
}

impl Recorder<'_> {
    /// Records a read. It counts once, however often it is repeated.
    ///
    /// # Errors
    /// `too_large`, and then the commit fails too.
    pub fn read(&mut self, read: Read) -> Result<()> {
        self.usage.check()?;
        if self.collection.is_escalated {
            return Ok(());
        }

        if let Read::Document(id, _) = &read {
            self.collection.observations.remove(id);
        } else if read == Read::COLLECTION {
            self.collection.observations.clear();
            self.collection.queries.clear();
        }

        let bytes = read.bytes();
        if self.collection.reads.insert(read) {
            self.usage.reads += 1;
            self.usage.read_bytes += bytes;
        }
        self.usage.check()
    }

    /// Like [`Self::read`], but at the limit it depends on the whole collection, as a scan without an index would.
    ///
    /// # Errors
    /// `too_large` if other collections fill the read set.
    pub fn read_in_scan(&mut self, read: Read) -> Result<()> {
        // After a read that could not be recorded, the commit must fail.
        self.usage.check()?;
        if self.read(read).is_ok() {
            return Ok(());
        }

        let replaced = std::mem::take(&mut self.collection.reads);
        self.usage.reads -= replaced.len();
        self.usage.read_bytes -= replaced.iter().map(Read::bytes).sum::<usize>();
        self.read(Read::COLLECTION)?;
        self.collection.is_escalated = true;
        Ok(())
    }

    /// Records the digest of a part of the collection's definition. If the read set is full, the commit fails.
    pub fn read_definition(&mut self, part: Definition, digest: String) {
        self.usage.definitions += usize::from(self.collection.definitions.insert((part, digest)));
    }

    /// Records a part of the definition in the snapshot, unless the commit already validates that part.
    pub fn use_definition(&mut self, part: Definition, snapshot: &CollectionView) {
        if !self.collection.definitions.iter().any(|(known, _)| *known == part) {
            self.read_definition(part, part.digest(snapshot.options(), snapshot.indexes()));
        }
    }

    /// Makes any write to the collection a conflict. If the read set is full, the commit fails.
    pub fn read_collection(&mut self) {
        self.read_in_scan(Read::COLLECTION).ok();
    }

    /// Records that `paths` of a document in the snapshot were used.
    pub fn observe(&mut self, id: &str, stored: Value<'_>, paths: &PathSet) {
        let known = self.collection.observations.get(id);
        if known.is_some_and(|known| known.paths.covers(paths))
            || self.collection.is_whole()
            || self.collection.has_revision(id)
        {
            return;
        }

        let (paths, base) = match self.collection.observations.remove(id) {
            Some(known) => {
                let mut union = PathSet::clone(&known.paths);
                union.add(paths);
                (self.shared(&union), known.base)
            }
            None => {
                self.usage.observations += 1;
                self.usage.observed_bytes += DOCUMENT_BYTES + id.len();
                (self.shared(paths), None)
            }
        };
        let digest = if paths.is_all() { String::new() } else { paths.digest(stored) };
        self.collection.observations.insert(id.to_owned(), Observation { paths, digest, base });
        self.enforce_limit();
    }

    /// Records that `paths` of the transaction's own version of a document were used.
    pub fn observe_own(&mut self, id: &str, paths: &PathSet) {
        if let Some((base, model)) = self.collection.observations.get(id).and_then(|known| known.base.clone()) {
            self.observe(id, model.value(&base), paths);
        }
    }

    /// Records the first deferred update of a stored document, which depends on `paths`.
    pub fn observe_base(&mut self, id: &str, stored: Value<'_>, paths: &PathSet) {
        self.observe(id, stored, paths);
        if let Some(known) = self.collection.observations.get_mut(id).filter(|known| !known.paths.is_all()) {
            // A slice would keep its whole block of the store in memory.
            known.base = Some((Bytes::copy_from_slice(&stored), stored.model()));
            self.usage.base_bytes += stored.len();
        }
    }

    /// Records that a scan tests `paths` of the transaction's own documents. `apply` tests only stored versions.
    pub fn scan_own(&mut self, paths: &PathSet) {
        self.collection.scanned_after_writes.add(paths);
        if self.collection.scanned_after_writes.bytes() > MAX_QUERY_BYTES {
            self.collection.scanned_after_writes = PathSet::All;
        }
    }

    /// Whether a scan may be recorded as this query.
    pub fn has_capacity(&self, query: &ObservedQuery, equalities: &[u8]) -> bool {
        self.usage.query_bytes + query.bytes() <= MAX_QUERY_BYTES
            && self.usage.observed_bytes <= MAX_OBSERVED_BYTES
            && self.collection.similar_queries.get(equalities).is_none_or(|count| *count < MAX_SIMILAR_QUERIES)
    }

    pub fn query(&mut self, query: ObservedQuery, equalities: &[u8], model: ValueModel) {
        // A database that is not in the snapshot has no fixed model.
        if *self.collection.model.get_or_insert(model) != model {
            self.read_collection();
        }

        let bytes = query.bytes();
        if !self.collection.is_whole() && self.collection.queries.insert(query) {
            *self.collection.similar_queries.entry(equalities.to_vec()).or_default() += 1;
            self.usage.observations += 1;
            self.usage.query_bytes += bytes;
            self.usage.observed_bytes += bytes;
            self.enforce_limit();
        }
    }

    /// Adds the dependencies that follow from the documents that the transaction has written.
    pub fn finish(&mut self, written: &Documents) {
        let scanned = std::mem::take(&mut self.collection.scanned_after_writes);
        written.keys().for_each(|id| self.observe_own(id, &scanned));

        // The effect of a write on a count depends on whether the document existed.
        let is_counted = self.collection.reads.range(Read::Count(0)..).next().is_some();
        let is_read = |id: &String| self.collection.observations.contains_key(id) || self.collection.has_revision(id);
        if is_counted && !written.keys().all(is_read) {
            self.read_collection();
        }
    }

    fn shared(&mut self, paths: &PathSet) -> Arc<PathSet> {
        if let Some(known) = self.collection.path_sets.get(paths) {
            return known.clone();
        }
        self.usage.observed_bytes += paths.bytes();
        let shared = Arc::new(paths.clone());
        self.collection.path_sets.insert(shared.clone());
        shared
    }

    fn enforce_limit(&mut self) {
        if self.usage.observed_bytes > MAX_OBSERVED_BYTES {
            self.read_collection();
        }
    }
}

impl From<CollectionReads> for ReadSet {
    fn from(collection: CollectionReads) -> ReadSet {
        let queries = collection.queries.into_iter().collect();
        let mut seen = ReadSet { mark: collection.mark, queries, model: collection.model, ..ReadSet::default() };
        seen.definitions = collection.definitions.into_iter().collect();
        for read in collection.reads {
            match read {
                Read::Document(id, rev) => seen.documents.push((id, rev)),
                Read::Ids(range) => seen.ids.push(range),
                Read::Keys(index, range) => seen.keys.push((index, range)),
                Read::SingleKey(index) => seen.single_key.push(index),
                Read::Count(count) => seen.count = Some(count),
            }
        }

        let mut by_paths: BTreeMap<_, Vec<_>> = BTreeMap::new();
        for (id, observation) in collection.observations {
            by_paths.entry(observation.paths).or_default().push((id, observation.digest));
        }
        let values = |(paths, documents)| ObservedValues { paths: Arc::unwrap_or_clone(paths), documents };
        seen.values = by_paths.into_iter().map(values).collect();
        seen
    }
}
