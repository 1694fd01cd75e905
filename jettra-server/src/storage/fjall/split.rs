//! Cuts a range of keys into parts of similar size, by the block indexes of the tables.

use std::ops::{Bound, RangeBounds};

use super::block::Block;
use super::run::overlapping;
use super::table::{BLOCK_BYTES, Caching, Table};
use super::tables::Tables;
use crate::storage::Order;

/// The keys that one call takes from each run.
const MAX_KEYS: usize = 64;

/// See [`Engine::split_keys`](crate::storage::Engine::split_keys).
pub(super) fn keys(
    tables: &Tables,
    from: Bound<&[u8]>,
    to: Bound<&[u8]>,
    order: Order,
    part_bytes: usize,
) -> lsm_tree::Result<Vec<Vec<u8>>> {
    let compare = |a: &Vec<u8>, b: &Vec<u8>| if order == Order::Ascending { a.cmp(b) } else { b.cmp(a) };
    let mut all = Vec::new();
    // The keys after which a run has blocks that were not examined.
    let mut horizons = Vec::new();

    for run in tables.runs_for(from, to) {
        let mut splitter = Splitter { from, to, order, part_bytes, bytes: 0, keys: Vec::new() };
        let run = overlapping(run, from, to);
        for n in 0..run.len() {
            let table = &run[if order == Order::Ascending { n } else { run.len() - 1 - n }];
            splitter.add_index(table, &*table.root(Caching::Cached)?, 0)?;
            if splitter.is_full() {
                horizons.extend(splitter.keys.last().cloned());
                break;
            }
        }
        all.append(&mut splitter.keys);
    }

    all.retain(|key| horizons.iter().all(|horizon| compare(key, horizon).is_le()));
    all.sort_unstable_by(compare);
    all.dedup();
    Ok(all)
}

/// Collects the keys of one run.
struct Splitter<'a> {
    from: Bound<&'a [u8]>,
    to: Bound<&'a [u8]>,
    order: Order,
    part_bytes: usize,
    /// The size of the blocks since the last key.
    bytes: usize,
    keys: Vec<Vec<u8>>,
}

impl Splitter<'_> {
    fn is_full(&self) -> bool {
        self.keys.len() >= MAX_KEYS
    }

    /// Adds the data blocks below an index block at this depth.
    fn add_index(&mut self, table: &Table, index: &Block, depth: usize) -> lsm_tree::Result<()> {
        let contains =
            |from: Bound<&[u8]>, to: Bound<&[u8]>, key: &[u8]| RangeBounds::<[u8]>::contains(&(from, to), key);
        let first = index.search(|key| !contains(self.from, Bound::Unbounded, key));
        let last = index.search(|key| contains(Bound::Unbounded, self.to, key));

        for n in first..=last {
            let n = if self.order == Order::Ascending { n } else { first + last - n };
            if self.is_full() {
                break;
            }
            if depth + 1 < table.index_levels() {
                self.add_index(table, &table.block(index.child(n), depth + 1, Caching::Uncached)?, depth + 1)?;
                continue;
            }

            // A handle has the compressed size.
            self.bytes += index.child(n).size().max(BLOCK_BYTES) as usize;
            if self.bytes >= self.part_bytes && contains(self.from, self.to, index.key(n)) {
                self.keys.push(index.key(n).to_vec());
                self.bytes = 0;
            }
        }
        Ok(())
    }
}
