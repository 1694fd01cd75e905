//! Scans for queries and compactions: a cursor over each run, and their merge.

use std::ops::{Bound, Range};

use bytes::Bytes;
use lsm_tree::table::BlockHandle;
use lsm_tree::{InternalValue, Result, ValueType};

use super::block::{Block, Entry};
use super::run::{Item, Run, overlapping};
use super::table::{Caching, Table};
use crate::storage::Order;

/// The usual number of entries from one restart point to the next, and room for a usual key.
const GROUP_ENTRIES: usize = 16;
pub(super) const KEY_BYTES: usize = 64;

/// Whether `key` has not passed `end`, in the given direction.
#[inline(always)]
fn is_within(key: &[u8], end: Bound<&[u8]>, is_ascending: bool) -> bool {
    match end {
        Bound::Included(end) => !precedes(end, key, is_ascending),
        Bound::Excluded(end) => precedes(key, end, is_ascending),
        Bound::Unbounded => true,
    }
}

#[inline(always)]
fn precedes(key: &[u8], other: &[u8], is_ascending: bool) -> bool {
    if is_ascending { key < other } else { key > other }
}

#[inline(always)]
fn push_key(keys: &mut Vec<u8>, data: &[u8], entry: &Entry) {
    keys.extend_from_slice(&data[entry.prefix.clone()]);
    keys.extend_from_slice(&data[entry.suffix.clone()]);
}

/// A position in a run.
struct Cursor<'a> {
    /// The current table and those that remain.
    tables: &'a [Table],
    /// The number of runs that were added to the merge before this one.
    rank: usize,
    end: Bound<&'a [u8]>,
    is_ascending: bool,
    caching: Caching,
    /// The blocks from the root of the table down to a data block, each with the current child or group.
    path: Vec<(Block, usize)>,
    /// The remaining entries of the group. The current one is last.
    entries: Vec<Entry>,
    /// Whether all of `entries` are known to precede the end of the range.
    is_group_within: bool,
    key: Vec<u8>,
    /// The last value of the data block, if `path` has only the outline of that block.
    large: Option<LargeValue>,
}

struct LargeValue {
    position: Range<usize>,
    /// Absent unless the cursor has just read the block.
    bytes: Option<Bytes>,
}

impl<'a> Cursor<'a> {
    /// A cursor on the first entry from `start` to `end`, if there is one.
    fn seek(
        tables: &'a [Table],
        rank: usize,
        start: Bound<&[u8]>,
        end: Bound<&'a [u8]>,
        is_ascending: bool,
        caching: Caching,
    ) -> Result<Option<Self>> {
        let entries = Vec::with_capacity(GROUP_ENTRIES);
        let key = Vec::with_capacity(KEY_BYTES);
        let mut cursor = Cursor {
            tables,
            rank,
            end,
            is_ascending,
            caching,
            path: Vec::new(),
            entries,
            is_group_within: false,
            key,
            large: None,
        };

        let is_wanted = |key: &[u8]| is_within(key, start, !is_ascending);
        cursor.descend(|block| block.search(|key| is_wanted(key) != is_ascending))?;
        let data = &cursor.path[cursor.path.len() - 1].0.data;
        let wanted = cursor.entries.partition_point(|entry| {
            cursor.key.clear();
            push_key(&mut cursor.key, data, entry);
            is_wanted(&cursor.key)
        });
        cursor.entries.truncate(wanted.max(1));

        cursor.load_key();
        while !is_wanted(&cursor.key) {
            if !cursor.advance()? {
                return Ok(None);
            }
        }
        Ok(is_within(&cursor.key, end, is_ascending).then_some(cursor))
    }

    fn table(&self) -> &'a Table {
        &self.tables[if self.is_ascending { 0 } else { self.tables.len() - 1 }]
    }

    /// Completes the path with the positions that `choose` returns, and decodes the group at its end.
    fn descend(&mut self, choose: impl Fn(&Block) -> usize) -> Result<()> {
        debug_assert!(self.entries.is_empty());
        loop {
            let block = match self.path.last() {
                None => self.table().root(self.caching)?.into_owned(),
                Some((index, n)) if self.path.len() == self.table().index_levels() => {
                    self.data_block(index.child(*n))?
                }
                Some((index, n)) if index.is_index => {
                    self.table().block(index.child(*n), self.path.len(), self.caching)?
                }
                Some((data, n)) => {
                    self.entries.extend(data.group(*n));
                    if self.is_ascending {
                        self.entries.reverse();
                    }
                    return Ok(());
                }
            };
            let position = choose(&block);
            self.path.push((block, position));
        }
    }

    /// Reads a data block, or its outline if it has one.
    #[inline]
    fn data_block(&mut self, handle: BlockHandle) -> Result<Block> {
        let table = self.table();
        if let Some(outline) = table.outlines().get(handle) {
            self.large = Some(LargeValue { position: outline.value, bytes: None });
            return Ok(outline.block);
        }

        let block = table.block(handle, table.index_levels(), self.caching)?;
        let Some(outline) = table.outlines().add(handle, &block) else { return Ok(block) };
        self.large = Some(LargeValue { bytes: Some(block.data.slice(outline.value.clone())), position: outline.value });
        Ok(outline.block)
    }

    /// Moves to the next entry. Returns false at the end of the range.
    #[inline]
    fn advance(&mut self) -> Result<bool> {
        self.entries.pop();
        if self.entries.is_empty() && !self.next_group()? {
            return Ok(false);
        }
        self.load_key();
        Ok(self.is_group_within || is_within(&self.key, self.end, self.is_ascending))
    }

    fn next_group(&mut self) -> Result<bool> {
        let is_ascending = self.is_ascending;
        while let Some((block, n)) = self.path.last_mut() {
            *n = if is_ascending { *n + 1 } else { n.wrapping_sub(1) };
            if *n < block.restarts {
                break;
            }
            self.path.pop();
            self.large = None;
        }
        if self.path.is_empty() {
            self.tables = if is_ascending { &self.tables[1..] } else { &self.tables[..self.tables.len() - 1] };
            if self.tables.is_empty() {
                return Ok(false);
            }
        }

        self.descend(|block| {
            block.prefetch();
            if is_ascending { 0 } else { block.restarts - 1 }
        })?;

        self.key.clear();
        push_key(&mut self.key, &self.path[self.path.len() - 1].0.data, &self.entries[0]);
        self.is_group_within = is_within(&self.key, self.end, is_ascending);
        Ok(true)
    }

    #[inline]
    fn load_key(&mut self) {
        let data = &self.path[self.path.len() - 1].0.data;
        let entry = &self.entries[self.entries.len() - 1];
        self.key.clear();
        push_key(&mut self.key, data, entry);
    }

    #[inline]
    fn seqno(&self) -> u64 {
        self.entries[self.entries.len() - 1].seqno + self.table().global_seqno()
    }

    #[inline]
    fn version(&self) -> Result<Version> {
        let data = &self.path[self.path.len() - 1].0.data;
        let value = match (&self.entries[self.entries.len() - 1].value, &self.large) {
            (Some(value), Some(large)) if value.start == large.position.start => Some(self.read_large(large)?),
            (value, _) => value.clone().map(|value| data.slice(value)),
        };
        Ok(Version { seqno: self.seqno(), hides_older: false, value })
    }

    #[cold]
    fn read_large(&self, large: &LargeValue) -> Result<Bytes> {
        if let Some(bytes) = &large.bytes {
            return Ok(bytes.clone());
        }
        let depth = self.path.len() - 1;
        let (index, n) = &self.path[depth - 1];
        Ok(self.table().block(index.child(*n), depth, self.caching)?.data.slice(large.position.clone()))
    }

    /// Drops a large value while other runs are ahead, because a merge can have dozens of them.
    #[inline]
    fn shrink(&mut self) {
        if let Some(large) = &mut self.large {
            large.bytes = None;
        }
    }
}

/// One version of a key.
pub(super) struct Version {
    seqno: u64,
    /// Whether the merged runs have another version.
    pub hides_older: bool,
    /// `None` for a tombstone.
    pub value: Option<Bytes>,
}

/// The newest version of each key in a range, tombstones included. It ends after the first error.
pub(super) struct MergedCursor<'a> {
    /// Sorted by their keys. The next key is last.
    cursors: Vec<Cursor<'a>>,
    caching: Caching,
    is_ascending: bool,
    is_misordered: bool,
}

impl<'a> MergedCursor<'a> {
    pub fn seek<'r: 'a>(
        runs: impl Iterator<Item = &'r Run>,
        from: Bound<&'a [u8]>,
        to: Bound<&'a [u8]>,
        order: Order,
        caching: Caching,
    ) -> Result<Self> {
        let is_ascending = order == Order::Ascending;
        let mut merged = MergedCursor { cursors: Vec::new(), caching, is_ascending, is_misordered: false };
        for run in runs {
            merged.add(run, from, to)?;
        }
        Ok(merged)
    }

    /// Adds a run with its own range, before the first key is taken.
    pub fn add(&mut self, run: &'a [Table], from: Bound<&'a [u8]>, to: Bound<&'a [u8]>) -> Result<()> {
        let tables = overlapping(run, from, to);
        if !tables.is_empty() {
            let [start, end] = if self.is_ascending { [from, to] } else { [to, from] };
            let rank = self.cursors.len();
            self.cursors.extend(Cursor::seek(tables, rank, start, end, self.is_ascending, self.caching)?);
            self.sort_last();
            self.cursors.iter_mut().nth_back(1).into_iter().for_each(Cursor::shrink);
        }
        Ok(())
    }

    /// Whether no key remains.
    pub fn is_exhausted(&self) -> bool {
        self.cursors.is_empty()
    }

    /// Whether a key so far had a higher sequence number in a later run. If the runs were added newest first, a get
    /// and a scan can then return different versions.
    pub fn is_misordered(&self) -> bool {
        self.is_misordered
    }

    /// Returns the next key, and reads no value.
    pub fn next_key(&mut self) -> Result<Option<Vec<u8>>> {
        let Some(key) = self.cursors.last().map(|cursor| cursor.key.clone()) else { return Ok(None) };
        while self.cursors.last().is_some_and(|cursor| cursor.key == key) {
            self.advance()?;
        }
        Ok(Some(key))
    }

    /// Appends the next key to `keys`, and returns its newest version.
    #[inline]
    pub fn next_into(&mut self, keys: &mut Vec<u8>) -> Result<Option<Version>> {
        let Some(first) = self.cursors.last() else { return Ok(None) };
        let start = keys.len();
        keys.extend_from_slice(&first.key);

        let mut newest_rank = first.rank;
        let mut newest = first.version().inspect_err(|_| self.cursors.clear())?;
        self.advance()?;

        // Most keys differ in their last byte, which saves a call of `memcmp`.
        let key = &keys[start..];
        while let Some(other) =
            self.cursors.last().filter(|cursor| cursor.key.last() == key.last() && cursor.key == key)
        {
            let by_seqno = other.seqno().cmp(&newest.seqno);
            self.is_misordered |= by_seqno.is_ne() && by_seqno == other.rank.cmp(&newest_rank);
            if by_seqno.is_gt() {
                newest_rank = other.rank;
                newest = other.version().inspect_err(|_| self.cursors.clear())?;
            }
            newest.hides_older = true;
            self.advance()?;
        }
        Ok(Some(newest))
    }

    #[inline]
    fn advance(&mut self) -> Result<()> {
        if self.cursors.last_mut().map_or(Ok(false), Cursor::advance).inspect_err(|_| self.cursors.clear())? {
            self.sort_last();
        } else {
            self.cursors.pop();
        }
        Ok(())
    }

    /// Moves the last cursor to its position. A run that continues costs one comparison.
    #[inline]
    fn sort_last(&mut self) {
        let mut n = self.cursors.len();
        while n > 1 && !precedes(&self.cursors[n - 1].key, &self.cursors[n - 2].key, self.is_ascending) {
            self.cursors[n - 1].shrink();
            self.cursors.swap(n - 1, n - 2);
            n -= 1;
        }
    }
}

impl Iterator for MergedCursor<'_> {
    type Item = Item;

    fn next(&mut self) -> Option<Item> {
        let mut key = Vec::with_capacity(self.cursors.last()?.key.len());
        Some(self.next_into(&mut key).transpose()?.map(|Version { seqno, value, .. }| {
            let kind = if value.is_some() { ValueType::Value } else { ValueType::Tombstone };
            InternalValue::from_components(key, value.unwrap_or_default(), seqno, kind)
        }))
    }
}
