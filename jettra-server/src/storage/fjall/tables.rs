//! The tables of one version of the tree, and reads over them.
//!
//! The library holds its version lock while it syncs a manifest, five fsyncs in a row, and its own reads wait for that lock.
//! Reads therefore use a copy of the table list. The tree has no memtable contents, so the tables are all there is.

use std::ops::Bound;

use lsm_tree::table::filter::standard_bloom::Builder as Bloom;
use lsm_tree::{AbstractTree as _, AnyTree, InternalValue, SeqNo, Slice, Table};

use super::extents::{Extent, Extents};
use super::manifest::{Levels, TableEntry};
use super::newest::Newest;
use crate::storage::Order;

/// Tables with disjoint key ranges, in key order.
pub(super) type Run = Vec<Table>;

/// The runs of each level. If two runs contain the same key, the earlier run has the newer version.
pub(super) struct Tables {
    /// The number of the manifest that lists these tables. That manifest is on disk.
    pub version: u64,
    pub levels: Vec<Vec<Run>>,
    extents: Extents,
}

impl Tables {
    /// The current tables of `tree`. Waits while a manifest is being written.
    pub fn of(tree: &AnyTree) -> Tables {
        let version = tree.current_version();
        let levels = version.iter_levels().map(|level| level.iter().map(|run| run.to_vec()).collect()).collect();
        Tables { version: version.id(), levels, extents: Extents::default() }
    }

    /// All runs, newest first.
    pub fn runs(&self) -> impl Iterator<Item = &Run> {
        self.levels.iter().flatten()
    }

    /// The runs that may have keys between the bounds, newest first.
    pub fn runs_for<'a>(&'a self, from: Bound<&[u8]>, to: Bound<&[u8]>) -> impl Iterator<Item = &'a Run> + use<'a> {
        // After an error no run is skipped, and a read reports the error if it needs that block.
        let measure = |from: &[u8], to: &[u8]| {
            self.runs().map(|run| extent(run, from, to)).collect::<lsm_tree::Result<_>>().unwrap_or_default()
        };
        let skipped = self.extents.irrelevant(from, to, measure).unwrap_or_default();
        self.runs().enumerate().filter(move |(n, _)| !skipped.contains(*n)).map(|(_, run)| run)
    }

    /// The runs of level 0: those that checkpoints wrote and no compaction has moved down yet.
    pub fn level_zero(&self) -> &[Run] {
        self.levels.first().map_or(&[], Vec::as_slice)
    }

    /// The tables as a manifest lists them.
    pub fn entries(&self) -> Levels {
        let entries = |run: &Run| run.iter().map(TableEntry::of).collect();
        self.levels.iter().map(|level| level.iter().map(entries).collect()).collect()
    }
}

/// Bytes that the tables of `runs` take on disk, without their indexes and filters.
pub(super) fn bytes(runs: &[Run]) -> u64 {
    runs.iter().flatten().map(|table| table.metadata.file_size).sum()
}

pub(super) fn first_key(table: &Table) -> &[u8] {
    table.metadata.key_range.min()
}

pub(super) fn last_key(table: &Table) -> &[u8] {
    table.metadata.key_range.max()
}

/// The newest version of `key` in `runs`, which may be a tombstone.
pub(super) fn find<'a>(runs: impl IntoIterator<Item = &'a Run>, key: &[u8]) -> lsm_tree::Result<Option<InternalValue>> {
    let hash = Bloom::get_hash(key);
    for run in runs {
        let table = run.get(run.partition_point(|table| last_key(table) < key));
        if let Some(table) = table.filter(|table| first_key(table) <= key)
            && let Some(item) = table.get(key, SeqNo::MAX, hash)?
        {
            return Ok(Some(item));
        }
    }
    Ok(None)
}

/// The newest version of each key of `runs` between the bounds, tombstones included.
pub(super) fn scan<'a>(
    runs: &mut dyn Iterator<Item = &'a Run>,
    from: Bound<&[u8]>,
    to: Bound<&[u8]>,
    order: Order,
) -> impl Iterator<Item = lsm_tree::Result<InternalValue>> + use<'a> {
    let range = (from.map(Slice::from), to.map(Slice::from));
    let mut readers = Vec::new();
    for run in runs {
        let tables = overlapping(run, from, to);
        if !tables.is_empty() {
            let range = range.clone();
            readers.push(tables.iter().flat_map(move |table| table.range(range.clone())));
        }
    }
    Newest::new(readers, order)
}

/// The first and the last key of `run` from one key on and before another, tombstones included.
fn extent(run: &Run, from: &[u8], to: &[u8]) -> lsm_tree::Result<Extent> {
    let keys = |order| {
        scan(&mut std::iter::once(run), Bound::Included(from), Bound::Excluded(to), order)
            .map(|item| item.map(|item| item.key.user_key.to_vec()))
    };
    Ok(keys(Order::Ascending).next().transpose()?.zip(keys(Order::Descending).next().transpose()?))
}

/// The tables of `run` that may have keys between the bounds.
pub(super) fn overlapping<'a>(run: &'a [Table], from: Bound<&[u8]>, to: Bound<&[u8]>) -> &'a [Table] {
    let start = match from {
        Bound::Included(key) => run.partition_point(|table| last_key(table) < key),
        Bound::Excluded(key) => run.partition_point(|table| last_key(table) <= key),
        Bound::Unbounded => 0,
    };
    let end = match to {
        Bound::Included(key) => run.partition_point(|table| first_key(table) <= key),
        Bound::Excluded(key) => run.partition_point(|table| first_key(table) < key),
        Bound::Unbounded => run.len(),
    };
    run.get(start..end).unwrap_or_default()
}
