//! Keeps the filters and indexes in memory that are too large for the block cache.
//!
//! The library divides its cache into shards by the number of cores, and silently rejects a block that would fill most
//! of a shard. Every lookup would then read that block from its file. Large stores have no such blocks, because their
//! filters and indexes are partitioned.

use std::sync::Arc;
use std::sync::atomic::{AtomicU64, Ordering};

use lsm_tree::table::BlockHandle;

/// The rule of `quick_cache`, with the options that the library gives it.
const SHARDS_PER_CORE: usize = 4;
const MAX_SHARDS: usize = 256;
/// Blocks above this fraction of a shard would evict each other.
const SHARD_DIVISOR: u64 = 8;
/// Reading a smaller block costs about as much as reading a data block.
const MIN_BLOCK_BYTES: u64 = 16 << 10;
/// The limit of all pinned blocks, unless the cache is larger.
const MAX_PINNED_BYTES: u64 = 256 << 20;
/// Key indexes may retain this fraction of the cache size. An index takes about 1 % of its data.
const KEY_INDEX_DIVISOR: u64 = 32;

/// The memory for the pinned blocks of one store.
pub(super) struct PinBudget {
    shards: u64,
    used_bytes: Arc<AtomicU64>,
    key_index_bytes: Arc<AtomicU64>,
}

/// The blocks that one table pins. Dropping it returns their size to the budget.
pub(super) struct PinnedBlocks {
    pub has_filter: bool,
    pub has_index: bool,
    bytes: u64,
    used_bytes: Arc<AtomicU64>,
}

impl PinBudget {
    pub fn new() -> PinBudget {
        let cores = std::thread::available_parallelism().map_or(1, usize::from);
        let shards = (SHARDS_PER_CORE * cores).next_power_of_two().min(MAX_SHARDS);
        PinBudget { shards: shards as u64, used_bytes: Arc::default(), key_index_bytes: Arc::default() }
    }

    /// Accounts for the [`KeyIndex`](super::key_index::KeyIndex) of a table, which keeps a cached block alive.
    pub fn reserve_key_index(&self, table: &lsm_tree::Table, bytes: u64) -> Option<PinnedBlocks> {
        let used_bytes = charge(&self.key_index_bytes, bytes, table.cache.capacity() / KEY_INDEX_DIVISOR)?;
        Some(PinnedBlocks { has_filter: false, has_index: true, bytes, used_bytes })
    }

    /// Returns `None` if `table` has no large block, or if the budget is used up.
    pub fn reserve(&self, table: &lsm_tree::Table) -> Option<PinnedBlocks> {
        let max_cached = MIN_BLOCK_BYTES.max(table.cache.capacity() / self.shards / SHARD_DIVISOR);
        let large_size = |block: BlockHandle| Some(u64::from(block.size())).filter(|size| *size > max_cached);

        let regions = &table.regions;
        let filter = regions.filter.filter(|_| regions.filter_tli.is_none()).and_then(large_size);
        let index = large_size(regions.tli).filter(|_| regions.index.is_none());
        // The library's lookups and this module's cursors each hold a copy of the index.
        let bytes = filter.unwrap_or(0) + 2 * index.unwrap_or(0);
        if bytes == 0 {
            return None;
        }

        let used_bytes = charge(&self.used_bytes, bytes, MAX_PINNED_BYTES.max(table.cache.capacity()))?;
        Some(PinnedBlocks { has_filter: filter.is_some(), has_index: index.is_some(), bytes, used_bytes })
    }
}

/// Adds to a counter and returns it, unless it would exceed `limit`.
fn charge(counter: &Arc<AtomicU64>, bytes: u64, limit: u64) -> Option<Arc<AtomicU64>> {
    let add = |used: u64| Some(used + bytes).filter(|total| *total <= limit);
    counter.try_update(Ordering::Relaxed, Ordering::Relaxed, add).ok()?;
    Some(counter.clone())
}

impl Drop for PinnedBlocks {
    fn drop(&mut self) {
        self.used_bytes.fetch_sub(self.bytes, Ordering::Relaxed);
    }
}
