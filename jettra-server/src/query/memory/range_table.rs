//! Rows in memory that can be looked up by ranges of keys.
//!
//! An index is a sorted array, read as a balanced tree whose root is its middle. Each node knows the greatest second key
//! below it, which makes it an interval tree (Cormen et al., *Introduction to Algorithms*, 14.3).

use std::ops::Range;

use bytes::Bytes;

use super::budget::Reservation;
use crate::error::Result;

/// The memory of a row and of an entry, beyond their bytes.
const ROW_BYTES: usize = 96;
const ENTRY_BYTES: usize = 128;

/// The keys of a row in one index. A row may have several entries there.
pub struct RangeEntry {
    pub key: Box<[u8]>,
    pub second: Box<[u8]>,
}

/// The entries that a search wants. All limits are inclusive.
#[derive(Default)]
pub struct KeyRange {
    pub index: usize,
    pub min: Vec<u8>,
    pub max: Option<Vec<u8>>,
    pub min_second: Vec<u8>,
}

pub struct RangeTable {
    rows: Vec<Bytes>,
    indexes: Vec<Index>,
    /// The rows that every search finds.
    unkeyed: Vec<usize>,
    memory: Reservation,
}

#[derive(Default)]
struct Index {
    /// Each with the number of its row.
    entries: Vec<(RangeEntry, usize)>,
    /// For each node, the position of the entry with the greatest second key in its subtree.
    greatest: Vec<usize>,
}

impl std::fmt::Debug for RangeTable {
    fn fmt(&self, formatter: &mut std::fmt::Formatter<'_>) -> std::fmt::Result {
        formatter.debug_struct("RangeTable").finish_non_exhaustive()
    }
}

impl RangeTable {
    pub fn new(indexes: usize, memory: Reservation) -> RangeTable {
        let indexes = std::iter::repeat_with(Index::default).take(indexes).collect();
        RangeTable { rows: Vec::new(), indexes, unkeyed: Vec::new(), memory }
    }

    /// Adds a row with its entries in each index. Without any, every search finds it. Returns whether it fits.
    pub fn try_push(&mut self, row: &[u8], entries: Option<Vec<Vec<RangeEntry>>>) -> Result<bool> {
        let sizes = entries.iter().flatten().flatten().map(|entry| ENTRY_BYTES + entry.key.len() + entry.second.len());
        if !self.memory.try_grow(ROW_BYTES + row.len() + sizes.sum::<usize>())? {
            return Ok(false);
        }

        let number = self.rows.len();
        self.rows.push(Bytes::copy_from_slice(row));
        self.unkeyed.extend(entries.is_none().then_some(number));
        for (index, entries) in self.indexes.iter_mut().zip(entries.into_iter().flatten()) {
            index.entries.extend(entries.into_iter().map(|entry| (entry, number)));
        }
        Ok(true)
    }

    /// Prepares the searches, after the last row.
    pub fn finish(&mut self) {
        for index in &mut self.indexes {
            index.entries.sort_unstable_by(|(one, _), (other, _)| one.key.cmp(&other.key));
            index.greatest = vec![0; index.entries.len()];
            index.build(0..index.entries.len());
        }
    }

    pub fn row_count(&self) -> usize {
        self.rows.len()
    }

    pub fn row(&self, number: usize) -> Bytes {
        self.rows[number].clone()
    }

    /// The numbers of the rows that have an entry in one of the ranges, in ascending order.
    pub fn find(&self, ranges: &[KeyRange]) -> Vec<usize> {
        let mut found = self.unkeyed.clone();
        for range in ranges {
            let index = &self.indexes[range.index];
            debug_assert_eq!(index.greatest.len(), index.entries.len());

            let start = index.entries.partition_point(|(entry, _)| *entry.key < *range.min);
            let end =
                index.entries.partition_point(|(entry, _)| range.max.as_deref().is_none_or(|max| *entry.key <= *max));
            index.collect(0..index.entries.len(), &(start..end), &range.min_second, &mut found);
        }

        found.sort_unstable();
        found.dedup();
        found
    }
}

impl Index {
    fn second(&self, position: usize) -> &[u8] {
        &self.entries[position].0.second
    }

    /// Returns the position of the greatest second key in a subtree.
    fn build(&mut self, subtree: Range<usize>) -> Option<usize> {
        let root = root_of(&subtree)?;
        let children = [self.build(subtree.start..root), self.build(root + 1..subtree.end)];

        let greatest = children.into_iter().flatten().chain([root]).max_by_key(|position| self.second(*position))?;
        self.greatest[root] = greatest;
        Some(greatest)
    }

    fn collect(&self, subtree: Range<usize>, wanted: &Range<usize>, min_second: &[u8], found: &mut Vec<usize>) {
        let Some(root) = root_of(&subtree) else { return };
        if subtree.end <= wanted.start || subtree.start >= wanted.end || self.second(self.greatest[root]) < min_second {
            return;
        }

        self.collect(subtree.start..root, wanted, min_second, found);
        if wanted.contains(&root) && self.second(root) >= min_second {
            found.push(self.entries[root].1);
        }
        self.collect(root + 1..subtree.end, wanted, min_second, found);
    }
}

fn root_of(subtree: &Range<usize>) -> Option<usize> {
    (!subtree.is_empty()).then(|| subtree.start.midpoint(subtree.end - 1))
}
