//! Compactions that need little free disk space.
//!
//! They leave all other tables in place:
//!
//! - [`merge_small_runs`] merges adjacent runs of level 0, which limits their number.
//! - [`without_garbage`] copies one table without the entries that no read can return, which frees the space of deleted data.

use std::collections::BTreeMap;
use std::ops::{Bound, Range};

use lsm_tree::InternalValue;

use super::failure::guarded;
use super::manifest::MAX_RUNS;
use super::pace::free_bytes;
use super::run::{Item, Run};
use super::table::Table;
use super::tables;
use super::tree::Tree;
use super::writer::RunWriter;
use crate::storage::{Result, StorageError};
use crate::sys::fatal::Kind;

/// The maximum number of runs that one step merges.
const MAX_MERGED_RUNS: usize = 32;
/// The maximum number of bytes that one step merges.
const MAX_MERGED_BYTES: u64 = 128 << 20;
/// Bytes that are worth rewriting to have one run fewer.
const BYTES_PER_RUN: u64 = 256 << 10;

/// The tables that take the position of other tables, by the ids of those.
pub(super) type Replacements = BTreeMap<u64, Run>;

/// Puts all `replacements` in use at once.
pub(super) fn replace(tree: &Tree, mut replacements: Replacements) -> Result<()> {
    if replacements.is_empty() {
        return Ok(());
    }
    tree.edit(|levels, _| {
        for run in levels.iter_mut().flatten() {
            for table in std::mem::take(run) {
                match replacements.remove(&table.id()) {
                    Some(tables) => run.extend(tables),
                    None => run.push(table),
                }
            }
        }
        debug_assert!(replacements.is_empty(), "only one compaction runs at a time");
    })
}

/// Chooses adjacent runs to merge, given the size of each run: as many as possible that are small. If there are none and the
/// merge `is_required`, any runs that fit into half of the `free` bytes will do.
fn choose_runs(sizes: &[u64], free: u64, is_required: bool) -> Option<Range<usize>> {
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

/// Merges some adjacent runs of level 0 within that level. See [`choose_runs`]. Returns whether it merged any.
pub(super) fn merge_small_runs(tree: &Tree, is_required: bool) -> Result<bool> {
    let mut runs = tree.tables().level_zero().to_vec();
    let count = runs.len();
    if !merge_adjacent(tree, &mut runs, is_required)? {
        return Ok(false);
    }

    // Checkpoints may have added newer runs at the front.
    tree.edit(|[level, ..], _| drop(level.splice(level.len() - count.., runs)))?;
    Ok(true)
}

/// Tombstones stay, because older runs may have their keys.
fn merge_adjacent(tree: &Tree, runs: &mut Vec<Run>, is_required: bool) -> Result<bool> {
    let sizes: Vec<u64> = runs.iter().map(tables::bytes).collect();
    let Some(chosen) = choose_runs(&sizes, free_bytes(&tree.folder.dir), is_required) else { return Ok(false) };

    let merged = guarded(&tree.path, "compaction", || write_run(tree, scan_all(&runs[chosen.clone()])?))?;
    runs.splice(chosen, [merged]);
    Ok(true)
}

fn scan_all(runs: &[Run]) -> lsm_tree::Result<impl Iterator<Item = Item>> {
    tables::scan(runs, Bound::Unbounded, Bound::Unbounded)
}

/// Each table of `runs`, which are ordered newest first.
pub(super) fn locate<'a>(runs: &'a [&'a Run]) -> impl Iterator<Item = Located<'a>> {
    runs.iter().enumerate().flat_map(move |(at, run)| {
        run.iter().map(move |table| Located { table, newer: &runs[..at], older: &runs[at + 1..] })
    })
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

    /// Whether the table's entry for `key` is hidden, or a tombstone that hides nothing.
    pub fn is_garbage(&self, key: &[u8]) -> lsm_tree::Result<bool> {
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
        if self.table.last_key() < first || last < self.table.first_key() {
            return Ok(false);
        }

        let run = vec![self.table.clone()];
        let mut cursor = tables::scan([&run], Bound::Included(first), Bound::Included(last))?;
        let mut key = Vec::new();
        while let Some(version) = cursor.next_into(&mut key)? {
            if version.hides_older
                || version.value.is_none()
                || tables::find(self.newer.iter().copied(), &key)?.is_some()
            {
                return Ok(true);
            }
            key.clear();
        }
        Ok(false)
    }
}

/// Copies a table without the keys that newer runs have and without tombstones that hide nothing.
/// All tombstones in the `cleared` range go too: the caller rewrites the older tables of that range in the same step.
pub(super) fn without_garbage(
    tree: &Tree,
    located: &Located<'_>,
    cleared: Option<(&[u8], &[u8])>,
) -> lsm_tree::Result<Run> {
    let table = located.table;
    let from = Bound::Included(table.first_key());
    let to = Bound::Included(table.last_key());
    let mut newer = tables::scan(located.newer.iter().copied(), from, to)?;
    let mut next_newer = newer.next_key()?;
    let mut keep = |item: InternalValue| -> lsm_tree::Result<Option<InternalValue>> {
        while next_newer.as_ref().is_some_and(|newer| newer[..] < item.key.user_key[..]) {
            next_newer = newer.next_key()?;
        }
        let is_hidden = next_newer.as_ref().is_some_and(|newer| newer[..] == item.key.user_key[..]);
        let is_cleared = item.is_tombstone()
            && cleared.is_some_and(|(first, last)| (first..=last).contains(&&item.key.user_key[..]));
        Ok((!is_hidden && !is_cleared && !located.is_spent_tombstone(&item)?).then_some(item))
    };

    // A table may hold several versions of a key, and a tombstone must not be dropped without those that it hides.
    let runs = [vec![table.clone()]];
    write_run(tree, scan_all(&runs)?.filter_map(|item| item.and_then(&mut keep).transpose()))
}

fn write_run(tree: &Tree, mut items: impl Iterator<Item = Item>) -> lsm_tree::Result<Run> {
    let mut writer = RunWriter::for_compaction(tree);
    items.try_for_each(|item| writer.add(item?))?;
    writer.finish()
}

/// Repairs a tree whose manifest lists more runs than its format can count, as earlier versions wrote on a nearly full disk.
/// Every table is intact then. Merges runs until the count fits and writes a new manifest; does nothing to any other tree.
pub(super) fn repair_run_count(tree: &Tree) -> Result<()> {
    let mut runs = tree.tables().level_zero().to_vec();
    if runs.len() <= usize::from(u8::MAX) {
        return Ok(());
    }
    tracing::warn!(
        path = %tree.path.display(),
        runs = runs.len(),
        "the store has too many runs to be opened: compacting them"
    );

    while runs.len() >= MAX_RUNS {
        if !merge_adjacent(tree, &mut runs, true)? {
            let what = format!(
                "there is not enough disk space to compact its {} runs, which is required to open it",
                runs.len()
            );
            return Err(StorageError::of_kind(&tree.path, Kind::DiskFull, what));
        }
    }

    tree.edit(|levels, _| levels[0] = runs)?;
    tree.delete_replaced();
    Ok(())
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
