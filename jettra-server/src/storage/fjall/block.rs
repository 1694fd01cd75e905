//! Decodes the blocks of a table in place. The library's iterators allocate for each key and each seek.
//!
//! A block has entries, an end marker, the offsets of its restart points, and a trailer. An entry at a restart point has
//! a whole key, of which the other entries of its group share a prefix. In an index block, each entry is a restart point.
//! Integers in entries are LEB128.
//!
//! The library has verified a block's checksum. A malformed block causes a panic, which reads turn into an error.

use std::ops::Range;

use bytes::{Buf as _, Bytes};
use lsm_tree::table::block::BlockType;
use lsm_tree::table::{BlockHandle, BlockOffset};

const TRAILER_BYTES: usize = 31;
const END_MARKER: u8 = 255;
/// The types of entries that have no value.
const TOMBSTONE: u8 = 1;
const WEAK_TOMBSTONE: u8 = 2;
pub(super) const CACHE_LINE_BYTES: usize = 64;
/// About the usual size of a block. In a larger block, the rest belongs to the last value.
const MAX_PREFETCHED_LINES: usize = 144;

/// A data block or an index block.
#[derive(Clone)]
pub(super) struct Block {
    pub data: Bytes,
    pub is_index: bool,
    /// The number of restart points, which is at least one.
    pub restarts: usize,
    group_size: usize,
    /// Where the offsets of the restart points are, and whether each has four bytes instead of two.
    offsets: usize,
    has_wide_offsets: bool,
}

/// An entry of a data block, as positions in it.
pub(super) struct Entry {
    /// The two parts of the key.
    pub prefix: Range<usize>,
    pub suffix: Range<usize>,
    /// `None` for a tombstone.
    pub value: Option<Range<usize>>,
    pub seqno: u64,
}

struct Decoder<'a> {
    data: &'a [u8],
    at: usize,
}

impl Decoder<'_> {
    #[inline(always)]
    fn byte(&mut self) -> u8 {
        self.at += 1;
        self.data[self.at - 1]
    }

    #[inline(always)]
    fn integer(&mut self) -> u64 {
        let mut value = 0;
        let mut shift = 0;
        loop {
            let byte = self.byte();
            value |= ((byte & 0x7F) as u64) << shift;
            if byte < 0x80 {
                return value;
            }
            shift += 7;
        }
    }

    /// Passes a length and that many bytes.
    #[inline(always)]
    fn field(&mut self) -> Range<usize> {
        let length = self.integer() as usize;
        self.at += length;
        self.at - length..self.at
    }
}

#[inline(always)]
fn u32_at(data: &[u8], at: usize) -> usize {
    u32::from_le_bytes([data[at], data[at + 1], data[at + 2], data[at + 3]]) as usize
}

impl From<lsm_tree::table::Block> for Block {
    fn from(block: lsm_tree::table::Block) -> Block {
        let data = Bytes::from(block.data);
        let trailer = &data[data.len() - TRAILER_BYTES..];
        Block {
            is_index: block.header.block_type == BlockType::Index,
            group_size: trailer[0].into(),
            has_wide_offsets: trailer[1] == 4,
            restarts: u32_at(trailer, 2),
            offsets: u32_at(trailer, 6),
            data,
        }
    }
}

impl Block {
    #[inline(always)]
    fn restart(&self, n: usize) -> Decoder<'_> {
        debug_assert!(n < self.restarts);
        let data = &self.data[..];
        let at = if self.has_wide_offsets {
            u32_at(data, self.offsets + 4 * n)
        } else {
            // The trailer follows, so four bytes can be read.
            u32_at(data, self.offsets + 2 * n) & 0xFFFF
        };
        Decoder { data, at }
    }

    /// The key at a restart point. In an index, it is the last key of a child.
    #[inline(always)]
    pub fn key(&self, n: usize) -> &[u8] {
        let mut decoder = self.restart(n);
        decoder.byte();
        if self.is_index {
            decoder.integer();
            decoder.integer();
        }
        decoder.integer();
        &decoder.data[decoder.field()]
    }

    /// The location of a child of an index block.
    pub fn child(&self, n: usize) -> BlockHandle {
        debug_assert!(self.is_index && self.group_size == 1);
        let mut decoder = self.restart(n);
        decoder.byte();
        BlockHandle::new(BlockOffset(decoder.integer()), decoder.integer() as u32)
    }

    /// The first child of an index block whose last key is not less than `key`, or else the last child.
    pub fn child_for(&self, key: &[u8]) -> BlockHandle {
        self.child(self.search(|last| last < key))
    }

    /// The child or group in which the keys that satisfy `precedes` end: all keys before it do, and none after it.
    pub fn search(&self, precedes: impl Fn(&[u8]) -> bool) -> usize {
        let mut low = 0;
        let mut high = self.restarts - 1;
        while low < high {
            let middle = (low + high) / 2;
            if precedes(self.key(middle + usize::from(!self.is_index))) {
                low = middle + 1;
            } else {
                high = middle;
            }
        }
        low
    }

    /// The entries of a data block from a restart point up to the next one.
    #[inline(always)]
    pub fn group(&self, n: usize) -> impl Iterator<Item = Entry> {
        debug_assert!(!self.is_index);
        let mut decoder = self.restart(n);
        let mut base = 0;
        (0..self.group_size).map_while(move |position| {
            let kind = decoder.byte();
            if kind == END_MARKER {
                return None;
            }

            let seqno = decoder.integer();
            let shared = if position == 0 { 0 } else { decoder.integer() as usize };
            let suffix = decoder.field();
            if position == 0 {
                base = suffix.start;
            }
            let value = if matches!(kind, TOMBSTONE | WEAK_TOMBSTONE) { None } else { Some(decoder.field()) };
            Some(Entry { prefix: base..base + shared, suffix, value, seqno })
        })
    }

    /// A copy of a data block in which the last value is empty, and the position of that value in this block. `None` unless
    /// that value is most of the block. All other entries keep their positions.
    pub fn without_last_value(&self) -> Option<(Block, Range<usize>)> {
        let value = self.group(self.restarts - 1).last()?.value.filter(|value| value.len() > self.data.len() / 2)?;
        let mut data = [&self.data[..value.start], &self.data[value.end..]].concat();

        // The length becomes a zero of the same width.
        let width = (value.len().ilog2() / 7 + 1) as usize;
        data[value.start - width..value.start].fill(0x80);
        data[value.start - 1] = 0;

        let block = Block { data: data.into(), offsets: self.offsets - value.len(), ..*self };
        Some((block, value))
    }

    /// The value of an entry of this block, unless it is a tombstone.
    pub fn into_value(mut self, entry: Entry) -> Option<Bytes> {
        let value = entry.value?;
        self.data.truncate(value.end);
        self.data.advance(value.start);
        Some(self.data)
    }

    /// Whether `key` is that of an entry of this block.
    #[inline(always)]
    pub fn has_key(&self, entry: &Entry, key: &[u8]) -> bool {
        let data = &self.data[..];
        // Most keys differ in their last byte, which saves a call of `memcmp`.
        entry.prefix.len() + entry.suffix.len() == key.len()
            && (entry.suffix.is_empty() || key.last() == Some(&data[entry.suffix.end - 1]))
            && key.ends_with(&data[entry.suffix.clone()])
            && key.starts_with(&data[entry.prefix.clone()])
    }

    /// The first entry of `key` in a data block, which is its newest version.
    pub fn find(&self, key: &[u8]) -> Option<Entry> {
        let is_wanted = |entry: &Entry| self.has_key(entry, key);
        let n = self.search(|other| other < key);
        match self.group(n).find(is_wanted) {
            None if n + 1 < self.restarts => self.group(n + 1).next().filter(is_wanted),
            found => found,
        }
    }

    /// Loads the block into the CPU's cache. These loads overlap, whereas decoding waits for one entry after another.
    pub fn prefetch(&self) {
        let lines = self.data.as_chunks::<CACHE_LINE_BYTES>().0.iter().take(MAX_PREFETCHED_LINES);
        std::hint::black_box(lines.fold(0, |all, line| all | line[0]));
    }
}
