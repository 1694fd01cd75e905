//! Remembers the digests of the large documents that were written last, so that an update hashes only the new version.
//! It is local to the node and affects only speed.

use std::collections::VecDeque;

use super::Stage;
use crate::state::model::{Halt, Stats};
use crate::storage::keys::CollectionId;

const MIN_BYTES: usize = 32 << 10;
const MAX_DOCUMENTS: usize = 256;

/// The newest write comes first.
#[derive(Default)]
pub struct DigestCache(VecDeque<Entry>);

struct Entry {
    collection: CollectionId,
    id: String,
    rev: u64,
    stats: Stats,
}

impl DigestCache {
    /// The share of a new version in the statistics of its collection.
    pub(super) fn of_new(&mut self, collection: CollectionId, id: &str, rev: u64, body: &[u8]) -> Stats {
        let stats = Stats::of(id, rev, body);
        if body.len() >= MIN_BYTES {
            self.take(collection, id);
            self.0.truncate(MAX_DOCUMENTS - 1);
            self.0.push_front(Entry { collection, id: id.to_owned(), rev, stats });
        }
        stats
    }

    /// The share of the version that is being replaced.
    pub(super) fn of_old(&mut self, collection: CollectionId, id: &str, rev: u64, body: &[u8]) -> Stats {
        if body.len() >= MIN_BYTES
            && let Some(entry) = self.take(collection, id)
            && entry.rev == rev
        {
            debug_assert_eq!(entry.stats, Stats::of(id, rev, body));
            return entry.stats;
        }
        Stats::of(id, rev, body)
    }

    /// Follows a discarded command: an earlier one of its revision may have written another version.
    pub(super) fn forget(&mut self, rev: u64) {
        self.0.retain(|entry| entry.rev != rev);
    }

    /// Checks the digests of the versions that are still current.
    pub fn check(&self, stage: &Stage<'_>) -> Result<(), Halt> {
        for Entry { collection, id, rev, stats } in &self.0 {
            let Some(stored) = stage.live(*collection, id)?.filter(|stored| stored.rev == *rev) else { continue };
            if stored.body().is_some_and(|body| Stats::of(id, *rev, body) != *stats) {
                return Err(Halt::damage(format!("the cached digest of {id} in {collection} is wrong")));
            }
        }
        Ok(())
    }

    fn take(&mut self, collection: CollectionId, id: &str) -> Option<Entry> {
        let position = self.0.iter().position(|entry| entry.collection == collection && entry.id == id)?;
        self.0.remove(position)
    }
}
