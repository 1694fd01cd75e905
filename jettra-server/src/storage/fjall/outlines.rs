//! Remembers the keys of data blocks that end with a large value.
//!
//! A seek reads one block of every run, also if that block turns out to have no key in its range. A block of many megabytes
//! does not stay in the cache, so each scan of its neighbours would read and decompress it again.

use std::ops::Range;
use std::sync::atomic::{AtomicUsize, Ordering::Relaxed};

use lsm_tree::table::BlockHandle;
use parking_lot::Mutex;

use super::block::Block;

/// Smaller blocks are kept whole.
const MIN_BLOCK_BYTES: usize = 256 << 10;
/// The most for one table. An outline has at most about one ordinary block, and often a single key.
const MAX_BYTES: usize = 64 << 10;

/// A data block in which the last value is empty.
#[derive(Clone)]
pub(super) struct Outline {
    pub block: Block,
    /// The position of that value in the whole block.
    pub value: Range<usize>,
}

/// The outlines of one table, by the offsets of their blocks.
#[derive(Default)]
pub(super) struct Outlines {
    bytes: AtomicUsize,
    known: Mutex<Vec<(u64, Outline)>>,
}

impl Outlines {
    #[inline]
    pub fn get(&self, handle: BlockHandle) -> Option<Outline> {
        if self.bytes.load(Relaxed) == 0 {
            return None;
        }
        let known = self.known.lock();
        let found = known.binary_search_by_key(&*handle.offset(), |(offset, _)| *offset).ok()?;
        Some(known[found].1.clone())
    }

    /// The outline of a data block, if it ends with a large value. It is remembered while there is room.
    #[inline]
    pub fn add(&self, handle: BlockHandle, block: &Block) -> Option<Outline> {
        if block.data.len() < MIN_BLOCK_BYTES {
            return None;
        }
        let (block, value) = block.without_last_value()?;
        let bytes = size_of::<Outline>() + block.data.len();
        let outline = Outline { block, value };

        let mut known = self.known.lock();
        if self.bytes.load(Relaxed) + bytes <= MAX_BYTES
            && let Err(position) = known.binary_search_by_key(&*handle.offset(), |(offset, _)| *offset)
        {
            known.insert(position, (*handle.offset(), outline.clone()));
            self.bytes.fetch_add(bytes, Relaxed);
        }
        Some(outline)
    }
}
