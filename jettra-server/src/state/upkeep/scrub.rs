//! The scrub: rereads the store in small steps and recomputes the digest of each collection.
//!
//! A step runs between applies and needs no pin. Writes to documents that the scrub has passed update its sum, so at
//! the end of a collection the sum must equal the current statistics.
//!
//! Index entries are checked against their documents. Previous versions, changes and garbage notes are only decoded.

use std::ops::Bound;
use std::sync::Arc;

use serde::de::IgnoredAny;

use crate::document::extended::id::for_client;
use crate::state::machine::State;
use crate::state::model::{Changed, CollectionScrub, Envelope, Halt, Lives, Note, Scrub, Stats, StoredVersion};
use crate::state::view::View;
use crate::storage::keys::{self, CollectionId};
use crate::storage::{ChunkLimit, Order};

/// The size of a step. It is small because writes wait for it.
pub const SCRUB_STEP: ChunkLimit = ChunkLimit { pairs: 64, bytes: 256 << 10 };

/// The key spaces that are checked record by record.
const OTHER_KEY_SPACES: [u8; 5] = [keys::HISTORY, keys::CHANGES, keys::GARBAGE, keys::EXPIRY, keys::ENTRIES];

#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub enum Scrubbed {
    /// This many records were read and are valid.
    Keys(usize),
    /// The pass is complete, and the next step starts another.
    Pass,
}

impl State {
    /// Checks the next records, up to `limit`. Blocks, and `apply` waits meanwhile.
    ///
    /// # Errors
    /// The store failed or is corrupt.
    pub fn scrub(&self, limit: ChunkLimit) -> Result<Scrubbed, Halt> {
        let _between_applies = self.writer();
        let view = self.view();
        let mut scrub = self.scrubbing().lock();
        if !scrub.begun {
            scrub.begun = true;
            scrub.todo = view.core.stored_collections().into_iter().collect();
            scrub.others = OTHER_KEY_SPACES.into();
        }
        loop {
            if let Some(tracker) = &mut scrub.tracker {
                let read = self.scrub_documents(tracker, limit)?;
                if read > 0 {
                    return Ok(Scrubbed::Keys(read));
                }
                self.compare(&view, tracker)?;
                scrub.tracker = None;
            }
            if let Some(collection) = scrub.todo.pop_front() {
                let end = self.last_key(&keys::current_prefix(collection))?;
                let end = end.as_deref().and_then(keys::current_id).map(str::to_owned);
                scrub.tracker = Some(CollectionScrub { collection, cursor: None, end, sum: Stats::default() });
                continue;
            }
            if let Some((space, after, end)) = &mut scrub.other {
                let read = self.scrub_others(*space, after, end, limit)?;
                if read > 0 {
                    return Ok(Scrubbed::Keys(read));
                }
                scrub.other = None;
            }
            let Some(space) = scrub.others.pop_front() else { break };
            scrub.other = self.last_key(&[space])?.map(|end| (space, vec![space], end));
        }
        *scrub = Scrub::default();
        Ok(Scrubbed::Pass)
    }

    /// An estimate of the records that a pass reads. An index entry is read twice: with its document, and in its index.
    pub fn scrub_records(&self, per_document: u64) -> u64 {
        let view = self.view();
        let all: u64 = view.stats.all().values().map(|stats| stats.count).sum();
        let entries: u64 = view.core.catalog.all_indexes().map(|index| view.stats.get(index.id).count).sum();
        all.saturating_sub(entries) * per_document + 2 * entries
    }

    fn last_key(&self, prefix: &[u8]) -> Result<Option<Vec<u8>>, Halt> {
        let to = keys::after_prefix(prefix);
        let to = to.as_deref().map_or(Bound::Unbounded, Bound::Excluded);
        let last = self.store().chunk(Bound::Included(prefix), to, Order::Descending, ChunkLimit::ONE)?;
        Ok(last.first().map(|(key, _)| key.to_vec()))
    }

    /// Checks the next documents of a collection, and returns the number of documents and index entries read.
    fn scrub_documents(&self, tracker: &mut CollectionScrub, limit: ChunkLimit) -> Result<usize, Halt> {
        let from = match &tracker.cursor {
            Some(id) => Bound::Excluded(keys::current(tracker.collection, id)),
            None => Bound::Included(keys::current_prefix(tracker.collection)),
        };
        let Some(end) = &tracker.end else { return Ok(0) };
        let end = keys::current(tracker.collection, end);
        let from = crate::storage::as_slice(&from);
        let chunk = self.store().chunk(from, Bound::Included(&end), Order::Ascending, limit)?;
        let mut entries = 0;
        for (key, value) in &chunk {
            let damaged = |what: &str| {
                let name = self.collection_name(tracker.collection);
                Halt::damage(format!(
                    "{what} in {name} at {}",
                    String::from_utf8_lossy(key.get(9..).unwrap_or_default())
                ))
            };
            let id = keys::current_id(key).ok_or_else(|| damaged("an id that is not UTF-8"))?;
            let envelope = Envelope::decode(value).map_err(|_| damaged("a document that cannot be read"))?;
            if let Some(body) = envelope.body() {
                serde_json::from_slice::<IgnoredAny>(body).map_err(|_| damaged("a document that is not JSON"))?;
                tracker.sum.add(id, envelope.rev, body);
                entries += self.scrub_keys(tracker.collection, id, body)?;
            }
            tracker.cursor = Some(id.to_owned());
        }
        Ok(chunk.len() + entries)
    }

    /// Checks that every ready index has all entries of a document, and returns their number.
    fn scrub_keys(&self, collection: CollectionId, id: &str, body: &[u8]) -> Result<usize, Halt> {
        let mut entries = 0;
        for index in self.view().core.catalog.indexes(collection).iter().filter(|index| index.is_ready()) {
            for key in index.definition.keys_of(body).unwrap_or_default() {
                let entry = self.store().get(&keys::entry(index.id, &key, id))?;
                if !entry.map(|entry| Lives::decode(&entry)).transpose()?.is_some_and(|lives| lives.is_alive()) {
                    let (name, col) = (&index.definition.name, self.collection_name(collection));
                    let id = for_client(id, Some(body), index.definition.model);
                    return Err(Halt::damage(format!(
                        "the index {name} of {col} has no entry for the document {id:?}"
                    )));
                }
                entries += 1;
            }
        }
        Ok(entries)
    }

    /// Compares the scrub's sum with the collection's statistics, in memory and in the store.
    fn compare(&self, view: &View, tracker: &CollectionScrub) -> Result<(), Halt> {
        let recorded = view.stats.get(tracker.collection);
        let stored = self.store().get(&keys::stats(tracker.collection))?;
        let stored = stored.map_or(Some(Stats::default()), |bytes| Stats::decode(&bytes));
        if tracker.sum == recorded && stored == Some(recorded) {
            return Ok(());
        }
        // A collection that was dropped meanwhile is being deleted.
        if !view.core.stored_collections().contains(&tracker.collection) {
            return Ok(());
        }
        let said =
            |stats: Stats| format!("{} documents, {} bytes, digest {:032x}", stats.count, stats.bytes, stats.digest);
        Err(Halt::damage(format!(
            "the documents of {} on disk add up to {}, but the recorded totals are {}",
            self.collection_name(tracker.collection),
            said(tracker.sum),
            said(recorded)
        )))
    }

    /// Whether an index entry can be decoded and, if it is live, matches its document.
    fn is_valid_entry(&self, place: &[u8], value: &[u8]) -> Result<bool, Halt> {
        let lives = Lives::decode(value)?;
        let Some((id, number)) = keys::entry_id(place, lives.id_length).zip(keys::collection(place)) else {
            return Ok(false);
        };
        let catalog = Arc::clone(&self.view().core.catalog);
        let index = catalog.all_indexes().find(|index| index.id == number);
        let Some(index) = index.filter(|index| index.is_kept() && lives.is_alive()) else {
            // Dead entries, expiry entries, insertion orders and dropped or failed indexes are not compared.
            return Ok(true);
        };
        let document = self.store().get(&keys::current(index.collection, id))?;
        let document = document.map(|bytes| Envelope::decode(&bytes)).transpose()?;
        let keys = document.and_then(|document| index.definition.keys_of(document.body()?).ok()).unwrap_or_default();
        Ok(keys.iter().any(|key| place[keys::ENTRY_KEY..place.len() - id.len()] == key[..]))
    }

    /// Checks the next records of a key space, and returns their number.
    fn scrub_others(&self, space: u8, after: &mut Vec<u8>, end: &[u8], limit: ChunkLimit) -> Result<usize, Halt> {
        let chunk = self.store().chunk(Bound::Excluded(after), Bound::Included(end), Order::Ascending, limit)?;
        for (key, value) in &chunk {
            let is_valid = match space {
                keys::HISTORY => keys::history_parts(key).is_some() && StoredVersion::decode(value).is_ok(),
                keys::ENTRIES => self.is_valid_entry(key, value)?,
                keys::CHANGES => {
                    key.len() == 13 && (Changed::is_nameless(value) || Changed::decode(key, value).is_ok())
                }
                _ => value.len() >= 17 && Note::decode(value).is_some(),
            };
            if !is_valid {
                return Err(Halt::damage(format!("the record at {key:?} cannot be read")));
            }
        }
        if let Some((last, _)) = chunk.last() {
            *after = last.to_vec();
        }
        Ok(chunk.len())
    }
}
