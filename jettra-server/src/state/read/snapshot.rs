//! Snapshots: the state at a pinned revision as key and value records.
//!
//! The records are those of the store at that revision. Garbage notes are exported before the records that they name,
//! so a concurrent reclaimer cannot leave garbage without a note. The caller adds framing and checksums.
//!
//! A backup is read as a stream, so the previous versions of a live document follow it directly: the base of each delta
//! is the preceding record. A backup of one database has full versions, as do those that releases up to 0.3.0 wrote.

use std::collections::{BTreeMap, BTreeSet};
use std::ops::Bound;
use std::sync::Arc;

use bytes::Bytes;

use crate::document::DatabaseName;
use crate::planted::{self, Bug};
use crate::state::machine::State;
use crate::state::model::{
    CLUSTER_DOC, EntrySpans, Envelope, Halt, META_APPLIED, META_FORMAT, Meta, STATE_FORMAT, Stats, StoredVersion,
    Verdict, VersionWalk, system,
};
use crate::state::pins::Pin;
use crate::state::versions::Versions;
use crate::storage::keys::{self, CollectionId};
use crate::storage::{Order, Pair, Scan, Store};

impl State {
    /// The records of the state at `pin`. They are read in bounded chunks, concurrently with `apply`.
    pub fn export(&self, pin: &Pin) -> Export {
        Export::new(Arc::clone(self.store()), pin.clone())
    }
}

/// An iterator over the records of a pinned state, for a snapshot or a backup.
pub struct Export {
    store: Arc<Store>,
    pin: Pin,
    /// The collections and indexes to export, which excludes released ones.
    collections: BTreeSet<CollectionId>,
    /// The document whose previous versions are being read.
    document: Option<ExportedDocument>,
    ready: std::vec::IntoIter<Pair>,
    scan: Option<Scan<Arc<Store>>>,
    /// The previous versions that follow the last document.
    versions: Option<Scan<Arc<Store>>>,
    /// The number of change records read so far. Only the injected bug [`Bug::DropAKeyOfASnapshot`] uses it.
    changes: u64,
    /// The key ranges still to read.
    spaces: std::vec::IntoIter<KeyRange>,
    /// A backup leaves out the cluster's key.
    is_backup: bool,
    /// Whether the previous versions of user documents are exported as they are stored.
    has_deltas: bool,
}

struct ExportedDocument {
    /// The start of the keys of its versions.
    prefix: Vec<u8>,
    /// Its revision at the pin and its retention; `None` if it did not exist.
    newest: Option<(u64, VersionWalk)>,
    /// The last version that was expanded.
    successor: Option<Envelope>,
}

type KeyRange = (Vec<u8>, Vec<u8>);

fn whole(space: u8) -> KeyRange {
    (vec![space], vec![space + 1])
}

/// The ranges of a snapshot. The catalog and its history precede all documents of users, which a restore relies on.
fn all_spaces() -> Vec<KeyRange> {
    let first_of_users = CollectionId(1 << 16);
    let (current, history) = (keys::current_prefix(first_of_users), keys::history_prefix(first_of_users));
    vec![
        whole(keys::GARBAGE),
        whole(keys::EXPIRY),
        whole(keys::CHANGES),
        (vec![keys::CURRENT], current.clone()),
        (vec![keys::HISTORY], history.clone()),
        (current, vec![keys::CURRENT + 1]),
        (history, vec![keys::HISTORY + 1]),
        whole(keys::ENTRIES),
    ]
}

impl Export {
    fn new(store: Arc<Store>, pin: Pin) -> Self {
        let view = pin.view();
        let mut first = vec![
            (Bytes::from(keys::meta(META_FORMAT)), Bytes::from_static(STATE_FORMAT)),
            (Bytes::from(keys::meta(META_APPLIED)), view.meta.encode()),
        ];
        first.extend(view.stats.all().iter().map(|(id, stats)| (Bytes::from(keys::stats(*id)), stats.encode())));
        let mut collections = view.core.stored_collections();
        collections.extend(view.core.catalog.entry_ids());
        let (ready, spaces) = (first.into_iter(), all_spaces().into_iter());
        Export {
            store,
            pin,
            collections,
            document: None,
            ready,
            has_deltas: true,
            versions: None,
            scan: None,
            changes: 0,
            spaces,
            is_backup: false,
        }
    }

    /// The records of a backup of the database `db`, or of all databases and the settings. They never include members,
    /// users, tokens, the token key or the outcomes of requests.
    pub(super) fn of_backup(store: Arc<Store>, pin: Pin, db: Option<&DatabaseName>) -> Result<Export, Halt> {
        let view = pin.view();
        let catalog = &view.core.catalog;
        let wanted = catalog.databases().filter(|(name, _)| db.map_or(!name.is_system(), |db| db == *name));
        let own: BTreeSet<CollectionId> = wanted.flat_map(|(_, db)| db.collections.values().copied()).collect();
        let mut collections = own.clone();
        collections.extend([system::CATALOG, system::RETENTION]);
        let mut stats: BTreeMap<CollectionId, Stats> =
            collections.iter().map(|id| (*id, view.stats.get(*id))).collect();
        if db.is_none() {
            let indexes =
                catalog.all_indexes().filter(|index| index.is_maintained() && own.contains(&index.collection));
            let orders = own.iter().filter_map(|id| catalog.options(*id)?.order());
            for id in indexes.flat_map(|index| [Some(index.id), index.due]).flatten().chain(orders) {
                collections.insert(id);
                stats.insert(id, view.stats.get(id));
            }
            for id in view.core.policies.dropped().map(|(id, _)| id).chain([system::DROPS]) {
                collections.insert(id);
                stats.insert(id, view.stats.get(id));
            }
            // The backup omits the document with the token key, so the statistics must omit it too.
            let mut settings = view.stats.get(system::SETTINGS);
            if let Some(state) = Versions::of(&store, system::SETTINGS, CLUSTER_DOC).at(pin.rev())? {
                state.body().into_iter().for_each(|body| settings.remove(CLUSTER_DOC, state.rev, body));
            }
            collections.insert(system::SETTINGS);
            stats.insert(system::SETTINGS, settings);
        }
        stats.retain(|_, stats| *stats != Stats::default());
        let meta = Meta { membership: None, ..view.meta.clone() };
        let mut first = vec![
            (Bytes::from(keys::meta(META_FORMAT)), Bytes::from_static(STATE_FORMAT)),
            (Bytes::from(keys::meta(META_APPLIED)), meta.encode()),
        ];
        first.extend(stats.iter().map(|(id, stats)| (Bytes::from(keys::stats(*id)), stats.encode())));
        let mut spaces = match db {
            Some(_) => collections.iter().map(|id| (keys::current_prefix(*id), keys::current_end(*id))).collect(),
            None => all_spaces(),
        };
        // Watchers start again after a restore.
        spaces.retain(|range| *range != whole(keys::CHANGES));
        let (ready, spaces) = (first.into_iter(), spaces.into_iter());
        Ok(Export {
            store,
            pin,
            collections,
            document: None,
            ready,
            versions: None,
            has_deltas: db.is_none(),
            scan: None,
            changes: 0,
            spaces,
            is_backup: true,
        })
    }

    /// The number of documents and index entries to export. Previous versions come in addition.
    pub fn expected_records(&self) -> u64 {
        self.collections.iter().map(|id| self.pin.view().stats.get(*id).count).sum()
    }

    /// The record as of the pin; `None` if it is not exported.
    fn at_pin(&mut self, key: Bytes, value: Bytes) -> Result<Option<Pair>, Halt> {
        let rev = self.pin.rev();
        let broken = || Halt::damage(format!("the key {key:?} is invalid"));
        let number = |offset| keys::number(&key, offset).ok_or_else(broken);
        let within = match key.first().copied() {
            Some(keys::GARBAGE) => number(1)? <= rev,
            Some(keys::EXPIRY) => number(9)? <= rev,
            // The receiver would validate the commits between the pin and the erasure against other records.
            Some(keys::CHANGES) if self.pin.has_lost_changes() => return Err(Halt::Outdated),
            Some(keys::CHANGES) => (self.pin.view().meta.changes_floor..=rev).contains(&number(1)?),
            Some(keys::CURRENT) => {
                let collection = keys::collection(&key).ok_or_else(broken)?;
                if !self.collections.contains(&collection) {
                    return Ok(None);
                }
                let id = keys::current_id(&key).ok_or_else(broken)?;
                if self.is_backup && collection == system::SETTINGS && id == CLUSTER_DOC {
                    return Ok(None);
                }
                return Ok(self.newest(collection, id, value)?.map(|value| (key, value)));
            }
            Some(keys::HISTORY) => return Ok(self.version(&key, value)?.map(|value| (key, value))),
            Some(keys::ENTRIES) => {
                let index = keys::collection(&key).ok_or_else(broken)?;
                let mut lives = EntrySpans::decode(&value)?;
                lives.spans.retain(|(since, gone)| *since <= rev && (*gone == 0 || rev < *gone));
                // An entry that was removed after the pin is live in the snapshot.
                lives.spans.iter_mut().for_each(|(_, gone)| *gone = 0);
                let within = self.collections.contains(&index) && !lives.spans.is_empty();
                return Ok(within.then(|| (key, lives.encode())));
            }
            _ => return Err(broken()),
        };
        Ok(within.then_some((key, value)))
    }

    /// Whether the previous versions of a document directly follow its `newest` version.
    fn is_followed_by_versions(&self, collection: CollectionId, newest: &Envelope) -> bool {
        self.is_backup && self.has_deltas && !system::is_system(collection) && newest.body().is_some()
    }

    /// The value to export for a record of `CURRENT`, if the document had one at the pin.
    fn newest(&mut self, collection: CollectionId, id: &str, mut value: Bytes) -> Result<Option<Bytes>, Halt> {
        let mut newest = Envelope::decode(&value)?;
        if newest.rev > self.pin.rev() {
            let Some(previous) = Versions::of(&self.store, collection, id).previous_at(self.pin.rev())? else {
                return Ok(None);
            };
            value = previous.encode();
            newest = previous;
        }

        if newest.kept.oldest > 0 && self.is_followed_by_versions(collection, &newest) {
            let from = keys::history(collection, id, newest.rev);
            let to = Bound::Included(keys::history(collection, id, newest.kept.oldest));
            self.begin_document(collection, &from, Some(newest));
            self.versions = Some(Scan::new(Arc::clone(&self.store), Bound::Excluded(from), to, Order::Ascending));
        }
        Ok(Some(value))
    }

    /// Starts on the versions of the document to which the history `key` belongs. Without `newest`, none is exported.
    fn begin_document(&mut self, collection: CollectionId, key: &[u8], newest: Option<Envelope>) {
        let rule = self.pin.view().retention(collection);
        let successor = newest.filter(|newest| !rule.has_expired(newest));
        let newest = successor.as_ref().map(|newest| (newest.rev, rule.walk(newest)));
        self.document = Some(ExportedDocument { prefix: key[..key.len() - 8].to_vec(), newest, successor });
    }

    /// The value to export for a record of the history, if the pinned state retains it.
    fn version(&mut self, key: &[u8], value: Bytes) -> Result<Option<Bytes>, Halt> {
        let (collection, id, rev) =
            keys::history_parts(key).ok_or_else(|| Halt::damage(format!("the key {key:?} is invalid")))?;
        if !self.collections.contains(&collection) {
            return Ok(None);
        }
        if self.document.as_ref().is_none_or(|document| !key.starts_with(&document.prefix)) {
            let newest = Versions::of(&self.store, collection, id).at(self.pin.rev())?;
            let remaining = newest.filter(|newest| !self.is_followed_by_versions(collection, newest));
            self.begin_document(collection, key, remaining);
        }

        let Some(ExportedDocument { newest: Some((newest, walk)), successor, .. }) = &mut self.document else {
            return Ok(None);
        };
        let stored = StoredVersion::decode(&value)?;
        if rev == keys::TOMBSTONE_REV {
            return Ok((stored.written().rev == *newest).then_some(value));
        }

        let successor_rev = walk.replaced.rev;
        if rev >= *newest || walk.judge(&stored) == Verdict::Expired {
            return Ok(None);
        }
        if !self.is_backup {
            return Ok(Some(value));
        }
        if self.has_deltas && !system::is_system(collection) {
            if stored.base.is_some_and(|base| base != successor_rev) {
                return Err(Halt::damage(format!("the base of version {rev} of document {id:?} is missing")));
            }
            return Ok(Some(value));
        }
        *successor = Some(stored.expand(successor.as_ref())?);
        Ok(successor.as_ref().map(Envelope::encode))
    }

    /// Whether [`Bug::DropAKeyOfASnapshot`] omits this key. It picks change records, which no digest covers.
    fn drops(&mut self, key: &[u8]) -> bool {
        self.changes += u64::from(key.first() == Some(&keys::CHANGES));
        key.first() == Some(&keys::CHANGES) && self.changes.is_multiple_of(10)
    }

    fn step(&mut self) -> Option<Result<Option<Pair>, Halt>> {
        if let Some(pair) = self.ready.next() {
            return Some(Ok(Some(pair)));
        }

        if let Some(versions) = &mut self.versions {
            if let Some(record) = versions.next() {
                return Some(record.map_err(Halt::from).and_then(|(key, value)| self.at_pin(key, value)));
            }
            self.versions = None;
            self.document = None;
        }

        loop {
            if let Some(scan) = &mut self.scan {
                match scan.next() {
                    Some(Ok((key, value))) => return Some(self.at_pin(key, value)),
                    Some(Err(error)) => return Some(Err(error.into())),
                    None => self.scan = None,
                }
            }
            let (from, to) = self.spaces.next()?;
            self.scan = Some(Scan::uncached(Arc::clone(&self.store), Bound::Included(from), Bound::Excluded(to)));
        }
    }
}

impl Iterator for Export {
    type Item = Result<Pair, Halt>;

    fn next(&mut self) -> Option<Self::Item> {
        loop {
            match self.step()? {
                Ok(Some((key, _))) if planted::has(Bug::DropAKeyOfASnapshot) && self.drops(&key) => {}
                Ok(Some(pair)) => return Some(Ok(pair)),
                Ok(None) => {}
                Err(halt) => return Some(Err(halt)),
            }
        }
    }
}
