//! An open store with its model, and the operations that a node performs on a store.

use std::path::Path;
use std::sync::Arc;
use std::sync::atomic::{AtomicU64, Ordering};
use std::time::Duration;

use bytes::Bytes;
use parking_lot::RwLock;
use tempfile::TempDir;

use super::model::Model;
use super::options::Options;
use super::random::Random;
use super::{Checked, require, workload};
use crate::storage::fjall::FjallEngine;
use crate::storage::fjall::compaction::Compactor;
use crate::storage::fjall::policy::{LAST_LEVEL, TableSizes};
use crate::storage::fjall::tree::Tree;
use crate::storage::{Batch, Store, Urgency, keys};
use crate::sys::host_metrics::disk_space;

/// The most steps of one compaction.
const MAX_STEPS: u64 = 12;
/// The meta key in which each batch stores its number.
const APPLIED: &str = "applied";

#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub(super) enum Merges {
    OnRequest,
    InBackground,
}

/// Work that must not change the result of any read. None of it writes a checkpoint.
#[derive(Debug, Clone, Copy)]
pub(super) enum Compaction {
    /// Merges any level, even if it is not due.
    Merge,
    MergeDue,
    MergeSmallRuns,
    Release(Urgency),
    RemoveExcess,
    Erase,
    GrowCache,
}

impl Compaction {
    pub fn draw(random: &mut Random) -> Compaction {
        match random.below(23) {
            0..8 => Compaction::Merge,
            8..11 => Compaction::MergeDue,
            11..13 => Compaction::MergeSmallRuns,
            13..17 => Compaction::Release(urgency(random)),
            17..19 => Compaction::Erase,
            19..22 => Compaction::RemoveExcess,
            _ => Compaction::GrowCache,
        }
    }
}

pub(super) fn urgency(random: &mut Random) -> Urgency {
    random.pick(&[Urgency::Idle, Urgency::Quiet, Urgency::DiskTight, Urgency::DiskLow])
}

/// A directory in memory if there is room, because syncs would take most of the time.
pub(super) fn directory() -> TempDir {
    let memory = Path::new("/dev/shm");
    if disk_space(memory).is_some_and(|(_, free)| free > 1 << 30)
        && let Ok(dir) = tempfile::tempdir_in(memory)
    {
        return dir;
    }
    tempfile::tempdir().unwrap()
}

pub(super) struct Subject {
    pub options: Options,
    pub store: Store,
    pub tree: Arc<Tree>,
    pub model: Arc<RwLock<Model>>,
    compactor: Arc<Compactor>,
    /// The number of the last batch that reads must see.
    applied: AtomicU64,
}

impl Subject {
    /// Opens the store, which must have batch `durable`, and rolls the model back to the last batch that it has.
    pub fn open(
        dir: &Path,
        options: Options,
        merges: Merges,
        model: &Arc<RwLock<Model>>,
        durable: u64,
    ) -> Checked<Self> {
        let sizes = TableSizes { min: options.table_bytes, max: 4 * options.table_bytes };
        let mut engine = FjallEngine::start(Tree::open(dir, options.cache_bytes, sizes)?)?;
        if merges == Merges::OnRequest {
            engine.merges.join();
        }
        let tree = engine.tree.clone();
        let compactor = engine.compactor.clone();
        let store = Store::new(Box::new(engine), options.buffer_bytes);
        store.compress_writes(options.compresses_writes)?;

        let applied = store.get(&keys::meta(APPLIED))?.map_or(0, |bytes| keys::number(&bytes, 0).unwrap());
        let possible = durable..=model.read().last_batch;
        require(possible.contains(&applied), || format!("the store ends at batch {applied}, not in {possible:?}"))?;
        model.write().roll_back(applied);
        Ok(Subject { options, store, tree, model: model.clone(), compactor, applied: applied.into() })
    }

    pub fn applied(&self) -> u64 {
        self.applied.load(Ordering::Acquire)
    }

    /// Only one thread may write.
    fn apply(&self, mut batch: Batch) -> Checked {
        let number = self.model.read().last_batch + 1;
        batch.put(keys::meta(APPLIED), Bytes::copy_from_slice(&number.to_be_bytes()));

        // The model goes first, so that it can explain whatever a concurrent read finds.
        self.model.write().record(&batch);
        self.store.apply(batch)?;
        self.applied.store(number, Ordering::Release);
        Ok(())
    }

    pub fn write(&self, random: &mut Random) -> Checked {
        let batch = workload::batch(&self.options, &self.model.read(), random);
        self.apply(batch)
    }

    pub fn write_durably(&self, random: &mut Random) -> Checked {
        self.write(random)?;
        Ok(self.store.durable_point()?)
    }

    /// Drops a collection as the state does, or resumes a drop: some keys go, then whole files, and then the rest.
    pub fn drop_collection(&self, random: &mut Random) -> Checked {
        let unfinished = self.model.read().unfinished_drop();
        let prefix = unfinished.clone().unwrap_or_else(|| workload::prefix(random));
        if unfinished.is_none() {
            self.model.write().begin_drop(&prefix);
            self.apply(Batch::default())?;
        }

        self.apply(self.deletes_under(&prefix, random.pick(&[0, 30]))?)?;
        self.store.drop_prefixes(std::slice::from_ref(&prefix))?;
        if random.chance(25) {
            return Ok(());
        }

        let rest = self.deletes_under(&prefix, usize::MAX)?;
        self.model.write().finish_drop();
        self.apply(rest)
    }

    fn deletes_under(&self, prefix: &[u8], count: usize) -> Checked<Batch> {
        let mut batch = Batch::default();
        for pair in self.store.scan_prefix(prefix).take(count) {
            batch.delete(pair?.0.to_vec());
        }
        Ok(batch)
    }

    /// Runs a few steps, so that the next call may have to resume on a changed tree.
    pub fn compact(&self, compaction: Compaction, random: &mut Random) -> Checked {
        for _ in 0..=random.below(MAX_STEPS) {
            if !self.compaction_step(compaction, random)? {
                break;
            }
        }
        Ok(())
    }

    /// Returns whether another step is useful.
    fn compaction_step(&self, compaction: Compaction, random: &mut Random) -> Checked<bool> {
        Ok(match compaction {
            Compaction::Merge => {
                let level_bytes = self.tree.shape().level_bytes;
                let levels: Vec<_> = (0..LAST_LEVEL).filter(|level| level_bytes[*level] > 0).collect();
                !levels.is_empty() && self.compactor.merge(random.pick(&levels), u64::MAX)? && random.chance(60)
            }
            Compaction::MergeDue => self.compactor.merge_next(random.chance(50))?,
            Compaction::MergeSmallRuns => self.compactor.merge_small_runs(random.chance(70))?,
            Compaction::Release(urgency) => self.compactor.release_space(urgency)?,
            Compaction::RemoveExcess => {
                // Estimates may be wrong, and no result may depend on them.
                for table in self.tree.tables().runs().flatten() {
                    table.set_garbage_bytes(random.below(table.file_bytes() + 1));
                }
                self.compactor.remove_excess(Duration::ZERO)? && random.chance(30)
            }
            Compaction::Erase => {
                let [first, last] = workload::range(&self.options, random);
                self.store.erase_deleted(&first, &last)?.is_some()
            }
            Compaction::GrowCache => {
                self.store.fit_cache(random.below(128 << 20))?;
                false
            }
        })
    }
}
