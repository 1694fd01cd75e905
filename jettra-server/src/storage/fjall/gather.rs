//! Looks up several keys together.
//!
//! One lookup in a cached block waits for main memory about ten times, and each address depends on the previous load. Here
//! the lookups advance in lockstep, and a tight loop first loads the next byte of each, so that their waits overlap.

use std::ops::{Bound, Range};

use lsm_tree::table::filter::standard_bloom::Builder as Bloom;

use super::block::{Block, CACHE_LINE_BYTES, Entry};
use super::run::Run;
use super::table::{BLOCK_BYTES, Table};
use super::tables::{Tables, covering};
use crate::storage::Gathered;

/// This much of each value is loaded for its reader.
const LOADED_VALUE_LINES: usize = 16;
/// A larger block has a large value, for which a query must reserve memory.
const MAX_BLOCK_BYTES: usize = 4 * BLOCK_BYTES as usize;

/// The search for one key in a data block.
struct Walk<'a, Entries> {
    /// The position of the key in the request.
    number: usize,
    block: &'a Block,
    entries: Entries,
    /// The offset of the next entry, once one has been decoded.
    next: usize,
}

/// The value of the key at position `number` of the request.
struct Match<'a> {
    number: usize,
    block: &'a Block,
    value: Range<usize>,
}

/// See [`Engine::gather`](crate::storage::Engine::gather).
pub(super) fn gather(tables: &Tables, keys: &[&[u8]]) -> lsm_tree::Result<Gathered> {
    let mut gathered = Gathered::none(keys.len());
    let Some((least, greatest)) = keys.iter().min().zip(keys.iter().max()) else { return Ok(gathered) };
    let runs: Vec<_> = tables.runs_for(Bound::Included(*least), Bound::Included(*greatest)).collect();

    // Consecutive keys in one block share it.
    let mut blocks = Vec::with_capacity(keys.len());
    let mut lookups = Vec::with_capacity(keys.len());
    let mut previous = None;
    for (number, key) in keys.iter().copied().enumerate() {
        let Some(table) = table_of(tables, &runs, key)? else { continue };
        let Some(handle) = table.locate(key)? else { continue };
        let location = Some((table.id(), *handle.offset()));
        if location != previous {
            let block = table.cached_raw_block(handle).filter(|block| block.data.len() <= MAX_BLOCK_BYTES);
            let Some(block) = block else { continue };
            blocks.push(block);
            previous = location;
        }
        lookups.push((number, blocks.len() - 1));
    }

    load(blocks.iter().map(|block| block.data[0] | block.data[block.data.len() - 1]));
    let blocks: Vec<Block> = blocks.into_iter().map(Block::from).collect();
    let walks = lookups.into_iter().map(|(number, position)| {
        let block = &blocks[position];
        Walk { number, block, entries: block.group(block.search(|other| other < keys[number])), next: 0 }
    });
    let matches = find_all(walks.collect(), keys);

    for Match { block, value, .. } in &matches {
        load(block.data[value.clone()].iter().copied().step_by(CACHE_LINE_BYTES).take(LOADED_VALUE_LINES));
    }
    for Match { number, block, value } in matches {
        gathered.values[number] = Some(block.data.slice(value));
    }
    gathered.blocks = blocks.len();
    Ok(gathered)
}

/// The table with the newest version of `key`, if there is one; otherwise possibly a table without the key. `runs` are those
/// of the whole request.
fn table_of<'a>(tables: &'a Tables, runs: &[&'a Run], key: &[u8]) -> lsm_tree::Result<Option<&'a Table>> {
    if let [run] = *runs {
        return Ok(covering(run, key));
    }

    let runs = tables.runs_for(Bound::Included(key), Bound::Included(key));
    let mut candidates = runs.filter_map(|run| covering(run, key)).peekable();
    while let Some(table) = candidates.next() {
        if candidates.peek().is_none()
            || table.block_of(key, Bloom::get_hash(key))?.is_some_and(|block| block.find(key).is_some())
        {
            return Ok(Some(table));
        }
    }
    Ok(None)
}

/// Decodes one entry of each walk per round. Absent and deleted keys have no match.
fn find_all<'a>(mut walks: Vec<Walk<'a, impl Iterator<Item = Entry>>>, keys: &[&[u8]]) -> Vec<Match<'a>> {
    let mut matches = Vec::with_capacity(walks.len());
    while !walks.is_empty() {
        walks.retain_mut(|walk| {
            let Walk { number, block, .. } = *walk;
            let entry = match walk.entries.next() {
                Some(entry) if block.has_key(&entry, keys[number]) => Some(entry),
                Some(entry) => {
                    walk.next = entry.value.unwrap_or(entry.suffix).end;
                    return true;
                }
                // The key may begin the next group.
                None => block.find(keys[number]),
            };
            matches.extend(entry.and_then(|entry| entry.value).map(|value| Match { number, block, value }));
            false
        });

        // The header of an entry may continue in the next line.
        let byte = |block: &Block, at: usize| block.data.get(at).copied().unwrap_or(0);
        load(walks.iter().map(|walk| byte(walk.block, walk.next) | byte(walk.block, walk.next + CACHE_LINE_BYTES / 4)));
    }
    matches
}

/// Brings the lines of these bytes into the CPU's cache.
#[inline]
fn load(bytes: impl Iterator<Item = u8>) {
    std::hint::black_box(bytes.fold(0, |all, byte| all | byte));
}

#[cfg(test)]
mod tests {
    use proptest::collection::vec;
    use proptest::prelude::*;

    use crate::storage::fjall::FjallEngine;
    use crate::storage::keys::{self, CollectionId};
    use crate::storage::{Batch, Store};

    fn key(n: u32) -> Vec<u8> {
        keys::current(CollectionId(70_000), &format!("{n:03}"))
    }

    proptest! {
        #![proptest_config(ProptestConfig::with_cases(8))]

        /// A length of 0 deletes its key. The last round stays in the write buffer.
        #[test]
        fn gathered_values_are_those_of_single_lookups(
            rounds in vec(vec((0_u32..300, 0_usize..6), 20..400), 2..5),
            requests in vec(vec(0_u32..310, 1..17), 100),
        ) {
            let folder = tempfile::tempdir().unwrap();
            let store = Store::new(Box::new(FjallEngine::open(folder.path(), 24 << 20, 8 << 20).unwrap()), 8 << 20);
            for (round, writes) in rounds.into_iter().enumerate() {
                store.durable_point().unwrap();
                let mut batch = Batch::default();
                for (n, length) in writes {
                    match length {
                        0 => batch.delete(key(n)),
                        _ => batch.put(key(n), format!("{round} {n}").repeat(8 * length).into()),
                    }
                }
                store.apply(batch).unwrap();
            }

            let mut blocks = 0;
            for request in requests {
                let keys: Vec<_> = request.into_iter().map(key).collect();
                let expected: Vec<_> = keys.iter().map(|key| store.get(key).unwrap()).collect();
                let gathered = store.gather(&Vec::from_iter(keys.iter().map(Vec::as_slice))).unwrap();
                for (value, expected) in gathered.values.into_iter().zip(expected) {
                    prop_assert!(value.is_none() || value == expected);
                }
                blocks += gathered.blocks;
            }
            prop_assert!(blocks > 0);
        }
    }
}
