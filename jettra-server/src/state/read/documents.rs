//! Reads documents, their previous versions and whole collections.

use std::ops::Bound;
use std::sync::Arc;

use bytes::Bytes;

use crate::document::{CollectionName, DatabaseName, DocumentId};
use crate::state::command::Version;
use crate::state::machine::State;
use crate::state::model::{Envelope, Halt, InsertPosition, RestorePoint, RetentionRule, Stats, Verdict};
use crate::state::pins::Pin;
use crate::state::versions::Versions;
use crate::storage::keys::{self, CollectionId};
use crate::storage::{CorePermit, Order, Pair, ParallelScan, Scan, Screen, Screened, Store};

/// The recovery window may hold more versions of a document; a list has the newest ones.
const MAX_LISTED_VERSIONS: usize = 100_000;

/// The approximate size of a record's key and envelope.
const RECORD_OVERHEAD: u64 = 48;

/// One version of a document.
#[derive(Debug, Clone, PartialEq, Eq)]
pub struct Doc<Id = DocumentId> {
    pub id: Id,
    /// The revision that wrote this version.
    pub rev: u64,
    /// The cluster time of the write, in milliseconds since 1970.
    pub time_ms: u64,
    /// Orders the documents of a collection that is capped or keeps insertion order.
    pub position: InsertPosition,
    /// The raw JSON, with its `_id`.
    pub body: Bytes,
}

/// Count, bytes and digest of a collection.
#[derive(Debug, Clone, PartialEq, Eq)]
#[cfg(test)]
pub struct CollectionStats {
    /// The collection's id; those below 65 536 are the system's own.
    pub collection: CollectionId,
    pub stats: Stats,
}

impl State {
    /// Whether a read may stall now, and so must run on a blocking thread.
    pub fn is_busy(&self) -> bool {
        self.store().is_busy()
    }

    /// Whether work with several reads is likely to wait for the disk.
    pub(crate) fn is_cold(&self) -> bool {
        self.store().cold_reads().are_likely()
    }

    /// The newest version of a document, if it exists.
    pub fn get(&self, db: &DatabaseName, col: &CollectionName, id: &DocumentId) -> Result<Option<Doc>, Halt> {
        let Some(collection) = self.view().core.catalog.collection(db.as_str(), col.as_str()) else {
            return Ok(None);
        };
        let Some(bytes) = self.store().get(&keys::current(collection, id.as_str()))? else { return Ok(None) };
        Ok(doc(id.clone(), Envelope::decode(&bytes)?))
    }

    /// Counts a running query, so that parallel scans leave it a core.
    pub fn occupy_core(&self) -> CorePermit {
        self.store().cores.occupy()
    }

    /// The number of documents; 0 for a missing collection.
    pub fn count(&self, db: &DatabaseName, col: &CollectionName) -> u64 {
        self.stats(db, col).count
    }

    /// The statistics of a collection; all zero if it is missing.
    pub fn stats(&self, db: &DatabaseName, col: &CollectionName) -> Stats {
        let view = self.view();
        let collection = view.core.catalog.collection(db.as_str(), col.as_str());
        collection.map(|collection| view.stats.get(collection)).unwrap_or_default()
    }

    /// An estimate of the uncompressed size of all documents and index entries in the store, without history.
    pub fn data_bytes(&self) -> u64 {
        let total = self.view().stats.total();
        total.bytes + total.count * RECORD_OVERHEAD
    }

    /// Like [`State::data_bytes`], without the dropped collections that are retained.
    pub fn live_bytes(&self) -> u64 {
        let view = self.view();
        let bytes = |stats: Stats| stats.bytes + stats.count * RECORD_OVERHEAD;
        let dropped: u64 = view.core.policies.dropped().map(|(id, _)| bytes(view.stats.get(id))).sum();
        bytes(view.stats.total()).saturating_sub(dropped)
    }

    /// Count, bytes and digest of every collection that is not empty, the system's own included, by id.
    #[cfg(test)]
    pub fn digests(&self) -> Vec<CollectionStats> {
        let all = self.view().stats.all();
        all.into_iter().map(|(collection, stats)| CollectionStats { collection, stats }).collect()
    }

    /// Scans a collection at the revision of `at` in id order, starting after the id `after`.
    pub fn scan(&self, db: &DatabaseName, col: &CollectionName, after: Option<&DocumentId>, at: &Pin) -> DocScan {
        let collection = at.view().core.catalog.collection(db.as_str(), col.as_str());
        let from = after.map_or(Bound::Unbounded, |after| Bound::Excluded(after.as_str()));
        DocScan::new(Arc::clone(self.store()), collection, (from, Bound::Unbounded), Order::Ascending, at.clone())
    }

    /// The retained previous versions of a document, newest first.
    pub fn versions(&self, db: &DatabaseName, col: &CollectionName, id: &DocumentId) -> Result<Vec<Version>, Halt> {
        let Some((collection, newest, rule)) = self.newest(db, col, id)? else { return Ok(Vec::new()) };
        retained(&Versions::of(self.store(), collection, id.as_str()), &newest, rule)
            .take(MAX_LISTED_VERSIONS)
            .collect()
    }

    /// A previous version of a document, if it is retained.
    pub fn version(
        &self,
        db: &DatabaseName,
        col: &CollectionName,
        id: &DocumentId,
        version: Version,
    ) -> Result<Option<Doc>, Halt> {
        let Some((collection, newest, rule)) = self.newest(db, col, id)? else { return Ok(None) };
        let versions = Versions::of(self.store(), collection, id.as_str());
        let written = RestorePoint { rev: version.rev, time_ms: version.time_ms };
        if !newest.may_follow(written.rev) {
            return Ok(None);
        }
        if !rule.protects(written) {
            let is_reached = |next: &Result<Version, Halt>| !next.as_ref().is_ok_and(|next| next.rev > version.rev);
            if retained(&versions, &newest, rule).find(is_reached).transpose()? != Some(version) {
                return Ok(None);
            }
        }
        let found = versions.written_at(written.rev)?.filter(|found| found.written() == written);
        Ok(found.and_then(|found| doc(id.clone(), found)))
    }

    /// The collection's number, the document's newest state unless that is an expired tombstone, and the retention rule.
    fn newest(
        &self,
        db: &DatabaseName,
        col: &CollectionName,
        id: &DocumentId,
    ) -> Result<Option<(CollectionId, Envelope, RetentionRule)>, Halt> {
        let view = self.view();
        let Some(collection) = view.core.catalog.collection(db.as_str(), col.as_str()) else { return Ok(None) };
        let (newest, rule) =
            (Versions::of(self.store(), collection, id.as_str()).newest()?, view.retention(collection));
        Ok(newest.filter(|newest| !rule.has_expired(newest)).map(|newest| (collection, newest, rule)))
    }
}

#[cfg(test)]
impl Pin {
    pub fn count(&self, db: &DatabaseName, col: &CollectionName) -> u64 {
        let catalog = &self.view().core.catalog;
        catalog.collection(db.as_str(), col.as_str()).map_or(0, |collection| self.view().stats.get(collection).count)
    }
}

pub(super) fn doc<Id>(id: Id, envelope: Envelope) -> Option<Doc<Id>> {
    Some(Doc {
        id,
        rev: envelope.rev,
        time_ms: envelope.time_ms,
        position: envelope.position(),
        body: envelope.into_body()?,
    })
}

/// The retained previous versions of a document without its tombstones, newest first.
fn retained(
    versions: &Versions<'_, Store>,
    newest: &Envelope,
    rule: RetentionRule,
) -> impl Iterator<Item = Result<Version, Halt>> {
    let mut walk = rule.walk(newest);
    versions
        .before(newest, u64::MAX)
        .take_while(move |stored| !stored.as_ref().is_ok_and(|stored| walk.judge(stored) == Verdict::Expired))
        .filter(|stored| !stored.as_ref().is_ok_and(|stored| stored.length.is_none()))
        .map(|stored| stored.map(|stored| Version { rev: stored.written().rev, time_ms: stored.written().time_ms }))
}

/// Iterates over the documents at a pinned revision in id order, without blocking writers.
pub struct DocScan {
    store: Arc<Store>,
    /// `None` if the collection does not exist.
    scan: Option<(CollectionId, ParallelScan)>,
    /// Keeps the versions of this revision readable.
    pin: Pin,
}

impl DocScan {
    pub(super) fn new(
        store: Arc<Store>,
        collection: Option<CollectionId>,
        (from, to): (Bound<&str>, Bound<&str>),
        order: Order,
        pin: Pin,
    ) -> Self {
        let scan = collection.map(|collection| {
            let bound = |bound: Bound<&str>, end: Bound<Vec<u8>>| match bound {
                Bound::Included(id) => Bound::Included(keys::current(collection, id)),
                Bound::Excluded(id) => Bound::Excluded(keys::current(collection, id)),
                Bound::Unbounded => end,
            };
            let from = bound(from, Bound::Included(keys::current_prefix(collection)));
            let to = bound(to, Bound::Excluded(keys::current_end(collection)));
            let scan = Scan::new(Arc::clone(&store), from, to, order).within(pin.view().stats.get(collection).bytes);
            (collection, ParallelScan::new(scan, None))
        });
        DocScan { store, scan, pin }
    }

    /// An ascending scan that neither uses nor fills the engine's cache.
    pub(super) fn uncached(store: Arc<Store>, collection: CollectionId, after: Option<&str>, pin: Pin) -> Self {
        let from = match after {
            Some(id) => Bound::Excluded(keys::current(collection, id)),
            None => Bound::Included(keys::current_prefix(collection)),
        };
        let scan = Scan::uncached(Arc::clone(&store), from, Bound::Excluded(keys::current_end(collection)));
        DocScan { store, scan: Some((collection, ParallelScan::new(scan, None))), pin }
    }

    /// Applies `screen` to the bodies, on several threads if the scan is long. Documents that were written after the
    /// pinned revision remain undecided.
    pub fn screened(mut self, screen: Option<Screen>) -> impl Iterator<Item = Result<Screened<Doc<String>>, Halt>> {
        let rev = self.pin.rev();
        if let Some((_, scan)) = &mut self.scan
            && let Some(screen) = screen
        {
            scan.screen = Some(Arc::new(move |record| screen(Envelope::body_at(record, rev)?)));
        }
        std::iter::from_fn(move || self.step(|id| DocumentId::is_usable(id).then(|| id.to_owned())).transpose())
    }

    #[inline]
    fn step<Id>(&mut self, parse_id: fn(&str) -> Option<Id>) -> Result<Option<Screened<Doc<Id>>>, Halt> {
        while let Some((collection, scan)) = &mut self.scan
            && let Some(item) = scan.next()
        {
            let collection = *collection;
            let (record, is_accepted) = match item? {
                Screened::Undecided(record) => (record, false),
                Screened::Accepted(record) => (record, true),
                Screened::Rejected { count, bytes } => return Ok(Some(Screened::Rejected { count, bytes })),
            };
            if let Some(doc) = self.decode(collection, record, parse_id)? {
                return Ok(Some(if is_accepted { Screened::Accepted(doc) } else { Screened::Undecided(doc) }));
            }
        }
        Ok(None)
    }

    /// The document of a record at the pinned revision, if it existed then.
    #[inline]
    fn decode<Id>(
        &self,
        collection: CollectionId,
        record: Pair,
        parse_id: fn(&str) -> Option<Id>,
    ) -> Result<Option<Doc<Id>>, Halt> {
        let (key, value) = record;
        let id = keys::current_id(&key).ok_or_else(|| Halt::damage("a document key is invalid"))?;
        let newest = Envelope::decode_owned(value)?;
        let state = if newest.rev <= self.pin.rev() {
            Some(newest)
        } else {
            Versions::of(&self.store, collection, id).previous_at(self.pin.rev())?
        };

        let id = parse_id(id).ok_or_else(|| Halt::damage("a document id is invalid"))?;
        Ok(state.and_then(|state| doc(id, state)))
    }
}

impl Iterator for DocScan {
    type Item = Result<Doc, Halt>;

    fn next(&mut self) -> Option<Self::Item> {
        loop {
            match self.step(|id| DocumentId::parse(id).ok()).transpose()? {
                Ok(Screened::Undecided(doc) | Screened::Accepted(doc)) => return Some(Ok(doc)),
                Ok(Screened::Rejected { .. }) => {}
                Err(halt) => return Some(Err(halt)),
            }
        }
    }
}
