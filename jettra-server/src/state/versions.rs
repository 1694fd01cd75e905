//! Finds the versions of one document in the store, and expands deltas. Retention is the caller's concern.

use std::ops::Bound;

use bytes::Bytes;

use super::model::{Envelope, Halt, StoredVersion};
use crate::storage::keys::{self, CollectionId};
use crate::storage::{ChunkLimit, Order, Store};

/// The store, or the store with staged writes over it.
pub(super) trait Records {
    fn record(&self, key: &[u8]) -> Result<Option<Bytes>, Halt>;
}

impl Records for Store {
    fn record(&self, key: &[u8]) -> Result<Option<Bytes>, Halt> {
        Ok(self.get(key)?)
    }
}

/// The versions of one document.
pub(super) struct Versions<'a, R> {
    pub records: &'a R,
    pub collection: CollectionId,
    pub id: &'a str,
}

impl<R: Records> Versions<'_, R> {
    fn envelope(&self, key: &[u8]) -> Result<Option<Envelope>, Halt> {
        self.records.record(key)?.map(Envelope::decode_owned).transpose()
    }

    /// The record in `CURRENT`.
    pub fn current(&self) -> Result<Option<Envelope>, Halt> {
        self.envelope(&keys::short_current(self.collection, self.id))
    }

    /// The tombstone that was moved out of `CURRENT`. It is outdated if the document has a record there again.
    pub fn moved_tombstone(&self) -> Result<Option<Envelope>, Halt> {
        self.envelope(&keys::tombstone(self.collection, self.id))
    }

    /// The newest version, which may be a tombstone.
    pub fn newest(&self) -> Result<Option<Envelope>, Halt> {
        self.current()?.map_or_else(|| self.moved_tombstone(), |current| Ok(Some(current)))
    }

    /// The record of the previous version that `rev` wrote.
    pub fn stored(&self, rev: u64) -> Result<Option<StoredVersion>, Halt> {
        self.records
            .record(&keys::history(self.collection, self.id, rev))?
            .as_ref()
            .map(StoredVersion::decode)
            .transpose()
    }

    /// The current or previous version that `rev` wrote.
    pub fn written_at(&self, mut rev: u64) -> Result<Option<Envelope>, Halt> {
        // Versions move from `CURRENT` to `HISTORY`, so reading in this order cannot miss one.
        let mut current = self.current()?;
        let mut chain = Vec::new();
        let base = loop {
            if let Some(current) = current.take_if(|current| current.rev == rev) {
                break Some(current);
            }
            let Some(stored) = self.stored(rev)? else { return Ok(None) };
            let next = stored.base;
            chain.push(stored);
            let Some(next) = next else { break None };
            rev = next;
        };
        chain.into_iter().try_rfold(base, |successor, stored| stored.expand(successor.as_ref()).map(Some))
    }

    /// Expands a version that is retained or pinned.
    pub fn expand(&self, stored: StoredVersion) -> Result<Envelope, Halt> {
        let successor = stored.base.map(|base| self.written_at(base)).transpose()?.flatten();
        stored.expand(successor.as_ref())
    }
}

impl<'a> Versions<'a, Store> {
    pub fn of(records: &'a Store, collection: CollectionId, id: &'a str) -> Self {
        Versions { records, collection, id }
    }

    /// The version at the pinned revision `rev`, for a document that has been written since.
    pub fn previous_at(&self, rev: u64) -> Result<Option<Envelope>, Halt> {
        let (from, to) = (keys::history(self.collection, self.id, rev), keys::history(self.collection, self.id, 0));
        let found =
            self.records.chunk(Bound::Included(&from), Bound::Included(&to), Order::Ascending, ChunkLimit::ONE)?;
        found.first().map(|(_, bytes)| self.expand(StoredVersion::decode(bytes)?)).transpose()
    }

    /// The version at the pinned revision `rev`, which may be a tombstone.
    pub fn at(&self, rev: u64) -> Result<Option<Envelope>, Halt> {
        match self.newest()? {
            Some(newest) if newest.rev > rev => self.previous_at(rev),
            newest => Ok(newest),
        }
    }

    /// The stored predecessors of `newest` up to the revision `max_rev`, newest first.
    pub fn before(
        &self,
        newest: &Envelope,
        max_rev: u64,
    ) -> impl Iterator<Item = Result<StoredVersion, Halt>> + use<'a> {
        let key = |rev| Bound::Included(keys::history(self.collection, self.id, rev));
        let oldest = if newest.kept.oldest == 0 { newest.rev } else { newest.kept.oldest };
        let scan = self.records.scan(key(max_rev.min(newest.rev.saturating_sub(1))), key(oldest));
        scan.map(|pair| StoredVersion::decode(&pair?.1))
    }
}
