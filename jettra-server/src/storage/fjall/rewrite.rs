//! Compactions that need little free disk space.
//!
//! The library merges all of level 0 with the level below and frees the inputs only at the end, and it accepts no other
//! strategy from outside the crate. These two steps write one table each and leave every other table in place:
//!
//! - [`merge_runs`] merges adjacent small runs of level 0, which limits their number.
//! - [`without_garbage`] copies one table without the entries that no read can return, which frees the space of deleted data.

use std::fs::File;
use std::ops::{Bound, Range};
use std::path::Path;
use std::sync::Arc;

use lsm_tree::table::block::decoder::ParsedItem as _;
use lsm_tree::table::{Block, IndexBlock, KeyedBlockHandle, Writer};
use lsm_tree::{Cache, Checksum, DescriptorTable, InternalValue, Slice, Table};

use super::manifest::{self, TableEntry};
use super::pace::{Pace, SpaceGuard};
use super::tables::{self, Run};
use super::tree::{BLOCK, OPEN_TABLES};
use super::{MAX_RUNS, guarded};
use crate::storage::{Order, Result, StorageError};
use crate::sys::fatal::Kind;
use crate::sys::host_metrics::disk_space;

/// The maximum number of runs that one step merges.
const MAX_MERGED_RUNS: usize = 32;
/// The maximum number of bytes that one step merges.
const MAX_MERGED_BYTES: u64 = 128 << 20;
/// Bytes that are worth rewriting to have one run fewer.
const BYTES_PER_RUN: u64 = 256 << 10;
/// The number of keys from which the garbage in a table is estimated.
const SAMPLES: u64 = 64;

/// Free bytes on the disk of `dir`; unlimited if the system does not report them.
pub(super) fn free_bytes(dir: &Path) -> u64 {
    disk_space(dir).map_or(u64::MAX, |(_, free)| free)
}

/// Chooses adjacent runs to merge, given the size of each run: as many as possible that are small. If there are none and the
/// merge `is_required`, any runs that fit into half of the `free` bytes will do.
pub(super) fn choose_runs(sizes: &[u64], free: u64, is_required: bool) -> Option<Range<usize>> {
    let budget = MAX_MERGED_BYTES.min(free / 2);
    let longest_within = |limit: &dyn Fn(usize) -> u64, shortest: usize| {
        (shortest..=MAX_MERGED_RUNS).rev().find_map(|count| {
            let sums = sizes.windows(count).map(|window| window.iter().sum::<u64>());
            let (start, bytes) = sums.enumerate().min_by_key(|(_, bytes)| *bytes)?;
            (bytes <= limit(count)).then_some(start..start + count)
        })
    };
    let small = longest_within(&|count| budget.min(count as u64 * BYTES_PER_RUN), 4);
    small.or_else(|| longest_within(&|_| budget, 2).filter(|_| is_required))
}

/// Where a new table is written.
pub(super) struct Output<'a> {
    /// The directory of the manifests.
    pub dir: &'a Path,
    pub id: u64,
    pub pace: &'a Pace,
}

/// Merges adjacent `runs` into one table. Tombstones stay, because older runs may have their keys.
pub(super) fn merge_runs(runs: &[Run], output: &Output<'_>) -> lsm_tree::Result<Option<TableEntry>> {
    let Some(largest) = runs.iter().flatten().max_by_key(|table| table.metadata.file_size) else { return Ok(None) };
    write_table(output, largest, tables::scan(&mut runs.iter(), Bound::Unbounded, Bound::Unbounded, Order::Ascending))
}

/// A table and the runs before and after its own.
pub(super) struct Located<'a> {
    pub table: &'a Table,
    pub newer: &'a [&'a Run],
    pub older: &'a [&'a Run],
}

impl Located<'_> {
    /// Whether `item` is a tombstone that hides nothing.
    fn is_spent_tombstone(&self, item: &InternalValue) -> lsm_tree::Result<bool> {
        Ok(item.is_tombstone() && tables::find(self.older.iter().copied(), &item.key.user_key)?.is_none())
    }

    fn is_garbage(&self, key: &[u8]) -> lsm_tree::Result<bool> {
        if tables::find(self.newer.iter().copied(), key)?.is_some() {
            return Ok(true);
        }
        if self.table.tombstone_count() == 0 {
            return Ok(false);
        }
        tables::find([&vec![self.table.clone()]], key)?.map_or(Ok(false), |item| self.is_spent_tombstone(&item))
    }

    /// Whether the table has a tombstone or a hidden entry from `first` to `last`.
    pub fn has_garbage_in(&self, first: &[u8], last: &[u8]) -> lsm_tree::Result<bool> {
        if tables::last_key(self.table) < first || last < tables::first_key(self.table) {
            return Ok(false);
        }
        let mut previous = None;
        for item in self.table.range(Slice::from(first)..=Slice::from(last)) {
            let key = item?.key;
            let is_hidden = previous.as_ref() == Some(&key.user_key)
                || tables::find(self.newer.iter().copied(), &key.user_key)?.is_some();
            if is_hidden || key.is_tombstone() {
                return Ok(true);
            }
            previous = Some(key.user_key);
        }
        Ok(false)
    }

    /// Estimates how many bytes of the table are garbage, from the last keys of evenly spaced blocks.
    pub fn garbage_bytes(&self) -> lsm_tree::Result<u64> {
        let table = self.table;
        let file = File::open(&*table.path)?;
        let index =
            IndexBlock::new(Block::from_file(&file, table.regions.tli, table.metadata.index_block_compression)?);
        let blocks: Vec<KeyedBlockHandle> = index.iter().map(|item| item.materialize(index.as_slice())).collect();
        let total = blocks.iter().map(|block| u64::from(block.size())).sum::<u64>().max(1);
        let (mut end, mut sampled, mut garbage) = (0, 0, 0);
        for block in &blocks {
            end += u64::from(block.size());
            // A large block stands for several samples.
            let weight = end * SAMPLES / total - sampled;
            sampled += weight;
            if weight > 0 && self.is_garbage(block.end_key())? {
                garbage += weight;
            }
        }
        Ok(table.metadata.file_size * garbage / SAMPLES)
    }
}

/// Copies a table without the keys that newer runs have and without tombstones that hide nothing. Returns `None` if nothing is left.
/// All tombstones in the `cleared` range go too: the caller rewrites the older tables of that range in the same step.
pub(super) fn without_garbage(
    located: &Located<'_>,
    cleared: Option<(&[u8], &[u8])>,
    output: &Output<'_>,
) -> lsm_tree::Result<Option<TableEntry>> {
    let table = located.table;
    let (from, to) = (Bound::Included(tables::first_key(table)), Bound::Included(tables::last_key(table)));
    let mut newer = tables::scan(&mut located.newer.iter().copied(), from, to, Order::Ascending);
    let mut next_newer = newer.next().transpose()?;
    let mut keep = |item: InternalValue| -> lsm_tree::Result<Option<InternalValue>> {
        while next_newer.as_ref().is_some_and(|newer| newer.key.user_key < item.key.user_key) {
            next_newer = newer.next().transpose()?;
        }
        let is_hidden = next_newer.as_ref().is_some_and(|newer| newer.key.user_key == item.key.user_key);
        let is_cleared = item.is_tombstone()
            && cleared.is_some_and(|(first, last)| (first..=last).contains(&&item.key.user_key[..]));
        Ok((!is_hidden && !is_cleared && !located.is_spent_tombstone(&item)?).then_some(item))
    };
    // A table may hold several versions of a key, and a tombstone must not be dropped without those that it hides.
    let run = vec![table.clone()];
    let items = tables::scan(&mut std::iter::once(&run), Bound::Unbounded, Bound::Unbounded, Order::Ascending);
    write_table(output, table, items.filter_map(|item| item.and_then(&mut keep).transpose()))
}

/// Writes and syncs a table with the layout of `model`. Leaves no file if it fails or if there are no items.
fn write_table(
    output: &Output<'_>,
    model: &Table,
    items: impl Iterator<Item = lsm_tree::Result<InternalValue>>,
) -> lsm_tree::Result<Option<TableEntry>> {
    let path = manifest::table_path(output.dir, output.id);
    let write = || -> lsm_tree::Result<Option<TableEntry>> {
        let mut writer = Writer::new(path.clone(), output.id, 0)?;
        if model.regions.filter_tli.is_some() {
            writer = writer.use_partitioned_index().use_partitioned_filter();
        }
        writer = writer.use_data_block_size(BLOCK).use_data_block_compression(model.metadata.data_block_compression);
        let (mut part, mut space) = (output.pace.part(), SpaceGuard::new(output.dir));
        for item in items {
            let item = item?;
            let bytes = item.key.user_key.len() + item.value.len();
            space.add(bytes)?;
            part.add(bytes)?;
            writer.write(item)?;
        }
        // The items carry their full sequence numbers.
        Ok(writer.finish()?.map(|(id, checksum)| TableEntry { id, checksum: checksum.into_u128(), global_seqno: 0 }))
    };
    write().inspect_err(|_| {
        // If this fails too, the next opening of the tree removes the file.
        std::fs::remove_file(&path).ok();
    })
}

/// Repairs a tree whose manifest lists more runs than its format can count, as earlier versions wrote on a nearly full disk.
/// Every table is intact then. Merges runs until the count fits and writes a new manifest; does nothing to any other tree.
pub(super) fn repair_run_count(path: &Path, dir: &Path, pace: &Pace) -> Result<()> {
    let failed = |e: std::io::Error| StorageError::io(dir, &e);
    let Some(mut levels) = manifest::overflowed_levels(dir).map_err(failed)? else { return Ok(()) };
    let Some(level_zero) = levels.first_mut() else { return Ok(()) };
    tracing::warn!(
        path = %path.display(),
        runs = level_zero.len(),
        "the store has too many runs to be opened: compacting them"
    );
    let (cache, descriptors) =
        (Arc::new(Cache::with_capacity_bytes(1 << 20)), Arc::new(DescriptorTable::new(OPEN_TABLES)));
    let open = |entry: &TableEntry| {
        let (file, checksum) = (manifest::table_path(dir, entry.id), Checksum::from_raw(entry.checksum));
        guarded(path, "opening", || {
            Table::recover(
                file,
                checksum,
                entry.global_seqno,
                0,
                cache.clone(),
                Some(descriptors.clone()),
                false,
                false,
            )
        })
    };
    let mut runs: Vec<Run> = level_zero.iter().map(|run| run.iter().map(open).collect()).collect::<Result<_>>()?;
    let mut id = manifest::remove_unlisted_tables(dir, &levels).map_err(failed)?;
    while runs.len() >= MAX_RUNS {
        let sizes: Vec<u64> = runs.chunks(1).map(tables::bytes).collect();
        let Some(chosen) = choose_runs(&sizes, free_bytes(dir), true) else {
            let what = format!(
                "there is not enough disk space to compact its {} runs, which is required to open it",
                runs.len()
            );
            return Err(StorageError::of_kind(path, Kind::DiskFull, what));
        };
        id += 1;
        let merged = guarded(path, "compaction", || merge_runs(&runs[chosen.clone()], &Output { dir, id, pace }))?;
        let merged = merged.as_ref().map(open).transpose()?;
        runs.splice(chosen, merged.map(|table| vec![table]));
    }
    levels.splice(..1, [runs.iter().map(|run| run.iter().map(TableEntry::of).collect()).collect()]);
    manifest::replace_tables(dir, &levels).map_err(failed)
}

#[cfg(test)]
mod tests {
    use super::*;

    const MIB: u64 = 1 << 20;

    #[test]
    fn small_runs_are_merged_and_large_ones_only_if_required() {
        let mut sizes = vec![1_000; 10];
        sizes.extend([20 * MIB; 3]);
        assert_eq!(choose_runs(&sizes, 100 * MIB, false), Some(0..10));
        sizes.insert(0, 20 * MIB);
        assert_eq!(choose_runs(&sizes, 100 * MIB, false), Some(1..11));
        assert_eq!(choose_runs(&[1_000; 100], MIB, false), Some(0..MAX_MERGED_RUNS));

        let large = [20 * MIB; 5];
        assert_eq!(choose_runs(&large, 130 * MIB, false), None);
        assert_eq!(choose_runs(&large, 130 * MIB, true), Some(0..3));
        assert_eq!(choose_runs(&large, 70 * MIB, true), None);
    }
}
