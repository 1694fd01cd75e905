//! Verifies a whole store offline.

use std::collections::BTreeMap;
use std::ops::Bound;

use crate::state::machine::State;
use crate::state::model::{EntrySpans, Envelope, Halt, Stats, StoredVersion};
use crate::storage::keys::{self, CollectionId};

/// The totals of a verified store.
#[derive(Debug, Clone, Copy, PartialEq, Eq, Default)]
pub struct Verified {
    /// The number of live documents, including those of system collections.
    pub documents: u64,
    /// Records of every kind.
    pub records: u64,
    /// The total size of the records' keys and values.
    pub bytes: u64,
}

impl State {
    /// Verifies the files, reads every record and recomputes the digests. Nothing may write meanwhile. Blocks.
    ///
    /// # Errors
    /// A record is invalid, or a collection does not match its digest.
    pub fn verify(&self) -> Result<Verified, Halt> {
        let mut next = Some(Vec::new());
        while let Some(position) = next {
            next = self.store().check_files(&position, usize::MAX)?.next;
        }

        let mut found = Verified::default();
        let mut counted: BTreeMap<CollectionId, Stats> = BTreeMap::new();
        for pair in self.store().scan(Bound::Unbounded, Bound::Unbounded) {
            let (key, value) = pair?;
            found.records += 1;
            found.bytes += (key.len() + value.len()) as u64;
            let broken = || Halt::damage(format!("the record at {key:?} is invalid"));
            match key.first().copied() {
                Some(keys::BACKLOG) => {}
                Some(keys::CURRENT) => {
                    let collection = keys::collection(&key).ok_or_else(broken)?;
                    let id = keys::current_id(&key).ok_or_else(broken)?;
                    let envelope = Envelope::decode(&value)?;
                    if let Some(body) = envelope.body() {
                        found.documents += 1;
                        counted.entry(collection).or_default().add(id, envelope.rev, body);
                    }
                }
                Some(keys::HISTORY) => {
                    keys::history_parts(&key).ok_or_else(broken)?;
                    StoredVersion::decode(&value)?;
                }
                Some(keys::ENTRIES) => {
                    let index = keys::collection(&key).ok_or_else(broken)?;
                    if EntrySpans::decode(&value)?.is_alive() {
                        counted.entry(index).or_default().add("", 0, &key[keys::ENTRY_KEY..]);
                    }
                }
                Some(keys::META | keys::CHANGES | keys::GARBAGE | keys::EXPIRY | keys::STATS) => {}
                _ => return Err(broken()),
            }
        }
        let view = self.view();
        let stated = view.stats.all();
        // The remains of a released collection have no digest.
        let mut existing = view.core.stored_collections();
        existing.extend(view.core.catalog.entry_ids());
        let differs = |id: &&CollectionId| {
            stated.get(id).copied().unwrap_or_default() != counted.get(id).copied().unwrap_or_default()
        };
        let first = stated.keys().chain(counted.keys().filter(|id| existing.contains(id))).find(differs);
        match first {
            Some(id) => Err(Halt::damage(format!("the documents of collection {id} do not match its digest"))),
            None => Ok(found),
        }
    }
}
