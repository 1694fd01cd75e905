//! The tables of one version of the tree, and reads over them.

use std::ops::Bound;

use bytes::Bytes;
use lsm_tree::table::filter::standard_bloom::Builder as Bloom;
use lsm_tree::{InternalValue, SeqNo};

use super::cursor::MergedCursor;
use super::extents::{Extent, Extents};
use super::policy::{LEVELS, Shape, TableSizes};
use super::run::{Run, overlapping};
use super::table::{Caching, Table};
use crate::storage::{Backlog, Order};

/// The runs of each level. If two runs contain the same key, the earlier run has the newer version. No run is empty,
/// and only level 0 has more than one.
pub(super) type Levels = [Vec<Run>; LEVELS];

/// An immutable list of tables. Their files exist for as long as it does.
pub(super) struct Tables {
    /// The number of the manifest that lists these tables. That manifest is on disk.
    pub version: u64,
    pub levels: Levels,
    pub shape: Shape,
    /// Computed once, because every write asks for it.
    pub backlog: Backlog,
    /// The smallest cache that a table uses.
    pub min_cache_bytes: u64,
    extents: Extents,
}

impl Tables {
    pub fn new(version: u64, levels: Levels, sizes: TableSizes, previous: Option<Shape>) -> Tables {
        let level_bytes = levels.each_ref().map(|level| bytes(level.iter().flatten()));
        let shape = Shape::new(levels[0].len(), level_bytes, sizes).after(previous);
        let min_cache_bytes =
            levels.iter().flatten().flatten().map(|table| table.cache.capacity()).min().unwrap_or(u64::MAX);
        Tables { version, levels, shape, backlog: shape.backlog(), min_cache_bytes, extents: Extents::default() }
    }

    /// All runs, newest first.
    pub fn runs(&self) -> impl Iterator<Item = &Run> {
        self.levels.iter().flatten()
    }

    /// The size of all files.
    pub fn file_bytes(&self) -> u64 {
        self.runs().flatten().map(Table::file_bytes).sum()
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

    /// The runs that checkpoints wrote and no compaction has moved down yet.
    pub fn level_zero(&self) -> &[Run] {
        &self.levels[0]
    }

    /// The only run of a level below level 0.
    pub fn level(&self, level: usize) -> &[Table] {
        debug_assert!(level > 0);
        self.levels[level].first().map_or(&[], Vec::as_slice)
    }
}

/// Whether `levels` has the form that [`Levels`] and [`Run`] describe.
pub(super) fn is_well_formed(levels: &Levels) -> bool {
    let is_run = |run: &Run| !run.is_empty() && run.is_sorted_by(|a, b| a.last_key() < b.first_key());
    levels.iter().flatten().all(is_run) && levels[1..].iter().all(|level| level.len() <= 1)
}

/// Adds tables to a level below level 0, in which they overlap nothing.
pub(super) fn insert(level: &mut Vec<Run>, tables: impl IntoIterator<Item = Table>) {
    let mut run = level.pop().unwrap_or_default();
    for table in tables {
        run.insert(run.partition_point(|other| other.last_key() < table.first_key()), table);
    }
    level.push(run);
}

pub(super) fn bytes<'a>(tables: impl IntoIterator<Item = &'a Table>) -> u64 {
    tables.into_iter().map(Table::bytes).sum()
}

/// The table of `run` whose key range includes `key`.
pub(super) fn covering<'a>(run: &'a [Table], key: &[u8]) -> Option<&'a Table> {
    run.get(run.partition_point(|table| table.last_key() < key)).filter(|table| table.first_key() <= key)
}

/// The newest version of `key` in `runs`, which may be a tombstone. The library reads it, so this blocks its thread.
pub(super) fn find<'a>(runs: impl IntoIterator<Item = &'a Run>, key: &[u8]) -> lsm_tree::Result<Option<InternalValue>> {
    let hash = Bloom::get_hash(key);
    for table in runs.into_iter().filter_map(|run| covering(run, key)) {
        if let Some(item) = table.get(key, SeqNo::MAX, hash)? {
            return Ok(Some(item));
        }
    }
    Ok(None)
}

/// The value of `key` in `runs`. The oldest table probably has it, so its filter is read only before the disk would be.
pub(super) fn value<'a>(runs: impl IntoIterator<Item = &'a Run>, key: &[u8]) -> lsm_tree::Result<Option<Bytes>> {
    let mut hash = None;
    let mut tables = runs.into_iter().filter_map(|run| covering(run, key)).peekable();
    while let Some(table) = tables.next() {
        if tables.peek().is_none()
            && let Some(block) = table.cached_block_of(key)?
        {
            return Ok(block.find(key).and_then(|entry| block.into_value(entry)));
        }
        if let Some(block) = table.block_of(key, *hash.get_or_insert_with(|| Bloom::get_hash(key)))?
            && let Some(entry) = block.find(key)
        {
            return Ok(block.into_value(entry));
        }
    }
    Ok(None)
}

/// An ascending scan of `runs` that bypasses the cache.
pub(super) fn scan<'a, 'r: 'a>(
    runs: impl IntoIterator<Item = &'r Run>,
    from: Bound<&'a [u8]>,
    to: Bound<&'a [u8]>,
) -> lsm_tree::Result<MergedCursor<'a>> {
    MergedCursor::seek(runs.into_iter(), from, to, Order::Ascending, Caching::Uncached)
}

/// The first key of `runs` between the bounds in `order`, even if it is deleted.
pub(super) fn seek<'a>(
    runs: impl IntoIterator<Item = &'a Run>,
    from: Bound<&[u8]>,
    to: Bound<&[u8]>,
    order: Order,
) -> lsm_tree::Result<Option<Vec<u8>>> {
    MergedCursor::seek(runs.into_iter(), from, to, order, Caching::Cached)?.next_key()
}

/// The first and the last key of `run` from one key on and before another, tombstones included.
fn extent(run: &Run, from: &[u8], to: &[u8]) -> lsm_tree::Result<Extent> {
    let end = |order| seek([run], Bound::Included(from), Bound::Excluded(to), order);
    Ok(end(Order::Ascending)?.zip(end(Order::Descending)?))
}

/// The tables of `run` whose key ranges overlap that of `table`.
pub(super) fn overlapped_by<'a>(run: &'a [Table], table: &Table) -> &'a [Table] {
    overlapping(run, Bound::Included(table.first_key()), Bound::Included(table.last_key()))
}
