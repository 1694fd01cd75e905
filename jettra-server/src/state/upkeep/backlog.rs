//! The backlog of the continuous backup: the redo records that are not known to be archived yet.
//!
//! It is local to the node, so snapshots and digests omit it. Every revision has a record, even an empty one, so a missing
//! number is a gap.

use std::ops::Bound;
use std::sync::{Arc, Weak};

use bytes::Bytes;

use crate::state::machine::State;
use crate::state::model::{Chain, Fingerprint, Halt, Redo, short_hash};
use crate::state::pins::Pin;
use crate::storage::{Batch, Store, keys};

/// Deletions per batch, during which `apply` waits.
const TRIM_KEYS: usize = 1_024;
/// A smaller trim mostly cancels writes that are still buffered, and should not cause a checkpoint.
const RELEASE_BYTES: u64 = 32 << 20;

/// The extent of a backlog, which is measured incrementally.
#[derive(Debug, Clone, Default)]
pub struct Backlog {
    store: Weak<Store>,
    /// No record up to this revision is left.
    trimmed: u64,
    measured: u64,
    /// The size of the records up to `measured`.
    bytes: u64,
}

/// The revision, key and value of each stored part of the records in `(after, through]`.
fn parts(store: &Store, after: u64, through: u64) -> impl Iterator<Item = Result<(u64, Bytes, Bytes), Halt>> {
    let [from, to] = [after, through].map(|rev| keys::backlog(rev, u32::MAX));
    let scan = (after < through).then(|| store.scan(Bound::Excluded(from), Bound::Excluded(to)));
    scan.into_iter().flatten().map(|pair| {
        let (key, value) = pair?;
        Ok((keys::number(&key, 1).ok_or_else(|| Halt::damage("a backlog key is invalid"))?, key, value))
    })
}

impl Pin {
    /// The position of the continuous backup at the pinned revision.
    pub(crate) fn chain(&self) -> Chain {
        self.view().meta.chain
    }
}

impl State {
    /// The position of the continuous backup.
    pub(crate) fn chain(&self) -> Chain {
        self.view().meta.chain
    }

    /// The fingerprint of this state's history at `rev`; `None` if that revision has not been applied. Blocks.
    pub(crate) fn fingerprint(&self, rev: u64) -> Result<Option<Fingerprint>, Halt> {
        let view = self.view();
        if rev > view.rev() {
            return Ok(None);
        }

        let chain = if rev == view.rev() {
            view.meta.chain.hash
        } else {
            let next = self.store().get(&keys::backlog(rev + 1, 0))?;
            next.map_or(0, |bytes| Redo { rev: rev + 1, bytes }.link())
        };
        let event = self.last_event_at(rev)?.map_or(0, |event| short_hash(&event));
        Ok(Some(Fingerprint { chain, event }))
    }

    /// The first records in `(after, through]`: consecutive ones of about `max_bytes`. Blocks.
    pub(crate) fn read_backlog(&self, after: u64, through: u64, max_bytes: usize) -> Result<Vec<Redo>, Halt> {
        // A buffer that grows is copied, so the lengths come first.
        let mut lengths = Vec::<(u64, usize)>::new();
        let mut bytes = 0;
        for part in parts(self.store(), after, through) {
            let (rev, key, value) = part?;
            match lengths.last_mut() {
                Some((last, length)) if *last == rev => *length += value.len(),
                Some((last, _)) if *last + 1 != rev || bytes >= max_bytes => break,
                _ => lengths.push((rev, value.len())),
            }
            bytes += key.len() + value.len();
        }

        let mut parts = parts(self.store(), after, through);
        let mut records = Vec::with_capacity(lengths.len());
        for (rev, length) in lengths {
            let mut record = Vec::with_capacity(length);
            while record.len() < length {
                match parts.next().transpose()? {
                    Some((of, _, value)) if of == rev => record.extend_from_slice(&value),
                    // It was released meanwhile.
                    _ => return Ok(records),
                }
            }
            records.push(Redo { rev, bytes: record.into() });
        }
        Ok(records)
    }
}

impl Backlog {
    /// The size in bytes at the last trim.
    pub fn bytes(&self) -> u64 {
        self.bytes
    }

    /// Deletes the records up to revision `archived`, and then the oldest ones until `max_bytes` are left. Blocks.
    pub fn trim(mut self, state: &State, archived: u64, max_bytes: u64) -> Result<Backlog, Halt> {
        self.measure(state)?;
        let delete = |batch: Batch| {
            let _one_writer = state.writer();
            state.store().apply(batch)
        };
        let (mut batch, before) = (Batch::default(), self.bytes);
        for part in parts(state.store(), self.trimmed, self.measured) {
            let (rev, key, value) = part?;
            // The parts of one record are deleted atomically.
            if rev != self.trimmed {
                if rev > archived && self.bytes <= max_bytes {
                    break;
                }
                if batch.len() >= TRIM_KEYS {
                    delete(std::mem::take(&mut batch))?;
                }
                self.trimmed = rev;
            }
            self.bytes = self.bytes.saturating_sub((key.len() + value.len()) as u64);
            batch.delete(key.to_vec());
        }
        if self.bytes < before {
            delete(batch)?;
        }
        if before - self.bytes >= RELEASE_BYTES || self.trimmed > archived {
            state.store().note_deleted((before - self.bytes) as usize);
        }
        Ok(self)
    }

    fn measure(&mut self, state: &State) -> Result<(), Halt> {
        let (store, applied) = (Arc::downgrade(state.store()), state.view().rev());
        if !self.store.ptr_eq(&store) {
            // A snapshot has replaced the store.
            *self = Backlog { store, ..Backlog::default() };
        }
        for part in parts(state.store(), self.measured, applied) {
            let (_, key, value) = part?;
            self.bytes += (key.len() + value.len()) as u64;
        }
        self.measured = applied;
        Ok(())
    }
}
