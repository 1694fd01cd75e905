//! Verifies the records of a snapshot or backup, and fills a store from them.

use std::collections::BTreeMap;
use std::ops::Bound;
use std::sync::Arc;
use std::thread::JoinHandle;

use bytes::Bytes;

use super::version_stream::Compactor;
use crate::state::model::{EntrySpans, Envelope, Halt, META_APPLIED, Meta, Stats};
use crate::state::versions::Records;
use crate::storage::keys::{self, CollectionId};
use crate::storage::{self, Batch, Store};

/// The size of the first checkpoints.
const CHECKPOINT_BYTES: usize = 8 << 20;
/// The records of the first checkpoints, which limit the memory of small ones.
const CHECKPOINT_RECORDS: usize = 100_000;
/// After this many checkpoints, both limits grow by [`LARGE_FACTOR`], so that a large store gets fewer tables.
const SMALL_CHECKPOINTS: usize = 64;
const LARGE_FACTOR: usize = 4;
/// An import with at most this many checkpoints writes the rest of all key spaces in one more. Each checkpoint takes
/// about eight fsyncs, whereas the compaction of so small a store needs little space.
const FEW_CHECKPOINTS: usize = 4;

/// Fills an empty store from the records of a snapshot.
///
/// The metadata is written last, so an incomplete store does not open.
pub struct Importer {
    output: Output,
    meta: Batch,
    /// Present if the state stores previous versions as deltas.
    compactor: Option<Compactor>,
    tally: Tally,
}

impl Importer {
    /// Starts to fill `store`, which must be empty.
    pub fn new(store: Arc<Store>) -> Result<Importer, Halt> {
        if store.scan(Bound::Unbounded, Bound::Unbounded).next().transpose()?.is_some() {
            return Err(Halt::Misuse { what: "cannot install a snapshot into a store that is not empty".to_owned() });
        }
        let output = Output { store, pending: BTreeMap::new(), checkpoints: 0, writing: None };
        Ok(Importer { output, meta: Batch::default(), compactor: None, tally: Tally::default() })
    }

    pub fn put(&mut self, key: Bytes, mut value: Bytes) -> Result<(), Halt> {
        self.tally.count(&key, &value)?;
        if key[0] == keys::META {
            if key == keys::meta(META_APPLIED) && Meta::decode(&value).is_some_and(|meta| meta.window.is_some()) {
                self.compactor = Some(Compactor::default());
            }
            self.meta.put(&key, value);
            return Ok(());
        }

        if let Some(compactor) = &mut self.compactor
            && key[0] == keys::HISTORY
        {
            value = compactor.compact(&self.output, &key, value)?;
        }
        self.output.put(&key, &value)
    }

    /// Verifies the digests and makes the store durable.
    pub fn finish(self) -> Result<(), Halt> {
        self.tally.check()?;
        if self.meta.len() != 2 {
            return Err(Halt::damage("the snapshot's metadata is missing"));
        }
        self.output.finish(self.meta)
    }
}

/// Writes each key space in its own checkpoints, since overlapping tables would need space for a compaction.
struct Output {
    store: Arc<Store>,
    pending: BTreeMap<u8, Batch>,
    checkpoints: usize,
    /// Compresses and writes the last batch while the next one is received and verified.
    writing: Option<JoinHandle<storage::Result<()>>>,
}

impl Records for Output {
    fn record(&self, key: &[u8]) -> Result<Option<Bytes>, Halt> {
        match self.pending.get(&key[0]).and_then(|batch| batch.get(key)) {
            Some(write) => Ok(write.value().cloned()),
            None => Ok(self.store.get(key)?),
        }
    }
}

impl Output {
    fn put(&mut self, key: &[u8], value: &[u8]) -> Result<(), Halt> {
        let batch = self.pending.entry(key[0]).or_default();
        // A slice would keep its whole chunk in memory for as long as its key space is pending.
        batch.put(key, Bytes::copy_from_slice(value));
        let factor = if self.checkpoints < SMALL_CHECKPOINTS { 1 } else { LARGE_FACTOR };
        if batch.size() < factor * CHECKPOINT_BYTES && batch.len() < factor * CHECKPOINT_RECORDS {
            return Ok(());
        }

        let batch = std::mem::take(batch);
        self.wait_for_checkpoint()?;
        self.checkpoints += 1;

        // Compactions have compressed the original, but they only move tables that do not overlap.
        self.store.compress_writes(true)?;
        self.store.apply(batch)?;

        self.start_checkpoint()
    }

    #[allow(clippy::disallowed_methods, reason = "only a real engine gets a thread")]
    fn start_checkpoint(&mut self) -> Result<(), Halt> {
        if self.store.is_in_memory() {
            return Ok(self.store.durable_point()?);
        }

        let store = Arc::clone(&self.store);
        match std::thread::Builder::new().name("import".to_owned()).spawn(move || store.durable_point()) {
            Ok(thread) => self.writing = Some(thread),
            Err(_) => self.store.durable_point()?,
        }
        Ok(())
    }

    fn wait_for_checkpoint(&mut self) -> Result<(), Halt> {
        let Some(thread) = self.writing.take() else { return Ok(()) };
        Ok(thread.join().map_err(|_| Halt::Misuse { what: "a checkpoint of the import panicked".to_owned() })??)
    }

    fn finish(mut self, meta: Batch) -> Result<(), Halt> {
        self.wait_for_checkpoint()?;
        for batch in std::mem::take(&mut self.pending).into_values() {
            self.store.apply(batch)?;
            if self.checkpoints > FEW_CHECKPOINTS {
                self.store.durable_point()?;
            }
        }

        self.store.apply(meta)?;
        self.store.durable_point()?;
        Ok(self.store.compress_writes(false)?)
    }
}

impl Drop for Output {
    fn drop(&mut self) {
        // The caller of an abandoned import removes the store's directory next.
        drop(self.wait_for_checkpoint());
    }
}

/// Verifies the records of a snapshot against its digests.
#[derive(Default)]
pub struct Tally {
    stated: BTreeMap<CollectionId, Stats>,
    counted: BTreeMap<CollectionId, Stats>,
}

impl Tally {
    /// Counts a record.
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
                EntrySpans::decode(value)?;
                let index = keys::collection(key).ok_or_else(broken)?;
                self.counted.entry(index).or_default().add("", 0, &key[keys::ENTRY_KEY..]);
            }
            Some(keys::META | keys::HISTORY | keys::CHANGES | keys::GARBAGE | keys::EXPIRY) => {}
            _ => return Err(broken()),
        }
        Ok(())
    }

    /// Compares the counted records with the stated digests.
    ///
    /// # Errors
    /// A collection differs.
    pub fn check(&self) -> Result<(), Halt> {
        if self.stated == self.counted {
            return Ok(());
        }
        let differ = |id: &&CollectionId| self.stated.get(id) != self.counted.get(id);
        let first = self.stated.keys().chain(self.counted.keys()).find(differ).map(|id| id.0);
        Err(Halt::damage(format!("the snapshot's digest of collection {first:?} does not match its documents")))
    }
}
