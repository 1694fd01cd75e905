//! Converts previous versions between deltas and full copies in a stream of records, newest version first.

use bytes::Bytes;

use super::past_catalog::document;
use crate::state::model::{Envelope, Halt, HistorySummary, StoredVersion, system};
use crate::state::versions::{Records, Versions};
use crate::storage::keys;

/// Turns the deltas of a backup into full versions.
pub struct Expander {
    max_bytes: u64,
    /// The preceding record.
    previous: (Bytes, Bytes),
}

impl Expander {
    /// An expander that rejects versions above `max_bytes`.
    pub fn new(max_bytes: u64) -> Expander {
        Expander { max_bytes, previous: Default::default() }
    }

    /// The value of the next record, with a full body.
    ///
    /// # Errors
    /// The record is invalid, or is a delta that does not follow its base.
    pub fn expand(&mut self, key: &Bytes, mut value: Bytes) -> Result<Bytes, Halt> {
        if key.first() == Some(&keys::HISTORY) {
            let stored = StoredVersion::decode(&value)?;
            if stored.length > Some(self.max_bytes) {
                return Err(Halt::damage(format!("the previous version at {key:?} is too large")));
            }

            if !stored.is_unconverted {
                let (previous_key, previous) = &self.previous;
                let has_base = stored.base.is_some() && document(previous_key)? == document(key)?;
                let base = if has_base { Some(Envelope::decode(previous)?) } else { None };
                value = stored.expand(base.as_ref())?.encode();
            }
        }

        self.previous = (key.clone(), value.clone());
        Ok(value)
    }
}

/// Turns full versions into the deltas that a node would store.
#[derive(Default)]
pub(super) struct Compactor {
    /// The start of the history keys of the current document.
    prefix: Vec<u8>,
    /// Its last version, unless that was converted already.
    successor: Option<Envelope>,
    /// The deltas since the last full body.
    chain: HistorySummary,
}

impl Compactor {
    /// The value to store for the next record of the history. `records` has the current documents.
    pub fn compact(&mut self, records: &impl Records, key: &[u8], value: Bytes) -> Result<Bytes, Halt> {
        let (collection, id, _) =
            keys::history_parts(key).ok_or_else(|| Halt::damage(format!("the key {key:?} is invalid")))?;
        let prefix = &key[..key.len() - 8];
        let is_first = self.prefix != prefix;
        if is_first {
            *self = Compactor { prefix: prefix.to_vec(), ..Compactor::default() };
        }

        let stored = StoredVersion::decode(&value)?;
        self.chain = self.chain.extended(stored.length.unwrap_or(0));
        if !stored.is_unconverted || !system::is_versioned(collection) {
            // A tombstone is a known successor.
            self.successor = if stored.length.is_none() { Some(stored.expand(None)?) } else { None };
            return Ok(value);
        }

        let successor = if is_first { Versions { records, collection, id }.current()? } else { self.successor.take() };
        let version = self.successor.insert(stored.expand(None)?);
        // Without a known successor, the history sweep converts the version.
        let Some(successor) = successor.filter(|successor| successor.rev > version.rev) else { return Ok(value) };
        let base = successor.body().filter(|_| self.chain.count > 0);
        Ok(StoredVersion::encode(version, base.map(|body| (successor.rev, &body[..]))))
    }
}
