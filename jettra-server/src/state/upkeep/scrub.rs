//! The scrub: checks a running store in small steps, without using or filling the cache.
//!
//! A pass verifies the checksums of the engine's files, and then reads each record once:
//!
//! - The documents of a collection must add up to its digest, and their index keys to the digest of each ready index.
//! - The live entries of an index must add up to that digest too, so entries and documents agree without any lookup.
//! - Previous versions, changes and garbage notes are only decoded.
//!
//! Reading and hashing hold neither the writer's lock nor a pin. The lock is taken only to move the cursor of the
//! [`ScrubTracker`], in which `apply` adds up its changes to the records that the scrub will not read any more.

use std::borrow::Cow;
use std::collections::{BTreeMap, VecDeque};
use std::ops::Bound;
use std::sync::Arc;

use bytes::Bytes;
use serde::de::IgnoredAny;

use crate::state::machine::State;
use crate::state::model::{Changed, EntrySpans, Envelope, Halt, Index, Note, ScrubTracker, Stats, StoredVersion};
use crate::state::view::View;
use crate::storage::keys::{self, CollectionId};
use crate::storage::{ChunkLimit, Order, Pair};

/// The size of a step.
pub const SCRUB_STEP: ChunkLimit = ChunkLimit { pairs: 512, bytes: 1 << 20 };

/// The key spaces that have no digest.
const OTHER_KEY_SPACES: [u8; 4] = [keys::HISTORY, keys::CHANGES, keys::GARBAGE, keys::EXPIRY];

/// The result of a step.
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub enum Scrubbed {
    /// This many bytes of files match their checksums.
    Bytes(usize),
    /// This many records and index keys are valid.
    Keys(usize),
    /// The pass is complete.
    Pass,
}

/// One pass over a state. Passes may overlap.
pub struct Scrub {
    state: State,
    parts: VecDeque<Part>,
    /// Identifies the tracker of this pass.
    identity: Arc<()>,
}

enum Part {
    /// The engine's files, from this position on.
    Files(Vec<u8>),
    Collection(CollectionId),
    Index(CollectionId),
    /// A collection or an index that is being read.
    Summing(Sums),
    KeySpace(u8),
    /// A key space that is being read.
    Decoding {
        after: Vec<u8>,
        last: Vec<u8>,
    },
}

/// The totals of the records of one collection or index, each as it was when the scrub passed it.
struct Sums {
    id: CollectionId,
    /// For a collection, the indexes that were ready at the start.
    indexes: Vec<Arc<Index>>,
    /// For a collection with the option `insertionOrder`, the id of its order.
    order: Option<CollectionId>,
    totals: BTreeMap<CollectionId, Stats>,
}

impl Scrub {
    pub fn new(state: &State) -> Scrub {
        let view = state.view();
        let mut parts = VecDeque::from([Part::Files(Vec::new())]);
        parts.extend(view.core.stored_collections().into_iter().map(Part::Collection));
        parts.extend(view.core.catalog.entry_ids().into_iter().map(Part::Index));
        parts.extend(OTHER_KEY_SPACES.map(Part::KeySpace));
        Scrub { state: state.clone(), parts, identity: Arc::default() }
    }

    /// A pass over the documents and the indexes of one collection.
    pub fn of_collection(state: &State, collection: CollectionId) -> Scrub {
        let view = state.view();
        let catalog = &view.core.catalog;
        let indexes = catalog.indexes(collection);
        let indexes = indexes.iter().filter(|index| index.is_maintained());
        let order = catalog.insertion_order(collection);

        let mut parts = VecDeque::from([Part::Collection(collection)]);
        parts.extend(indexes.flat_map(|index| [Some(index.id), index.due]).chain([order]).flatten().map(Part::Index));
        Scrub { state: state.clone(), parts, identity: Arc::default() }
    }

    /// Checks the next records, up to `limit`. Blocks.
    pub fn step(&mut self, limit: ChunkLimit) -> Result<Scrubbed, Halt> {
        let Some(part) = self.parts.pop_front() else { return Ok(Scrubbed::Pass) };
        let mut scrubbed = Scrubbed::Keys(0);
        let rest = match part {
            Part::Files(position) => {
                let check = self.state.store().check_files(&position, limit.bytes)?;
                scrubbed = Scrubbed::Bytes(check.bytes);
                check.next.map(Part::Files)
            }
            Part::Collection(id) => Some(Part::Summing(self.start_tracking(id, keys::current_prefix(id))?)),
            Part::Index(id) => Some(Part::Summing(self.start_tracking(id, keys::entry(id, &[], ""))?)),
            Part::Summing(mut sums) => match self.next_records(limit)? {
                Some(records) => {
                    let counts = records.iter().map(|(key, value)| self.add_record(&mut sums, key, value));
                    scrubbed = Scrubbed::Keys(counts.sum::<Result<_, _>>()?);
                    Some(Part::Summing(sums))
                }
                None => self.compare(&sums).map(|()| None)?,
            },
            Part::KeySpace(space) => self.last_key(&[space])?.map(|last| Part::Decoding { after: vec![space], last }),
            Part::Decoding { after, last } => {
                let records = self.read(&after, &last, limit)?;
                records.iter().try_for_each(|(key, value)| decode(key, value))?;
                scrubbed = Scrubbed::Keys(records.len());
                records.last().map(|(key, _)| Part::Decoding { after: key.to_vec(), last })
            }
        };

        if let Some(rest) = rest {
            self.parts.push_front(rest);
        }
        Ok(scrubbed)
    }

    fn read(&self, after: &[u8], last: &[u8], limit: ChunkLimit) -> Result<Vec<Pair>, Halt> {
        Ok(self.state.store().chunk_uncached(Bound::Excluded(after), Bound::Included(last), limit)?)
    }

    fn last_key(&self, prefix: &[u8]) -> Result<Option<Vec<u8>>, Halt> {
        let to = keys::after_prefix(prefix);
        let to = to.as_deref().map_or(Bound::Unbounded, Bound::Excluded);
        let last = self.state.store().first(Bound::Included(prefix), to, Order::Descending)?;
        Ok(last.map(|(key, _)| key.to_vec()))
    }

    fn set_tracker(&self, tracker: Option<ScrubTracker>) {
        let _between_applies = self.state.writer();
        self.state.scrub_trackers().lock().set(&self.identity, tracker);
    }

    /// Runs `work` between two applies. Writers wait for it, so it must take constant time.
    fn with_tracker<T>(&self, work: impl FnOnce(&mut ScrubTracker) -> Result<T, Halt>) -> Result<T, Halt> {
        let _between_applies = self.state.writer();
        let mut trackers = self.state.scrub_trackers().lock();
        let tracker = trackers.get_mut(&self.identity);
        work(tracker.ok_or_else(|| Halt::Misuse { what: "a scrub has lost its tracker".to_owned() })?)
    }

    fn start_tracking(&self, id: CollectionId, prefix: Vec<u8>) -> Result<Sums, Halt> {
        let view = self.state.view();
        let order = view.core.catalog.insertion_order(id);
        let mut indexes = view.core.catalog.indexes(id).to_vec();
        indexes.retain(|index| index.is_ready());
        let derived = indexes.iter().map(|index| index.id).chain(order);
        self.set_tracker(Some(ScrubTracker::new(&self.identity, id, prefix.clone(), derived)));

        let last_read = self.last_key(&prefix)?;
        self.with_tracker(|tracker| {
            let last_written = tracker.written.take().map(|(_, last)| last);
            tracker.last = last_read.max(last_written).unwrap_or(prefix);
            Ok(Sums { id, indexes, order, totals: BTreeMap::new() })
        })
    }

    /// Moves the cursor, and returns the records that it passes as they are at that moment. `None` at the end.
    fn next_records(&self, limit: ChunkLimit) -> Result<Option<Vec<Pair>>, Halt> {
        let (after, last) = self.with_tracker(|tracker| {
            tracker.written = None;
            Ok((tracker.cursor.clone(), tracker.last.clone()))
        })?;
        debug_assert!(after <= last);
        if after == last {
            return Ok(None);
        }

        let mut records = self.read(&after, &last, limit)?;
        let reached = records.last().filter(|_| limit.is_reached_by(&records)).map_or(last, |(key, _)| key.to_vec());

        self.with_tracker(|tracker| {
            tracker.cursor = reached;
            // The read is outdated from the first key that was written meanwhile. That key is in the write buffer.
            if let Some((written, _)) = tracker.written.take().filter(|(first, _)| *first <= tracker.cursor) {
                records.truncate(records.partition_point(|(key, _)| key[..] < written[..]));
                records.extend(self.state.store().get(&written)?.map(|value| (written.clone().into(), value)));
                tracker.cursor = written;
            }
            Ok(Some(records))
        })
    }

    /// Adds a document or an index entry, and returns the number of keys that this has checked.
    fn add_record(&self, sums: &mut Sums, key: &[u8], value: &Bytes) -> Result<usize, Halt> {
        if key[0] == keys::CURRENT {
            return self.add_document(sums, key, value);
        }

        let lives = EntrySpans::decode(value)?;
        keys::entry_id(key, lives.id_length).ok_or_else(|| unreadable(key))?;
        if lives.is_alive() {
            sums.totals.entry(sums.id).or_default().add("", 0, &key[keys::ENTRY_KEY..]);
        }
        Ok(1)
    }

    fn add_document(&self, sums: &mut Sums, key: &[u8], value: &Bytes) -> Result<usize, Halt> {
        let corrupt = |what: &str| {
            let id = String::from_utf8_lossy(&key[keys::ENTRY_KEY..]);
            Halt::damage(format!("{what} in {} at {id}", self.state.collection_name(sums.id)))
        };
        let id = keys::current_id(key).ok_or_else(|| corrupt("an id that is not UTF-8"))?;
        let envelope = Envelope::decode(value).map_err(|_| corrupt("a document that cannot be read"))?;
        let Some(body) = envelope.body() else { return Ok(1) };
        serde_json::from_slice::<IgnoredAny>(body).map_err(|_| corrupt("a document that is not JSON"))?;
        sums.totals.entry(sums.id).or_default().add(id, envelope.rev, body);

        let mut suffix = Cow::from(id.as_bytes());
        if let Some(order) = sums.order {
            suffix = [&envelope.position().to_bytes()[..], id.as_bytes()].concat().into();
            sums.totals.entry(order).or_default().add("", 0, &suffix);
        }

        let mut count = 1;
        for index in &sums.indexes {
            let index_keys = index.definition.keys_of(body).unwrap_or_default();
            debug_assert!(index_keys.is_sorted_by(|a, b| a < b));
            count += index_keys.len();

            let total = sums.totals.entry(index.id).or_default();
            for mut entry in index_keys {
                entry.extend_from_slice(&suffix);
                total.add("", 0, &entry);
            }
        }
        Ok(count)
    }

    /// Compares the sums with the recorded statistics, in memory and in the store.
    fn compare(&self, sums: &Sums) -> Result<(), Halt> {
        // Loads the record into the cache before writers wait for it.
        self.state.store().get(&keys::stats(sums.id))?;
        let (view, changes, stored) = self.with_tracker(|tracker| {
            let stored = self.state.store().get(&keys::stats(sums.id))?;
            Ok((self.state.view(), std::mem::take(&mut tracker.changes), stored))
        })?;
        self.set_tracker(None);
        let stored = stored.map_or(Some(Stats::default()), |bytes| Stats::decode(&bytes));

        for (id, change) in changes {
            let found = sums.totals.get(&id).copied().unwrap_or_default().plus(change);
            let recorded = view.stats.get(id);
            if found == recorded && (id != sums.id || stored == Some(recorded)) {
                continue;
            }

            let Some(name) = self.name(&view, id) else { continue };
            let what = if id == sums.id { "the records of" } else { "the documents' keys for" };
            let text =
                |stats: Stats| format!("{} with {} bytes, digest {:032x}", stats.count, stats.bytes, stats.digest);
            return Err(Halt::damage(format!(
                "{what} {name} add up to {}, but the recorded totals are {}",
                text(found),
                text(recorded)
            )));
        }
        Ok(())
    }

    /// The name of a collection or an index; `None` if it was dropped, so that its records are being deleted.
    fn name(&self, view: &View, id: CollectionId) -> Option<String> {
        let catalog = &view.core.catalog;
        if !catalog.entry_ids().contains(&id) {
            return view.core.stored_collections().contains(&id).then(|| self.state.collection_name(id));
        }
        Some(match catalog.all_indexes().find(|index| index.id == id) {
            Some(index) => {
                format!("the index {} of {}", index.definition.name, self.state.collection_name(index.collection))
            }
            None => format!("the internal index {id}"),
        })
    }
}

fn decode(key: &[u8], value: &Bytes) -> Result<(), Halt> {
    let is_valid = match key[0] {
        keys::HISTORY => keys::history_parts(key).is_some() && StoredVersion::decode(value).is_ok(),
        keys::CHANGES => key.len() == 13 && (Changed::is_nameless(value) || Changed::decode(key, value).is_ok()),
        _ => value.len() >= 17 && Note::decode(value).is_some(),
    };
    if is_valid { Ok(()) } else { Err(unreadable(key)) }
}

fn unreadable(key: &[u8]) -> Halt {
    Halt::damage(format!("the record at {key:?} cannot be read"))
}

impl State {
    /// An estimate of the keys that a pass checks. An index entry counts twice: with its document, and in its index.
    pub fn scrub_records(&self, per_document: u64) -> u64 {
        let view = self.view();
        let all: u64 = view.stats.all().values().map(|stats| stats.count).sum();
        let entries: u64 = view.core.catalog.all_indexes().map(|index| view.stats.get(index.id).count).sum();
        all.saturating_sub(entries) * per_document + 2 * entries
    }
}
