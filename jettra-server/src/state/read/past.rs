//! Reconstructs an earlier moment from the previous versions in a full backup.
//!
//! The backup is read twice: the first pass checks that the history reaches the restore point, and the second yields
//! the documents.

use std::collections::hash_map::Entry;
use std::collections::{BTreeSet, HashMap, HashSet};

use bytes::Bytes;

use super::past_catalog::{PastCatalog, document, is_newest};
use crate::document::extended::id::for_report;
use crate::replay;
use crate::state::model::{
    DropDoc, Envelope, FEATURE_DOC, FeatureDoc, Halt, MAX_DROPS, Neighbours, Note, RestorePoint, When, system,
};
use crate::storage::Pair;
use crate::storage::keys::{self, CollectionId};

/// The limit on documents written since the restore point. Each takes about 50 bytes of memory.
const MAX_CHANGED_DOCUMENTS: usize = 5_000_000;

/// The collections to restore.
#[derive(Debug, Clone, Default)]
pub struct RestoreSelection {
    pub collections: BTreeSet<CollectionId>,
}

/// The state of both passes over a backup.
#[derive(Debug)]
pub struct Past {
    when: When,
    catalog: PastCatalog,
    /// The oldest retained revision of each document written since the restore point, by hash. Older records are
    /// garbage.
    written: HashMap<[u8; 16], u64>,
    /// Those of them of which no previous version was read yet, and the revision from which each may have existed.
    without_versions: HashMap<[u8; 16], u64>,
    /// The hashes of documents that may have been deleted since the restore point. Deletion notes outlast previous
    /// versions.
    deleted: HashSet<[u8; 16]>,
    /// The last known revision and time up to the restore point. `next` is the first known revision after it.
    last: (u64, u64),
    next: u64,
    /// The cluster time of `next`.
    next_ms: u64,
    /// The document whose previous versions are being read, with the oldest so far.
    oldest: Option<(CollectionId, String, Envelope)>,
    /// The earliest revision at which a document with incomplete history may have existed, and its id if known.
    missing: Option<(u64, Option<String>)>,
    /// The collections that were dropped since, at most [`MAX_DROPS`].
    drops: Vec<DropDoc>,
    /// Whether the cluster already recorded drops then.
    recorded_drops: bool,
}

fn hash(collection: CollectionId, id: &str) -> [u8; 16] {
    let hash = blake3::hash(&keys::current(collection, id));
    std::array::from_fn(|n| hash.as_bytes()[n])
}

impl Past {
    pub fn new(when: When) -> Past {
        Past {
            when,
            catalog: PastCatalog::new(when),
            without_versions: HashMap::new(),
            written: HashMap::new(),
            deleted: HashSet::new(),
            last: (0, 0),
            next: u64::MAX,
            next_ms: u64::MAX,
            oldest: None,
            missing: None,
            drops: Vec::new(),
            recorded_drops: false,
        }
    }

    fn is_later(&self, state: &Envelope) -> bool {
        state.written().is_after(self.when)
    }

    /// A record of the system as a restore should see it: within the recovery window, the catalog is that of the restore point.
    pub fn system_record(&mut self, key: &Bytes, value: &Bytes) -> Result<Option<Pair>, Halt> {
        self.catalog.rewind(key, value)
    }

    /// Why a collection cannot be restored, if so, once all records were noted.
    pub fn obstacle(&self, collection: CollectionId) -> Option<&'static str> {
        self.catalog.obstacle(collection, self.last.1)
    }

    /// Whether the indexes and collection options are exactly those of `rev`, the result of [`Self::end`].
    pub fn has_definitions(&self, rev: u64) -> bool {
        self.catalog.has_definitions(rev, self.last.1)
    }

    /// The closest known writes around the restore point, after [`Self::end`]. The backup ends at `end_ms`.
    pub fn neighbours(&self, end_ms: u64) -> Neighbours {
        let (rev, time_ms) = self.last;
        Neighbours { before: RestorePoint { rev, time_ms }, after_ms: self.next_ms.min(end_ms) }
    }

    /// Whether a record is a version or tombstone of a user document.
    pub fn is_of_users(key: &Bytes) -> Result<bool, Halt> {
        Ok(document(key)?.is_some_and(|(collection, _)| !system::is_system(collection)))
    }

    /// The first pass. Call it for each record in the backup's order.
    ///
    /// # Errors
    /// The record is invalid, or too many documents were written since the restore point.
    pub fn note(&mut self, key: &Bytes, value: &Bytes, wanted: &RestoreSelection) -> Result<(), Halt> {
        if self.written.len() + self.deleted.len() >= MAX_CHANGED_DOCUMENTS {
            let what = format!(
                "more than {MAX_CHANGED_DOCUMENTS} documents were written since the restore point: restore one collection at a time \
                 (col), or use an earlier backup"
            );
            return Err(Halt::Misuse { what });
        }
        if key.first() == Some(&keys::EXPIRY)
            && let Some(Note::Tombstone { collection, id, rev }) = Note::decode(value)
            && !matches!(self.when, When::Rev(at) if rev <= at)
        {
            self.deleted.insert(hash(collection, &id));
        }
        self.catalog.note(key, value)?;
        let Some((collection, id)) = document(key)? else { return Ok(()) };
        let state = Envelope::decode(value)?;
        if self.is_later(&state) {
            self.next = self.next.min(state.rev);
            self.next_ms = self.next_ms.min(state.time_ms);
        } else {
            self.last = self.last.max((state.rev, state.time_ms));
        }
        if key[0] == keys::CURRENT {
            self.note_drops(collection, id, &state)?;
        }
        if !wanted.collections.contains(&collection) {
            return Ok(());
        }
        if !is_newest(key) {
            if self.oldest.as_ref().is_some_and(|(of, name, _)| (*of, name.as_str()) != (collection, id)) {
                self.end_document();
            }
            if self.written.get(&hash(collection, id)).is_some_and(|oldest| state.rev >= *oldest) {
                self.without_versions.remove(&hash(collection, id));
                self.oldest = Some((collection, id.to_owned(), state));
            }
        } else if self.is_later(&state) {
            match state.kept.oldest {
                0 => self.note_if_incomplete(collection, id, &state),
                oldest => {
                    self.written.insert(hash(collection, id), oldest);
                    self.without_versions.insert(hash(collection, id), oldest.min(state.created));
                }
            }
        }
        Ok(())
    }

    fn note_drops(&mut self, collection: CollectionId, id: &str, state: &Envelope) -> Result<(), Halt> {
        let Some(body) = state.body() else { return Ok(()) };
        if collection == system::DROPS && self.is_later(state) && (self.drops.len() as u64) < MAX_DROPS {
            self.drops.push(system::parse(body, "the record of a dropped collection")?);
        } else if collection == system::SETTINGS && id == FEATURE_DOC && !self.is_later(state) {
            self.recorded_drops =
                replay::DROP_RECORDS.is_on(system::parse::<FeatureDoc>(body, "the feature level")?.level);
        }
        Ok(())
    }

    /// Whether [`Self::dropped`] is complete: every drop since the restore point was recorded, and its record retained.
    pub fn knows_all_drops(&self) -> bool {
        self.catalog.window().is_some() || (self.recorded_drops && (self.drops.len() as u64) < MAX_DROPS)
    }

    /// The last names of the collections of a database that existed at the restore point and are no longer retained.
    pub fn dropped(&self, database: u64) -> BTreeSet<&str> {
        let existed = |record: &DropDoc| match self.when {
            When::Rev(rev) => record.created_rev <= rev,
            // A rename overwrites the time of creation, so the collection counts unless it is known to be newer.
            When::Time(ms) => record.named_ms <= ms || record.created_rev < record.named_rev.min(self.next),
        };
        let records = self.drops.iter().filter(|record| record.database == database && existed(record));
        records.filter(|_| self.catalog.window().is_none()).map(|record| record.name.as_str()).collect()
    }

    fn end_document(&mut self) {
        if let Some((collection, id, state)) = self.oldest.take()
            && self.is_later(&state)
        {
            self.note_if_incomplete(collection, &id, &state);
        }
    }

    /// For a document whose oldest known version is after the restore point, records whether earlier versions are
    /// missing.
    fn note_if_incomplete(&mut self, collection: CollectionId, id: &str, state: &Envelope) {
        let may_be_recreated = self.deleted.contains(&hash(collection, id)) || self.catalog.lacks_deletion_notes();
        let before = match state.kept.oldest {
            _ if state.created < state.rev && may_be_recreated => 0,
            0 => state.created,
            oldest => oldest.min(state.created),
        };
        if before < state.rev && self.missing.as_ref().is_none_or(|(since, _)| before < *since) {
            self.missing = Some((before, Some(id.to_owned())));
        }
    }

    /// Ends the first pass, and returns the revision and cluster time of the restore point as far as they are known.
    ///
    /// # Errors
    /// The id of a document whose state of then is gone, if it is known.
    pub fn end(&mut self) -> Result<(u64, u64), Option<String>> {
        self.end_document();
        let unnamed = std::mem::take(&mut self.without_versions).into_values().min().map(|since| (since, None));
        self.missing = self.missing.take().into_iter().chain(unnamed).min();
        if let Some(window) = self.catalog.window() {
            self.last = self.last.max((window.floor.rev, window.floor.time_ms));
        }
        // Any revision between `last` and `next` may precede the requested time.
        let (rev, latest) = match self.when {
            When::Rev(rev) => (rev, rev),
            When::Time(_) => (self.last.0, self.next - 1),
        };
        match self.missing.take().filter(|(since, _)| *since <= latest) {
            Some((_, id)) => Err(id.map(|id| for_report(&id, None).into_owned())),
            None => Ok((rev, self.last.1)),
        }
    }

    /// The second pass. Returns the record under its `CURRENT` key if it was the newest version at the restore point.
    pub fn show(&mut self, key: Bytes, value: Bytes) -> Result<Option<Pair>, Halt> {
        let Some((collection, id)) = document(&key)?.filter(|(collection, _)| !system::is_system(*collection)) else {
            return self.system_record(&key, &value);
        };
        let state = Envelope::decode(&value)?;
        if self.is_later(&state) {
            return Ok(None);
        }
        if key[0] == keys::CURRENT {
            return Ok(Some((key, value)));
        }
        Ok(match self.written.entry(hash(collection, id)) {
            Entry::Occupied(kept) if state.rev >= *kept.get() => {
                kept.remove();
                Some((Bytes::from(keys::current(collection, id)), value))
            }
            _ => None,
        })
    }
}
