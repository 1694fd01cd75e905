//! Snapshots: the state at a pinned revision as key and value records, and a store filled from such records.
//!
//! The records are those of the store, as they were at the revision: an applied log position, garbage notes, changes,
//! newest and superseded states, stats. They come in the order in which they can be taken beside a writer: the notes go
//! first, so that what the reclaimer deletes in between is at worst noted and absent. Framing and checksums are the
//! caller's.

use std::collections::{BTreeMap, BTreeSet};
use std::ops::Bound;
use std::sync::Arc;

use bytes::Bytes;

use super::documents::state_at;
use crate::document::DatabaseName;
use crate::planted::{self, Bug};
use crate::state::machine::State;
use crate::state::model::{
    CLUSTER_DOC, Envelope, Halt, Lives, META_APPLIED, META_FORMAT, Meta, STATE_FORMAT, Stats, system,
};
use crate::state::pins::Pin;
use crate::storage::keys::{self, CollectionId};
use crate::storage::{Batch, Order, Pair, Scan, Store};

impl State {
    /// The records of the state as it was when `pin` was taken. It reads in bounded chunks, beside applies.
    pub fn export(&self, pin: &Pin) -> Export {
        Export::new(Arc::clone(self.store()), pin.clone())
    }
}

/// The records of a pinned state.
pub struct Export {
    store: Arc<Store>,
    pin: Pin,
    /// The collections and indexes that there were; what is left of dropped ones stays behind.
    collections: BTreeSet<CollectionId>,
    /// Of the document whose superseded states are being read: its key's start, and from which rev on they are not
    /// superseded at the pin.
    document: Option<(Vec<u8>, u64)>,
    ready: std::vec::IntoIter<Pair>,
    scan: Option<Scan<Arc<Store>>>,
    /// Changes read so far; counted for [`Bug::DropAKeyOfASnapshot`] only.
    changes: u64,
    /// Spaces still to read.
    spaces: std::slice::Iter<'static, u8>,
    /// Whether the cluster's own key is left out.
    without_key: bool,
}

/// What a backup of one database has: it is written anew where it is restored.
const DOCUMENTS: [u8; 1] = [keys::CURRENT];
/// The same with the insertion order of capped collections.
const ORDERED_DOCUMENTS: [u8; 2] = [keys::CURRENT, keys::ENTRIES];
/// What a backup of all has: others watch anew, so there are no changes.
const ALL_BUT_CHANGES: [u8; 5] = [keys::GARBAGE, keys::EXPIRY, keys::CURRENT, keys::HISTORY, keys::ENTRIES];
const SPACES: [u8; 6] = [keys::GARBAGE, keys::EXPIRY, keys::CHANGES, keys::CURRENT, keys::HISTORY, keys::ENTRIES];

impl Export {
    fn new(store: Arc<Store>, pin: Pin) -> Self {
        let view = pin.view();
        let mut first = vec![
            (Bytes::from(keys::meta(META_FORMAT)), Bytes::from_static(STATE_FORMAT)),
            (Bytes::from(keys::meta(META_APPLIED)), view.meta.encode()),
        ];
        first.extend(view.stats.all().iter().map(|(id, stats)| (Bytes::from(keys::stats(*id)), stats.encode())));
        let mut collections = view.core.catalog.collection_ids();
        collections.extend(view.core.catalog.entry_ids());
        let (ready, spaces) = (first.into_iter(), SPACES.iter());
        Export { store, pin, collections, document: None, ready, scan: None, changes: 0, spaces, without_key: false }
    }

    /// The records of a backup: of the database `db`, or of all databases, with the settings. Members, users, tokens, keys
    /// and the records of requests are in neither.
    pub(super) fn of_backup(store: Arc<Store>, pin: Pin, db: Option<&DatabaseName>) -> Result<Export, Halt> {
        let view = pin.view();
        let catalog = &view.core.catalog;
        let wanted = catalog.databases().filter(|(name, _)| db.map_or(!name.is_system(), |db| db == *name));
        let own: BTreeSet<CollectionId> = wanted.flat_map(|(_, db)| db.collections.values().copied()).collect();
        let mut collections = own.clone();
        collections.insert(system::CATALOG);
        let orders: Vec<_> = own.iter().filter_map(|id| catalog.options(*id)?.order()).collect();
        collections.extend(&orders);
        let mut stats: BTreeMap<CollectionId, Stats> =
            collections.iter().map(|id| (*id, view.stats.get(*id))).collect();
        if db.is_none() {
            let indexes = catalog.all_indexes().filter(|index| index.is_kept() && own.contains(&index.collection));
            for id in indexes.flat_map(|index| [Some(index.id), index.due]).flatten() {
                collections.insert(id);
                stats.insert(id, view.stats.get(id));
            }
            collections.insert(system::DROPS);
            stats.insert(system::DROPS, view.stats.get(system::DROPS));
            // The settings without the cluster's key.
            let mut settings = view.stats.get(system::SETTINGS);
            let newest = store.get(&keys::current(system::SETTINGS, CLUSTER_DOC))?;
            let newest = newest.map(|bytes| Ok::<_, Halt>((Envelope::decode(&bytes)?.rev, bytes))).transpose()?;
            let newest = newest.as_ref().map(|(rev, bytes)| (*rev, bytes));
            if let Some(bytes) = state_at(&store, system::SETTINGS, CLUSTER_DOC, newest, pin.rev())? {
                let state = Envelope::decode(&bytes)?;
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
        let spaces = match db {
            Some(_) if orders.is_empty() => DOCUMENTS.iter(),
            Some(_) => ORDERED_DOCUMENTS.iter(),
            None => ALL_BUT_CHANGES.iter(),
        };
        let ready = first.into_iter();
        Ok(Export { store, pin, collections, document: None, ready, scan: None, changes: 0, spaces, without_key: true })
    }

    /// What a stored pair is at the pin; `None` where it was not there.
    fn at_pin(&mut self, key: Bytes, value: Bytes) -> Result<Option<Pair>, Halt> {
        let rev = self.pin.rev();
        let broken = || Halt::damage(format!("the key {key:?} is invalid"));
        let number = |offset| keys::number(&key, offset).ok_or_else(broken);
        let within = match key.first().copied() {
            Some(keys::GARBAGE) => number(1)? <= rev,
            Some(keys::EXPIRY) => number(9)? <= rev,
            Some(keys::CHANGES) => (self.pin.view().meta.changes_floor..=rev).contains(&number(1)?),
            Some(keys::CURRENT) => {
                let collection = keys::collection(&key).ok_or_else(broken)?;
                if !self.collections.contains(&collection) {
                    return Ok(None);
                }
                let id = keys::current_id(&key).ok_or_else(broken)?;
                if self.without_key && collection == system::SETTINGS && id == CLUSTER_DOC {
                    return Ok(None);
                }
                let newest = Envelope::decode(&value)?.rev;
                let state = state_at(&self.store, collection, id, Some((newest, &value)), rev)?;
                return Ok(state.map(|value| (key, value)));
            }
            Some(keys::HISTORY) => {
                let (collection, id, state_rev) = keys::history_parts(&key).ok_or_else(broken)?;
                self.collections.contains(&collection) && state_rev < self.newest_at_pin(&key, collection, id)?
            }
            Some(keys::ENTRIES) => {
                let index = keys::collection(&key).ok_or_else(broken)?;
                let mut lives = Lives::decode(&value)?;
                lives.spans.retain(|(since, gone)| *since <= rev && (*gone == 0 || rev < *gone));
                // It goes on from here.
                lives.spans.iter_mut().for_each(|(_, gone)| *gone = 0);
                let within = self.collections.contains(&index) && !lives.spans.is_empty();
                return Ok(within.then(|| (key, lives.encode())));
            }
            _ => return Err(broken()),
        };
        Ok(within.then_some((key, value)))
    }

    /// The rev of the document's state at the pin: what is older was superseded there.
    fn newest_at_pin(&mut self, key: &[u8], collection: CollectionId, id: &str) -> Result<u64, Halt> {
        let start = &key[..key.len() - 8];
        if let Some((known, rev)) = &self.document
            && known == start
        {
            return Ok(*rev);
        }
        let newest = self.store.get(&keys::current(collection, id))?;
        let newest = match &newest {
            Some(bytes) => Some((Envelope::decode(bytes)?.rev, bytes)),
            None => None,
        };
        let state = state_at(&self.store, collection, id, newest, self.pin.rev())?;
        let rev = state.map(|bytes| Envelope::decode(&bytes)).transpose()?.map_or(0, |state| state.rev);
        self.document = Some((start.to_vec(), rev));
        Ok(rev)
    }

    /// Whether [`Bug::DropAKeyOfASnapshot`] leaves this out: now and then a change, of which there is no digest.
    fn drops(&mut self, key: &[u8]) -> bool {
        self.changes += u64::from(key.first() == Some(&keys::CHANGES));
        key.first() == Some(&keys::CHANGES) && self.changes.is_multiple_of(10)
    }

    fn step(&mut self) -> Option<Result<Option<Pair>, Halt>> {
        if let Some(pair) = self.ready.next() {
            return Some(Ok(Some(pair)));
        }
        loop {
            if let Some(scan) = &mut self.scan {
                match scan.next() {
                    Some(Ok((key, value))) => return Some(self.at_pin(key, value)),
                    Some(Err(error)) => return Some(Err(error.into())),
                    None => self.scan = None,
                }
            }
            let space = *self.spaces.next()?;
            let bounds = (Bound::Included(vec![space]), Bound::Excluded(vec![space + 1]));
            self.scan = Some(Scan::new(Arc::clone(&self.store), bounds.0, bounds.1, Order::Ascending));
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

/// Bytes of records that are gathered into one batch.
const BATCH_BYTES: usize = 1 << 20;
/// Bytes written before they are made durable: few, since other processes wait for the disk meanwhile.
const VOLATILE_BYTES: usize = 8 << 20;

/// Fills an empty store from the records of a snapshot.
///
/// What the store says of itself is written last: a store whose import was cut off does not open.
pub struct Importer {
    store: Arc<Store>,
    batch: Batch,
    /// Bytes written since the last durable point.
    volatile: usize,
    meta: Vec<Pair>,
    tally: Tally,
}

/// Whether the records are those that the snapshot's digests tell of.
#[derive(Default)]
pub struct Tally {
    stated: BTreeMap<CollectionId, Stats>,
    counted: BTreeMap<CollectionId, Stats>,
}

impl Tally {
    /// Counts a record.
    ///
    /// # Errors
    /// For what is no record of a snapshot.
    pub fn count(&mut self, key: &Bytes, value: &Bytes) -> Result<(), Halt> {
        let broken = || Halt::damage(format!("the snapshot's record at {key:?} is invalid"));
        match key.first().copied() {
            Some(keys::STATS) => {
                let collection = keys::collection(key).ok_or_else(broken)?;
                self.stated.insert(collection, Stats::decode(value).ok_or_else(broken)?);
            }
            Some(keys::CURRENT) => {
                let collection = keys::collection(key).ok_or_else(broken)?;
                let id = keys::current_id(key).ok_or_else(broken)?;
                let envelope = Envelope::decode(value)?;
                if let Some(body) = envelope.body() {
                    self.counted.entry(collection).or_default().add(id, envelope.rev, body);
                }
            }
            Some(keys::ENTRIES) => {
                Lives::decode(value)?;
                let index = keys::collection(key).ok_or_else(broken)?;
                self.counted.entry(index).or_default().add("", 0, &key[keys::ENTRY_KEY..]);
            }
            Some(keys::META | keys::HISTORY | keys::CHANGES | keys::GARBAGE | keys::EXPIRY) => {}
            _ => return Err(broken()),
        }
        Ok(())
    }

    /// Says which collection is not as it was.
    ///
    /// # Errors
    /// Damage.
    pub fn check(&self) -> Result<(), Halt> {
        if self.stated == self.counted {
            return Ok(());
        }
        let differ = |id: &&CollectionId| self.stated.get(id) != self.counted.get(id);
        let first = self.stated.keys().chain(self.counted.keys()).find(differ).map(|id| id.0);
        Err(Halt::damage(format!("the snapshot's digest of collection {first:?} does not match its documents")))
    }
}

impl Importer {
    /// Starts to fill `store`, which must be empty.
    pub fn new(store: Arc<Store>) -> Result<Importer, Halt> {
        if store.scan(Bound::Unbounded, Bound::Unbounded).next().transpose()?.is_some() {
            return Err(Halt::Misuse { what: "cannot install a snapshot into a store that is not empty".to_owned() });
        }
        Ok(Importer { store, batch: Batch::default(), volatile: 0, meta: Vec::new(), tally: Tally::default() })
    }

    /// Takes one record.
    pub fn put(&mut self, key: Bytes, value: Bytes) -> Result<(), Halt> {
        self.tally.count(&key, &value)?;
        if key.first() == Some(&keys::META) {
            self.meta.push((key, value));
            return Ok(());
        }
        self.batch.put(key.to_vec(), value);
        if self.batch.size() >= BATCH_BYTES {
            self.volatile += self.batch.size();
            self.store.apply(std::mem::take(&mut self.batch))?;
        }
        // What is not durable stays in memory.
        if self.volatile >= VOLATILE_BYTES {
            self.volatile = 0;
            self.store.durable_point()?;
        }
        Ok(())
    }

    /// Checks that the documents are those that the snapshot's digests tell of, and returns when all is on disk.
    pub fn finish(mut self) -> Result<(), Halt> {
        self.tally.check()?;
        if self.meta.len() != 2 {
            return Err(Halt::damage("the snapshot's metadata is missing"));
        }
        self.store.apply(std::mem::take(&mut self.batch))?;
        for (key, value) in self.meta {
            self.batch.put(key.to_vec(), value);
        }
        self.store.apply(self.batch)?;
        Ok(self.store.durable_point()?)
    }
}
